"""What the command line tells of the plugins of a cluster that `windlass up` starts."""

import json
import os
import subprocess
import sys

import pytest

from windlass.config import PLUGINS_VARIABLE
from windlass.testing.ports import free_port

HEADER = "from windlass import DriverRegistration, hookimpl\n"


@pytest.fixture
def windlass(tmp_path):
    """Run a command with the one-file plugins of `tmp_path`."""
    env = {**os.environ, "WINDLASS_DATA_DIR": str(tmp_path / "data"), PLUGINS_VARIABLE: str(tmp_path)}

    def run(*arguments):
        command = [sys.executable, "-m", "windlass.cli", *arguments]
        return subprocess.run(command, env=env, capture_output=True, text=True, check=False)

    yield run
    run("down", "--purge")


def up(runtime):
    return f"up --runtime {runtime} --network none --store memory --node-name one --port {free_port()}".split()


def test_the_list_tells_what_the_running_nodes_use(windlass):
    assert windlass(*up("hollow")).returncode == 0
    rows = [line.split() for line in windlass("plugins", "list").stdout.splitlines()]
    assert rows[-2:] == [["IN", "USE", "PLUGIN", "NODES"], ["runtimes/hollow", "windlass-runtime-hollow", "one"]]
    listed = json.loads(windlass("plugins", "list", "-o", "json").stdout)
    used = {one["metadata"]["name"]: one["status"]["inUse"] for one in listed if one["status"]["inUse"]}
    assert used == {"windlass-runtime-hollow": {"runtimes/hollow": ["one"]}}
    windlass("down")
    assert "IN USE" not in windlass("plugins", "list").stdout


@pytest.mark.parametrize(
    ("body", "words"),
    [
        pytest.param("@hookimpl\ndef register_runtimez(): ...", "register_runtimez", id="stops the start"),
        pytest.param("raise ValueError('boom')", "boom", id="is why the runtime is missing"),
        pytest.param(
            "class Toy:\n    async def run_pod_sandbox(self): ...\n"
            "@hookimpl\ndef register_runtimes(): return [DriverRegistration('toy', lambda config: Toy())]",
            "run_pod_sandbox",
            id="shows only in the agent",
        ),
    ],
)
def test_a_plugins_error_is_told_once_and_in_words(windlass, tmp_path, body, words):
    (tmp_path / "toy.py").write_text(HEADER + body)
    refused = windlass(*up("toy"))
    assert refused.returncode == 1
    assert "plugin_failed" not in refused.stderr
    assert sum(words in line for line in refused.stderr.splitlines()) == 1, refused.stderr
