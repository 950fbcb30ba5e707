"""A plugin process that outlives the agent that started it."""

import os
import subprocess
import sys
import time
from types import SimpleNamespace

import pytest

from windlass_network.cni import attachments

PLUGIN = """#!/bin/sh
cat > /dev/null
[ "$CNI_COMMAND" = DEL ] || read -r line < "$0.gate"
echo "$CNI_COMMAND" >> "$0.log"
"""
AGENT = """
import pathlib, sys
from windlass_network.cni.attachments import Attachments, Record
Attachments(pathlib.Path(sys.argv[1])).add(Record("one", "", "", [{"type": "slow"}], [sys.argv[1]], "", False))
"""


@pytest.fixture
def gate(tmp_path):
    """Kill an agent during ADD. Its plugin continues when this file is closed."""
    (tmp_path / "slow").write_text(PLUGIN)
    (tmp_path / "slow").chmod(0o755)
    os.mkfifo(tmp_path / "slow.gate")
    with subprocess.Popen([sys.executable, "-c", AGENT, tmp_path]) as agent, (tmp_path / "slow.gate").open("w") as fifo:
        agent.kill()
        agent.wait()
        yield fifo


def test_del_waits_for_the_add_of_a_killed_agent(tmp_path, gate, monkeypatch):
    def sleep(seconds):
        gate.close()
        time.sleep(seconds)

    monkeypatch.setattr(attachments, "time", SimpleNamespace(sleep=sleep, monotonic=time.monotonic), raising=False)
    attachments.Attachments(tmp_path).delete("one")
    assert (tmp_path / "slow.log").read_text().split() == ["ADD", "DEL"]


def test_a_plugin_that_hangs_does_not_block_del_forever(tmp_path, gate, monkeypatch):
    monkeypatch.setattr(attachments, "ORPHAN_SECONDS", 0)
    attachments.Attachments(tmp_path).delete("one")
    assert (tmp_path / "slow.log").read_text().split() == ["DEL"]
