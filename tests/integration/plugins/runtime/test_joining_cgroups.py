"""A process moves itself into its cgroups, on each cgroup version that the machine has."""

import os
import subprocess
import sys

import pytest

from windlass_runtime.linux import cgroups

JOIN = """
import sys
from pathlib import Path
from windlass_runtime.linux import cgroups

group, root = sys.argv[1], Path(sys.argv[2])
cgroups.join(group, root)
print(Path("/proc/self/cgroup").read_text().count(f"/{group}\\n"))
cgroups.join_child(group, cgroups.folder(group, cgroups.TRACKING, root) / "exec", root)
print(Path("/proc/self/cgroup").read_text().count(f"/{group}/exec\\n"))
"""


@pytest.mark.root
@pytest.mark.parametrize("root", [path for path in (cgroups.ROOT, cgroups.ROOT / "unified") if path.is_dir()], ids=str)
def test_a_process_joins_every_hierarchy_and_one_child_group(root):
    group = f"windlass-test-join-{os.getpid()}"
    cgroups.create(group, {}, None, root)
    try:
        hierarchies = {one.resolve() for one in cgroups.folders(group, root)}  # cpu and cpuacct may be one
        output = subprocess.check_output([sys.executable, "-c", JOIN, group, root], text=True)
        assert output.split() == [str(len(hierarchies)), "1"]
    finally:
        cgroups.remove(group, root)
    assert not any(path.exists() for path in hierarchies)


@pytest.mark.root
def test_a_command_joins_a_container_that_an_earlier_release_started(monkeypatch):
    group = f"windlass-test-earlier-{os.getpid()}"
    with monkeypatch.context() as earlier:
        earlier.setattr(
            cgroups, "limits_v1", lambda _: {name: {} for name in ("cpu", "cpuacct", "memory", "pids", "devices")}
        )
        cgroups.create(group, {}, None)
    try:
        script = JOIN.replace("cgroups.join(group, root)", "")
        assert subprocess.check_output([sys.executable, "-c", script, group, cgroups.ROOT], text=True).split() == [
            "0",
            "1",
        ]
    finally:
        cgroups.remove(group)
