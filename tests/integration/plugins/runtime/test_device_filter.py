"""The kernel enforces the compiled device filter of cgroup version 2."""

import os
import subprocess
from pathlib import Path

import pytest

from tests.support.needs import unavailable_if
from windlass_runtime.linux.device_filter import confine

UNIFIED = next(
    (
        p
        for p in (Path("/sys/fs/cgroup"), Path("/sys/fs/cgroup/unified"))
        if (p / "cgroup.procs").exists() and (p / "cgroup.controllers").exists()
    ),
    None,
)


@pytest.mark.root
@unavailable_if(UNIFIED is None, "needs cgroup version 2")
def test_the_kernel_takes_it_and_obeys():
    group = UNIFIED / f"windlass-test-{os.getpid()}"
    group.mkdir()
    try:
        confine(group, ["c 1:3 rwm"])
        script = f"echo $$ > {group}/cgroup.procs; echo x > /dev/null && echo null; head -c 1 /dev/zero > /dev/null && echo zero; echo end"
        done = subprocess.run(["sh", "-c", script], capture_output=True, text=True, check=False)
        assert done.stdout.split() == ["null", "end"]
        assert "not permitted" in done.stderr
    finally:
        group.rmdir()
