"""The layout of a share, over a service that loses writes."""

from types import SimpleNamespace

import pytest

from windlass_storage.remote.worker.layout import Layout, ShareError


def test_check_rejects_a_service_that_drops_writes():
    files = SimpleNamespace(write=lambda *_: None, read=lambda _: "", remove_file=lambda _: None)
    with pytest.raises(ShareError, match="could not be read back"):
        Layout(files, "id", "ours").try_writing()


def test_volume_without_data_is_lost_only_if_the_service_keeps_empty_directories():
    record = '{"owner": "ours", "name": "pv", "copying": false}'
    files = SimpleNamespace(read=lambda _: record, names=lambda _: ["volume.json"])
    assert Layout(files, "id", "ours").data_of("pv") == "ours/pv/data"
    with pytest.raises(ShareError, match="ours/pv/data is missing or incomplete") as raised:
        Layout(files, "id", "ours", keeps_empty_directories=True).data_of("pv")
    assert raised.value.reason == "NotFound"
