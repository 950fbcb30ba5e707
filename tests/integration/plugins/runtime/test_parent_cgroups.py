"""The CPU weights of parent cgroups, in this machine's cgroup hierarchy."""

import uuid

import pytest

from windlass.plugin.interfaces.runtime import ContainerResources
from windlass_runtime import pod_cgroups
from windlass_runtime.linux import cgroups

pytestmark = pytest.mark.root
FILE, CONVERT = ("cpu.weight", cgroups.cpu_weight) if cgroups.is_unified() else ("cpu.shares", cgroups.cpu_shares)


def weight_file(group):
    return cgroups.folder(group, "cpu") / FILE


@pytest.fixture
def top():
    name = f"windlass-test-{uuid.uuid4().hex}"
    yield name
    cgroups.remove(name)


def test_weights_are_set_with_the_first_pod_and_then_updated(top):
    groups = pod_cgroups.PodCgroups()
    groups.set_weights({f"/{top}": 4000, f"/{top}/burstable": 500})
    assert not weight_file(top).exists()
    groups.create(f"/{top}/burstable/pod1", ContainerResources(cpu_request_millis=500))
    assert [int(weight_file(one).read_text()) for one in (top, f"{top}/burstable")] == [CONVERT(4000), CONVERT(500)]
    groups.set_weights({f"/{top}/burstable": 700})
    assert int(weight_file(f"{top}/burstable").read_text()) == CONVERT(700)


@pytest.mark.parametrize(("theirs", "expected"), [(None, CONVERT(3000)), (77, 77)])
def test_a_weight_that_another_program_set_is_kept(top, theirs, expected):
    weight_file(top).parent.mkdir()
    if theirs:
        weight_file(top).write_text(str(theirs))
    for millis in (2000, 3000):
        pod_cgroups.PodCgroups().set_weights({f"/{top}": millis})
    assert int(weight_file(top).read_text()) == expected
