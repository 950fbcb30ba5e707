"""Which work gets a machine, by the real scheduler."""

import pytest

from tests.support.machine_pools import pool_manifest, requesting, workload
from tests.support.queues import queue
from windlass.errors import ForbiddenError, InvalidError
from windlass_pools.names import POOL_LABEL, POOLS
from windlass_pools.schemas import state_of

pytestmark = pytest.mark.filterwarnings("ignore::windlass.testing.cluster.PluginEffectWarning")
GPU = "nvidia.com/gpu"
QUEUED = {"labels": {"windlass.dev/queue": "team"}}


def problems(pooled):
    return {reason: problem["severity"] for reason, problem in pooled.problems().items()}


def test_a_job_gets_a_machine_and_gives_it_back(pooled):
    cluster = pooled.start(pool_manifest(labels={"disk": "ssd"}))
    pooled.apply(workload("Job", "train"), seconds=1)
    assert len(pooled.cloud.called("create")) == 1
    (name,) = pooled.boot()
    (pod,) = cluster.list("pods")
    assert pod["spec"]["nodeName"] == name
    assert cluster.get("nodes", name)["metadata"]["labels"].items() >= {"disk": "ssd", POOL_LABEL: "cpu"}.items()
    assert pooled.wait_of(pod["metadata"]["name"]) is None
    assert pooled.tokens() == []
    cluster.advance(60)
    assert pooled.phases() == ["Running"]
    assert "conditions" not in pooled.status()
    cluster.finish_pod(pod["metadata"]["name"])
    cluster.advance(45)
    assert (pooled.cloud.machines, pooled.phases(), cluster.list("nodes")) == ({}, [], [])


def test_pods_share_machines_and_starting_ones_count(pooled):
    cluster = pooled.start(
        pool_manifest(maximum=9), *(requesting(f"p{cpu}{copy}", cpu) for cpu in "13" for copy in "ab")
    )
    before = len(pooled.cloud.machines)
    pooled.change_leader()
    cluster.advance(30)
    assert len(pooled.cloud.machines) == before == 3


def test_pods_that_no_machine_suits_get_none(pooled):
    taints = [{"key": "team", "effect": "NoSchedule"}]
    tolerant = {"tolerations": [{"key": "team"}]}
    pods = (
        requesting("large", "5", **tolerant),
        requesting("intolerant"),
        requesting("selective", nodeSelector={"zone": "b"}, **tolerant),
        requesting("foreign", schedulerName="other", **tolerant),
        requesting("gated", schedulingGates=[{"name": "example.com/later"}], **tolerant),
    )
    pooled.start(pool_manifest(taints=taints), *pods)
    assert pooled.cloud.machines == {}
    pooled.apply(requesting("suited", **tolerant))
    assert len(pooled.cloud.machines) == 1


def test_the_configured_scheduler_decides(pooled):
    config = {"windlass-scheduler": {"plugins": {"TaintToleration": {"enabled": False}}}}
    pooled.start(pool_manifest(taints=[{"key": "team", "effect": "NoSchedule"}]), requesting("web"), config=config)
    assert len(pooled.cloud.machines) == 1


def test_daemon_sets_take_their_part_of_a_machine(pooled):
    elsewhere = workload("DaemonSet", "other", "2", pod={"nodeSelector": {"zone": "b"}})
    pooled.start(pool_manifest(), workload("DaemonSet", "logs", "1"), elsewhere)
    pooled.apply(requesting("large", "4"), requesting("a", "2"), requesting("b", "2"))
    assert len(pooled.cloud.machines) == 2


def test_the_smallest_pool_that_suits_a_pod_is_used(pooled):
    gpus = pool_manifest("a-gpu", resources={"cpu": "4", "memory": "8Gi", GPU: "1"})
    pooled.start(gpus, pool_manifest())
    pooled.apply(requesting("web"))
    assert (pooled.phases("a-gpu"), pooled.phases()) == ([], ["Starting"])


def test_a_ready_node_without_its_gpus_yet_causes_no_second_machine(pooled):
    cluster = pooled.start(pool_manifest(resources={"cpu": "4", "memory": "8Gi", GPU: "1"}))
    pooled.apply(requesting("train", "1", {GPU: "1"}))
    pooled.boot()
    cluster.advance(30)
    assert [machine["message"] for machine in pooled.status()["machines"]] == [f"its Node has no {GPU}"]


