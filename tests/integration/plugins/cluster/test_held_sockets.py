"""The port of a process that leaves no keeper, as in earlier releases, is held for its successor."""

import socket
import subprocess
import sys

import pytest

from windlass.cli.local.processes.records import ProcessRecord, _start_ticks
from windlass.serving.handover import dismiss
from windlass_cluster.processes.sockets import hold_sockets

pytestmark = pytest.mark.root
SERVER = "import socket; s = socket.create_server(('127.0.0.1', 0)); print(s.getsockname()[1], flush=True); input()"


def test_a_client_waits_after_the_process_has_exited(tmp_path):
    with subprocess.Popen([sys.executable, "-c", SERVER], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as server:
        port = int(server.stdout.readline())
        hold_sockets(ProcessRecord("old", server.pid, _start_ticks(server.pid)), port, tmp_path / "keeper.sock")
        server.kill()
    try:
        socket.create_connection(("127.0.0.1", port)).close()
    finally:
        dismiss(tmp_path / "keeper.sock")
