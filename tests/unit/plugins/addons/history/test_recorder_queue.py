"""Records that wait for the database are limited in bytes."""

from types import SimpleNamespace

from windlass_history.server import recorder
from windlass_history.server.tables import Entry, Kind


async def test_the_oldest_records_are_dropped_and_stored_ones_no_longer_count(tmp_path, monkeypatch):
    monkeypatch.setattr(recorder, "MAX_QUEUED_BYTES", 2500)
    queue = recorder.Recorder(SimpleNamespace(data_dir=tmp_path, config={"max_record_bytes": 1 << 20}))
    stored = []

    async def store(_function, batch):
        stored.extend(entry.version for entry in batch)

    monkeypatch.setattr(queue.database, "run", store)
    for versions in ([1, 2, 3], [4, 5]):
        for version in versions:
            queue._enqueue(Entry(Kind.POD, "uid", "", version, "default", 0.0, {"text": "x" * 1000}))
        await queue.flush()
    queue.database.close()
    assert stored == [2, 3, 4, 5]