def test_gpus_are_counted(pooled):
    cluster = pooled.start(pool_manifest(resources={"cpu": "4", "memory": "8Gi", GPU: "2"}))
    pooled.apply(*(requesting(name, "1", {GPU: "1"}) for name in "abc"))
    assert len(pooled.boot(devices={GPU: 2})) == 2
    assert all(pod["spec"].get("nodeName") for pod in cluster.list("pods"))


def test_a_queued_gang_gets_all_its_machines(pooled):
    cluster = pooled.start(pool_manifest(), queue("team"))
    pooled.apply(workload("Job", "gang", metadata=QUEUED, parallelism=2, completions=2), seconds=4)
    assert pooled.wait_of("gang", "jobs") == "MachineStarting"
    assert problems(pooled) == {"MachineStarting": "warning"}
    names = pooled.boot()
    assert sorted(pod["spec"]["nodeName"] for pod in cluster.list("pods")) == names
    assert pooled.wait_of("gang", "jobs") is None


@pytest.mark.parametrize("metadata", [QUEUED, {"annotations": {"windlass.dev/gang": "true"}}], ids=["queued", "plain"])
def test_a_gang_above_the_maximum_gets_no_machine(pooled, metadata):
    pooled.start(pool_manifest(), queue("team"), nodes=1, cpu="1")
    pooled.apply(workload("Job", "gang", metadata=metadata, parallelism=4, completions=4), seconds=8)
    assert pooled.cloud.machines == {}
    assert problems(pooled) == {"PoolTooSmall": "error"}


def test_queued_work_gets_no_machines_beyond_the_queues_limit(pooled):
    pooled.start(pool_manifest(maximum=9), queue("team", limit={"cpu": "7"}))
    sweep = workload("Job", "sweep", metadata=QUEUED, parallelism=5, completions=50)
    pooled.apply(sweep, requesting("single", **QUEUED), seconds=8)
    assert len(pooled.cloud.machines) == 2


def test_a_queued_job_gets_no_machines_beyond_its_quota(pooled):
    quota = {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "q"}, "spec": {"hard": {"cpu": "4"}}}
    pooled.start(pool_manifest(), queue("team"), quota)
    pooled.apply(workload("Job", "sweep", metadata=QUEUED, parallelism=3, completions=50), seconds=8)
    assert len(pooled.cloud.machines) == 1


def test_why_reports_a_machine_that_starts_and_a_pool_that_is_full(pooled):
    pooled.start(pool_manifest(maximum=1), nodes=1, cpu="1")
    pooled.apply(requesting("first"), seconds=10)
    assert problems(pooled) == {"MachineStarting": "warning"}
    pooled.apply(requesting("second"), seconds=10)
    assert problems(pooled) == {"MachineStarting": "warning", "PoolFull": "error"}


def test_an_overstated_size_costs_one_machine_once(pooled):
    cluster = pooled.start(pool_manifest(), requesting("web"))
    pooled.boot(cpu="2")
    cluster.advance(90)
    pooled.change_leader()
    cluster.advance(10)
    assert len(pooled.cloud.called("create")) == 1
    assert (pooled.cloud.machines, pooled.wait_of("web")) == ({}, "MachineDiffers")


def test_the_difference_from_the_spec_is_named_until_the_spec_is_corrected(pooled):
    cluster = pooled.start(pool_manifest(), requesting("web"))
    (name,) = pooled.boot(cpu="2")
    cluster.advance(10)
    assert problems(pooled) == {"MachineDiffers": "error", "SpecDiffers": "warning"}
    assert pooled.problems()["MachineDiffers"]["cause"].endswith(f"{name}: it has cpu 2 instead of 4.")
    assert state_of(cluster.get(POOLS, "cpu")) == f"{name} differs from the spec: it has cpu 2 instead of 4"
    pooled.apply(pool_manifest(resources={"cpu": "2", "memory": "8Gi"}))
    assert state_of(cluster.get(POOLS, "cpu")) == "OK"


def gpu_pool(effect):
    taint = {"key": GPU, "value": "present", "effect": effect}
    return pool_manifest("gpu", resources={"cpu": "4", "memory": "8Gi", GPU: "2"}, taints=[taint])


@pytest.mark.parametrize("metadata", [QUEUED, {}], ids=["queued", "plain"])
def test_why_and_run_name_the_taint_that_keeps_work_from_a_pool(pooled, metadata):
    from windlass_run.states import waiting_reason

    cluster = pooled.start(gpu_pool("NoSchedule"), queue("team"), nodes=1)
    pooled.apply(workload("Job", "train", "1", pod={"more": {GPU: "1"}}, metadata=metadata), seconds=10)
    expected = f"fits no pool: a machine of pool gpu has the untolerated taint {GPU}=present:NoSchedule"
    assert problems(pooled) == {"NoPoolFits": "error"}
    assert expected in pooled.problems()["NoPoolFits"]["cause"]
    assert waiting_reason(cluster.get("jobs", "train"), cluster.list("pods")).startswith(f"it {expected}; ")


