"""Files that only a node has are a state of their claim, with the real agents, authorizer and controllers."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.support import caching_service
from tests.support.caching_service import UNSENT
from tests.support.command_line import run_windlass
from tests.support.remote_service import CALLS, FAULTS, Site, verbs
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS, PODS
from windlass.client.client import STRATEGIC_MERGE_PATCH
from windlass.plugin.interfaces.unsent_writes import UnsentWrites
from windlass_kinds.objects.volumes import awaited_uploads, unsent_condition, unsent_patch, unsent_writes

pytestmark = pytest.mark.windlass(nodes=2, virtual_clock=True, plugins=[caching_service])
FULL = UnsentWrites(waiting=["dump"], error="507 Insufficient Storage")
KEPT = UnsentWrites(set_aside=["dump"], directory="/kept")


@pytest.fixture
def site(windlass_cluster):
    UNSENT.clear()
    made = Site(windlass_cluster)
    made.claim("out", mode="ReadWriteMany")
    yield made
    made.close()


def windlass(site, *arguments):
    return run_windlass([*arguments, "--kubeconfig", str(site.cluster.kubeconfig)])


def template(exit_code=0, *, read_only=False, **spec):
    """Return a pod on node2 that exits after a minute."""
    annotations = {"hollow.windlass.dev/run-seconds": "60", "hollow.windlass.dev/exit-code": str(exit_code)}
    mount = {"name": "data", "mountPath": "/d", "readOnly": read_only}
    spec |= {
        "restartPolicy": "Never",
        "nodeSelector": {"kubernetes.io/hostname": "node2"},
        "containers": [{"name": "main", "image": "web:1", "volumeMounts": [mount]}],
        "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "out"}}],
    }
    return {"metadata": {"annotations": annotations}, "spec": spec}


def start(site, name="writer", **options):
    pod = template(**options)
    site.apply("v1", "Pod", name, metadata={"name": name, **pod["metadata"]}, spec=pod["spec"])
    site.wait(name)


def claim(site):
    return site.cluster.get("persistentvolumeclaims", "out")


def wait_for_reason(site, reason):
    def has_reason(found):
        return (unsent_condition(found, "node2") or {}).get("reason") == reason

    return site.cluster.wait_for("persistentvolumeclaims", "out", has_reason, seconds=120)


def wait_until_held(site, name="writer"):
    return site.cluster.wait_for("pods", name, lambda pod: pod and awaited_uploads(pod), seconds=120)


def force_delete(site, name="writer"):
    site.cluster.run(lambda client: client.delete(PODS, name, "default", grace_period_seconds=0))


def test_a_job_completes_only_after_the_upload(site):
    site.apply("batch/v1", "Job", "export", spec={"template": template()})
    site.cluster.advance(20)
    (pod,) = site.cluster.list("pods")
    name = pod["metadata"]["name"]
    site.wait(name)
    UNSENT["node2"] = FULL
    wait_until_held(site, name)
    version = claim(site)["metadata"]["resourceVersion"]
    site.cluster.advance(100)
    assert claim(site)["metadata"]["resourceVersion"] == version
    assert "'dump'" in unsent_writes(claim(site))["node2"]
    assert site.cluster.get("pods", name)["status"]["phase"] == "Running"
    assert "WaitingForUpload" in windlass(site, "get", "pods").stdout
    for subject in (("job", "export"), ("pod", name), ("persistentvolumeclaim", "out"), ("node", "node2"), ("", "")):
        explained = site.why(*subject)
        assert "507 Insufficient Storage" in explained
        assert "windlass abandon-writes out -n default --node node2" in explained
    assert site.why("node", "node1") == "[]"
    UNSENT.clear()
    assert not awaited_uploads(site.wait(name, "Succeeded"))
    assert unsent_writes(claim(site)) == {}
    site.cluster.wait_for("jobs", "export", lambda job: job["status"].get("succeeded"), seconds=60)
    site.cluster.advance(5)
    assert list(site.agent("node2").settings.data_dir.glob("u*/pvc-*")) == []


def test_failed_pods_and_readers_end_but_a_deletion_waits(site):
    start(site, exit_code=1)
    start(site, "reader", read_only=True)
    start(site, "late", activeDeadlineSeconds=100)
    UNSENT["node2"] = FULL
    assert awaited_uploads(site.wait("writer", "Failed"))
    assert "node2" in unsent_writes(claim(site))
    site.wait("reader", "Succeeded")
    site.remove("pods", "reader")
    assert site.wait("late", "Failed")["status"]["reason"] == "DeadlineExceeded"
    site.start("server", "node2", "out")
    for _ in range(2):
        site.cluster.delete("pods", "server")
        site.cluster.advance(60)
    assert "WaitingForUpload" in site.why("pod", "server")
    assert "unstage" not in verbs("node2")
    UNSENT.clear()
    site.cluster.wait_for("pods", "server", lambda found: not found, seconds=30)
    site.cluster.wait_for("pods", "late", lambda pod: not awaited_uploads(pod), seconds=30)


def test_a_new_agent_resumes_the_upload_and_fails_a_pod_whose_files_were_set_aside(site):
    start(site)
    UNSENT["node2"] = FULL
    wait_until_held(site)
    site.cluster.stop_node("node2")
    CALLS.clear()
    site.restart("node2")
    site.cluster.advance(10)
    assert verbs("node2") == ["stage"]
    assert site.cluster.get("pods", "writer")["status"]["phase"] == "Running"
    UNSENT["node2"] = KEPT
    assert site.wait("writer", "Failed")["status"]["reason"] == "WritesSetAside"
    assert "WritesSetAside" in windlass(site, "get", "pods").stdout
    start(site, "next")
    site.wait("next", "Succeeded")


def test_files_that_were_set_aside_outlive_the_pods_and_the_agent(site):
    start(site)
    site.cluster.stop_node("node2")
    force_delete(site)
    UNSENT["node2"] = KEPT
    site.restart("node2")
    wait_for_reason(site, "SetAside")
    site.cluster.advance(40)
    site.close()
    site.restart("node2")
    site.cluster.advance(40)
    drained = windlass(site, "drain", "node2")
    assert drained.exit_code == 1
    assert "claim default/out: Node node2 has set aside 1 file ('dump')" in drained.stderr
    assert windlass(site, "drain", "node1").exit_code == 0
    assert windlass(site, "abandon-writes", "out", "--node", "node2", "--yes").exit_code == 1
    assert windlass(site, "abandon-writes", "out", "--node", "node2", "--yes", "--force").exit_code == 0
    wait_for_reason(site, "SetAside")
    UNSENT.clear()
    wait_for_reason(site, None)
    assert windlass(site, "drain", "node2").exit_code == 0


def test_a_driver_that_hangs_may_have_files(site):
    start(site)
    FAULTS["unsent"] = "hang"
    wait_until_held(site)
    assert unsent_condition(claim(site), "node2")["reason"] == "Unknown"
    FAULTS.clear()
    site.wait("writer", "Succeeded")


def test_abandoning_sets_the_files_aside_and_fails_the_pod(site):
    start(site)
    UNSENT["node2"] = FULL
    wait_until_held(site)
    with ThreadPoolExecutor() as threads:
        command = threads.submit(windlass, site, "abandon-writes", "out", "--node", "node2", "--yes")
        while not command.done():
            site.cluster.advance(1)
    assert "delete that directory" in command.result().stdout
    assert site.wait("writer", "Failed")["status"]["reason"] == "WritesSetAside"


def test_a_forced_deletion_keeps_the_report_and_a_deleted_claim_ends_the_attempts(site):
    start(site)
    UNSENT["node2"] = FULL
    force_delete(site)
    wait_for_reason(site, "Waiting")
    assert windlass(site, "drain", "node2").exit_code == 1
    site.remove("persistentvolumeclaims", "out")
    site.cluster.advance(20)
    assert UNSENT["node2"].set_aside == ["dump"]


def test_a_lost_node_is_reported_until_its_files_are_abandoned(site):
    start(site)
    UNSENT["node2"] = FULL
    wait_for_reason(site, "Waiting")
    site.cluster.stop_node("node2")
    site.cluster.advance(70)
    fenced = windlass(site, "fence", "node2", "--yes")
    assert fenced.exit_code == 0
    assert "'dump'" in fenced.stderr
    site.cluster.delete("nodes", "node2")
    assert "that node was deleted" in site.why("persistentvolumeclaim", "out")
    assert windlass(site, "abandon-writes", "out", "--node", "node2", "--yes").exit_code == 0
    assert unsent_writes(claim(site)) == {}


def test_a_fenced_node_returns_without_uploading_to_a_shared_claim(site):
    start(site)
    UNSENT["node2"] = FULL
    wait_for_reason(site, "Waiting")
    site.cluster.stop_node("node2")
    site.cluster.advance(70)
    assert windlass(site, "fence", "node2", "--yes").exit_code == 0
    site.cluster.wait_for("pods", "writer", lambda found: not found, seconds=120)
    CALLS.clear()
    site.restart("node2")
    wait_for_reason(site, "SetAside")
    assert verbs("node2")[0] == "fence"


def test_an_expansion_keeps_the_report_of_a_node_with_the_longest_name(site):
    start(site)
    node = ".".join(["n" * 63] * 4)[:253]
    patch = unsent_patch(claim(site)["metadata"]["uid"], node, {"status": "True", "message": "files"})
    options = {"patch_type": STRATEGIC_MERGE_PATCH, "subresource": "status"}
    site.cluster.run(lambda client: client.patch(PERSISTENTVOLUMECLAIMS, "out", patch, "default", **options))
    site.claim("out", "2Gi", mode="ReadWriteMany")
    site.cluster.wait_for("persistentvolumeclaims", "out", lambda one: one["status"]["capacity"]["storage"] == "2Gi")
    assert unsent_writes(claim(site)) == {node: "files"}
