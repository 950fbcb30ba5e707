"""A restore does not grant a priority again."""

import pytest

from tests.support.restores import has, item, restore_of
from windlass.apis.resources import NAMESPACES
from windlass_queues.members import PRIORITIES
from windlass_queues.restoring import keep


def namespace(granted):
    return item(NAMESPACES, "ann", meta={} if granted is None else {"annotations": {PRIORITIES: granted}})


@pytest.mark.parametrize(
    ("then", "now", "is_allowed", "restored"),
    [("high top", "high", False, "high"), (None, "", False, ""), ("", "top", False, ""), ("top", "", True, "top")],
)
def test_a_revoked_priority_stays_revoked(then, now, is_allowed, restored):
    restore = restore_of([namespace(then)], [namespace(now)], allows_revoked_access=is_allowed)
    keep(restore)
    assert has(restore, namespace(restored))
    assert bool(restore.notes) == (restored != then)
