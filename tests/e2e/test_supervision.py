"""`up --foreground`, restarts after a crash, and `windlass restart`, on one cluster with simulated containers."""

import os
import socket
import subprocess
import sys

import pytest

from tests.support.cluster import Cluster
from tests.support.processes import kill
from windlass.aio.liveness import last_beat
from windlass.cli.local.processes.records import Records
from windlass.testing.ports import free_port
from windlass_cluster.processes import ProcessTable

PROCESSES = ("apiserver", "manager", "hostagent")


@pytest.mark.long
def test_a_supervised_cluster_recovers_and_takes_a_new_configuration(tmp_path):
    address, where = f"@windlass-test-{os.getpid()}", ("--data-dir", str(tmp_path / "d"))
    cluster = Cluster(tmp_path / "d", free_port(), {**os.environ, "HOME": str(tmp_path)})
    records = Records(tmp_path / "d/run", tmp_path / "d/logs")
    command = [sys.executable, "-m", "windlass.cli", "up", "--foreground", "--runtime", "hollow", "--node-name", "n1"]
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(address.replace("@", "\0"))
        systemd.settimeout(240)
        up = subprocess.Popen(
            [*command, "--port", str(cluster.port), *where],
            env={**cluster.environment, "NOTIFY_SOCKET": address, "WATCHDOG_USEC": "300000000"},
        )
        try:
            assert systemd.recv(100) == b"READY=1"
            assert systemd.recv(100) == b"WATCHDOG=1"
            cluster.wait(lambda: all(last_beat(cluster.process(name)) for name in PROCESSES))
            cluster.wait((tmp_path / "d/run/apiserver.sock").exists)
            for name in PROCESSES:
                kill(cluster.process(name))
            socket.create_connection(("127.0.0.1", cluster.port)).close()  # it waits for the next API server
            cluster.wait(lambda: all(records.get(name).restarts for name in PROCESSES))
            status = cluster.wait(
                lambda: (done := cluster.windlass("status", *where, check=False)).returncode == 0 and done
            )
            assert status.stdout.count("1 restart; last exit: killed by signal 9") == 3

            table = ProcessTable(records.run_dir, records.log_dir)
            kill(table.supervisor_pid())
            table.disconnect()
            cluster.wait(table.supervisor_pid)
            table.disconnect()

            before, config = {name: cluster.process(name) for name in PROCESSES}, tmp_path / "w.toml"
            config.write_text("[hostagent]\nmax_pod = 7")
            assert "did you mean" in cluster.windlass("restart", "--config", str(config), *where, check=False).stderr
            assert {name: cluster.process(name) for name in PROCESSES} == before
            config.write_text('[hostagent]\nmax_pods = 7\nsystem_reserved = "cpu=100m"')
            restarted = cluster.windlass("restart", "--config", str(config), *where).stdout
            assert restarted.splitlines() == [f"restarted {name}" for name in PROCESSES]
            node = cluster.wait(
                lambda: (got := cluster.request("GET", "/api/v1/nodes/n1")["status"])["capacity"]["pods"] == "7" and got
            )
            assert node["allocatable"]["cpu"].endswith("900m")

            up.terminate()
            notices = (notice for notice in iter(lambda: systemd.recv(100), b"") if notice != b"WATCHDOG=1")
            assert (next(notices), up.wait(240), records.running()) == (b"STOPPING=1", 0, set())
            assert (tmp_path / "d/run/pods-kept").exists()
            socket.create_server(("127.0.0.1", cluster.port)).close()
        finally:
            up.kill()
            up.wait()
            cluster.down("--purge")
