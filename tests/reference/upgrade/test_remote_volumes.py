"""A cluster of 0.5.0 whose pods write to remote volumes is upgraded, goes back, and is upgraded again.

The steps are those of docs/operate/upgrading.md, with all of "After an upgrade from 0.5.0". The tests run in order.
"""

import re
from contextlib import ExitStack

import pytest

from tests.reference.upgrade.programs import RELEASE_0_5_0
from tests.reference.upgrade.shares import SHARED, SMALL_BYTES, STEADY, Shares
from tests.reference.upgrade.steps import as_user, check_run, go_back, installed_cluster, pods, start, submit, upgrade
from tests.support.saved_images import Saved, docker_archive, entry, layer
from tests.support.sites import shell
from tests.support.waiting import wait_until
from tests.support.workloads import core
from windlass_cluster.images.busybox import busybox_archive
from windlass_kinds.objects.volumes import unsent_writes

pytestmark = [pytest.mark.root, pytest.mark.docker, pytest.mark.busybox, pytest.mark.rclone]
DUMP_BYTES = 2 * SMALL_BYTES
RETRY_SECONDS = 400
"""`rclone mount` repeats a failed upload after five minutes at the latest."""
WRITERS = [("server", claim) for claim in SHARED] + [("worker", claim) for claim in STEADY]
IMAGE = "app:1"
"""Docker has busybox:local from the start, so that one is its user's, and no import."""
USERS_DATA = {"password": "b2xk"}
every_claim = pytest.mark.parametrize("claim", STEADY)


@pytest.fixture(scope="module")
def cluster(outside, tmp_path_factory):
    root = tmp_path_factory.mktemp("remote")
    with ExitStack() as cleanup, installed_cluster(outside, root, RELEASE_0_5_0) as installed:
        (installed.server.home / "busybox.tar").write_bytes(busybox_archive())
        (installed.server.home / "app.tar").write_bytes(docker_archive(Saved([layer(entry("file"))], [IMAGE])))
        installed.shares = Shares(installed, cleanup)
        yield installed


@pytest.fixture(scope="module")
def shares(cluster):
    return cluster.shares


def leave_notes(shares, period):
    """Write a file with the period's name to each claim, and wait until the servers have it."""
    shares.in_writer("worker", f"for claim in {' '.join(STEADY)}; do echo {period} >/volumes/$claim/{period}; done")
    wait_until(lambda: all(shares.stored(claim, period) for claim in STEADY))


def check_new_claims(shares, period):
    claims = [f"{storage_class}-{period}" for storage_class in STEADY]
    for claim, storage_class in zip(claims, STEADY, strict=True):
        shares.create_claim(claim, storage_class)
    shares.in_new_pod(f"first-{period}", "for volume in /volumes/*; do echo new >$volume/file; done", claims)
    wait_until(lambda: [shares.stored(claim, "file") for claim in claims] == [b"new\n"] * len(claims))


def read_in_new_pod(shares, name, *periods):
    script = f"for volume in /volumes/*; do cd $volume; cat {' '.join(periods)}; done"
    return shares.in_new_pod(name, script, STEADY).split()


def rclone_mounts(cluster, node, claim):
    """Return the command line of each `rclone mount` that serves a claim on a node."""
    volume = cluster.get("persistentvolumeclaim", claim)["spec"]["volumeName"]
    data_dir = cluster.internet.hosts[node].data_dir
    commands = shell("ps", "-eww", "-o", "args").splitlines()
    return [command for command in commands if re.search(f"rclone mount .*{volume}.* --cache-dir={data_dir}/", command)]


def unsent(cluster, claim):
    return unsent_writes(cluster.get("persistentvolumeclaim", claim))


def imported_image(cluster):
    """Return the cluster's copy of the image and the nodes that protect it."""
    rows = [line.split() for line in cluster.server("windlass images list --imported").splitlines()]
    (row,) = (row for row in rows if row[0].endswith(IMAGE))
    return row[1], row[-1]


def create_shop(shares, name):
    """Create a user's Secret, and then an object for which the operator wants a Secret of the same name."""
    shares.api.create("default", core("Secret", name, data=USERS_DATA))
    shares.api.create("default", core("ConfigMap", name, {"labels": {"shop": "yes"}}))


def secrets(cluster):
    return {secret["metadata"]["name"]: secret for secret in cluster.get("secrets")["items"]}


def wait_until_left_alone(cluster, name):
    def messages():
        return [event["message"] for event in cluster.get("events")["items"] if event["reason"] == "HandlerFailed"]

    wait_until(lambda: f"Secret {name} already exists" in str(messages()), details=messages)


def count_server_processes(cluster):
    status = cluster.server("windlass status || true")
    found = re.findall(r"^(?:apiserver|manager|hostagent) +running, pid (\d+)", status, re.MULTILINE)
    assert len(found) == 3
    return len(set(found))


