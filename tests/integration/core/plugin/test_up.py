"""What the command line tells of the plugins of a cluster that `windlass up` starts."""

import json
import os
import subprocess
import sys

import pytest

from windlass.testing.ports import free_port

HEADER = "from windlass import DriverRegistration, hookimpl\n"
TOY = """
from marshmallow import Schema, fields
from windlass_runtime.hollow.driver import build

def toy(context):
    driver = build({"node_name": "one"})
    driver.close = lambda: close(context.config["trace"])
    %s
    return driver

async def close(trace):
    open(trace, "w").close()

@hookimpl
def register_config_schema(): return {"section": "toy", "schema": Schema.from_dict({"trace": fields.String()})}

@hookimpl
def register_runtimes(): return [DriverRegistration("toy", toy)]
"""


@pytest.fixture
def windlass(tmp_path):
    """Run a command; `up` is told of the one-file plugins of `tmp_path`, unless it is to come up as before."""
    env = {**os.environ, "WINDLASS_DATA_DIR": str(tmp_path / "data")}

    def run(*arguments):
        command = [sys.executable, "-m", "windlass.cli", *arguments]
        command += ["--plugins-dir", str(tmp_path)] if "--runtime" in arguments else []
        return subprocess.run(command, env=env, capture_output=True, text=True, check=False)

    yield run
    run("down", "--purge", "--force", "--grace=0")


def up(runtime):
    return f"up --runtime {runtime} --network none --store memory --node-name one --port {free_port()}".split()


@pytest.mark.long
def test_the_list_tells_what_the_running_nodes_use(windlass):
    assert windlass(*up("hollow")).returncode == 0
    rows = [line.split() for line in windlass("plugins", "list").stdout.splitlines()]
    assert rows[rows.index(["IN", "USE", "PLUGIN", "NODES"]) + 1] == [
        "runtimes/hollow",
        "windlass-runtime-hollow",
        "one",
    ]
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
    assert (windlass("down", "--purge").returncode, (tmp_path / "data").exists()) == (0, False)


def toy_up(windlass, tmp_path, fault=""):
    """Start a cluster on a runtime that leaves the file `closed` when it is closed."""
    (tmp_path / "toy.py").write_text(HEADER + TOY % fault)
    (tmp_path / "toy.toml").write_text(f'[plugins.config.toy]\ntrace = "{tmp_path}/closed"\n')
    return windlass(*up("toy"), "--config", str(tmp_path / "toy.toml"))


@pytest.mark.long
def test_down_follows_a_runtime_that_never_started(windlass, tmp_path):
    assert "NoneType" in toy_up(windlass, tmp_path, "driver.start = None").stderr
    (tmp_path / "toy.toml").unlink()
    down = windlass("down", "--purge")
    assert (down.returncode, down.stderr, (tmp_path / "data").exists()) == (0, "", False)


@pytest.mark.long
def test_later_commands_have_the_plugins_and_the_configuration_of_up(windlass, tmp_path):
    assert toy_up(windlass, tmp_path).returncode == 0
    assert windlass("down", "--keep-pods").returncode == 0
    assert "runtime toy" in windlass("up").stdout
    installed = windlass("plugins", "list").stdout.partition("\nPROCESS")[0]  # the processes' reports come later
    assert installed.count("runtimes/toy") == 2  # provided, and in use
    assert windlass("down", "--keep-pods").returncode == 0
    for name in ("closed", "toy.toml"):
        (tmp_path / name).unlink()
    assert windlass("down").returncode == 0
    assert (tmp_path / "closed").exists()


@pytest.mark.parametrize("hosts", [(), pytest.param(("--nodes", "1"), marks=pytest.mark.root)])
@pytest.mark.long
def test_down_says_what_stays_without_its_plugin_and_what_to_do(windlass, tmp_path, hosts):
    assert toy_up(lambda *arguments: windlass(*arguments, *hosts), tmp_path).returncode == 0
    (tmp_path / "toy.py").write_text("raise ValueError('boom')")
    broken = windlass("down", "--purge")
    assert broken.returncode == 1
    assert (
        "containers were not removed because runtimes/toy cannot be loaded: plugin toy: ValueError: boom\n"
        in broken.stderr
    )
    assert "`windlass down --force`" in broken.stderr
    (tmp_path / "toy.py").unlink()
    forced = windlass("down", "--purge", "--force", "--grace=0")
    assert "plugin toy is no longer installed" in forced.stderr
    assert (forced.returncode, (tmp_path / "data").exists()) == (0, False)
