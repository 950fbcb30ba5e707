"""The limit of open files that replaces the daemon's default."""

import pytest

from windlass_runtime.docker.open_files import default_ulimits

SANDBOX = {"Id": "abc123", "State": {"Pid": 7}}


def write_process(proc, container_id, soft, hard):
    (proc / "7").mkdir()
    (proc / "7/cgroup").write_text(f"0::/system.slice/docker-{container_id}.scope\n")
    (proc / "7/limits").write_text(
        f"Max processes   1024   9000   processes\nMax open files   {soft}   {hard}   files\n"
    )


@pytest.mark.parametrize(
    ("soft", "hard", "expected"),
    [
        (1024, 524288, {"nofile": (524288, 524288)}),
        (524287, 524288, {"nofile": (524288, 524288)}),
        (1024, 1 << 30, {"nofile": (1 << 20, 1 << 30)}),
        (1 << 21, 1 << 21, {"nofile": (1 << 21, 1 << 21)}),
        (4096, 8192, {}),
    ],
)
def test_systemds_soft_limit_is_raised_and_a_chosen_one_stays(tmp_path, soft, hard, expected):
    write_process(tmp_path, "abc123", soft, hard)
    assert default_ulimits(SANDBOX, tmp_path) == expected


def test_only_the_sandboxs_own_process_counts(tmp_path):
    assert default_ulimits(SANDBOX, tmp_path) == {}
    write_process(tmp_path, "other", 1024, 4096)
    assert default_ulimits(SANDBOX, tmp_path) == {}


def test_a_sandbox_may_exit_while_it_is_read(tmp_path):
    write_process(tmp_path, "abc123", 1024, 4096)
    (tmp_path / "7/limits").unlink()
    assert default_ulimits(SANDBOX, tmp_path) == {}
