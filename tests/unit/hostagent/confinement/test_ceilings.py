"""A ceiling stops the pod that takes the node's memory, and no other."""

from hypothesis import given
from hypothesis import strategies as st

from windlass_hostagent.confinement.limits import PodMemory, margin_bytes, memory_ceilings, process_limit
from windlass_hostagent.stats.sample import MemorySample

SIZES = st.integers(0, 1000)


def ceilings(available, **pods):
    return memory_ceilings(MemorySample(1000, available), 50, {name: PodMemory(*pod) for name, pod in pods.items()})


def test_a_pod_may_take_all_but_the_margin():
    assert ceilings(600, growing=(100, 0), small=(10, 0)) == {"growing": 650, "small": 560}


def test_a_small_pod_may_grow_while_a_larger_one_has_the_memory():
    assert ceilings(20, hog=(700, 100), small=(10, 5)) == {"hog": 700, "small": 605}


def test_a_small_pod_may_grow_while_other_programs_have_the_memory():
    assert ceilings(0, small=(10, 0)) == {"small": 100}


def test_a_request_counts_unless_the_node_can_never_meet_it():
    assert ceilings(300, database=(10, 950)) == {"database": 950}
    assert ceilings(300, database=(10, 951)) == {"database": 260}


@given(SIZES, st.dictionaries(st.text(max_size=2), st.tuples(SIZES, st.integers(0, 950))))
def test_no_ceiling_takes_what_a_pod_has_or_requests(available, pods):
    found = memory_ceilings(MemorySample(1000, available), 50, {uid: PodMemory(*pod) for uid, pod in pods.items()})
    assert all(found[uid] >= max(pod) for uid, pod in pods.items())


def test_the_margin_is_below_the_eviction_threshold_and_fits_a_small_node():
    assert margin_bytes(MemorySample(8000, 0), 100) == 50
    assert margin_bytes(MemorySample(400, 0), 100) == 40


def test_a_pod_that_already_has_many_processes_can_start_more():
    assert [process_limit(32768, current) for current in (0, 10_000)] == [8192, 20_000]
