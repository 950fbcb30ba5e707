"""Disk blocks for the next part of a member's transaction log."""

from windlass_cluster.zookeeper import log_space


def test_the_newest_log_gets_blocks_after_its_data_and_keeps_its_contents(tmp_path, monkeypatch):
    monkeypatch.setattr(log_space, "RESERVE_BYTES", 1 << 20)
    log_space.reserve_log_space(tmp_path)  # before the first commit
    directory = tmp_path / "data/version-2"
    directory.mkdir(parents=True)
    older = directory / "log.ff"
    newest = directory / "log.100000001"
    for path in (older, newest):
        with path.open("wb") as file:
            file.write(b"x" * (1 << 20))
            file.truncate(4 << 20)
    log_space.reserve_log_space(tmp_path)
    assert newest.read_bytes() == older.read_bytes()
    assert (newest.stat().st_blocks - older.stat().st_blocks) * 512 >= 1 << 20
