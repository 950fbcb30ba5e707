"""A format that is unlike Compose: its file is not YAML, is known by its name, and creates no namespace."""

from pathlib import Path

import pytest

from tests.integration.plugins.cli.test_apply_command import cluster, config_map, error_of, names, run  # noqa: F401
from tests.integration.plugins.cli.test_pruning import invoke, write
from tests.support.api_server import serving
from windlass.client import Client
from windlass.client.manifests import ApplySet, apply_manifests, delete_manifests
from windlass.errors import BadRequestError, InternalServerError

pytestmark = pytest.mark.usefixtures("cluster")
PROCFILES = """
import click

from windlass import DriverRegistration, WindlassError, hookimpl
from windlass.commands import plugin_options, read_submission, submission_options
from windlass.plugin.formats import Conversion


class Procfiles:
    options = {"image": "the image of all processes", "app": "the name of the application"}

    def claims(self, name, content):
        return name.endswith("Procfile")

    def files_in(self, directory):
        return list(directory.glob("Procfile*"))

    async def convert(self, request):
        lines = [line for content in request.files.values() for line in content.decode().splitlines()]
        if "invalid" in lines:
            raise WindlassError("expected NAME: COMMAND")
        [image], [app] = request.options.get("image", ["app"]), request.options.get("app", [""])
        return Conversion([deployment(image, *line.split(": ")) for line in lines], apply_set=app)


def deployment(image, name, command):
    pod = {"containers": [{"name": "main", "image": image, "args": [command]}]}
    template = {"metadata": {"labels": {"app": name}}, "spec": pod}
    spec = {"replicas": 0, "selector": {"matchLabels": {"app": name}}, "template": template}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": spec}


@click.command()
@click.argument("paths", nargs=-1)
@submission_options
@plugin_options("procfiles")
def converted(paths):
    click.echo(*read_submission(paths).files)


@hookimpl
def register_manifest_formats():
    return [DriverRegistration("procfile", lambda _config: Procfiles())]


@hookimpl
def register_commands():
    return [converted]
"""
PLUGINS = ("--plugins-dir", "plugins")
COMPOSE = "services:\n  web: {image: app, restart: always}\n"


@pytest.fixture(autouse=True)
def procfiles(cluster, monkeypatch):  # noqa: F811
    monkeypatch.setenv("WINDLASS_PLUGINS_DIR", "")  # restored afterwards, because --plugins-dir sets it
    write("plugins/procfiles.py", PROCFILES)
    write("app/Procfile", "web: serve\nworker: work")


def break_format(method, body):
    name = method.split()[-1]
    write("plugins/procfiles.py", f"{PROCFILES}\n{method}(self, *arguments):\n    {body}\nProcfiles.{name} = {name}\n")


@pytest.mark.parametrize("options", [(), ("-O", "app=shop")])
def test_a_directory_without_yaml_is_applied_changed_pruned_and_deleted(cluster, options):  # noqa: F811
    files = ("-f", "app", *options, *PLUGINS)
    assert invoke("diff", *files).exit_code == 1
    assert run("apply", *files) == ["using app/Procfile", *(f"deployment.apps/{n} created" for n in ("web", "worker"))]
    assert invoke("diff", *files, "--prune").exit_code == 0
    write("app/Procfile", "web: serve")
    assert run("apply", *files, "--prune", "-O", "image=app:2")[1:] == [
        "deployment.apps/web configured",
        "deployment.apps/worker pruned",
    ]
    assert run("delete", *files)[1:] == ["deployment.apps/web deleted"]
    assert names(cluster, "deployments") == set()


def test_a_plugins_command_takes_its_directory():
    assert run("converted", "app", *PLUGINS)[-1] == "app/Procfile (converted)"


def test_a_file_that_a_format_lists_need_not_be_claimed():
    write("dev/Procfile.dev", "web: serve")
    assert "kind: Deployment" in run("apply", "--print", "-f", "dev", *PLUGINS)


def test_files_that_are_not_used_are_named():
    write("empty/README", "")
    assert "contains no .yaml" in error_of("apply", "-f", "empty", *PLUGINS)
    assert "with `-f app/Procfile`" in error_of("apply", "-Rf", ".", *PLUGINS)
    write("app/map.yaml", config_map("map"))
    assert "app/Procfile is skipped" in run("apply", "--print", "-f", "app", *PLUGINS)[0]


def test_files_of_two_formats_are_not_mixed():
    write("app/compose.yaml", COMPOSE)
    error = error_of("apply", "-f", "app", *PLUGINS)
    assert "`-f app/Procfile` (procfile)" in error
    assert "`-f app/compose.yaml` (compose)" in error
    assert "submit them separately" in error_of("apply", "-f", "app/compose.yaml", "-f", "app/Procfile", *PLUGINS)


def test_a_file_that_two_formats_claim_names_both_and_the_advice_works():
    write("app/Procfile", "services: serve")
    arguments = ("apply", "--print", "-f", "app/Procfile", *PLUGINS)
    warning = invoke(*arguments).stderr
    assert "is read as compose, but procfile also claims it; to use procfile, add manifest_formats/compose" in warning
    write("windlass.toml", '[plugins]\ndisabled = ["manifest_formats/compose"]')
    write("data/cluster.json", f'{{"config": "{Path("windlass.toml").absolute()}"}}')
    assert "kind: Deployment" in run(*arguments)


@pytest.mark.parametrize(
    ("method", "body", "cause"),
    [
        ("def claims", "raise KeyError('x')", "KeyError: 'x'"),
        ("def files_in", "return None", "TypeError"),
        ("async def convert", "raise SystemExit(3)", "SystemExit: 3"),
        ("async def convert", "return []", "returned list, not a Conversion"),
        ("async def convert", "return Conversion([{'kind': object()}])", "cannot represent"),
    ],
)
def test_a_failing_format_is_named_and_others_still_work(method, body, cause):
    break_format(method, body)
    error = error_of("apply", "-f", "app" if "files_in" in method else "app/Procfile", *PLUGINS)
    assert error.startswith("the manifest format procfile failed: ")
    assert cause in error
    write("shop/compose.yaml", COMPOSE)
    assert "kind: Deployment" in run("apply", "--print", "-f", "shop", *PLUGINS)


async def test_the_server_converts_prunes_and_deletes(tmp_path):
    write("config.toml", f'[plugins]\ndirectories = ["{tmp_path}/plugins"]')
    async with serving(tmp_path, config=tmp_path / "config.toml") as server:
        client, apply_set = Client(server.transport), ApplySet("app", prune=True)
        await apply_manifests(client, {"Procfile": b"web: serve\nworker: work"}, apply_set=apply_set)
        results = await apply_manifests(client, {"Procfile": b"web: run"}, apply_set=apply_set)
        assert [result.action for result in results] == ["configured", "pruned"]
        with pytest.raises(BadRequestError, match="expected NAME: COMMAND"):
            await apply_manifests(client, {"Procfile": b"invalid"})
        with pytest.raises(InternalServerError, match="the manifest format procfile failed: TypeError"):
            await apply_manifests(client, {"Procfile": b"no colon"})
        assert [result.action for result in await delete_manifests(client, {"Procfile": b"web: run"})] == ["deleted"]


@pytest.mark.parametrize("command", ["apiserver", "manager", "hostagent"])
def test_the_daemons_take_a_directory_of_plugins_too(command):
    assert "Directory 'absent' does not exist" in invoke(command, "--plugins-dir", "absent").stderr