class TestThePreviousRelease:
    def test_it_starts(self, cluster):
        start(cluster, "--plugins-dir plugins")
        cluster.server("windlass images import busybox.tar; windlass images import app.tar")

    def test_pods_write_to_remote_volumes(self, shares):
        shares.add_classes()
        shares.start_writers()
        leave_notes(shares, "before")

    def test_runs_have_their_directories_there(self, cluster):
        cluster.server("windlass users add ann")
        submit(cluster, "ann", "finished")
        submit(cluster, "ann", "forgotten")
        submit(cluster, "ann", "running", awaited="/tmp/continue")
        claims = cluster.get("persistentvolumeclaims", "-n", "ann")["items"]
        assert [claim["spec"]["storageClassName"] for claim in claims] == ["webdav"] * 3

    @pytest.mark.parametrize("name", ["adopted", "released"])
    def test_an_operator_adopts_a_users_secret(self, cluster, shares, name):
        create_shop(shares, name)
        wait_until(lambda: secrets(cluster)[name]["metadata"].get("ownerReferences"))

    def test_a_file_is_acknowledged_that_its_server_has_no_space_for(self, shares):
        shares.in_writer("worker", f"dd if=/dev/zero of=/volumes/small/dump bs={DUMP_BYTES} count=1 conv=fsync")


class TestTheUpgrade:
    def test_it_restarts_no_container(self, cluster, shares):
        before = pods(cluster, "--all-namespaces")
        assert len(before) == 5  # two writers and three runs
        upgrade(cluster)
        shares.wait_for_writes()
        assert pods(cluster, "--all-namespaces") == before

    def test_the_file_without_space_is_reported(self, cluster):
        report = wait_until(lambda: unsent(cluster, "small"))
        assert "'dump'" in report["worker"]

    def test_the_server_still_lacks_that_file(self, shares):
        stored = shares.stored("small", "dump")
        shares.enlarge_small()
        assert len(stored or b"") < DUMP_BYTES

    def test_the_server_still_lacks_the_open_file(self, shares):
        assert not shares.stored("sftp", "log")

    @pytest.mark.parametrize(("node", "claim"), [("server", "webdav"), ("worker", "webdav"), ("worker", "sftp")])
    def test_a_volume_keeps_its_rclone_mount(self, cluster, node, claim):
        assert len(rclone_mounts(cluster, node, claim)) == 1

    def test_no_write_has_failed(self, shares):
        assert shares.noted("failures") == []

    @every_claim
    def test_no_acknowledged_file_is_lost(self, shares, claim):
        shares.check_nothing_is_lost(claim)

    @pytest.mark.parametrize(("node", "claim"), WRITERS)
    def test_an_old_pod_reads_the_old_data(self, shares, node, claim):
        assert shares.in_writer(node, f"cat /volumes/{claim}/before") == "before\n"

    def test_a_new_pod_reads_the_old_data_and_finishes_beside_a_writer(self, shares):
        assert read_in_new_pod(shares, "reader-after", "before") == ["before"] * len(STEADY)

    def test_a_claim_whose_uploads_keep_up_has_no_condition(self, cluster):
        wait_until(lambda: not unsent(cluster, "webdav"), details=lambda: unsent(cluster, "webdav"))

    def test_new_claims_work(self, shares):
        check_new_claims(shares, "after")

    def test_a_finished_run_is_fetched(self, cluster):
        check_run(cluster, "ann", "finished")

    def test_a_running_run_finishes_and_is_fetched(self, cluster):
        as_user(cluster, "ann", f"exec job/{cluster.runs['running']} -- touch /tmp/continue")
        check_run(cluster, "ann", "running")

    def test_the_open_file_is_reported(self, cluster):
        wait_until(lambda: "'log'" in str(unsent(cluster, "sftp")), details=lambda: unsent(cluster, "sftp"))


