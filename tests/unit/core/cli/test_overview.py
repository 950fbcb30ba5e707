"""`windlass --help`, suggestions and shell completion."""

import re
from importlib import metadata

import click
import pytest

from tests.support.command_line import run_windlass
from windlass.cli.main import cli
from windlass.config import PLUGINS_VARIABLE
from windlass.version import OWN_DISTRIBUTION

LONG = "A description that is far too long for one line of the terminal, and has a second sentence. This one."
PLUGIN = f"""
import click, windlass

@windlass.hookimpl
def register_commands():
    lazy = windlass.CommandRegistration("lazy", "windlass.cli.commands.version:version", "Lazy.", "cluster")
    return [click.Command("plain", help="{LONG}"), click.Command("secret", hidden=True), lazy]
"""
SHOW = """
import click, windlass

@click.command(context_settings={"allow_interspersed_args": False})
@click.option("-n", "--namespace", default="default")
@click.argument("words", nargs=-1)
def show(namespace, words):
    print(namespace, *words)

register_commands = windlass.hookimpl(lambda: [show, click.Group("nested", [show])])
"""


@pytest.fixture(autouse=True)
def _no_cluster(tmp_path, monkeypatch):
    monkeypatch.setenv("WINDLASS_DATA_DIR", str(tmp_path))
    monkeypatch.setenv(PLUGINS_VARIABLE, str(tmp_path))
    monkeypatch.setattr("windlass.plugin.loading.discovery.probe_import", lambda *_, **__: None)


def groups():
    output = run_windlass(["--help"]).output
    assert "...\n" not in output.partition("Options:")[2]
    return {title: " ".join(rows.split()) for title, rows in re.findall(r"^(\w+):\n((?: .*\n)+)", output, re.MULTILINE)}


def test_help_is_grouped():
    found = groups()
    assert list(found) == ["Options", "Applications", "Cluster", "Plugins", "Daemons"]
    assert found["Applications"].startswith("apply Create or update")
    assert "would change. why Show why something does not work. get List" in found["Applications"]
    assert found["Cluster"].startswith("up Start a cluster")
    assert "hostagent Run" in found["Daemons"]


def test_third_parties_are_listed_in_full(tmp_path):
    (tmp_path / "mine.py").write_text(PLUGIN)
    found = groups()
    assert found["Plugins"].endswith(f"plain {LONG}")
    assert "lazy Lazy." in found["Cluster"]
    assert run_windlass(["lazy"]).output.startswith("windlass ")


@pytest.mark.parametrize(("priority", "before"), [(1, "reset-identity"), (0, "users")])
def test_a_priority_places_a_command_in_its_group(tmp_path, priority, before):
    (tmp_path / "mine.py").write_text(PLUGIN.replace('"cluster"', f'"cluster", priority={priority}'))
    names = re.findall(r"^  ([a-z]\S+)  ", run_windlass(["--help"]).output, re.MULTILINE)
    assert names[names.index("lazy") - 1] == before


def test_the_tables_list_what_the_hooks_register():
    own = metadata.distribution(OWN_DISTRIBUTION).entry_points
    tables = {one.name: one.load() for one in own.select(group="windlass.commands")}
    hooks = {one.name: getattr(one.load(), "register_commands", list)() for one in own.select(group="windlass")}
    assert {name: one for name, one in tables.items() if one} == {name: one for name, one in hooks.items() if one}


def test_every_listed_command_exists():
    context = click.Context(cli)
    for name in cli.list_commands(context):
        assert cli.get_command(context, name).name == name


@pytest.mark.parametrize(
    ("typed", "advice"),
    [
        ("aply", " Did you mean `windlass apply`?"),
        ("pu", " Did you mean `windlass up`?"),
        ("DOCTOR", " Did you mean `windlass doctor`?"),
        ("stop", " For a Compose project, run `windlass compose stop`. `windlass down` stops the whole cluster"),
        ("ps", " Did you mean `windlass get`? For a Compose project, run `windlass compose ps`."),
        ("undo", " Did you mean `windlass rollout undo`?"),
        ("pull", " For a Compose project, run `windlass compose pull`."),
        ("edit", " It is a command of kubectl"),
        ("xyzzy", "\n"),
    ],
)
def test_an_unknown_command_gets_advice(typed, advice):
    result = run_windlass([typed])
    assert result.exit_code == 2
    assert f"No such command {typed!r}.{advice}" in result.output


@pytest.mark.parametrize(
    ("line", "advice"),
    [
        ("create secret db --from-literal=a=hush", "The type is missing. Run `windlass create secret generic db ...`"),
        ("create secret generc db", "After `secret` comes one of: docker-registry, generic, tls."),
        ("rollout web", "After `rollout` comes one of: history, "),
    ],
)
def test_a_missing_subcommand_is_named(line, advice):
    result = run_windlass(line.split())
    assert (result.exit_code, advice in result.output, "hush" in result.output) == (2, True, False)


def test_restart_with_the_name_of_an_application_points_to_rollout(tmp_path):
    result = run_windlass(["restart", "web", "--data-dir", str(tmp_path)])
    assert "run `windlass rollout restart deployment/web`" in str(result.error)


@pytest.mark.parametrize(("line", "word"), [("doc", "doctor"), ("--v", "--version"), ("apply --dry", "--dry-run")])
def test_the_shell_completes_commands_and_options(line, word):
    env = {
        "_WINDLASS_COMPLETE": "bash_complete",
        "COMP_WORDS": f"windlass {line}",
        "COMP_CWORD": str(len(line.split())),
    }
    assert run_windlass(env=env).output == f"plain,{word}\n"


@pytest.mark.parametrize(
    ("line", "output"),
    [
        ("-n a show ls -n b", "a ls -n b"),
        ("--namespace=a show -n b", "b"),
        ("-n a nested show x", "a x"),
        ("show -- app --config windlass.toml", "default app --config windlass.toml"),
    ],
)
def test_options_may_come_before_the_command(tmp_path, monkeypatch, line, output):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "windlass.toml").write_text("[plugins]\ndisabled = ['commands/show']")
    (tmp_path / "mine.py").write_text(SHOW)
    assert run_windlass(line).output == f"{output}\n"
