"""How a claim grows: the volume, then its file system, while a pod uses it or before the next one does."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from windlass.errors import VolumeDriverError
from windlass.testing.clock import FakeClock
from windlass_hostagent.provisioning.expansion import PENDING, ExpansionStep, VolumeExpansion, plan_expansion

GI = 1 << 30


def claim(asks, shows, conditions=()):
    return {
        "metadata": {"name": "data", "namespace": "ns", "uid": "u", "resourceVersion": "7"},
        "spec": {"volumeName": "pv", "resources": {"requests": {"storage": f"{asks}Gi"}}},
        "status": {"phase": "Bound", "capacity": {"storage": f"{shows}Gi"}, "conditions": list(conditions)},
    }


def volume(has, uid="u"):
    reference = {"namespace": "ns", "name": "data", "uid": uid}
    return {
        "metadata": {"name": "pv", "resourceVersion": "1"},
        "spec": {"capacity": {"storage": f"{has}Gi"}, "claimRef": reference, "local": {"path": "/v"}},
    }


@given(st.integers(1, 9), st.integers(1, 9), st.integers(1, 9))
def test_nothing_ever_shrinks(asks, has, shows):
    plan = plan_expansion(claim(asks, shows), volume(has))
    assert (plan is ExpansionStep.VOLUME) == (asks > has)
    assert (plan is ExpansionStep.FILE_SYSTEM) == (asks <= has > shows)
    assert plan_expansion(claim(asks, shows), volume(has, "another")) is ExpansionStep.NOTHING


class Api:
    """Keeps what is written, and what is told."""

    def __init__(self):
        self.claim, self.volume, self.events, self.writes = claim(5, 1), volume(1), [], 0

    async def update(self, _resource, obj):
        self.writes += 1
        self.volume = obj
        return obj

    async def patch(self, _resource, _name, patch, _namespace, *, subresource):
        assert subresource == "status"
        assert patch["metadata"] == {"resourceVersion": "7"}, "it could drop or bring back a report of unsent writes"
        self.writes += 1
        self.claim = {**self.claim, "status": {**self.claim["status"], **patch["status"]}}

    def event(self, _obj, _type, reason, _message):
        self.events.append(reason)


class Images:
    """A driver whose volumes hold a file system that grows on its own."""

    def __init__(self):
        self.size, self.filled, self.fault = GI, GI, False

    async def expand_volume(self, _volume, size):
        self.size = max(self.size, size)
        return self.size

    async def node_expand_volume(self, _volume, staging):
        assert staging == "/staging/pv"
        if self.fault:
            raise VolumeDriverError("not permitted")
        self.filled = self.size


@pytest.fixture
def world():
    world = Api()
    world.driver, world.staging = Images(), None
    world.growth = VolumeExpansion(world, world, FakeClock(), lambda _name: world.staging)

    async def expand():
        await world.growth.expand(world.claim, world.volume, world.driver)

    world.expand = expand
    return world


def pending(world):
    return PENDING in [condition["type"] for condition in world.claim["status"]["conditions"]]


async def test_a_volume_in_use_grows_at_once(world):
    world.staging = "/staging/pv"
    await world.expand()
    assert (world.driver.filled, world.claim["status"]["capacity"]) == (5 * GI, {"storage": "5Gi"})
    assert world.events == ["Resizing", "VolumeResizeSuccessful"]
    await world.expand()
    assert world.writes == 2


async def test_an_unused_volume_is_expanded_with_the_next_pod(world):
    await world.expand()
    await world.expand()
    assert pending(world)
    assert (world.claim["status"]["capacity"], world.writes) == ({"storage": "1Gi"}, 2)
    assert world.events == ["Resizing", "FileSystemResizeRequired"]
    world.staging = "/staging/pv"
    await world.expand()
    assert not pending(world)
    assert world.claim["status"]["capacity"] == {"storage": "5Gi"}


async def test_a_failure_records_an_event_and_keeps_the_capacity(world):
    world.staging, world.driver.fault = "/staging/pv", True
    with pytest.raises(VolumeDriverError):
        await world.expand()
    assert world.events[-1] == "VolumeResizeFailed"
    assert pending(world)
    assert world.claim["status"]["capacity"] == {"storage": "1Gi"}
    world.driver = object()
    world.volume = volume(1)
    with pytest.raises(VolumeDriverError, match="does not support expansion"):
        await world.expand()
