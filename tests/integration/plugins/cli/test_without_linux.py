"""The command line where Python lacks what is specific to Linux, as on macOS."""

import json
import os
import subprocess
import sys

import pytest

from tests.support.repository import ROOT

PROGRAM = """
from tests.support.without_linux import simulate
simulate()

import json, os, sys, click
from unittest.mock import patch
from tests.support.command_line import run_windlass
from windlass.cli.main import cli
from windlass.plugin.loading.manager import PluginManager

plugins = PluginManager()
plugins.load()
assert plugins.problems() == []
with patch.dict(os.environ):
    del os.environ["WINDLASS_PLUGINS_DIR"]  # every command would import its file in a child process
    for name in cli.list_commands(click.Context(cli)):
        assert run_windlass([name, "--help"], raises=True).exit_code == 0
results = {line: run_windlass(line) for line in sys.argv[1:]}
print(json.dumps({line: one.output for line, one in results.items()}))
"""
PLUGIN = "import click, windlass\nregister_commands = windlass.hookimpl(lambda: [click.Command('mine', help='Mine.')])"
POD = "{apiVersion: v1, kind: Pod, metadata: {name: mac}, spec: {containers: [{name: a, image: a}]}}"


@pytest.mark.long
def test_client_commands_work_and_node_commands_need_linux(windlass_module_cluster, tmp_path):
    (tmp_path / "mine.py").write_text(PLUGIN)
    (pod := tmp_path / "pod.yaml").write_text(POD)
    compose = tmp_path / "compose.yaml"
    compose.write_text("{services: {shop: {image: a, ports: ['8080:80'], volumes: ['./pod.yaml:/a:ro']}}}")
    expected = {
        f"diff -f {pod}": "name: mac",
        f"apply -f {pod}": "pod/mac created",
        "get pods": "mac",
        "describe pod mac": "mac",
        f"delete -f {pod} --dry-run": "pod/mac deleted",
        "why pod/mac": "mac",
        f"apply -f {compose} --dry-run": "deployment.apps/shop",
        "create secret generic key --from-literal a=b": "secret/key created",
        "cordon node1": "cordoned",
        "token env": "export WINDLASS_TOKEN=",
        "mine --help": "Mine.",
        "version": "windlass ",
        **{
            name: f"`windlass {name}` needs Linux"
            for name in ("up", "join", "status", "doctor", "hostagent", "manager")
        },
    }
    variables = dict.fromkeys(("HOME", "XDG_CACHE_HOME", "WINDLASS_DATA_DIR", "WINDLASS_PLUGINS_DIR"), str(tmp_path))
    env = os.environ | variables | {"KUBECONFIG": str(windlass_module_cluster.kubeconfig)}
    done = subprocess.run(
        [sys.executable, "-c", PROGRAM, *expected], cwd=ROOT, env=env, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stderr
    assert {line: output for line, output in json.loads(done.stdout).items() if expected[line] not in output} == {}
