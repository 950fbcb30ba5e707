"""A Compose service beside plain Docker commands."""

import pytest

from tests.support.manual import Shell
from tests.support.waiting import wait_until

PROJECT = """
services:
  db: {image: "busybox:local", command: sleep 9999, init: true, restart: always, volumes: ["data:/data"]}
volumes: {data: {}}
"""


@pytest.mark.docker
def test_a_service_keeps_its_volume_to_itself(cluster, dockerd, namespace, tmp_path):
    def compose(*arguments):
        return cluster.windlass("compose", "-f", str(tmp_path / "compose.yaml"), "-p", namespace, *arguments)

    def status():
        return str(cluster.request("GET", f"/api/v1/namespaces/{namespace}/pods"))

    (tmp_path / "compose.yaml").write_text(PROJECT)
    volume = dockerd.docker("volume", "create", f"{namespace}_data").strip()
    compose("up", "-d")
    own = dockerd.docker("ps", "-q", f"--filter=volume={volume}").strip()

    dockerd.docker("run", "-d", "--name=rival", "--network=none", f"-v={volume}:/v", "busybox:local", "sleep", "9999")
    wait_until(lambda: "SecondWriter" in status())
    assert "Docker container rival can write" in cluster.windlass("why", "-n", namespace, check=False).stdout
    dockerd.docker("kill", own)
    wait_until(lambda: "StartBlocked" in status())
    assert "service db waits, because the Docker container rival" in compose("ps").stderr
    dockerd.docker("rm", "-f", "rival")
    wait_until(lambda: dockerd.docker("ps", "-q", f"--filter=volume={volume}"))

    Shell(cluster.environment, tmp_path, {"shop": namespace}).follow_example(
        "compose/volumes.md#protecting-compose-data"
    )
    hold = dockerd.docker("ps", "-aq", f"--filter=volume={volume}", "--filter=name=windlass-hold").strip()
    dockerd.docker("rm", hold)
    wait_until(lambda: dockerd.docker("ps", "-aq", f"--filter=volume={volume}", "--filter=name=windlass-hold"))
    compose("down")
    dockerd.docker("volume", "rm", volume)
