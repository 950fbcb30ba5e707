"""Tests the plugin in an in-process cluster without nodes, where a deleted pod is removed at once."""

import asyncio

import pytest
import windlass_licence_seats.plugin
from windlass_licence_seats.seats import LABEL, NAMESPACE, REPAIR_SECONDS
from windlass_licence_seats.usage import LICENCES

from windlass import AlreadyExistsError, ForbiddenError
from windlass.apis.resources import LEASES, PODS

pytestmark = pytest.mark.windlass(
    plugins=(windlass_licence_seats.plugin,),
    config={"licence-seats": {"seats": {"solver": 2}}},
    nodes=0,
    virtual_clock=True,
)


def pod(name, licence="solver"):
    metadata = {"name": name, "namespace": "default", "labels": {LABEL: licence, "team": "a"}}
    return {"metadata": metadata, "spec": {"containers": [{"name": "main", "image": "solver:1"}]}}


def create(cluster, manifest):
    return cluster.run(lambda client: client.create(PODS, manifest))


def used(cluster):
    return cluster.run(lambda client: client.get(LICENCES, "solver"))["used"]


def test_concurrent_pods_get_exactly_the_seats_and_return_them(windlass_cluster):
    async def race(client):
        return await asyncio.gather(*(client.create(PODS, pod(name)) for name in "abcdef"), return_exceptions=True)

    results = windlass_cluster.run(race)
    assert sum(isinstance(result, ForbiddenError) for result in results) == 4
    assert [licence["used"] for licence in windlass_cluster.list("licences")] == [2]
    windlass_cluster.delete("pods", windlass_cluster.list("pods")[0]["metadata"]["name"])
    assert used(windlass_cluster) == 1


def test_failed_writes_and_dry_runs_take_no_seat(windlass_cluster):
    create(windlass_cluster, pod("a"))
    with pytest.raises(AlreadyExistsError):
        create(windlass_cluster, pod("a"))
    with pytest.raises(ForbiddenError, match="has 0 seats"):
        create(windlass_cluster, pod("b", "unknown"))
    with pytest.raises(ForbiddenError, match="cannot be changed"):
        windlass_cluster.patch("pods", "a", {"metadata": {"labels": {LABEL: None}}})
    path = "/api/v1/namespaces/default/pods"
    dry_run = {"dryRun": "All"}
    windlass_cluster.run(lambda client: client.raw("POST", path, params=dry_run, body=pod("b")))
    windlass_cluster.run(lambda client: client.raw("DELETE", f"{path}/a", params=dry_run))
    assert used(windlass_cluster) == 1


def test_a_seat_that_a_crash_left_is_released(windlass_cluster):
    create(windlass_cluster, pod("a"))
    metadata = {"name": "seat-solver-1", "labels": {LABEL: "solver"}}
    leaked = {"metadata": metadata, "spec": {"holderIdentity": "default/a/another-uid"}}
    windlass_cluster.run(lambda client: client.create(LEASES, leaked, NAMESPACE))
    windlass_cluster.advance(REPAIR_SECONDS - 1)
    assert used(windlass_cluster) == 2
    windlass_cluster.advance(2 * REPAIR_SECONDS)
    assert used(windlass_cluster) == 1
