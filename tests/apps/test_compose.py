"""examples/webapp from its Compose file, on two nodes that reach no registry. The tests run in order on one cluster."""

import json
import os
import re
from contextlib import contextmanager

import pytest

from tests.apps.guide import BASE_IMAGE, ROOT
from tests.apps.relay import counting_relay
from tests.support.cluster import Cluster
from tests.support.manual import Shell, script_of, sections
from tests.support.traffic import ADDRESS, HOST, Traffic
from tests.support.website import wait_reloaded

pytestmark = [pytest.mark.docker, pytest.mark.kubectl, pytest.mark.nginx, pytest.mark.nginx_lua, pytest.mark.pebble]
NAMESPACE = "webapp"
SUBNET = "198.18.79"
MEGABYTE = 10**6
EXTRA_SERVICE = """
services:
  counter:
    build: app
    command: sh -c 'echo started >> /state/starts; exec python -m http.server'
    volumes: [state:/state]
    stop_grace_period: 1s
volumes:
  state:
"""


@pytest.fixture(scope="module")
def worker(cluster):
    """A second node, in a network namespace whose only link leads to the server. Yields that link's name."""
    netns = f"wlco{os.getpid()}"
    data_dir = cluster.data_dir.with_name("worker")
    machine = Cluster(data_dir, 6443, cluster.environment | {"WINDLASS_DATA_DIR": str(data_dir)})
    windlass = ("nsenter", f"--net=/run/netns/{netns}", "windlass")
    cluster.run("ip", "netns", "add", netns)
    try:
        cluster.run("sh", "-ec", f"""
            ip link add worker up type veth peer name eth0 netns {netns}
            ip address add {SUBNET}.1/24 dev worker
            ip -n {netns} address add {SUBNET}.2/24 dev eth0
            ip -n {netns} link set lo up
            ip -n {netns} link set eth0 up
            ip -n {netns} route add default via {SUBNET}.1
        """)  # fmt: skip
        cluster.windlass("up", "--node-ip", ADDRESS, "--no-encrypt")  # the worker reaches it through a gateway
        join = cluster.windlass("token", "create").stdout.split()[1:]
        machine.run(*windlass, *join, "--node-name", "worker", "--runtime", "process")
        cluster.wait_untainted()
        yield "worker"
    finally:
        machine.run(*windlass, "down", "--purge", "--force", "--grace", "0", check=False)
        cluster.run("ip", "netns", "delete", netns)


@pytest.fixture(scope="module")
def traffic(cluster, guide, authority, worker):
    _provide_public_files(cluster, guide)
    Shell(cluster.environment, guide.folder).follow_example("compose/web_application.md")
    wait_reloaded(cluster)
    with Traffic(authority.root()) as traffic:
        yield traffic


def _provide_public_files(cluster, guide):
    """Take the places of Docker Hub and PyPI. The application's own image gets no help."""
    guide.build("postgres:17", "ENV PGDATA=/var/lib/postgresql/data", 'CMD ["start-postgres"]', "STOPSIGNAL SIGINT")
    guide.run(f"""
        docker save postgres:17 --output ../postgres.tar
        windlass images import ../postgres.tar
        docker tag {BASE_IMAGE} python:3.13-slim
        tar -C .. -xf {ROOT}/build/apps/root.tar ./wheels
    """)
    cluster.environment |= {"UV_OFFLINE": "1", "UV_FIND_LINKS": str(guide.folder.parent / "wheels")}


def pods(cluster, service):
    return cluster.get("pods", "-n", NAMESPACE, "-l", f"compose.windlass.dev/service={service}")["items"]


def names(cluster, service):
    return {pod["metadata"]["name"] for pod in pods(cluster, service)}


def state(pod):
    return pod["status"]["containerStatuses"][0]["state"]


def nodes(cluster, service):
    return {pod["spec"]["nodeName"] for pod in pods(cluster, service)}


def run_in(guide, service, command):
    return guide.run(f"windlass exec deployment/{service} -n {NAMESPACE} -- {command}").split()


def sql(guide, statement):
    return run_in(guide, "database", f'psql --username=webapp --tuples-only --no-align --command="{statement}"')


def version(guide):
    return json.loads(guide.run(f"curl --fail https://{HOST}/"))["version"]


def bytes_sent_over(cluster, link):
    return json.loads(cluster.run("ip", "-json", "-stats", "link", "show", link).stdout)[0]["stats64"]["tx"]["bytes"]


@contextmanager
def undisturbed(cluster, traffic, *, replaces_web):
    """Fail if a request fails during the block. Only the streams of a replaced pod may end."""
    database = names(cluster, "database")
    web = names(cluster, "web")
    traffic.wait_for_exchanges(2)
    yield
    replaced = web if replaces_web else set()
    cluster.wait(lambda: not names(cluster, "web") & replaced)
    traffic.wait_for_exchanges(2)
    assert [str(failure) for failure in traffic.take_failures() if failure.pod not in replaced] == []
    assert names(cluster, "database") == database
    assert replaces_web or names(cluster, "web") == web


