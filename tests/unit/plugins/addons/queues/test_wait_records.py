"""The waits in conditions keep the format that release 0.4.0 reads and writes."""

import pytest

from windlass_queues.wait_records import WaitRecord, recorded_wait


def test_waits_are_written_and_read_in_the_released_format():
    record = WaitRecord("Capacity", "place 1: queued (Other): two\nlines")
    of_pod = "queued (Capacity): place 1: queued (Other): two\nlines"
    of_job = f"further pods are {of_pod}"
    assert record.for_pod() == of_pod
    assert record.for_started_job() == of_job
    assert recorded_wait({"message": of_pod}) == record
    assert recorded_wait({"message": of_job}) == record


@pytest.mark.parametrize("condition", [{}, {"message": 'started by Queue "a"'}, {"message": "not queued (A): b"}])
def test_other_messages_record_no_wait(condition):
    assert recorded_wait(condition) is None
