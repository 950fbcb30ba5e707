"""Finds the containers that a failed cleanup has left, without their runtime, which may be what failed."""

import re
from contextlib import suppress
from pathlib import Path

UNREMOVED = "containers-left"
"""A file in the agent's data directory. It exists from when a cleanup finds containers until it finds none."""
PROC = Path("/proc")
POD_CGROUP = re.compile(r"pod([0-9a-f_-]{32,36})")
"""systemd's slices have underscores in the pod's uid."""
SHOWN_PROCESSES = 10


def describe_leftovers(agent_dir: Path) -> str:
    """Return what shows that a node still has containers, or ''."""
    pids = pod_processes(agent_dir)
    if pids:
        shown = ", ".join(map(str, pids[:SHOWN_PROCESSES]))
        return f"its pods still have processes ({len(pids)} in all): PID {shown}"
    return "some of its containers were not removed" if (agent_dir / UNREMOVED).exists() else ""


def pod_processes(agent_dir: Path) -> list[int]:
    """Return the live processes in the cgroups of a node's pods."""
    uids = {path.name for path in agent_dir.glob("pods/*")}
    pids = []
    for process in PROC.glob("[0-9]*") if uids else ():
        with suppress(OSError):  # it has exited
            found = POD_CGROUP.findall((process / "cgroup").read_text(errors="replace"))
            is_ours = any(uid.replace("_", "-") in uids for uid in found)
            if is_ours and b"State:\tZ" not in (process / "status").read_bytes():
                pids.append(int(process.name))
    return sorted(pids)
