"""A Compose project beside plain Docker containers: its containers' names, and a network that they share."""

import json
from functools import partial

import pytest

pytestmark = pytest.mark.docker
SERVE = "echo {} >/tmp/index.html; exec httpd -f -h /tmp"


@pytest.fixture
def docker(cluster):
    return lambda *arguments, check=True: cluster.run("docker", *arguments, check=check).stdout.strip()


def start_neighbour(docker, name, *aliases):
    options = [f"--network-alias={alias}" for alias in aliases]
    docker("run", "-d", f"--name={name}", "--network=edge", *options, "busybox:local", "sh", "-c", SERVE.format(name))


def fetch(docker, client, host):
    return docker("exec", client, "wget", "-qO-", f"http://{host}/", check=False)


@pytest.fixture
def up(cluster, docker, tmp_path):
    path = tmp_path / "compose.yaml"
    compose = partial(cluster.windlass, "compose", "-p", "beside", "-f", str(path))

    def apply(version):
        app = {
            "image": "busybox:local",
            "container_name": "beside",
            "command": ["sh", "-c", f"wget -qO- http://sql/; {SERVE.format(version)}"],
            "restart": "always",
            "init": True,
        }
        path.write_text(json.dumps({"services": {"app": app}, "networks": {"default": {"name": "edge"}}}))
        compose("up", "-d")
        cluster.wait(lambda: fetch(docker, "proxy", "app") == version)

    docker("network", "create", "edge")
    start_neighbour(docker, "proxy", "sql")
    yield apply
    docker("rm", "-f", "proxy", "late")
    compose("down", "-t", "1")
    docker("network", "rm", "edge")  # fails if the gateway is left


def test_a_service_has_its_name_and_its_neighbours(cluster, docker, up):
    up("one")
    assert docker("logs", "beside") == "proxy"
    assert docker("ps", "--filter=name=beside", "--format={{.Names}}") == "beside"
    start_neighbour(docker, "late")
    cluster.wait(lambda: fetch(docker, "beside", "late") == "late")
    address = docker("inspect", "--format={{.NetworkSettings.Networks.edge.IPAddress}}", "late")
    assert address in docker("exec", "beside", "busybox", "nslookup", "-type=a", "late", "127.0.0.11")


def test_names_and_networks_survive_restarts_and_replacements(cluster, docker, up):
    up("one")
    gateways = partial(docker, "ps", "--quiet", "--filter=label=windlass.dev/gateway")
    gateway = gateways()
    cluster.kill("hostagent")
    assert (fetch(docker, "proxy", "app"), fetch(docker, "beside", "sql")) == ("one", "proxy")
    cluster.up()
    up("two")
    assert (fetch(docker, "beside", "127.0.0.1"), gateways()) == ("two", gateway)

    docker("rm", "-f", gateway)
    cluster.wait(lambda: fetch(docker, "proxy", "beside") == "two")

    first = docker("inspect", "--format={{.Id}}", "beside")
    running = partial(docker, "ps", "--quiet", "--no-trunc", "--filter=name=^beside$")
    docker("kill", "beside")
    cluster.wait(lambda: running() not in ("", first))
    cluster.wait(lambda: docker("logs", "beside") == "proxy")
