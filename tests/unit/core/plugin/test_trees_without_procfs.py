"""What a volume driver does to its directories in the test cluster on macOS."""

import os
import stat

import pytest

from windlass.plugin.hostfs import trees


@pytest.fixture
def volume(tmp_path, monkeypatch):
    """A tree with a link to the directory `outside`."""
    monkeypatch.setattr(trees, "has_procfs", lambda: False)
    for name in ("volume", "volume/inner", "outside"):
        (tmp_path / name).mkdir(0o700)
        (tmp_path / name / "file").touch(0o600)
    (tmp_path / "volume/link").symlink_to(tmp_path / "outside")
    return tmp_path / "volume"


def test_removal_follows_no_link(volume, tmp_path):
    trees.remove(str(volume))
    assert not volume.exists()
    assert (tmp_path / "outside/file").exists()


@pytest.mark.parametrize(("readonly", "directory", "file"), [(False, 0o2770, 0o660), (True, 0o2750, 0o640)])
def test_the_group_gets_access_only_inside(volume, readonly, directory, file):
    trees.give_to_group(str(volume), os.getgid(), readonly=readonly)
    expected = {".": directory, "inner": directory, "inner/file": file, "link": 0o700, "link/file": 0o600}
    assert {name: stat.S_IMODE((volume / name).stat().st_mode) for name in expected} == expected
