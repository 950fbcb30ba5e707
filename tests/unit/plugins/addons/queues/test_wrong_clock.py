"""Times that a fast clock wrote do not make a Job wait behind later ones."""

from datetime import UTC, datetime

from windlass_queues.gangs import read_gang
from windlass_queues.status import read_queue

NOW = datetime(2026, 1, 1, 12, tzinfo=UTC).timestamp()
TOMORROW = "2026-01-02T12:00:00Z"


def test_a_job_from_the_future_has_arrived_before_a_new_one():
    def arrival(created):
        job = {"metadata": {"uid": created, "namespace": "default", "creationTimestamp": created}, "spec": {}}
        return read_gang(job, [], None, 0, NOW).arrival

    assert arrival(TOMORROW) < arrival("2026-01-01T12:00:00Z") < arrival("2026-01-01T12:00:30Z")


def test_a_job_that_waits_since_tomorrow_is_promoted():
    assert read_queue({"spec": {}, "status": {"oldest": {"uid": "a", "since": TOMORROW}}}, NOW).promoted == "a"
