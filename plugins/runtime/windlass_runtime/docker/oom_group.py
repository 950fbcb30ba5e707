"""Sets `memory.oom.group` on running containers, because Docker's API has no field for it.

With the cgroup driver `systemd`, a reload of systemd or a resize resets the file, so the driver repeats this
periodically.
"""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from windlass.logs import get_logger
from windlass.plugin.hostfs.cgroup_files import CGROUPS, PROC, container_groups, read_text
from windlass_runtime.docker.translate import OOM_GROUP

log = get_logger(__name__)


class OomGroups:
    """Remembers a failure, so that it is logged once."""

    def __init__(self, root: Path = CGROUPS, proc: Path = PROC) -> None:
        self._root = root
        self._proc = proc
        self._has_warned = False

    def apply(self, containers: Sequence[Mapping[str, Any]]) -> None:
        """Set the file of each inspect result that has the label. Blocks."""
        for attrs in containers:
            if OOM_GROUP not in (attrs["Config"].get("Labels") or {}):
                continue
            try:
                self._set(attrs["Id"], attrs["State"].get("Pid") or 0)
            except OSError as error:
                if not self._has_warned:
                    log.warning("oom_group_not_set", container=attrs["Id"], error=str(error))
                self._has_warned = True

    def _set(self, container_id: str, pid: int) -> None:
        group = container_groups(pid, container_id, self._proc).get("", "")
        if container_id not in group:  # the container has exited, and another process may have its pid
            return
        path = f"{self._root}{group}/memory.oom.group"
        if read_text(path).strip() == "0":
            with suppress(FileNotFoundError):
                Path(path).write_text("1")
