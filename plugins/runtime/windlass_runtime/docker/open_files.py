"""The default limit of open files for containers.

Since Docker 29, containers inherit systemd's soft limit of 1,024. Images expect the far higher one of earlier versions,
and a Kubernetes manifest has no field for it. So the soft limit is raised, as on the other runtimes. The hard limit
stays, because the daemon may lack the capability to raise it. Docker reports neither, but a pod's sandbox has both.
"""

import re
import resource
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from windlass.plugin.hostfs.files import read_or_empty
from windlass_runtime.linux.defaults import LIMITS

SYSTEMD_SOFT_LIMIT = 1024
WANTED_SOFT_LIMIT = LIMITS[resource.RLIMIT_NOFILE][0]


def default_ulimits(sandbox: Mapping[str, Any], proc: Path = Path("/proc")) -> dict[str, tuple[int, int]]:
    """Return the limits that replace the daemon's defaults in the containers of an inspected sandbox."""
    process = proc / str(sandbox["State"].get("Pid"))
    if sandbox["Id"] not in read_or_empty(process / "cgroup"):  # it has exited, or is in another PID namespace
        return {}
    found = re.search(r"^Max open files +(\d+) +(\d+)", read_or_empty(process / "limits"), re.MULTILINE)
    if found is None:
        return {}
    soft = int(found[1])
    hard = int(found[2])
    # Until runc has executed the sandbox's program, Go keeps the soft limit at the hard one, or one below.
    may_be_temporary = soft >= hard - 1
    if soft != SYSTEMD_SOFT_LIMIT and not may_be_temporary:
        return {}  # the administrator has chosen it
    return {"nofile": (max(soft, min(hard, WANTED_SOFT_LIMIT)), hard)}
