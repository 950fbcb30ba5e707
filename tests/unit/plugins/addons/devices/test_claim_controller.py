"""The claim controller with stale caches and failed writes. tests/reference/claims has its ordinary work."""

import pytest

from tests.support.claim_cluster import ClaimCluster
from tests.support.device_claims import claim, pod, template
from windlass.apis.resources import PODS, RESOURCECLAIMS
from windlass.errors import ForbiddenError, RequestTimeoutError
from windlass.objects import validate_qualified_name
from windlass_devices.claims.references import FINALIZER
from windlass_devices.claims.templates import claim_names


def recorded_names(cluster):
    return [status["resourceClaimName"] for status in cluster.pod("p")["status"]["resourceClaimStatuses"]]


def reserved(*consumers):
    obj = claim("c")
    status = {"allocation": {"devices": {}}, "reservedFor": list(consumers)}
    return obj | {"metadata": obj["metadata"] | {"finalizers": [FINALIZER]}, "status": status}


@pytest.mark.parametrize("failing_verb", ["create", "patch"])
async def test_a_lost_response_and_stale_caches_create_one_claim(failing_verb):
    cluster = ClaimCluster(template("t"), pod("p", templates=["t"]))
    failures = [RequestTimeoutError("timeout")]

    def intercept(verb, _obj, commit):
        result = commit()
        if verb == failing_verb and failures:
            raise failures.pop()
        return result

    cluster.intercept = intercept
    cluster.lag(PODS)
    cluster.lag(RESOURCECLAIMS)
    async with cluster.running(scheduler=False, controller=True):
        await cluster.settle(3)
    assert not failures
    assert list(cluster.claims()) == recorded_names(cluster)


async def test_another_claim_of_the_same_name_is_not_adopted():
    cluster = ClaimCluster(template("t"), pod("p", templates=["t"]))
    taken, free, *_ = claim_names(cluster.pod("p"), "t0")
    cluster.add(claim(taken))
    async with cluster.running(scheduler=False, controller=True):
        assert recorded_names(cluster) == [free]


async def test_a_deleted_claim_is_created_again():
    cluster = ClaimCluster(template("t"), pod("p", templates=["t"]))
    async with cluster.running(scheduler=False, controller=True):
        cluster.remove(RESOURCECLAIMS, *recorded_names(cluster))
        await cluster.settle()
    assert list(cluster.claims()) == recorded_names(cluster)


async def test_a_terminated_pod_leaves_a_shared_claim():
    cluster = ClaimCluster(reserved(), pod("p", "c", nodeName="n"), pod("q", "c", nodeName="n"))
    async with cluster.running(scheduler=False, controller=True):
        await cluster.settle(1)
        assert len(cluster.claims()["c"]["status"]["reservedFor"]) == 2
        cluster.store(PODS, cluster.pod("p") | {"status": {"phase": "Failed"}})
        await cluster.settle()
    assert [consumer["name"] for consumer in cluster.claims()["c"]["status"]["reservedFor"]] == ["q"]


async def test_a_rejected_claim_is_reported_on_the_pod():
    def intercept(_verb, _obj, _commit):
        raise ForbiddenError("exceeded quota")

    cluster = ClaimCluster(template("t"), pod("p", templates=["t"]))
    cluster.intercept = intercept
    async with cluster.running(scheduler=False, controller=True):
        message = "PodResourceClaim t0: create ResourceClaim: exceeded quota"
        assert cluster.events[0] == ("p", "FailedResourceClaimCreation", message)


async def test_a_reservation_stays_for_a_pod_that_is_not_cached_yet_and_for_other_kinds():
    cluster = ClaimCluster()
    cluster.lag(PODS)
    cluster.add(pod("p", "c"))
    kept = [
        {"resource": "pods", "name": "p", "uid": cluster.pod("p")["metadata"]["uid"]},
        {"apiGroup": "example.org", "resource": "machines", "name": "m", "uid": "1"},
    ]
    cluster.add(reserved(*kept, {"resource": "pods", "name": "p", "uid": "an earlier pod"}))
    async with cluster.running(scheduler=False, controller=True):
        assert cluster.claims()["c"]["status"]["reservedFor"] == kept


@pytest.mark.parametrize(
    ("pod_name", "entry"), [("a" * 253, "b" * 63), ("a." * 100 + "a", "b"), ("a." * 100 + "a", "bb"), ("a", "b" * 63)]
)
def test_long_names_are_shortened_to_valid_ones(pod_name, entry):
    name = next(claim_names({"metadata": {"name": pod_name, "uid": "1"}}, entry))
    assert name.startswith("a")
    assert "-b" in name
    assert ".-" not in name
    assert validate_qualified_name(name) == []
