"""The README's examples, builds and pulls on Debian 13. The tests share one machine and its cluster."""

import asyncio
import json
import os
import re
import resource
import shutil

import pytest
from aiohttp import web

from tests.e2e.debian import machine as debian
from tests.support import cdi
from tests.support.manual import opening, steps_of
from tests.support.needs import unavailable
from tests.support.registries import BASIC, PASSWORD, USER, error, fake_registry
from tests.support.repository import ROOT
from tests.support.runnable_python import runnable_base
from tests.support.saved_images import Saved, entry, layer, oci_archive
from windlass.testing.dockerd import busybox_layer
from windlass_images.building.versions import DEFAULT_FIRST

pytestmark = [pytest.mark.long, pytest.mark.apt, pytest.mark.busybox]
README = (ROOT / "README.md").read_text()
LARGE_BYTES = 2 * debian.TMP_BYTES
DOCKERFILE = 'FROM busybox:local\nCOPY www /www\nCMD ["httpd", "-f", "-p", "80", "-h", "/www"]\n'
SHOP = """\
services:
  web:
    build: .
    ports: ["8080:80"]
    volumes: [orders:/orders]
    stop_grace_period: 1s
    ulimits: {nofile: {soft: 2000, hard: 3000}}
volumes:
  orders:
"""
FETCH_SHOP = "curl -sS --max-time 5 http://127.0.0.1:8080/"


@pytest.fixture(scope="module")
def machine(tmp_path_factory, outside):
    mirror = debian.debian_mirror()
    if not mirror:
        unavailable("apt has no mirror of Debian: set DEBIAN_MIRROR, and install debian-archive-keyring")
    root = tmp_path_factory.mktemp("debian") / "root"
    debian.unpack_debian(root, mirror, outside)
    debian.copy_python(root)
    debian.install_windlass(root, outside)
    cdi.write(
        root / "etc/cdi/nvidia.yaml", cdi.specification({"0": {"deviceNodes": [cdi.gpu_node(0, "/dev/nvidia0")]}})
    )
    with debian.booted(root) as machine:
        print(machine.run("windlass up; windlass hello; windlass doctor"))  # `make up`, with no registry in reach
        machine.write({"root/python.tar": runnable_base()})
        machine.run(f"docker load --input ~/python.tar; docker tag app:1 python:3.{DEFAULT_FIRST[0]}-slim")
        yield machine
    shutil.rmtree(root)


def readme_block(text):
    """Return the README's code block that contains a text."""
    blocks = re.findall(r"^```\w+\n(.*?)^```", README, re.MULTILINE | re.DOTALL)
    return next(block for block in blocks if text in block)


def test_the_commands_of_the_readme(machine):
    machine.write({f"{debian.CLONE}/train.py": "# /// script\n# ///\nimport glob\nprint(glob.glob('/dev/nvidia*'))\n"})
    # The dashboard runs until it is interrupted.
    until_link = "windlass dashboard >~/link & until grep -s http://127 ~/link; do kill -0 $!; sleep 0.2; done; kill $!"
    output = machine.run(readme_block("examples/guestbook").replace("windlass dashboard", until_link))
    assert "['/dev/nvidia0']" in output
    assert "server: https://" in (machine.root / "root/.kube/config").read_text()
    assert "frontend" in machine.run("docker ps")
    machine.run("windlass delete -f examples/guestbook")


def test_the_plugin_and_the_request_of_the_readme(machine):
    machine.write({"etc/windlass/plugins.d/greeting.py": readme_block("class Greeting")})
    greet = 'curl -sS --cacert "$WINDLASS_CA" --oauth2-bearer "$WINDLASS_TOKEN" "$WINDLASS_URL/greeting"'
    output = machine.run(f"windlass restart\n{readme_block('--data-binary')}\necho; {greet}")
    assert list(json.loads(output.splitlines()[-1])) == ["hello"]
    machine.wait_for("windlass exec deployment/hello -- wget -qO- 127.0.0.1:8080", "Hello from Windlass")


