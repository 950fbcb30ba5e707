"""The layout of a share, over a service that loses writes."""

from types import SimpleNamespace

import pytest

from windlass_storage.remote.worker.layout import Layout, ShareError


def test_check_rejects_a_service_that_drops_writes():
    files = SimpleNamespace(write=lambda *_: None, read=lambda _: "", remove_file=lambda _: None)
    with pytest.raises(ShareError, match="could not be read back"):
        Layout(files, "id", "ours").try_writing()
