"""Logs come from a container's latest attempt, whatever the clock showed when it started."""

from types import SimpleNamespace

from windlass_hostagent.server.lookup import LABEL_UID, newest


def attempt(uid, number, created_at):
    return SimpleNamespace(labels={LABEL_UID: uid}, attempt=number, created_at=created_at)


def test_the_time_only_chooses_the_pod():
    replaced, before, after = attempt("old", 7, 10.0), attempt("new", 0, 86400.0), attempt("new", 1, 20.0)
    assert newest([replaced, before, after]) is after
    assert newest([]) is None
