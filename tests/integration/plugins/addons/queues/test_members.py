"""A member from plain `users add` can borrow GPUs, but no manifest takes or keeps those that another is guaranteed."""

import json

import pytest

from tests.support import device_claims
from tests.support.command_line import run_windlass
from tests.support.queues import LABEL, NAMESPACES, QUEUES, Lab, queue
from windlass import ForbiddenError, Resource
from windlass.apis.resources import JOBS, PODS
from windlass.client import Client, load_kubeconfig
from windlass.objects import find_condition
from windlass.testing.cluster import NodeOptions
from windlass_queues.members import MAX_GRACE_SECONDS, MEMBER, PRIORITIES

GPU = "nvidia.com/gpu"
CLAIMED = "gpu.deviceclass.resource.k8s.io/devices"
YEAR_SECONDS = 365 * 24 * 3600
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
pytestmark = pytest.mark.windlass(nodes=[NodeOptions("node1", cpu="4", devices={GPU: 2})], virtual_clock=True)


class Member(Lab):
    """A user with a namespace. `submit` acts as the administrator, and `create` as the user."""

    def __init__(self, cluster, directory):
        self.cluster = cluster
        self.namespace = next(NAMESPACES)
        self.kubeconfig = directory / self.namespace
        self.add()
        cluster.wait_for("serviceaccounts", "default", bool, namespace=self.namespace)

    def add(self, *options):
        files = ["-o", str(self.kubeconfig), "--kubeconfig", str(self.cluster.kubeconfig)]
        result = run_windlass(["users", "add", self.namespace, *files, *options])
        assert result.exit_code == 0, result.output

    def command(self, *words):
        return run_windlass([words[0], "--kubeconfig", str(self.kubeconfig), *words[1:]])

    def call(self, work):
        async def as_member(_administrator):
            async with Client(load_kubeconfig(self.kubeconfig)) as client:
                return await work(client)

        return self.cluster.run(as_member)

    def create(self, obj):
        group, _, version = obj["apiVersion"].rpartition("/")
        resource = Resource(group, version, f"{obj['kind'].lower()}s")
        return self.call(lambda client: client.create(resource, obj, self.namespace))

    def wait_pod(self, name, condition):
        return self.cluster.wait_for("pods", name, condition, namespace=self.namespace)

    def start(self, obj):
        self.create(obj)

        def is_ready(found):
            status = found.get("status", {})
            return status.get("phase") == "Running" or any(map(status.get, ("ready", "readyReplicas", "numberReady")))

        self.cluster.wait_for(f"{obj['kind'].lower()}s", obj["metadata"]["name"], is_ready, namespace=self.namespace)

    def pod_waits(self, name, reason):
        def message(pod):
            return (find_condition(pod["status"].get("conditions"), "PodScheduled") or {}).get("message", "")

        return message(self.wait_pod(name, lambda pod: reason in message(pod)))

    def on_nodes(self):
        return sorted(pod["metadata"]["name"] for pod in self.pods() if pod["status"]["phase"] == "Running")


def work(kind="Pod", name="w", amounts=None, queue_name="", metadata=None, **pod):
    """Return a workload that passes Pod Security `restricted`, by default with one pod that has both GPUs."""
    container = {
        "name": "main",
        "image": "web:1",
        "resources": {"limits": {GPU: "2"} if amounts is None else amounts},
        "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}},
    }
    identity = {"runAsNonRoot": True, "runAsUser": 1000, "seccompProfile": {"type": "RuntimeDefault"}}
    restarts = "Never" if kind.endswith("Job") else "Always"
    pod = {"containers": [container], "securityContext": identity, "restartPolicy": restarts, **pod}
    templated = {"template": {"metadata": {"labels": {"app": name}}, "spec": pod}}
    version, spec = {
        "Pod": ("v1", pod),
        "ReplicationController": ("v1", templated),
        "Job": ("batch/v1", templated),
        "CronJob": ("batch/v1", {"schedule": "@yearly", "jobTemplate": {"spec": templated}}),
    }.get(kind, ("apps/v1", {"selector": {"matchLabels": {"app": name}}, **templated}))
    metadata = {"name": name, "labels": {LABEL: queue_name} if queue_name else {}, **(metadata or {})}
    return {"apiVersion": version, "kind": kind, "metadata": metadata, "spec": spec}


