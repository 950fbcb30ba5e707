"""The provider `command`, with files as machines."""

import json
import os
import signal
import stat
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.support.waiting import wait_until
from windlass import ConfigError
from windlass_pools import ProviderContext
from windlass_pools.providers import command_plugin
from windlass_pools.providers.command import CommandError, CommandProvider
from windlass_pools.testing import ProviderConformance, sample_machine

FOLDER = '"$VENDOR/$POOL_CLUSTER.$POOL_NAME"'
FILES_AS_MACHINES = {
    "create": f'test -d "$VENDOR"; mkdir -p {FOLDER}; cat "$MACHINE_USER_DATA_FILE" >>{FOLDER}/"$MACHINE_NAME"',
    "delete": f'rm -f {FOLDER}/"$MACHINE_NAME"',
    "list": f'find "$VENDOR" -path {FOLDER}"/*" | sed "s|.*/||"',
}


class TestCommand(ProviderConformance):
    @pytest.fixture
    def vendor(self, tmp_path):
        (tmp_path / "vendor").mkdir()
        return tmp_path / "vendor"

    @pytest.fixture
    def build(self):
        return command_plugin.register_machine_providers()[0].build

    @pytest.fixture
    def settings(self, vendor):
        return {**FILES_AS_MACHINES, "environment": {"VENDOR": str(vendor)}}

    @pytest.fixture
    def first_boot_data(self, vendor):
        return lambda: [path.read_text(encoding="utf-8") for path in vendor.glob("*/*")]

    @pytest.fixture
    def outage(self, vendor):
        @contextmanager
        def moved_away():
            moved = vendor.rename(vendor.with_name("moved"))
            yield
            moved.rename(vendor)

        return moved_away


@pytest.fixture
def out(tmp_path):
    return tmp_path / "out"


@pytest.fixture
def build(out):
    def build(credentials=None, **settings):
        defaults = {"create": "true", "delete": "true", "list": "true", "environment": {"OUT": str(out)}}
        context = ProviderContext(
            cluster="c1", pool="pool", settings=defaults | settings, credentials=credentials or {}
        )
        return CommandProvider(context)

    return build


def failure_of(call, *arguments):
    with pytest.raises(CommandError) as raised:
        call(*arguments)
    return str(raised.value)


def is_running(pid):
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except FileNotFoundError, ProcessLookupError:
        return False


def test_a_name_is_never_interpreted(build, out):
    name = "$(exit 3); 'a' *"
    build(delete='printf %s "$MACHINE_NAME" >"$OUT"').delete(name)
    assert out.read_text() == name


def test_a_list_of_words_runs_without_a_shell(build, tmp_path):
    build(delete=["touch", f"{tmp_path}/$MACHINE_NAME"]).delete("one")
    assert (tmp_path / "$MACHINE_NAME").exists()


def test_the_join_file_runs_the_join_command_with_more_arguments(build, out, tmp_path):
    program = tmp_path / "windlass"
    program.write_text('#!/bin/sh\nprintf "%s\\n" "$@"\n')
    program.chmod(0o755)
    machine = sample_machine()
    build(create=f'PATH={tmp_path} /bin/sh "$MACHINE_JOIN_FILE" "a b" >"$OUT"').create(machine)
    assert out.read_text().splitlines() == [*machine.join_command[1:], "a b"]


def test_first_boot_data_is_private_and_removed(build, out):
    build(create='stat -c "%a %n" "$MACHINE_SCRIPT_FILE" >"$OUT"').create(sample_machine())
    mode, path = out.read_text().split()
    assert int(mode, 8) == stat.S_IRUSR | stat.S_IWUSR
    assert not Path(path).parent.exists()


def test_the_secret_is_in_variables_and_files(build, out):
    provider = build({"KEY": "a\n", "key.json": "b"}, delete='cat - "$POOL_SECRET_DIR/key.json" <<<"$KEY" >"$OUT"')
    provider.delete("one")
    assert out.read_text() == "a\n\nb"


def test_a_binary_secret_reaches_its_file(build, out):
    credentials = {"keytab": b"\0\xff\r\n".decode(errors="surrogateescape")}
    build(credentials, delete='cp "$POOL_SECRET_DIR/keytab" "$OUT"').delete("one")
    assert out.read_bytes() == b"\0\xff\r\n"