def test_a_preferred_taint_needs_no_toleration(pooled):
    pooled.start(gpu_pool("PreferNoSchedule"), requesting("train", "1", {GPU: "1"}))
    (name,) = pooled.boot(devices={GPU: 2})
    assert pooled.cluster.get("pods", "train")["spec"]["nodeName"] == name


@pytest.mark.parametrize(
    ("cpu", "more", "shortage"),
    [
        ("3500m", {}, "cpu 3.4 after its DaemonSets, but a pod requests 3.5"),
        ("1", {"ephemeral-storage": "20Gi"}, "ephemeral-storage 10Gi, but a pod requests 20Gi"),
    ],
)
def test_why_names_what_the_selected_pool_lacks(pooled, cpu, more, shortage):
    pooled.start(pool_manifest(labels={"p": "a"}), workload("DaemonSet", "logs", "600m"), nodes=1)
    pooled.apply(requesting("fat", cpu, more, nodeSelector={"p": "a"}), seconds=10)
    (problem,) = pooled.problems().values()
    assert problem["cause"] == f"The pod fits no pool: a machine of pool cpu has {shortage}."
    assert problem["graceSeconds"] == 30  # as for the problem that it replaces


def test_work_that_needs_no_pool_keeps_its_advice(pooled):
    pooled.start(pool_manifest(), gpu_pool("NoSchedule"), nodes=1)
    pooled.apply(requesting("typo", "500"), requesting("lost", nodeSelector={"zone": "b"}), seconds=10)
    assert problems(pooled) == {"InsufficientResources": "error", "NoMatchingNode": "error"}
    assert pooled.wait_of("lost") is None
    last = pooled.problems()["InsufficientResources"]["evidence"][-1]
    assert last == "The pod fits no pool: a machine of pool cpu has cpu 4, but a pod requests 500."


def test_a_paused_pool_creates_nothing(pooled):
    pooled.start(pool_manifest(paused=True, minimum=1), requesting("web"))
    assert (pooled.cloud.machines, pooled.wait_of("web")) == ({}, "PoolPaused")


def test_a_pool_without_the_scheduler_says_so(pooled):
    pooled.start(pool_manifest(), scheduler=False).advance(40)
    assert "the scheduler does not run" in pooled.status()["error"]


@pytest.mark.parametrize(
    ("spec", "error"),
    [
        ({"minimum": 4}, "must not exceed the maximum"),
        ({"resources": {"cpu": "1"}}, r"resources\[memory\]: Required"),
        ({"resources": {"cpu": "1", "memory": "1", "gpu": "1"}}, "such as nvidia.com/gpu"),
        ({"labels": {"a": "b c"}}, "63 letters"),
        ({"taints": [{"key": "a", "effect": "NoSchedule"}] * 2}, "another taint"),
        ({"joinOptions": ["--node-name=x"]}, "cannot be used"),
        ({"provider": {"name": "other"}}, "immutable"),
    ],
)
def test_a_mistake_in_a_pool_is_rejected(idle_cluster, spec, error):
    with pytest.raises(InvalidError, match=error):
        idle_cluster.apply(pool_manifest(**spec))


@pytest.mark.parametrize(
    ("verb", "path"),
    [
        ("GET", "/apis/pools.windlass.dev/v1/machinepools"),
        ("POST", "/apis/pools.windlass.dev/v1/machinepools"),
        ("POST", "/cluster.windlass.dev/join-tokens"),
    ],
)
def test_the_role_admin_gives_no_access_to_pools_or_tokens(idle_cluster, verb, path):
    group = "rbac.authorization.k8s.io"
    binding = {"apiVersion": f"{group}/v1", "kind": "ClusterRoleBinding", "metadata": {"name": "ada"}}
    role = {"apiGroup": group, "kind": "ClusterRole", "name": "admin"}
    idle_cluster.apply(binding | {"roleRef": role, "subjects": [{"apiGroup": group, "kind": "User", "name": "ada"}]})
    with pytest.raises(ForbiddenError, match="ada"):
        idle_cluster.run(lambda client: client.raw(verb, path, headers={"Impersonate-User": "ada"}))
    assert len(idle_cluster.list(POOLS)) == 1