@pytest.mark.usefixtures("traffic")
def test_the_services_start_in_order_on_both_nodes(cluster):
    (database,) = pods(cluster, "database")
    (migration,) = pods(cluster, "migrate")
    (ready,) = [condition for condition in database["status"]["conditions"] if condition["type"] == "Ready"]
    run = state(migration)["terminated"]
    assert ready["lastTransitionTime"] <= run["startedAt"]
    assert cluster.logs(NAMESPACE, migration["metadata"]["name"]) == "applying 001_notes.sql\n"
    assert all(run["finishedAt"] <= state(pod)["running"]["startedAt"] for pod in pods(cluster, "web"))
    assert len(nodes(cluster, "web")) == 2


def test_a_changed_line_is_redeployed_with_no_failed_request_and_under_a_megabyte(cluster, guide, traffic, worker):
    source = guide.folder / "app/web.py"
    source.write_text(source.read_text().replace('"VERSION", "1"', '"VERSION", "2"'))
    direct = cluster.data_dir / "admin.kubeconfig"
    relayed = guide.folder.parent / "relayed.kubeconfig"
    sent_before = bytes_sent_over(cluster, worker)
    with undisturbed(cluster, traffic, replaces_web=True), counting_relay(("127.0.0.1", 6443)) as (port, sizes):
        relayed.write_text(re.sub(r"https://[\w.]+:6443", f"https://127.0.0.1:{port}", direct.read_text()))
        guide.run(f"KUBECONFIG={relayed} windlass apply -f . --prune --wait")
    sent_to_worker = bytes_sent_over(cluster, worker) - sent_before
    print(f"the command sent {sum(sizes)} bytes, and the worker received {sent_to_worker} with the load")
    assert version(guide) == "2"
    assert len(nodes(cluster, "web")) == 2
    assert 0 < sum(sizes) < MEGABYTE
    assert sent_to_worker < 5 * MEGABYTE  # it has the other layers already


def test_rollback(cluster, guide, traffic):
    with undisturbed(cluster, traffic, replaces_web=True):
        guide.follow("Roll back")
    assert version(guide) == "1"


def test_update_with_a_migration(cluster, guide, traffic):
    (guide.folder / "app/migrations/002_author.sql").write_text("ALTER TABLE notes ADD COLUMN author text;")
    with undisturbed(cluster, traffic, replaces_web=True):
        guide.follow("Update")
    assert version(guide) == "2"
    assert sql(guide, "SELECT name FROM migrations ORDER BY name") == ["001_notes.sql", "002_author.sql"]


def test_a_failed_migration_leaves_the_old_version_serving(cluster, guide, traffic):
    migration = guide.folder / "app/migrations/003_broken.sql"
    migration.write_text("NOT SQL")
    with undisturbed(cluster, traffic, replaces_web=False):
        output = guide.run("if windlass apply -f . --prune --wait 2>&1; then exit 1; fi")
        assert "syntax error" in output
        migration.unlink()
        guide.follow("Update")


def test_a_removed_service_disappears_and_its_volume_stays(cluster, guide, traffic):
    override = guide.folder / "compose.override.yaml"
    with undisturbed(cluster, traffic, replaces_web=False):
        override.write_text(EXTRA_SERVICE)
        guide.follow("Update")
        override.unlink()
        guide.follow("Update")
        cluster.wait(lambda: not pods(cluster, "counter"))
        assert "counter" not in guide.run(f"windlass get deployments,services,secrets -n {NAMESPACE}")
        assert cluster.get("pvc", "state", "-n", NAMESPACE)["status"]["phase"] == "Bound"
        override.write_text(EXTRA_SERVICE)
        guide.follow("Update")
    cluster.wait(lambda: run_in(guide, "counter", "cat /state/starts") == ["started", "started"])


def test_backup_and_restore(cluster, guide, traffic):
    def stored_notes():
        return set(map(int, sql(guide, "SELECT id FROM notes WHERE text = 'a note'")))

    before_backup = set(traffic.accepted_notes)
    with undisturbed(cluster, traffic, replaces_web=False):
        guide.follow("Back up the database")
    traffic.stop()
    accepted = set(traffic.accepted_notes)
    assert stored_notes() == accepted, "a POST was lost, or was sent to the application twice"
    guide.follow("Restore the database")
    assert before_backup <= stored_notes() < accepted


@pytest.mark.restic
def test_the_volume_returns_to_its_backup(guide, traffic, tmp_path):
    def count():
        return guide.run(f"curl -fs --retry 60 --retry-delay 1 --retry-all-errors https://{HOST}/notes").count("later")

    backup = script_of(sections("compose/web_application.md")["Back up the volume"])
    print(guide.run(backup.replace("/mnt/backups", str(tmp_path))))
    guide.run(f"curl --fail --data later https://{HOST}/notes")
    assert count() == 1
    print(guide.follow("Restore the volume"))
    assert count() == 0
