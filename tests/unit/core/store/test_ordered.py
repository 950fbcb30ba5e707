"""A snapshot equals a copy of the sorted objects, whatever is written afterwards."""

from types import SimpleNamespace
from unittest import mock

import pytest
from hypothesis import given
from hypothesis import strategies as st

from windlass.store.cache import ordered
from windlass.store.cache.ordered import OrderedObjects, Snapshot

NAMESPACES = ["", "x", "x-1", "y"]
STEPS = st.lists(
    st.tuples(st.sampled_from(["put", "put", "remove", "snapshot"]), st.sampled_from(NAMESPACES), st.integers(0, 5)),
    min_size=20,
    max_size=80,
)


@given(STEPS)
def test_snapshots_keep_their_contents(steps):
    objects, model, taken = OrderedObjects(), {}, []
    with mock.patch.object(ordered, "PAGE_SIZE", 2):
        for revision, (step, namespace, name) in enumerate([*steps, ("snapshot", "", 0)]):
            position = f"{namespace}/{name}"
            if step == "put":
                model[position] = SimpleNamespace(position=position, namespace=namespace, revision=revision)
                objects.put(model[position])
            elif step == "snapshot":
                expected = [obj for _, obj in sorted(model.items()) if namespace in ("", obj.namespace)]
                taken.append((objects.snapshot(namespace), expected))
            elif model:
                objects.remove(model.pop(sorted(model)[name % len(model)]).position)
    for snapshot, expected in taken:
        assert [*snapshot] == expected


@pytest.mark.parametrize("pages", [[], [[]], [[0, 1, 2]], [[], [0], [], [], [1, 2, 3], [4, 5], []]])
def test_indexes_and_slices_are_those_of_a_list(pages):
    snapshot, flat = Snapshot(pages), [item for page in pages for item in page]
    assert [snapshot[index] for index in range(-len(flat), len(snapshot))] == flat * 2
    with pytest.raises(IndexError):
        snapshot[len(flat)]
    for start in range(-8, 8):
        for stop in [None, *range(-8, 8)]:
            assert [*snapshot[start:stop]] == flat[start:stop]
