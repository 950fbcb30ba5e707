"""A cluster of the previous release that uses its features together is upgraded under traffic, and goes back.

The steps are those of docs/operate/upgrading.md, and the tests run in order. `home` has the user's files.
"""

import base64
import json

import pytest

from tests.reference.upgrade.steps import as_user, check_run, go_back, installed_cluster, pods, start, submit, upgrade
from tests.reference.upgrade.two_machines import steady_traffic
from tests.support.restic import PASSWORD, create_repository
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.root, pytest.mark.docker, pytest.mark.busybox, pytest.mark.wireguard, pytest.mark.restic]
COMPOSE = "cd shop; windlass compose"
PASSPHRASE = "--passphrase-file password.txt"


@pytest.fixture(scope="module")
def cluster(outside, tmp_path_factory):
    with installed_cluster(outside, tmp_path_factory.mktemp("used")) as installed:
        (installed.server.home / "password.txt").write_text(PASSWORD)
        installed.services = {}
        installed.volume_backups = {}
        yield installed


def leave_data(cluster, period, user):
    """Add a user with a Secret and a deleted run, write to the shop's volume, and take both kinds of backup."""
    server = cluster.server
    server(f"windlass users add {user}")
    as_user(cluster, user, f"create secret generic token --from-literal value=secret-of-{period}")
    submit(cluster, user, f"deleted-{period}")
    as_user(cluster, user, f"delete job/{cluster.runs[f'deleted-{period}']}")
    wait_until(lambda: not cluster.get("pods", "-n", user)["items"])
    server(f"{COMPOSE} exec -T db sh -c 'echo {period} >>/srv/data/orders'")
    printed = server("windlass volumes backup data -n shop")
    cluster.volume_backups[period] = printed.partition("volumebackup/")[2].split()[0]
    server(f"windlass backup {period}.backup --include-keys {PASSPHRASE}")


def check_data(cluster, period, user):
    """Check that the user can read what `leave_data` has left, and that the store has encrypted the Secret."""
    encoded = base64.b64encode(f"secret-of-{period}".encode())
    assert json.loads(as_user(cluster, user, "get secret token -o json"))["data"] == {"value": encoded.decode()}
    stored = b"".join(path.read_bytes() for path in cluster.server.host.data_dir.glob("state.db*"))
    assert f"{user}/token".encode() in stored
    assert encoded not in stored

    job = f"job/{cluster.runs[f'deleted-{period}']}"
    assert f"deleted-{period} done" in as_user(cluster, user, f"logs {job}")
    _, record = as_user(cluster, user, f"history {job}").splitlines()
    assert record.split()[1:3] == [user, "Succeeded"]


def check_network_is_encrypted(cluster):
    server = cluster.server.host
    worker = cluster.worker.host
    cluster.internet.wait_tunnels({server: {"worker": "direct"}, worker: {"server": "direct"}})
    with cluster.internet.capture() as packets:
        for machine in (cluster.server, cluster.worker):  # one of them reaches `web` through the tunnel
            assert machine(f"busybox wget -qO- http://{machine.host.address}:8080/cgi-bin/page?title.txt") == "Shop\n"
    assert packets
    assert b"title.txt" not in packets


def wait_for_orders(cluster, *expected):
    def orders():
        return [machine.page("data/orders").split() for machine in (cluster.server, cluster.worker)]

    wait_until(lambda: orders() == [list(expected)] * 2, interval=0.5, details=orders)


def services(cluster):
    return pods(cluster, "-n", "shop", "-l", "compose.windlass.dev/service in (web, db)")


def restore_volume(cluster, period):
    backup = cluster.volume_backups[period]
    cluster.server(f"windlass volumes restore data -n shop --backup {backup} --to data --overwrite --timeout 3m")


def restore_objects(cluster, file, passphrase=PASSPHRASE):
    cluster.server("windlass down --keep-pods --keep-store")
    assert "passphrase" in cluster.server(f"windlass restore {file} --force 2>&1", exit_code=1)
    cluster.server(f"windlass restore {file} --force {passphrase}")
    cluster.server("windlass up")


def test_the_previous_release_starts(cluster):
    server = cluster.server
    start(cluster, "--encrypt")
    repository = create_repository(server.home / "repository")
    server(f"windlass volumes repository add main {repository} --password-file password.txt")
    server(f"{COMPOSE} up -d")


