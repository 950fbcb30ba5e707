"""The examples of the manual, with a vendor's command line whose machines are files."""

import os
import sys

import pytest

from tests.support.manual import Shell
from windlass_pools import plugin
from windlass_pools.providers import command_plugin

MYCLOUD = """#!/bin/sh
mkdir -p "{folder}/$2" && cd "{folder}/$2"
case $1 in create) cp "$5" "$3" ;; delete) rm -f "$3" ;; list) ls ;; esac
"""
INSTALL = "windlass plugins install --cluster ./plugins/addons/pools"


@pytest.mark.windlass(plugins=[plugin, command_plugin], nodes=0)
def test_the_examples(windlass_cluster, tmp_path):
    program = tmp_path / "mycloud"
    program.write_text(MYCLOUD.format(folder=tmp_path / "cloud"))
    program.chmod(0o700)
    environment = {**os.environ, "KUBECONFIG": str(windlass_cluster.kubeconfig)}
    shell = Shell(
        environment, tmp_path, {INSTALL: "true", "$ python ": f"$ {sys.executable} ", ": mycloud ": f": {program} "}
    )
    shell.follow_example("operate/pools.md")
    shell.follow_example("extend/autoscalers.md")
    windlass_cluster.wait_for("machinepools", "large", lambda pool: pool["status"]["machines"][0].get("isCreateOver"))
    (user_data,) = tmp_path.glob("cloud/*-large/large-*")
    assert f"--node-name {user_data.name}" in user_data.read_text()
