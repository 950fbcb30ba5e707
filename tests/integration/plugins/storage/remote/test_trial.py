"""The trial of `windlass storage add`. tests/simulation/test_storage_servers.py has more servers."""

import pytest

from tests.support.bucket import serving_bucket
from tests.support.remote_storage import PASSWORD, RcloneServer
from windlass_storage.remote.rclone.trial import try_server
from windlass_storage.remote.share import parse_address
from windlass_storage.remote.worker.layout import ShareError

pytestmark = pytest.mark.rclone


@pytest.mark.parametrize("protocol", ["webdav", "sftp"])
def test_good_server_passes_and_keeps_only_what_it_had(protocol, tmp_path):
    with RcloneServer(tmp_path / "served", protocol) as server:
        (server.root / "theirs").touch()
        secret = {"pass": PASSWORD}
        if protocol == "sftp":
            secret["known_hosts_file"] = server.known_hosts
        try_server(tmp_path, parse_address(server.url), secret)
        assert [path.name for path in server.root.iterdir()] == ["theirs"]


def test_server_that_ignores_range_is_rejected_and_cleaned_up(tmp_path):
    with serving_bucket() as bucket:
        bucket.ignores_range = lambda: True
        with pytest.raises(ShareError, match=r"volumes\.\n +It ignores Range.*max_ranges[^\n]*$"):
            try_server(tmp_path, parse_address(bucket.url), bucket.secret)
        assert bucket.objects == {}
