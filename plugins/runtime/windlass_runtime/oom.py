"""The lowest `oom_score_adj` that this process may set."""

from pathlib import Path

from windlass_runtime.linux import capabilities

LOWEST = -1000


def lowest_oom_score_adj() -> int:
    """Return the lowest value that may be set. Without CAP_SYS_RESOURCE, that is the inherited one.

    A container does not start if the kernel rejects its value.
    """
    return LOWEST if capabilities.is_held("SYS_RESOURCE") else int(Path("/proc/self/oom_score_adj").read_text())