@pytest.fixture(scope="module")
def members(windlass_module_cluster, tmp_path_factory):
    cluster = windlass_module_cluster
    for name, value in (("high", 1000), ("usual", 0), ("top", 2000)):
        header = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": name}}
        cluster.apply({**header, "value": value})
    directory = tmp_path_factory.mktemp("members")
    return Member(cluster, directory), Member(cluster, directory)


@pytest.fixture
def cluster(members, caplog, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    cluster = members[0].cluster
    yield cluster
    for member in members:
        for plural in ("jobs", "deployments", "replicasets", "statefulsets", "daemonsets"):
            path = f"/apis/{'batch' if plural == 'jobs' else 'apps'}/v1/namespaces/{member.namespace}/{plural}"
            cluster.run(lambda client: client.raw("DELETE", path, params={"propagationPolicy": "Background"}))  # noqa: B023
        cluster.advance(1)
        cluster.run(lambda client: client.delete_collection(PODS, member.namespace))  # noqa: B023
        for pod in member.pods():
            member.wait_pod(pod["metadata"]["name"], lambda found: not found)
        reset = {"labels": {MEMBER: "true"}, "annotations": {PRIORITIES: ""}}
        cluster.patch("namespaces", member.namespace, {"metadata": reset})
    for obj in cluster.list(QUEUES):
        cluster.delete(QUEUES, obj["metadata"]["name"])
    errors = [record.getMessage() for record in caplog.get_records("call") if record.levelname == "ERROR"]
    assert not [error for error in errors if "windlass_queues" in error]


@pytest.fixture
def bob(members, cluster):
    """A member without a Queue."""
    return members[0]


@pytest.fixture
def ann(members, cluster):
    """The member who is guaranteed both GPUs."""
    guarantee(members[1], "ann", {GPU: "2"})
    return members[1]


def guarantee(member, name, amounts, **spec):
    member.cluster.apply(queue(name, namespaces=[member.namespace], guaranteed=amounts, **spec))
    member.cluster.advance(1)


def training(gpus="2"):
    return work("Job", "train", {GPU: gpus, "cpu": "1"}, "ann")


HOLDERS = {
    **{kind: work(kind) for kind in ("Pod", "Job", "Deployment", "StatefulSet", "DaemonSet")},
    "nodeName": work("ReplicaSet", nodeName="node1"),
    "only CPUs": work("ReplicaSet", amounts={"cpu": "4"}, nodeName="node1"),
    "a share": work(amounts={GPU: "1"}, metadata={"annotations": {"windlass.dev/device-share": f"{GPU}=1"}}),
}


@pytest.mark.parametrize("holder", HOLDERS)
def test_work_without_a_queue_borrows_and_gives_back(ann, bob, holder):
    bob.start(HOLDERS[holder])
    ann.start(training())
    assert bob.on_nodes() == []


def test_a_pod_that_is_older_than_the_guarantee_gives_way_and_a_harmless_one_stays(members, bob):
    bob.start(work())
    bob.start(work(name="board", amounts={"cpu": "1"}))
    bob.create(work(name="later"))
    bob.pod_waits("later", "Insufficient")
    guarantee(members[1], "ann", {GPU: "2"})
    assert "place 1 among the pods without a Queue" in bob.pod_waits("later", "WaitingForCapacity")
    members[1].start(training())
    assert bob.on_nodes() == ["board"]


@pytest.mark.parametrize("label", ["false", None], ids=["exempt", "from-0.4.0"])
def test_a_namespace_is_a_members_by_its_label(cluster, ann, bob, label):
    cluster.patch("namespaces", bob.namespace, {"metadata": {"labels": {MEMBER: label}}})
    bob.start(work(nodeName="node1", priorityClassName="top"))
    ann.create(training())
    ann.waits("train", "Unschedulable")
    with pytest.raises(ForbiddenError):
        bob.call(lambda client: client.raw("PUT", f"/api/v1/namespaces/{bob.namespace}", body={}))
    cluster.patch("namespaces", bob.namespace, {"metadata": {"labels": {MEMBER: "true"}}})
    ann.runs("train")


def test_not_even_a_granted_priority_preempts_guaranteed_work(ann, bob):
    bob.add("--priority", "system-node-critical")
    ann.start(training())
    before = ann.on_nodes()
    for name, fields in (("free", {}), ("pinned", {"nodeName": "node1"})):
        bob.create(work(name=name, priorityClassName="system-node-critical", **fields))
        bob.pod_waits(name, "WaitingForCapacity")
    assert ann.on_nodes() == before


def test_a_priority_needs_a_grant_in_every_kind(bob):
    bob.add("--priority", "high")
    kinds = ("Pod", "Job", "CronJob", "Deployment", "ReplicaSet", "StatefulSet", "DaemonSet", "ReplicationController")
    for kind in kinds:
        with pytest.raises(ForbiddenError, match=r'"top" is not granted .* which has high'):
            bob.create(work(kind, priorityClassName="top"))
    bob.create(work("Job", priorityClassName="high"))
    bob.create(work(priorityClassName="usual"))


def test_an_earlier_member_keeps_priorities_until_there_is_a_guarantee_and_then_in_stored_workloads(cluster, bob):
    cluster.patch("namespaces", bob.namespace, {"metadata": {"annotations": {PRIORITIES: None}}})
    bob.start(work("Deployment", amounts={}, priorityClassName="high"))
    cluster.apply(queue("other", guaranteed={GPU: "2"}))

    def change(spec):
        bob.call(lambda client: client.patch(Resource("apps", "v1", "deployments"), "w", {"spec": spec}, bob.namespace))

    with pytest.raises(ForbiddenError, match="not granted"):
        change({"template": {"spec": {"priorityClassName": "top"}}})
    change({"replicas": 2})
    cluster.wait_for("deployments", "w", lambda it: it["status"].get("readyReplicas") == 2, namespace=bob.namespace)


@pytest.mark.parametrize(
    ("guaranteed", "amounts"),
    [({"cpu": "2"}, {"cpu": "1", GPU: "2"}), ({"cpu": "2", GPU: "1"}, {"cpu": "4", GPU: "1"})],
)
def test_a_guarantee_covers_no_more_than_it_names(ann, bob, guaranteed, amounts):
    guarantee(bob, "bob", guaranteed)
    bob.start(work("Job", amounts=amounts, queue_name="bob"))
    ann.start(training("1"))
    bob.waits("w", "WaitingForCapacity")


def test_shares_occupy_no_more_devices_than_are_guaranteed(cluster, ann, bob):
    guarantee(ann, "ann", {GPU: "1"})
    guarantee(bob, "bob", {GPU: "1"})
    for name, share in (("first", 400), ("filler", 600), ("second", 400)):
        annotations = {"windlass.dev/device-share": f"{GPU}={share}"}
        bob.start(work(name=name, amounts={GPU: "1"}, queue_name="bob", metadata={"annotations": annotations}))
    cluster.delete("pods", "filler", bob.namespace)
    ann.start(training("1"))
    assert bob.on_nodes() == ["first"]


def test_edits_of_a_borrowing_job_gain_nothing(cluster, ann, bob):
    guarantee(bob, "bob", {})
    sweep = work("Job", amounts={GPU: "1"}, queue_name="bob")
    sweep["spec"] |= {"completions": 9, "parallelism": 1}
    bob.start(sweep)

    def change(**patch):
        bob.call(lambda client: client.patch(JOBS, "w", patch, bob.namespace))
        cluster.advance(1)

    for name in ("ann", None):
        with pytest.raises(ForbiddenError, match="cannot be added, changed or removed"):
            change(metadata={"labels": {LABEL: name, "team": "a"}})
    change(spec={"parallelism": 2})
    bob.runs("w", 2)
    released = {"metadata": {"ownerReferences": None, "labels": {"batch.kubernetes.io/controller-uid": None}}}
    name = bob.on_nodes()[0]
    bob.call(lambda client: client.patch(PODS, name, released, bob.namespace))
    ann.start(training())
    change(spec={"suspend": True})
    change(spec={"suspend": False}, metadata={"annotations": {"windlass.dev/admitted-pods": "9"}})
    assert (bob.bound("w"), len(ann.on_nodes())) == ([], 1)


@pytest.mark.parametrize("kind", ["Pod", "Job"])
def test_a_finalizer_keeps_no_gpu(cluster, ann, bob, kind):
    guarantee(bob, "bob", {})
    bob.start(work(kind, queue_name="bob", metadata={"finalizers": ["example.org/keep"]}))
    if kind == "Job":
        bob.call(lambda client: client.delete(JOBS, "w", bob.namespace, propagation_policy="Background"))
    ann.start(training())
    assert bob.on_nodes() == []
    bob.patch("w", {"metadata": {"finalizers": None}}, f"{kind.lower()}s")


@pytest.mark.parametrize("is_deleted_before", [False, True])
def test_a_long_grace_period_is_shortened_when_guaranteed_work_waits(cluster, ann, bob, is_deleted_before):
    bob.start(work(terminationGracePeriodSeconds=YEAR_SECONDS))
    cluster.fail_runtime("node1", "stop_container")
    if is_deleted_before:
        bob.call(lambda client: client.delete(PODS, "w", bob.namespace))
        cluster.advance(1)
        assert bob.pods()[0]["metadata"]["deletionGracePeriodSeconds"] == YEAR_SECONDS
    ann.create(training())
    bob.wait_pod("w", lambda pod: pod["metadata"].get("deletionGracePeriodSeconds") == MAX_GRACE_SECONDS)
    cluster.fail_runtime("node1", "stop_container", times=0)
    cluster.advance(30)
    ann.runs("train")


def test_a_member_cannot_repel_the_pods_of_others(ann, bob):
    def repelling(**scope):
        term = {"topologyKey": "kubernetes.io/hostname", "labelSelector": {}, **scope}
        return work("Job", affinity={"podAntiAffinity": {REQUIRED: [term]}})

    for scope in ({"namespaceSelector": {}}, {"namespaces": [ann.namespace]}):
        with pytest.raises(ForbiddenError, match="podAntiAffinity to other namespaces"):
            bob.create(repelling(**scope))
    bob.create(repelling(namespaces=[bob.namespace]))


def test_a_runtime_class_shows_no_gpus_that_were_not_requested(cluster, ann, bob):
    cluster.apply({"apiVersion": "node.k8s.io/v1", "kind": "RuntimeClass", "metadata": {"name": "n"}, "handler": "n"})
    pod = work(amounts={}, runtimeClassName="n", schedulingGates=[{"name": "example.org/wait"}])
    pod["spec"]["containers"][0]["env"] = [{"name": "NVIDIA_VISIBLE_DEVICES", "value": "all"}]
    assert bob.create(pod)["spec"]["containers"][0]["env"] == [{"name": "NVIDIA_VISIBLE_DEVICES", "value": "void"}]


def test_a_node_name_stays_unless_the_pod_competes_with_a_guarantee(cluster, bob):
    assert bob.create(work(name="early", amounts={"cpu": "1"}, nodeName="node1"))["spec"]["nodeName"] == "node1"
    guarantee(bob, "other", {GPU: "2"})
    assert bob.create(work(name="helper", amounts={}, nodeName="node1"))["spec"]["nodeName"] == "node1"
    bob.create(work(name="elsewhere", nodeName="node2"))
    bob.pod_waits("elsewhere", "Unschedulable")
    cluster.patch("nodes", "node1", {"spec": {"unschedulable": True}})
    bob.start(work(nodeName="node1"))
    cluster.patch("nodes", "node1", {"spec": {"unschedulable": False}})


def test_the_devices_of_claims_are_not_lent(cluster, ann, bob):
    cluster.apply(device_claims.device_class(), device_claims.resource_slice("node1", 2))
    for member, name in ((ann, "ann"), (bob, "bob")):
        guarantee(member, name, {CLAIMED: "1"})
        member.submit(device_claims.template("own"))
    bob.submit(device_claims.claim("shared"))
    shared = {"amounts": {}, "resourceClaims": [{"name": "gpu", "resourceClaimName": "shared"}]}
    own = {"amounts": {}, "resourceClaims": [{"name": "gpu", "resourceClaimTemplateName": "own"}]}
    bob.start(work(name="within", queue_name="bob", **shared))
    bob.create(work(name="beyond", queue_name="bob", **own))
    bob.pod_waits("beyond", "WaitingForLimit")
    for name, fields in (("unqueued", own), ("heir", shared)):
        bob.create(work(name=name, **fields))
        bob.pod_waits(name, "members cannot borrow claimed devices")
    owner = {"apiVersion": "batch/v1", "kind": "Job", "name": "other", "uid": "1", "controller": True}
    with pytest.raises(ForbiddenError, match="cannot move to another Job"):
        bob.patch("within", {"metadata": {"ownerReferences": [owner]}}, "pods")
    ann.start(work("Job", queue_name="ann", **own))


def test_a_member_sees_the_queues_the_free_gpus_and_only_their_own_work(cluster, ann, bob):
    bob.add("--priority", "high")
    ann.start(training("1"))
    ann.create(work("Job", "secret-idea", queue_name="ann"))
    cluster.wait_for(QUEUES, "ann", lambda it: it["status"].get("waiting") == 1)
    bob.create(work())
    bob.create(work("Job", "typo", queue_name="absent"))
    bob.pod_waits("w", "WaitingForCapacity")
    bob.waits("typo", "QueueNotFound")

    shown = " ".join(bob.command("queues").output.split())
    assert f"ann no {GPU}=2 <none> cpu=1,{GPU}=1 1 1" in shown
    assert "node1 Ready 3 of 4" in shown
    assert f"1 of 2 {GPU}" in shown
    assert 'job/typo absent - Queue "absent" does not exist pod/w <none> - place 1' in shown
    assert shown.endswith("Granted priorities: high")
    assert "secret-idea" not in bob.command("queues", "-o", "json").output
    [entry] = json.loads(ann.command("queues", "-o", "json").output)["waiting"]
    assert (entry["job"], entry["place"]) == (f"{ann.namespace}/secret-idea", 1)
    for scope in (["-A"], ["-n", ann.namespace]):
        assert 'cannot list resource "jobs"' in bob.command("queues", *scope).output


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ("--queue an", 'cannot start: Queue "an" does not exist; use --queue ann'),
        ("--gpus 3", f'cannot start: it needs 3 {GPU}, but Queue "ann" is limited to 2'),
        ("--queue ann --mem 3G --nodes 2", "it needs 3Gi memory for each of 2 ranks"),
        ("--priority top", '"top" is not granted'),
        ("--priority hihg", "`windlass queues` lists the priorities"),
    ],
)
def test_a_run_that_cannot_start_is_not_submitted(cluster, ann, options, message):
    guarantee(ann, "ann", {}, limit={GPU: "2", "memory": "4Gi"}, namespaceDefault=True)
    result = ann.command("run", "-d", "--image", "web:1", *options.split(), "true")
    assert message in result.output
    assert (result.exit_code, cluster.list("jobs", ann.namespace)) == (125, [])


def test_a_run_takes_the_options_of_slurm(cluster, ann):
    guarantee(ann, "ann", {}, limit={GPU: "500m"})
    ann.add("--priority", "high")
    options = "--queue ann --gpus 0.5 --array 1-4%2 --time 30 --priority high --notify end"
    result = ann.command("run", "-d", "--image", "web:1", *options.split(), "true")
    assert "--time 30 means 30 seconds" in result.output
    assert "no message will be sent" in result.output
    [job] = cluster.list("jobs", ann.namespace)
    assert (job["spec"]["completions"], job["spec"]["parallelism"]) == (4, 2)
    assert job["spec"]["template"]["spec"]["priorityClassName"] == "high"
    assert job["metadata"]["annotations"]["windlass.dev/notify"] == "true"