def test_a_compose_project_is_taken_over_and_built_again(machine):
    files = {
        "compose.yaml": SHOP,
        "Dockerfile": DOCKERFILE,
        "www/index.html": "first",
        "www/large": os.urandom(LARGE_BYTES),
    }
    machine.write({f"shop/{name}": content for name, content in files.items()})
    machine.run("cd /shop; docker compose up -d; docker compose exec -T web touch /orders/tea")
    read_id = "docker image inspect --format {{.Id}} shop-web"
    original = machine.run(read_id)

    machine.write({"shop/Dockerfile": f"{DOCKERFILE}COPY missing /\n"})
    assert "`docker build` failed" in machine.error_of("cd /shop; windlass compose up --prepare --build")
    machine.wait_for(FETCH_SHOP, "first")

    guide = [
        command for command, _ in steps_of(opening("compose/move_from_compose.md")) if not command.startswith("curl")
    ]
    assert "Docker volume shop_orders taken over" in machine.run("\n".join(["cd /shop", *guide]))
    machine.wait_for(FETCH_SHOP, "first")
    assert machine.run(read_id) == original

    machine.write({"shop/Dockerfile": DOCKERFILE, "shop/www/index.html": "second"})
    machine.run("cd /shop; windlass compose up -d --build --wait")
    machine.wait_for(FETCH_SHOP, "second")
    describe = "cd /shop; windlass compose exec -T web sh -c 'ls /orders; ulimit -Sn; ulimit -Hn'"
    assert machine.run(describe).split() == ["tea", "2000", "3000"]
    list_containers = "docker ps --quiet --filter name=shop-web-1"
    containers = machine.run(list_containers)
    machine.run("cd /shop; windlass compose up -d --build --wait")
    assert machine.run(list_containers) == containers != ""
    assert "windlass-build" not in machine.run("docker images")
    machine.run("cd /shop; windlass compose cp web:/www/large copy; busybox cmp copy www/large")

    machine.run("cd /shop; windlass compose down; docker compose up -d --force-recreate")
    machine.wait_for(FETCH_SHOP, "second")


def test_a_python_build_runs_its_commands_in_docker_and_docker_loads_the_result(machine):
    settings = '[tool.windlass.build]\ncommands = ["echo built >/mark"]\n'
    machine.write({"tool/pyproject.toml": f'[project]\nname = "tool"\nversion = "1"\n{settings}'})
    machine.run("windlass images build /tool --run-in docker --output ~/tool.tar; docker load --input ~/tool.tar")
    assert machine.run("docker run --rm --network none tool cat /mark") == "built\n"


def test_an_archive_and_an_output_are_larger_than_tmp(machine):
    image = Saved([busybox_layer(), layer(entry("large", os.urandom(LARGE_BYTES)))], names=["large:1"])
    machine.write({"root/large.tar": oci_archive(image)})
    machine.run("cd; windlass images import large.tar; windlass run --image large:1 --output out busybox cp /large out")
    assert (machine.root / "root/out/large").stat().st_size == LARGE_BYTES


def test_containers_and_the_cluster_get_more_open_files_than_the_default(machine):
    wanted = min(resource.getrlimit(resource.RLIMIT_NOFILE)[1], 1 << 20)
    assert machine.run("docker run --rm --network none busybox:local sh -c 'ulimit -n'") == "1024\n"
    output = machine.run("windlass run --image busybox:local sh -c 'echo files=$(ulimit -n)'")
    assert int(re.search(r"files=(\d+)", output)[1]) >= wanted - 1
    script = "for p in /proc/[0-9]*; do if [ $p/exe -ef .venv/bin/python ]; then cat $p/limits || true; fi; done"
    assert min(map(int, re.findall(r"Max open files +(\d+)", machine.run(script)))) >= wanted


async def test_a_limit_of_anonymous_pulls_is_explained_and_a_login_lifts_it(machine):
    def as_docker_hub(request):
        login = request.headers.get("Authorization")
        if request.path == "/token":
            return (
                web.json_response({"token": "user" if login == BASIC else "anonymous"})
                if request.method == "GET"
                else error(404)
            )
        if login is None:
            return error(401, WWW_Authenticate=f'Bearer realm="{registry.url}/token",service="registry"')
        if request.path == "/v2/":
            return web.json_response({})
        if login == "Bearer anonymous" and request.method == "GET":
            return error(429, "You have reached your unauthenticated pull rate limit.")
        return registry.serve_with_type(request)

    def count_pulls():
        return sum(request.method == "GET" and "/manifests/" in request.path for request in registry.requests)

    def pull():
        image = f"{registry.host}/app:latest"
        pod = {
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {"name": "limited"},
            "spec": {"restartPolicy": "Never", "containers": [{"name": "main", "image": image, "command": ["true"]}]},
        }
        machine.write({"root/pod.json": json.dumps(pod)})
        machine.run("windlass apply -f ~/pod.json")
        assert "`docker login`" in machine.wait_for("windlass why pod/limited", "has reached that limit")
        machine.run(f"echo {PASSWORD} | docker login --username {USER} --password-stdin {registry.host}")
        replace_pod = "windlass delete -f ~/pod.json; windlass apply -f ~/pod.json --wait"
        machine.run(replace_pod)
        pulls = count_pulls()
        machine.run(replace_pod)
        assert count_pulls() == pulls > 0

    async with fake_registry() as registry:
        registry.push(Saved([busybox_layer()]), tag="latest")
        registry.intercept = as_docker_hub
        await asyncio.to_thread(pull)
