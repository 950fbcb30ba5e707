"""A Compose project with real containers."""

import pytest

PROJECT = """
services:
  My_DB:
    image: busybox:local
    command: sh -c 'trap "echo stopped >> /etc/log; exit" USR1; busybox httpd -p 5432 -h /etc; while :; do sleep 0.1; done'
    stop_signal: SIGUSR1
    healthcheck: {test: "wget -q -O /dev/null http://My_DB:5432/passwd", timeout: 60s}
    volumes: [data:/etc]
    environment: {VERSION: "$VERSION"}
    networks: {back: {aliases: [db.internal]}}
  web:
    image: busybox:local
    init: true
    command: sh -c 'sleep 1; echo $VERSION > /tmp/index.html; exec busybox httpd -f -p 7000 -h /tmp'
    depends_on: {My_DB: {condition: service_healthy}}
    networks: [back, default]
  client: {image: "busybox:local", init: true, command: sleep 100000}
networks: {back: {internal: true}}
volumes: {data: {}}
"""
# The address is resolved once, as nginx does.
LOAD = """
address=$(busybox ping -c 1 web | busybox awk -F '[()]' '{print $2; exit}')
until wget -q -O /dev/null http://$address:7000/ 2>/dev/null; do sleep 0.05; done
echo started
until [ "$(wget -q -O - http://$address:7000/)" = 2 ]; do sleep 0.05; done
"""


@pytest.mark.long
def test_a_project_is_redeployed_without_a_failed_request(cluster, namespace, tmp_path):
    def deploy(version):
        (tmp_path / "compose.yaml").write_text(PROJECT.replace("$VERSION", version))
        cluster.windlass("apply", "-f", str(tmp_path / "compose.yaml"), "-n", namespace, "--wait")

    def execute(service, script):
        return ("exec", "-n", namespace, f"deployment/{service}", "--", "sh", "-c", script)

    deploy("1")
    assert "root" in cluster.kubectl(*execute("web", "wget -q -O - http://db.internal:5432/passwd"))
    isolated = "busybox timeout 1 wget -q -O - http://my_db:5432/passwd || echo isolated"
    assert cluster.kubectl(*execute("client", isolated)).strip() == "isolated"
    with cluster.background(*execute("client", LOAD)) as load:
        assert load.stdout.readline() == b"started\n"
        deploy("2")
        assert load.stdout.read() == b""
    assert cluster.kubectl(*execute("web", "wget -q -O - http://my_db:5432/log")).strip() == "stopped"
