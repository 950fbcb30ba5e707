"""A forked command behaves like one with its own interpreter."""

import json
import os
import signal
import subprocess
import sys

import pytest

from tests.support.needs import not_applicable_if

pytestmark = [
    pytest.mark.long,
    not_applicable_if(os.environ.get("WINDLASS_FORK_SERVER") == "0", "the fork server is turned off"),
]
PLUGIN = """
import json, os, signal, socket, sys
import click, windlass

@click.command()
@click.option("--plugins-dir")
@click.option("--wait", is_flag=True)
def probe(plugins_dir, wait):
    state = [os.getcwd(), os.umask(0), os.environ["MARK"], socket.gethostname(), socket.if_nameindex(), sys.stdin.read()]
    print(json.dumps({"is_forked": sys.modules["__main__"].__file__.endswith("server.py"), "state": state}), flush=True)
    if wait:
        signal.pause()
    sys.exit(7)

@windlass.hookimpl
def register_commands():
    return [probe]
"""


@pytest.fixture
def command(tmp_path, monkeypatch):
    (tmp_path / "probing.py").write_text(PLUGIN)
    monkeypatch.setenv("MARK", "set")
    monkeypatch.chdir(tmp_path)
    return [sys.executable, "-m", "windlass.cli", "probe", "--plugins-dir", tmp_path]


def probe(*command):
    done = subprocess.run(command, input="typed", umask=0o027, capture_output=True, text=True, check=False)
    assert done.returncode == 7, done.stderr
    return json.loads(done.stdout)


IN_NAMESPACES = ("unshare", "--net", "--uts", "--pid", "--fork", "--mount-proc", "sh", "-c", 'hostname a; "$@"', "-")


@pytest.mark.parametrize("prefix", [(), pytest.param(IN_NAMESPACES, marks=pytest.mark.root)])
def test_the_command_has_the_state_of_its_caller(command, prefix):
    own = probe(*prefix, "env", "-u", "TEST_FORK_SERVER", *command)
    assert not own["is_forked"]
    assert probe(*prefix, *command) == {"is_forked": True, "state": own["state"]}


@pytest.mark.parametrize("prefix", [("env", "LC_ALL=C"), ("prlimit", "--cpu=1000"), ("setpriv", "--no-new-privs")])
def test_a_state_that_cannot_be_taken_over_gets_its_own_interpreter(command, prefix):
    assert not probe(*prefix, *command)["is_forked"]


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGKILL])
def test_a_signal_ends_the_command(command, number):
    with subprocess.Popen([*command, "--wait"], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as process:
        assert json.loads(process.stdout.readline())["is_forked"]
        process.send_signal(number)
        assert process.stdout.read() == b""  # the forked process has closed its end too
    assert process.returncode == -number
