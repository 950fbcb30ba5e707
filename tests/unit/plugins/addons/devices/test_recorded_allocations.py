"""The generated cases of tests/reference/claims, against kube-scheduler's recorded results."""

from itertools import islice

import pytest

from tests.reference.claims import cases, recording
from tests.reference.claims.checker import Checker
from tests.reference.claims.running import RETRIES, outcome
from tests.support import device_claims as build
from tests.support.claim_cluster import ClaimCluster
from windlass_devices.allocation.search import Search

RECORDED = recording.read(recording.VERDICTS)


async def is_scheduled(name):
    objects = cases.generate(name)
    assert cases.digest(objects) == RECORDED[name][0], "the case has changed: record it again"
    cluster = ClaimCluster(*objects)
    async with cluster.running():
        if any(text in cluster.message(name) for text in RETRIES):
            await cluster.settle(2)
    assert cluster.node_of(name) or cluster.message(name).startswith("0/"), cluster.message(name)
    return outcome(objects, cluster.pod(name), cluster.claims())


@pytest.mark.parametrize("family", cases.NUMBERS)
async def test_a_pod_is_scheduled_exactly_when_kube_scheduler_does_so(family):
    names = [name for name in cases.NAMES if name.startswith(family)]
    expected = {name: bool(RECORDED[name][1]) for name in names}
    assert {name: await is_scheduled(name) for name in names} == expected
    assert set(expected.values()) == {True, False}


def test_about_half_of_the_cases_are_unschedulable():
    assert 0.4 < sum(not verdict for _, verdict in RECORDED.values()) / len(cases.NAMES) < 0.6


async def test_many_cases_need_backtracking(monkeypatch):
    """Without it, a request takes its first devices and keeps them."""
    extensions, augment = Search._extensions, Search._augment

    def first_extension(search, partial, demand):
        return islice(extensions(search, partial, demand), 1)

    monkeypatch.setattr(Search, "_extensions", first_extension)
    monkeypatch.setattr(
        Search,
        "_augment",
        lambda search, index, choices, owners, _: augment(search, index, choices, owners, set(range(len(choices)))),
    )
    schedulable = [name for name in cases.NAMES if name.startswith(("tight", "constrained")) and RECORDED[name][1]]
    lost = [name for name in schedulable if not await is_scheduled(name)]
    assert len(lost) >= 20


@pytest.mark.parametrize(
    ("devices", "node_name"),
    [
        (["gpu-0"], "a"),
        (["gpu-0", "gpu-0"], "a"),
        (["gpu-0", "gpu-1"], "a"),
        (["gpu-0", "gpu-9"], "a"),
        (["gpu-0", "gpu-2"], "b"),
    ],
    ids=["count", "twice", "constraint", "unknown", "node"],
)
def test_the_checker_rejects_wrong_allocations(devices, node_name):
    gpus = [build.device(f"gpu-{index}", model=model) for index, model in enumerate("xyx")]
    claim = build.claim("c", build.demand(count=2), constraints=[{"matchAttribute": f"{build.DRIVER}/model"}])
    checker = Checker(
        [
            build.node("a"),
            build.node("b"),
            build.device_class(),
            build.resource_slice("a", gpus),
            claim,
            build.pod("p", "c"),
        ]
    )

    def allocation(names):
        results = [{"request": "r0", "driver": build.DRIVER, "pool": "a", "device": name} for name in names]
        return {"c": {"devices": {"results": results}, "nodeSelector": cases.on_node("a")}}

    checker.check("a", allocation(["gpu-0", "gpu-2"]))
    with pytest.raises(AssertionError):
        checker.check(node_name, allocation(devices))
