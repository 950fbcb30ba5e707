"""Checks that the runtimes share, for faults of a machine with which a node starts, but none of its pods."""

import os
from collections.abc import Iterator

from windlass import PrerequisitesContext
from windlass.plugin.interfaces.prerequisites import Finding, Level


def level_of_fault(context: PrerequisitesContext) -> Level:
    """Return FAILED, unless the node has started before. Its machine may be a control plane that others depend on."""
    has_started = os.access(context.data_dir / "agent" / context.node_name, os.F_OK)
    return Level.WARNING if has_started and not context.thorough else Level.FAILED


def check_executable(context: PrerequisitesContext, runtime: str) -> Iterator[Finding]:
    """Check that a runtime can execute the programs that it installs in the data directory."""
    data_dir = context.data_dir
    existing = next(path for path in (data_dir, *data_dir.parents) if os.access(path, os.F_OK))
    if os.statvfs(existing).f_flag & os.ST_NOEXEC:
        detail = f"{existing} is mounted noexec, so the {runtime} runtime cannot start pods from {data_dir}"
        yield Finding(level_of_fault(context), runtime, detail, "mount it with `exec`, or use another --data-dir")
