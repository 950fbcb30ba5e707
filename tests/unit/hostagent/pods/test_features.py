"""A field is obeyed, or the pod shows why it does not start."""

from types import SimpleNamespace

import pytest

from tests.support.agent import make_pod
from windlass.apis.resources import PODS
from windlass.plugin.interfaces.runtime import ContainerResources, Mount, RuntimeDriver
from windlass.plugin.interfaces.runtime_features import IDS_PER_POD, Restriction, RuntimeFeatures
from windlass.plugin.introspection import methods_of
from windlass_hostagent.node.status import resource_status
from windlass_hostagent.pods.config.resources import above_servers, container_resources, pod_resources
from windlass_hostagent.pods.steps import containers, host_ids
from windlass_kinds.rules.downward_values import resource_value
from windlass_runtime.cri import messages
from windlass_runtime.cri import translate as cri
from windlass_runtime.docker import translate as docker

LIMITS = {"requests": {"cpu": "200m", "memory": "512Mi"}, "limits": {"cpu": "1", "memory": "1Gi"}}
CLAIMING = {"name": "main", "image": "app:1", "resources": {"claims": [{"name": "gpu"}]}}


async def run(node, pod):
    node.api.put(PODS, pod)
    await node.start()
    await node.advance(2)
    return node.api.stored("pods", "web")["status"]


@pytest.fixture
def released(boxes):
    """A node whose runtime has only the methods that are not optional."""
    node = boxes()
    node.context.runtime = SimpleNamespace(**{name: getattr(node.runtime, name) for name in methods_of(RuntimeDriver)})
    return node


@pytest.mark.parametrize(
    ("spec", "words"),
    [
        ({"hostUsers": False}, "does not support user namespaces"),
        ({"resources": LIMITS}, "cannot enforce pod-level limits"),
        (
            {"resourceClaims": [{"name": "gpu", "resourceClaimName": "gpu"}], "containers": [CLAIMING]},
            "no plugin on this node prepares resourceClaims",
        ),
    ],
)
async def test_a_pod_that_cannot_be_obeyed_stays_pending(released, spec, words, tmp_path):
    released.context.runtime_name = "released"  # a simulated node runs pods with claims
    released.context.data_dir = tmp_path
    status = await run(released, make_pod(**spec))
    assert status["phase"] == "Pending"
    assert words in status["containerStatuses"][0]["state"]["waiting"]["message"]
    assert words in released.recorder.events[-1][2]
    assert await released.runtime.list_pod_sandboxes() == []


async def test_strict_groups_fail_the_pod_as_on_a_kubelet(released):
    status = await run(released, make_pod(securityContext={"supplementalGroupsPolicy": "Strict"}))
    assert (status["phase"], status["reason"]) == ("Failed", "SupplementalGroupsPolicyNotSupported")


async def test_a_runtime_with_the_features_runs_the_pod_and_the_node_shows_them(boxes):
    node = boxes()
    pod = make_pod(hostUsers=False, resources=LIMITS, securityContext={"supplementalGroupsPolicy": "Strict"})
    assert (await run(node, pod))["phase"] == "Running"
    status = resource_status(node.context)
    features = {"recursiveReadOnlyMounts": True, "userNamespaces": True}
    assert status["runtimeHandlers"] == [{"name": "", "features": features}]
    assert status["features"] == {"supplementalGroupsPolicy": True}