def test_the_managers_variables_are_not_inherited(build, out, monkeypatch):
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "the manager's")
    build(delete='env >"$OUT"').delete("one")
    assert "the manager's" not in out.read_text()


@pytest.mark.parametrize(
    ("script", "why"),
    [
        ("echo pool-a; echo no route >&2; exit 3", "`list` exited with status 3: no route"),
        ("false | cat", "`list` exited with status 1: it printed nothing"),
        ("names=$(false; true)", "exited with status 1"),
        ("echo $MISSPELLED", "MISSPELLED: unbound variable"),
        ("kill -9 $$", "killed by signal 9"),
        ("echo pool-a pool-b", "printed 'pool-a pool-b', which is not a machine's name"),
        ("echo None", "printed 'None'"),
        ("echo []", r"printed '[]'"),
        (r"printf 'pool-\377'", "not a machine's name"),
        ("yes pool-a", "printed more than 4 MiB"),
        (["/no/such/program"], "`list` cannot be started"),
    ],
)
def test_a_failing_or_garbled_list_is_an_error(build, script, why):
    assert why in failure_of(build(list=script).list)


def test_blank_lines_and_warnings_do_not_disturb_a_list(build):
    assert build(list=r"echo deprecated >&2; printf ' pool-a\r\n\npool-b'").list() == ["pool-a", "pool-b"]


@pytest.mark.parametrize("script", ["cat", "base64", "base64 -w0"])
def test_an_error_hides_the_token(build, script):
    machine = sample_machine()
    message = failure_of(build(create=f'{script} "$MACHINE_SCRIPT_FILE" >&2; false').create, machine)
    hidden = machine.script.strip().replace(machine.join_command[4], "[hidden]") if script == "cat" else "[hidden]"
    assert message.partition(": ")[2] == hidden


def test_an_error_hides_the_secret(build):
    provider = build({"KEY": "pass.word\nsecond line\n"}, delete='echo "denied: $KEY" >&2; false')
    assert failure_of(provider.delete, "one").endswith("denied: [hidden]\n[hidden]")


@pytest.mark.long
@pytest.mark.parametrize("prefix", [[], ["timeout", "600"]], ids=["plain", "in a group of its own"])
def test_a_timeout_kills_the_children_too(build, out, prefix):
    provider = build(delete=[*prefix, "sh", "-c", 'sleep 600 & echo $! >"$OUT"; wait'], timeoutSeconds=2)
    assert "killed after 2 seconds" in failure_of(provider.delete, "one")
    wait_until(lambda: not is_running(int(out.read_text())))


def test_a_successful_command_may_leave_a_daemon(build, out):
    build(create='sleep 600 & echo $! >"$OUT"').create(sample_machine())
    pid = int(out.read_text())
    assert is_running(pid)
    os.kill(pid, signal.SIGKILL)


@pytest.mark.long
def test_a_command_dies_with_the_manager(out):
    command = ["sh", "-c", f"sleep 600 & echo $! >{out}.new; mv {out}.new {out}; wait"]
    code = f"from windlass_pools.providers.processes import run; run({json.dumps(command)}, {{}}, 600)"
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
    with subprocess.Popen([sys.executable, "-c", code], env=environment) as manager:
        wait_until(out.exists)
        manager.kill()
    wait_until(lambda: not is_running(int(out.read_text())))


@pytest.mark.parametrize(
    ("settings", "why"),
    [
        ({"list": " "}, "settings.list: Must be a script"),
        ({"list": []}, "settings.list: Must be a script"),
        ({"create": ["sleep", 1]}, "settings.create: Must be a script"),
        ({"delete": None}, "settings.delete: Field may not be null"),
        ({"timeoutSeconds": 600}, "settings.timeoutSeconds: .* 140"),
        ({"environment": {"POOL_NAME": "other"}}, "settings.environment.POOL_NAME"),
        ({"environment": {"A=B": ""}}, "settings.environment.A=B"),
        ({"credentials": {"MACHINE_NAME": "x"}}, "Secret's key MACHINE_NAME"),
    ],
)
def test_a_bad_setting_is_named(build, settings, why):
    with pytest.raises(ConfigError, match=why):
        build(**settings)
