"""A Compose project with real containers."""

import pytest

from windlass.testing.ports import free_port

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
  writer:
    image: busybox:local
    init: true
    command: sh -c 'sleep 1; echo $VERSION > /tmp/index.html; exec busybox httpd -f -p 7000 -h /tmp'
    volumes: [pages:/tmp]
    ports: ["$PORT:7000"]
  client: {image: "busybox:local", init: true, command: sleep 100000}
networks: {back: {internal: true}}
volumes: {data: {}, pages: {}}
"""
# The address of `web` is resolved once, as nginx does. `writer` stops first, so its connections must wait.
LOAD = """
web=$(busybox ping -c 1 web | busybox awk -F '[()]' '{print $2; exit}')
urls="http://$web:7000/ http://writer:7000/ http://$GATEWAY:$PORT/"
for url in $urls; do until wget -q -O /dev/null $url 2>/dev/null; do sleep 0.05; done; done
echo started
for url in $urls; do until [ "$(wget -q -O - $url 2>&1 || echo failed $url >&3)" = 2 ]; do sleep 0.05; done & done 3>&1
wait
"""


@pytest.mark.long
def test_a_project_is_redeployed_without_a_failed_request(cluster, namespace, tmp_path):
    port = str(free_port())
    requests = LOAD.replace("$GATEWAY", cluster.gateway).replace("$PORT", port)

    def deploy(version):
        (tmp_path / "compose.yaml").write_text(PROJECT.replace("$VERSION", version).replace("$PORT", port))
        cluster.windlass("apply", "-f", str(tmp_path / "compose.yaml"), "-n", namespace, "--wait")

    def execute(service, script):
        return ("exec", "-n", namespace, f"deployment/{service}", "--", "sh", "-c", script)

    deploy("1")
    assert "root" in cluster.kubectl(*execute("web", "wget -q -O - http://db.internal:5432/passwd"))
    isolated = "busybox timeout 1 wget -q -O - http://my_db:5432/passwd || echo isolated"
    assert cluster.kubectl(*execute("client", isolated)).strip() == "isolated"
    with cluster.background(*execute("client", requests)) as load:
        assert load.stdout.readline() == b"started\n"
        deploy("2")
        assert load.stdout.read() == b""
    assert cluster.kubectl(*execute("web", "wget -q -O - http://my_db:5432/log")).strip() == "stopped"


ALONE = """
services:
  job:
    image: busybox:local
    init: true
    command: sh -c 'busybox ip -o link > /tmp/links; exec busybox httpd -f -p 7000 -h /tmp'
    healthcheck: {test: "wget -q -O /dev/null http://127.0.0.1:7000/links", interval: 1s}
    network_mode: none
  guest: {image: "busybox:local", init: true, command: sleep 100000, network_mode: "service:job"}
"""


@pytest.mark.every_runtime
def test_a_service_without_a_network_has_only_loopback_from_its_start(cluster, namespace, tmp_path):
    (tmp_path / "compose.yaml").write_text(ALONE)
    cluster.windlass("apply", "-f", str(tmp_path / "compose.yaml"), "-n", namespace, "--wait")
    fetch = "wget -q -O - http://127.0.0.1:7000/links"
    links = cluster.kubectl("exec", "-n", namespace, "deployment/job", "-c", "guest", "--", "sh", "-c", fetch)
    # Some kernels put their unconfigured tunnel devices into every namespace.
    assert [line.split()[1] for line in links.splitlines() if "@NONE" not in line] == ["lo:"]
