"""Who goes first, who never goes, and who has broken a limit of its own."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.support.pods import build_pod
from windlass_hostagent.eviction.ranking import PodUsage, eviction_message, is_critical, limit_breach, rank

MIB = 1 << 20


def pod(name, *, memory="", priority=0, annotations=None, volumes=(), storage=""):
    requests = {"memory": memory} if memory else {}
    limits = {"ephemeral-storage": storage} if storage else {}
    containers = [{"name": "main", "resources": {"requests": requests, "limits": limits}}]
    spec = {"priority": priority, "containers": containers, "volumes": list(volumes)}
    return build_pod(name, namespace="default", uid=name, annotations=annotations or {}, spec=spec)


def order(pods, used, resource="memory"):
    usage = {name: PodUsage(memory=n * MIB) for name, n in used.items()}
    return [p["metadata"]["name"] for p in rank(pods, usage, resource)]


def test_pods_over_their_request_are_evicted_first():
    pods = [pod("within", memory="100Mi"), pod("over", memory="10Mi", priority=1000)]
    assert order(pods, {"within": 90, "over": 20}) == ["over", "within"]


def test_lower_priority_then_larger_excess():
    pods = [pod("low-small"), pod("low-large"), pod("high", priority=10)]
    assert order(pods, {"low-small": 10, "low-large": 50, "high": 500}) == ["low-large", "low-small", "high"]


def test_critical_static_and_mirror_pods_stay():
    static = pod("static", annotations={"kubernetes.io/config.source": "file"})
    mirror = pod("mirror", annotations={"kubernetes.io/config.mirror": "hash"})
    critical = pod("critical", priority=2_000_000_000)
    assert order([static, mirror, critical, pod("plain")], {}) == ["plain"]
    assert is_critical(critical)
    assert not is_critical(pod("plain"))


@given(st.dictionaries(st.sampled_from("abcdefgh"), st.tuples(st.integers(0, 99), st.integers(-5, 5)), min_size=1))
def test_ranking_is_complete_and_stable(found):
    pods = [pod(name, memory="50Mi", priority=priority) for name, (_, priority) in found.items()]
    used = {name: n for name, (n, _) in found.items()}
    ranked = order(pods, used)
    assert sorted(ranked) == sorted(found)
    assert ranked == order(list(reversed(pods)), used)
    over = [name for name in ranked if used[name] > 50]
    assert ranked[: len(over)] == over


def test_an_emptydir_over_its_size():
    scratch = {"name": "scratch", "emptyDir": {"sizeLimit": "1Mi"}}
    assert limit_breach(pod("p", volumes=[scratch]), PodUsage(volumes={"scratch": 2 * MIB})) == (
        'Usage of EmptyDir volume "scratch" exceeds the limit "1Mi". '
    )
    assert limit_breach(pod("p", volumes=[scratch]), PodUsage(volumes={"scratch": MIB})) == ""


def test_a_container_over_its_ephemeral_storage():
    used = PodUsage(ephemeral_storage=3 * MIB, containers={"main": 3 * MIB})
    assert "Container main exceeded" in limit_breach(pod("p", storage="2Mi"), used)
    spread = PodUsage(ephemeral_storage=3 * MIB, containers={"main": MIB})
    assert "exceeds the total limit of containers" in limit_breach(pod("p", storage="2Mi"), spread)
    assert limit_breach(pod("p"), used) == ""


def test_sidecars_and_init_containers_count_as_for_the_scheduler():
    one = pod("p", memory="10Mi", storage="10Mi")
    resources = {"requests": {"memory": "100Mi"}, "limits": {"ephemeral-storage": "100Mi"}}
    one["spec"]["initContainers"] = [{"name": "side", "resources": resources}]
    assert limit_breach(one, PodUsage(ephemeral_storage=100 * MIB)) == ""
    assert "total limit" in limit_breach(one, PodUsage(ephemeral_storage=101 * MIB))
    one["spec"]["initContainers"][0]["restartPolicy"] = "Always"
    assert limit_breach(one, PodUsage(ephemeral_storage=110 * MIB)) == ""
    assert "total limit" in limit_breach(one, PodUsage(ephemeral_storage=111 * MIB))
    assert "Container side exceeded" in limit_breach(one, PodUsage(containers={"side": 101 * MIB}))
    assert order([one, pod("other", memory="10Mi")], {"p": 110, "other": 11}) == ["other", "p"]


def test_the_message_names_the_resource_and_its_consumer():
    message = eviction_message(pod("p", memory="1Mi"), PodUsage(memory=5 * MIB), "memory", 7, 9)
    assert message.startswith("The node was low on resource: memory. Threshold quantity: 9, available: 7. ")
    assert f"Container(s) main was using {5 * MIB}, request is {MIB}" in message


def test_the_message_does_not_blame_a_pod_within_its_request():
    assert "Container" not in eviction_message(pod("p", memory="1Mi"), PodUsage(memory=MIB), "memory", 7, 9)


def test_a_pod_exactly_at_its_request_is_within_it():
    pods = [pod("at", memory="1Mi"), pod("over", memory="1Mi", priority=10)]
    usage = {"at": PodUsage(memory=MIB), "over": PodUsage(memory=MIB + 1)}
    assert rank(pods, usage, "memory") == pods[::-1]


def test_a_pod_without_optional_fields_has_priority_zero_and_no_limits():
    bare = {"metadata": {"name": "bare", "uid": "bare"}, "spec": {"containers": [{"name": "main"}]}}
    pods = [pod("high", priority=1), bare, pod("low", priority=-1)]
    assert order(pods, {"high": 3, "bare": 2, "low": 1}) == ["low", "bare", "high"]
    assert limit_breach(bare, PodUsage(ephemeral_storage=MIB, containers={"main": MIB})) == ""


@pytest.mark.parametrize("source", [{"configMap": {}}, {"emptyDir": {}}, {"emptyDir": {"sizeLimit": "0"}}])
def test_a_volume_without_a_size_limit_may_grow(source):
    assert limit_breach(pod("p", volumes=[{"name": "v", **source}]), PodUsage(volumes={"v": MIB})) == ""


@pytest.mark.parametrize("limit", ["0", "1Mi"])
def test_a_storage_limit_that_is_zero_or_just_reached_is_not_exceeded(limit):
    assert limit_breach(pod("p", storage=limit), PodUsage(ephemeral_storage=MIB, containers={"main": MIB})) == ""