class TestTheStepsAfterTheUpgrade:
    def test_the_nodes_protect_an_earlier_import_that_the_cluster_lacks(self, cluster):
        assert imported_image(cluster) == ("<none>", "server,worker")

    def test_another_import_gives_the_cluster_a_copy(self, cluster):
        cluster.server("windlass images import app.tar")
        copy, _ = imported_image(cluster)
        assert copy.startswith("linux/")

    def test_the_operator_adopts_no_further_secret(self, cluster, shares):
        create_shop(shares, "later")
        wait_until_left_alone(cluster, "later")
        assert secrets(cluster)["later"]["data"] == USERS_DATA

    def test_only_a_secret_without_its_owner_references_outlives_its_owner(self, cluster, shares):
        released = secrets(cluster)["released"]
        del released["metadata"]["ownerReferences"]
        shares.api.request("PUT", "/api/v1/namespaces/default/secrets/released", released)
        wait_until_left_alone(cluster, "released")
        cluster.server("windlass delete configmap released adopted")
        wait_until(lambda: "adopted" not in secrets(cluster))
        assert "released" in secrets(cluster)

    def test_the_waiting_file_has_been_uploaded(self, shares):
        wait_until(lambda: shares.stored("small", "dump") == bytes(DUMP_BYTES), RETRY_SECONDS, interval=0.5)

    def test_its_report_is_removed(self, cluster):
        wait_until(lambda: not unsent(cluster, "small"), details=lambda: unsent(cluster, "small"))

    def test_a_running_pod_follows_a_new_address(self, cluster, shares):
        before = pods(cluster)
        cluster.server(f"windlass storage add small {shares.small_elsewhere.url}")
        shares.small.stop()
        script = "until echo moved | dd of=/volumes/small/moved conv=fsync; do sleep 1; done"
        shares.in_writer("worker", f'timeout 120 sh -c "{script}"')
        wait_until(lambda: shares.stored("small", "moved") == b"moved\n")
        assert pods(cluster) == before

    def test_a_drain_uploads_the_open_file(self, cluster, shares):
        cluster.server("windlass drain worker --timeout 3m")
        stored = shares.stored("sftp", "log")
        acknowledged = shares.noted("log")
        cluster.server("windlass uncordon worker")
        assert stored.decode().splitlines()[: len(acknowledged)] == acknowledged

    @pytest.mark.parametrize("claim", ["webdav", "sftp"])
    def test_the_drained_node_has_a_new_mount(self, cluster, shares, claim):
        shares.wait_for_writes()
        assert rclone_mounts(cluster, "worker", claim) == []

    def test_the_new_release_is_used(self, cluster, shares):
        leave_notes(shares, "after")
        submit(cluster, "ann", "unfetched")

    def test_a_change_to_a_single_process_restarts_no_container(self, cluster, shares):
        before = pods(cluster, "--all-namespaces")
        cluster.server("windlass restart --single-process")
        shares.wait_for_writes()
        assert pods(cluster, "--all-namespaces") == before

    def test_the_servers_share_a_process(self, cluster):
        assert count_server_processes(cluster) == 1


class TestTheWayBack:
    def test_the_writers_continue(self, cluster, shares):
        shares.small.start()
        cluster.server(f"windlass storage add small {shares.small.url}")
        cluster.server("windlass backup before-going-back.backup")
        go_back(cluster)
        shares.wait_for_writes()

    def test_each_server_has_its_own_process(self, cluster):
        assert count_server_processes(cluster) == 3

    def test_no_write_has_failed(self, shares):
        assert shares.noted("failures") == []

    @every_claim
    def test_no_acknowledged_file_is_lost(self, shares, claim):
        shares.check_nothing_is_lost(claim)

    @pytest.mark.parametrize(("node", "claim"), WRITERS)
    def test_an_old_pod_reads_the_data_of_both_periods(self, shares, node, claim):
        assert shares.in_writer(node, f"cd /volumes/{claim}; cat before after") == "before\nafter\n"

    def test_a_new_pod_reads_the_data_of_both_periods(self, shares):
        assert read_in_new_pod(shares, "reader-back", "before", "after") == ["before", "after"] * len(STEADY)

    def test_the_claims_of_the_new_release_are_readable(self, shares):
        claims = [f"{storage_class}-after" for storage_class in STEADY]
        assert shares.in_new_pod("second-back", "cat /volumes/*/file", claims) == "new\n" * len(claims)

    def test_the_class_whose_address_was_changed_back_works(self, shares):
        assert shares.in_writer("worker", "cat /volumes/small/moved") == "moved\n"

    def test_new_claims_work(self, shares):
        check_new_claims(shares, "back")

    @pytest.mark.parametrize("name", ["forgotten", "unfetched"])
    def test_a_run_of_either_release_is_fetched(self, cluster, name):
        check_run(cluster, "ann", name)

    @pytest.mark.parametrize("claim", [*STEADY, "small"])
    def test_no_claim_keeps_a_condition(self, cluster, claim):
        assert unsent(cluster, claim) == {}


class TestTheNextUpgrade:
    def test_it_restarts_no_container(self, cluster, shares):
        before = pods(cluster, "--all-namespaces")
        upgrade(cluster)
        shares.wait_for_writes()
        assert pods(cluster, "--all-namespaces") == before

    def test_a_restart_applies_the_single_process_again(self, cluster):
        cluster.server("windlass restart")
        assert count_server_processes(cluster) == 1

    def test_the_open_file_has_every_line_once_its_pod_is_deleted(self, cluster, shares):
        cluster.server("windlass delete deployment writer-server writer-worker")
        wait_until(lambda: not cluster.get("pods")["items"])
        stored = shares.stored("sftp", "log").decode().splitlines()
        assert set(shares.noted("log")) - set(stored) == set()

    @every_claim
    def test_no_acknowledged_file_is_lost(self, shares, claim):
        shares.check_nothing_is_lost(claim)
