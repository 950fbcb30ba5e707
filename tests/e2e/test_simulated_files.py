"""A few short file sequences on a remote volume. `make test-sequences` runs whole ones, also on S3 and the newest rclone."""

import pytest

from tests.support.simulator.files.running import simulate_files

pytestmark = [pytest.mark.long, pytest.mark.root, pytest.mark.loop, pytest.mark.rclone, pytest.mark.restic]


def test_no_write_is_lost_in_silence(tmp_path):
    episodes = ["hanging+late-power-failure:worker", "full+move"]
    simulate_files(tmp_path, "webdav", [0, 1, 2], episodes, "debian and webdav")