@pytest.mark.parametrize(
    ("wanted", "supported", "state", "shown"),
    [
        ("Enabled", True, "running", "Enabled"),
        ("IfPossible", True, "running", "Enabled"),
        ("IfPossible", False, "running", "Disabled"),
        ("Enabled", False, "waiting", "Disabled"),
    ],
)
async def test_recursive_read_only_mounts(boxes, monkeypatch, wanted, supported, state, shown):
    async def features():
        return {"": RuntimeFeatures(recursive_readonly_mounts=supported)}

    async def mounts(*_):
        return [Mount("/data", "/data", readonly=True, recursive_readonly=True)]

    node, created = boxes(), []
    create, node.runtime.runtime_features = node.runtime.create_container, features
    monkeypatch.setattr(node.runtime, "create_container", lambda *args: created.append(args[1]) or create(*args))
    monkeypatch.setattr(containers, "container_mounts", mounts)
    mount = {"name": "data", "mountPath": "/data", "readOnly": True, "recursiveReadOnly": wanted}
    status = await run(node, make_pod(containers=[{"name": "main", "image": "app:1", "volumeMounts": [mount]}]))
    [main] = status["containerStatuses"]
    assert (list(main["state"]), main["volumeMounts"][0]["recursiveReadOnly"]) == ([state], shown)
    assert [one.mounts[0].recursive_readonly for one in created] == ([supported] if state == "running" else [])


def test_old_daemons_report_no_feature_that_they_would_ignore():
    assert cri.features_of(messages.StatusResponse.pb()()) == {
        "": RuntimeFeatures(pod_limits=True, resizing=True, freezing=True, enforces=frozenset(Restriction))
    }
    for version, kernel, expected in (
        ("20.10.24+dfsg1", "6.1.0", False),
        ("28.2.2", "5.10.0", False),
        ("25.0.0", "5.12", True),
    ):
        features = docker.features_of({"ServerVersion": version, "KernelVersion": kernel}, has_cgroups=True)
        assert (features.recursive_readonly_mounts, features.user_namespaces) == (expected, False)


def test_pod_level_resources_apply_where_a_container_has_none():
    own = {"requests": {"cpu": "100m", "memory": "256Mi"}, "limits": {"memory": "300Mi"}}
    pod = make_pod(resources=LIMITS, containers=[{"name": "own", "resources": own}, {"name": "bare"}])
    pod["status"]["qosClass"] = "Burstable"
    whole = pod_resources(pod)
    assert (whole.cpu_request_millis, whole.cpu_limit_millis, whole.memory_limit_bytes) == (200, 1000, 1 << 30)
    first, second = (container_resources(pod, one, 1000 << 20) for one in pod["spec"]["containers"])
    assert (first.cpu_limit_millis, first.memory_limit_bytes, first.oom_score_adj) == (1000, 300 << 20, 616)
    assert (second.cpu_limit_millis, second.memory_limit_bytes, second.oom_score_adj) == (1000, 1 << 30, 872)
    reference = {"containerName": "bare", "resource": "limits.memory", "divisor": "1Mi"}
    assert resource_value(reference, pod, None, {"memory": "8Gi"}) == "1024"


def test_a_pod_keeps_its_ids_and_no_other_gets_them(tmp_path, monkeypatch):
    monkeypatch.setattr(host_ids, "FIRST_IDS", host_ids.FIRST_IDS[:3])
    subuid = tmp_path / "subuid"
    subuid.write_text(f"# comment\nsomeone:{host_ids.FIRST_IDS[1] + IDS_PER_POD - 1}:1\n")
    first, second = (host_ids.reserve(tmp_path, uid, [subuid]) for uid in "ab")
    assert {first, second} == set(host_ids.FIRST_IDS[::2])
    assert host_ids.reserve(tmp_path, "a", [subuid]) == first
    with pytest.raises(OSError, match="all belong to other pods"):
        host_ids.reserve(tmp_path, "c", [subuid])
    host_ids.release(tmp_path, "a")
    assert host_ids.reserve(tmp_path, "c", [subuid]) == first


@pytest.mark.parametrize(
    ("own", "agent", "expected"), [(-997, -999, -499), (-997, 0, 500), (900, 0, 900), (-997, 800, 1000), (3, None, 3)]
)
def test_the_kernel_takes_any_container_before_a_server(own, agent, expected):
    assert above_servers(ContainerResources(oom_score_adj=own), agent).oom_score_adj == expected