def test_the_previous_release_is_used(cluster):
    leave_data(cluster, "before", "ann")
    submit(cluster, "ann", "finished")
    submit(cluster, "ann", "forgotten")
    submit(cluster, "ann", "running", awaited="/tmp/continue")
    wait_for_orders(cluster, "before")
    check_network_is_encrypted(cluster)


def test_the_upgrade_restarts_no_pod_and_fails_no_request(cluster):
    before = pods(cluster, "--all-namespaces")
    cluster.services = services(cluster)
    assert len(before) == 6  # three services and three runs
    assert len(cluster.services) == 2
    with steady_traffic(cluster.server, cluster.worker):
        upgrade(cluster)
    assert pods(cluster, "--all-namespaces") == before
    check_network_is_encrypted(cluster)


def test_unchanged_files_replace_nothing(cluster):
    before = pods(cluster, "-n", "shop")
    with steady_traffic(cluster.server, cluster.worker):
        cluster.server("cd shop; windlass apply -f compose.yaml --wait")
        assert pods(cluster, "-n", "shop") == before
        assert cluster.server.page("data/migrations") == "migrated\n"
        cluster.server(f"{COMPOSE} up -d")  # which runs the finished task again, as Docker Compose does
        wait_until(lambda: cluster.server.page("data/migrations") == "migrated\n" * 2)
    assert services(cluster) == cluster.services
    assert "problems: none" in cluster.server("windlass status")


def test_the_earlier_data_and_runs_are_there(cluster):
    check_data(cluster, "before", "ann")
    check_run(cluster, "ann", "finished")
    as_user(cluster, "ann", f"exec job/{cluster.runs['running']} -- touch /tmp/continue")
    check_run(cluster, "ann", "running")


def test_the_new_release_restores_the_backup_from_before_the_upgrade(cluster):
    as_user(cluster, "ann", "delete secret token")
    with steady_traffic(cluster.server, cluster.worker):
        data_dir = cluster.server.host.data_dir
        restore_objects(cluster, "before-upgrade.backup", f"--passphrase-file {data_dir}/state.key")
        check_data(cluster, "before", "ann")
    assert services(cluster) == cluster.services


def test_the_new_release_restores_an_earlier_volume_backup(cluster):
    cluster.server(f"{COMPOSE} exec -T db sh -c 'echo mistake >/srv/data/orders'")
    restore_volume(cluster, "before")
    wait_for_orders(cluster, "before")


def test_the_new_release_is_used(cluster):
    submit(cluster, "ann", "new")
    check_run(cluster, "ann", "new")
    submit(cluster, "ann", "unfetched")
    cluster.server("cp shop/later.yaml shop/compose.override.yaml")
    cluster.server(f"{COMPOSE} up -d")
    cluster.server(f"{COMPOSE} exec -T cart sh -c 'echo milk >/data/cart'")
    leave_data(cluster, "after", "bob")
    check_data(cluster, "after", "bob")


def test_it_goes_back(cluster):
    go_back(cluster)
    wait_for_orders(cluster, "before", "after")
    check_network_is_encrypted(cluster)


def test_the_previous_release_has_the_data_of_both_periods(cluster):
    check_data(cluster, "before", "ann")
    check_data(cluster, "after", "bob")
    listed = as_user(cluster, "ann", "runs list")
    for name in ("finished", "running", "new"):
        assert [cluster.runs[name], "Succeeded"] in [line.split()[:2] for line in listed.splitlines()]
    check_run(cluster, "ann", "forgotten")
    check_run(cluster, "ann", "unfetched")


def test_the_previous_release_deploys_the_project_on_its_data(cluster):
    before = services(cluster)
    cluster.server(f"{COMPOSE} stop cart")
    assert "shop_carts" in cluster.server("docker volume ls --quiet --filter dangling=false").split()  # by its hold
    cluster.server(f"{COMPOSE} up -d")
    assert cluster.server(f"{COMPOSE} exec -T cart cat /data/cart") == "milk\n"
    wait_for_orders(cluster, "before", "after")
    assert services(cluster) == before
    cluster.server("windlass volumes backup data -n shop")
    assert "problems: none" in cluster.server("windlass status")


def test_the_previous_release_restores_the_later_backup_of_objects(cluster):
    as_user(cluster, "bob", "delete secret token")
    restore_objects(cluster, "after.backup")
    check_data(cluster, "after", "bob")


def test_the_previous_release_restores_the_volume_backups_of_both_periods(cluster):
    restore_volume(cluster, "before")
    wait_for_orders(cluster, "before")
    restore_volume(cluster, "after")
    wait_for_orders(cluster, "before", "after")
