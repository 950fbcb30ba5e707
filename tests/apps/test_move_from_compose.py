"""A Django, PostgreSQL, Redis and nginx stack follows docs/compose/move_from_compose.md. The tests run in order on one machine."""

import json
import os
import shutil
from contextlib import suppress
from pathlib import Path
from urllib.request import ProxyHandler, build_opener

import pytest

from tests.apps.guide import BASE_IMAGE, ROOT
from tests.support.cluster import Cluster
from tests.support.manual import Shell, opening, steps_of
from tests.support.waiting import wait_until

pytestmark = pytest.mark.docker
PAGE = "compose/move_from_compose.md"
PUBLIC_IMAGES = {
    "postgres:17": ["ENV PGDATA=/var/lib/postgresql/data", 'CMD ["start-postgres"]', "STOPSIGNAL SIGINT"],
    "redis:7": ["VOLUME /data", "WORKDIR /data"],
    "nginx:1": ['CMD ["/usr/sbin/nginx", "-g", "daemon off;"]'],
}


@pytest.fixture(scope="module")
def shell(request, tmp_path_factory, dockerd):
    home = tmp_path_factory.mktemp("home")
    folder = shutil.copytree(Path(__file__).with_name("django_stack"), home / "shop")
    (home / ".docker/cli-plugins").mkdir(parents=True)
    compose = os.environ.get("DOCKER_COMPOSE") or ROOT / "build/reference/compose/bin/docker-compose"
    (home / ".docker/cli-plugins/docker-compose").symlink_to(compose)
    environment = os.environ | {
        "HOME": str(home),
        "DOCKER_HOST": dockerd.endpoint,
        "WINDLASS_DATA_DIR": str(home / "data"),
        "KUBECONFIG": str(home / "data/admin.kubeconfig"),
    }
    runtime = request.config.getoption("runtime")
    cluster = Cluster(home / "data", 6443, environment, runtime=runtime)
    shell = Shell(environment, folder)
    for image, instructions in PUBLIC_IMAGES.items():
        cluster.run("docker", "build", "-t", image, "-", text="\n".join([f"FROM {BASE_IMAGE}", *instructions]))
    try:
        print(shell.run(f"windlass up --runtime {runtime}"))
        if runtime != "docker":
            shell.run(
                f"docker save {' '.join(PUBLIC_IMAGES)} --output ../images.tar; windlass images import ../images.tar"
            )
        yield shell
    finally:
        cluster.windlass("down", "--purge", "--force", "--grace=0", check=False)
        shell.run("docker compose down --volumes")


@pytest.fixture(scope="module")
def orders():
    """The names of all orders so far."""
    return []


def fetch(path, data=None):
    with build_opener(ProxyHandler({})).open(f"http://127.0.0.1:8080{path}", data, timeout=60) as response:
        return response.read().decode()


def order_and_check(shell, orders, name):
    """Add an order, and check that every store has it and all earlier ones."""

    def is_serving():
        with suppress(OSError):
            return fetch("/")

    wait_until(is_serving)
    orders.append(name)
    assert json.loads(fetch(f"/?{name}", f"name={name}".encode())) == {"db": orders, "redis": orders}
    assert [fetch(f"/uploads/{order}") for order in orders] == orders
    log = (shell.folder / "logs/access.log").read_text()
    assert [order for order in orders if f"POST /?{order} " in log] == orders


def move(shell):
    """Repeat the move, without the requests around it."""
    shell.run("\n".join(command for command, _ in steps_of(opening(PAGE)) if not command.startswith("curl")))


def rejection(shell):
    return shell.run("if windlass compose up -d; then exit 1; fi")


def test_the_stack_is_not_taken_from_under_compose(shell, orders):
    shell.run("docker compose up -d")
    order_and_check(shell, orders, "tea")
    print(output := rejection(shell))
    assert "`docker compose -p shop stop && docker update --restart=no shop-db-1`" in output
    shell.run("docker compose stop")
    assert "`docker update --restart=no shop-db-1`" in rejection(shell)
    assert "shop" not in shell.run("windlass get namespaces")


def test_move_to_windlass(request, shell, orders):
    shell.run("docker compose up -d; curl -fs --retry 60 --retry-delay 1 --retry-all-errors http://localhost:8080/")
    print(shell.follow_example("compose/move_from_compose.md"))
    order_and_check(shell, orders, "windlass")
    if request.config.getoption("runtime") == "docker":
        assert shell.run("docker exec shop-web-1 cat /uploads/windlass").strip() == "windlass"


def test_go_back(shell, orders):
    print(shell.follow(PAGE, "Go back"))
    order_and_check(shell, orders, "compose-again")
    assert shell.run("docker inspect --format {{.HostConfig.RestartPolicy.Name}} shop-db-1") == "always\n"


def test_move_again(shell, orders):
    move(shell)
    order_and_check(shell, orders, "windlass-again")


def test_a_new_volume_is_copied_back(shell, orders):
    override = shell.folder / "compose.override.yaml"
    override.write_text("services: {web: {volumes: ['reports:/reports']}}\nvolumes: {reports: {}}\n")
    shell.run("windlass compose up -d; windlass compose exec -T web sh -c 'echo new >/reports/first'")
    shell.follow(PAGE, "Copy back a volume that Windlass created")
    assert shell.run("docker compose exec -T web cat /reports/first") == "new\n"
    order_and_check(shell, orders, "copied")
    override.unlink()


def test_windlass_deletes_none_of_the_data(shell, orders):
    move(shell)
    print(output := shell.run("if windlass compose down -v; then exit 1; fi"))
    assert "docker volume rm shop_pgdata" in output
    shell.run("windlass compose up -d")
    order_and_check(shell, orders, "after-down")
    print(output := shell.run("windlass down; windlass down --purge --yes"))
    assert "docker volume rm shop_pgdata" in output
    shell.run("docker compose up -d")
    order_and_check(shell, orders, "after-purge")
