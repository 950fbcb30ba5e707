"""The commands for the cluster's plugins, from a laptop, against one real machine."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.small_wheels import write_wheel
from windlass.testing.ports import free_port

ROOT = Path(__file__).parents[2]
ON_LAPTOP = "from tests.support.without_linux import simulate; simulate(); from windlass.cli.main import main; main()"
POOLS = """
import library
from marshmallow import Schema, fields
from windlass import Resource, hookimpl
from windlass.kinds import ApiObject, KindDefinition

class Pool(ApiObject):
    "A pool."

@hookimpl
def register_kinds():
    return [KindDefinition.of(Resource("example.org", "v1", "pools"), Pool)]

@hookimpl
def register_config_schema():
    return {"section": "pools", "schema": Schema.from_dict({"password": fields.String(required=True)})}
"""
INSTALL = "plugins install --cluster --settle-seconds 0 --no-index --find-links"


def run(program, line, code, variables):
    command = [sys.executable, *program, *line.split()]
    done = subprocess.run(command, cwd=ROOT, env=os.environ | variables, capture_output=True, text=True, check=False)
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout + done.stderr


@pytest.fixture
def machine(tmp_path):
    """Run a command on the cluster's machine."""
    variables = {"WINDLASS_DATA_DIR": str(tmp_path / "data"), "WINDLASS_BACKUP_PASSPHRASE": "a long passphrase"}
    variables["KUBECONFIG"] = ""

    def windlass(line, code=0):
        return run(["-m", "windlass.cli"], line, code, variables)

    yield windlass
    windlass("down --purge --force --grace=0")


@pytest.fixture
def laptop(tmp_path):
    """Run a command that has only the kubeconfig, and nothing that is specific to Linux."""
    variables = {"WINDLASS_DATA_DIR": str(tmp_path / "none"), "KUBECONFIG": str(tmp_path / "data/admin.kubeconfig")}
    return lambda line, code=0: run(["-c", ON_LAPTOP], line, code, variables)


@pytest.mark.long
def test_plugin_is_installed_shown_restored_and_uninstalled(machine, laptop, tmp_path):
    audit_log = tmp_path / "audit.log"
    (config := tmp_path / "windlass.toml").write_text(f'[plugins.config.windlass-audit]\npath = "{audit_log}"')
    (section := tmp_path / "pools.toml").write_text('[plugins.config.pools]\npassword = "hunter2"')
    (pool := tmp_path / "pool.yaml").write_text("{apiVersion: example.org/v1, kind: Pool, metadata: {name: a}}")
    write_wheel(tmp_path, "library", "1")
    write_wheel(tmp_path, "pools", "1", "library", "windlass-orchestrator", plugin=POOLS)
    broken = write_wheel(tmp_path, "broken", "1", "library", plugin="raise RuntimeError('no licence')")
    machine(f"up --runtime hollow --network none --node-name one --port {free_port()} --config {config}")

    install = f"{INSTALL} {tmp_path} pools --config {section}"
    assert "Installed on the cluster: pools 1" in laptop(install)
    assert "Already installed" in laptop(install)
    assert "no licence" in laptop(f"{INSTALL} {tmp_path} {broken}", 1)
    laptop(f"apply -f {pool}")

    listed = laptop("plugins list")
    assert "cluster plugin pools 1, from pools: on one" in listed
    assert "(install broken-1-py3-none-any.whl) was rolled back" in listed
    assert "plugins install --cluster" in machine("plugins install pools", 1)
    assert "change=install+pools" in audit_log.read_text()
    assert "hunter2" not in audit_log.read_text() + listed

    machine(f"backup {tmp_path}/backup --include-keys")
    machine("down --purge --force --grace=0")
    assert "has the cluster's plugins: pools 1" in machine(f"restore {tmp_path}/backup")
    machine("up")
    assert json.loads(machine("status -o json"))["clusterPlugins"]["plugins"][0]["machines"] == ["one"]

    uninstall = "plugins uninstall --cluster --settle-seconds 0 pools"
    assert "kubectl delete pools.example.org" in laptop(uninstall, 1)
    laptop(f"delete -f {pool}")
    assert "Uninstalled from the cluster: pools" in laptop(uninstall)
