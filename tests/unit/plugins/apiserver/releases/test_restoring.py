"""A backup may have been taken during a release."""

from tests.support.restores import item, restore_of
from windlass.apis.resources import RELEASES
from windlass_api.releases.journal import IN_PROGRESS_LABEL
from windlass_api.releases.restoring import keep


def test_no_release_continues_after_a_restore():
    phases = ("Running", "Undoing", "Waiting")
    records = [
        item(RELEASES, f"prod/{phase.lower()}.1", meta={"labels": {IN_PROGRESS_LABEL: "true"}}, status={"phase": phase})
        for phase in phases
    ]
    restore = restore_of([*records, item(RELEASES, "prod/ready.1", status={"phase": "Ready"})], None)
    keep(restore)
    restored = restore.objects.of(RELEASES)
    assert {record["metadata"]["name"]: record["status"]["phase"] for record in restored} == {
        "running.1": "Failed",
        "undoing.1": "Failed",
        "waiting.1": "Applied",
        "ready.1": "Ready",
    }
    assert not any(record["metadata"].get("labels") for record in restored)
    (warning,) = restore.warnings
    assert warning.endswith(": prod/running.1, prod/undoing.1")
