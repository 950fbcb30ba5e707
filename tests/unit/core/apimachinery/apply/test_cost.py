"""Ownership costs work in proportion to the fields of an object, however many change and however many managers share them."""

import sys
import tracemalloc
from contextlib import suppress

import pytest

from windlass.apimachinery.apply.applying import ConflictsError, apply, created
from windlass.apimachinery.apply.kinds import object_shape
from windlass.apimachinery.apply.managers import Writer, after_update
from windlass.apimachinery.apply.shapes import compare
from windlass.registry.generic.versions import _largest_part
from windlass_kinds.core.v1.configmap import ConfigMap

NOW = "2026-01-01T00:00:00Z"
SHAPE = object_shape(ConfigMap, has_status=False)
APPLIER = Writer("applier", "Apply", "v1")


def keys(numbers, value):
    return {"metadata": {}, "data": {f"k{number}": value for number in numbers}}


def set_items(numbers, value):
    return {"metadata": {"finalizers": [f"{value}/{number}" for number in numbers]}}


def list_items(numbers, value):
    return {"metadata": {"ownerReferences": [{"uid": str(number), "name": value} for number in numbers]}}


def applied(live, config, entries, *, force=True):
    return apply(SHAPE, live, config, entries=entries, writer=APPLIER, now=NOW, force=force)


def forcing(live, changed, entries):
    applied(live, changed, entries)


def conflicting(live, changed, entries):
    with suppress(ConflictsError):  # the items of a set never conflict
        applied(live, changed, entries, force=False)


def removing(live, _changed, entries):
    applied(live, {"metadata": {}}, [*created(SHAPE, live, APPLIER, NOW), *entries[1:]])


def updating(live, changed, entries):
    after_update(entries, Writer("updater", "Update", "v1"), compare(SHAPE, live, changed), NOW)


def work_of(call, *arguments):
    """Return the lines that a call runs and the bytes that they allocate. One line can copy a whole dict."""
    lines = allocated = before = 0

    def trace(_frame, _event, _argument):
        nonlocal lines, allocated, before
        now, peak = tracemalloc.get_traced_memory()
        lines, allocated, before = lines + 1, allocated + peak - before, now
        tracemalloc.reset_peak()
        return trace

    former = sys.gettrace()
    tracemalloc.start()
    sys.settrace(trace)
    try:
        call(*arguments)
    finally:
        sys.settrace(former)
        tracemalloc.stop()
    return lines, allocated


@pytest.mark.parametrize("fields_per_manager", [1, 1000])
@pytest.mark.parametrize("write", [forcing, conflicting, removing, updating])
@pytest.mark.parametrize("make", [keys, set_items, list_items])
def test_ten_times_the_fields_cost_ten_times_the_work(make, write, fields_per_manager):
    def work(size):
        numbers, entries = range(size), []
        for start in numbers[::fields_per_manager]:
            own = make(numbers[start : start + fields_per_manager], "old")
            entries += created(SHAPE, own, Writer(f"manager-{start}", "Apply", "v1"), NOW)
        return work_of(write, make(numbers, "old"), make(numbers, "new"), entries)

    (few_lines, few_bytes), (lines, allocated) = work(10), work(100)
    assert lines < 15 * few_lines
    assert allocated < 20 * few_bytes


def test_a_field_that_another_version_needs_is_found_by_bisection():
    """Each check converts the whole object."""
    checked, labels = [], {f"f:{number}": {} for number in range(256)}

    def is_allowed(part):
        checked.append(part)
        return "f:77" not in part["f:labels"]

    assert labels.keys() - _largest_part({"f:labels": labels}, is_allowed)["f:labels"].keys() == {"f:77"}
    assert len(checked) < 20
