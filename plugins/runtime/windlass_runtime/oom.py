"""How far down this machine lets `oom_score_adj` go."""

from pathlib import Path

from windlass_runtime.linux import capabilities

LOWEST = -1000


def lowest_oom_score_adj() -> int:
    """Return the least value that may be set: without CAP_SYS_RESOURCE (nested machines) the one inherited.

    A container whose value the kernel refuses does not start at all, so that a driver has to ask for no less.
    """
    return LOWEST if capabilities.is_held("SYS_RESOURCE") else int(Path("/proc/self/oom_score_adj").read_text())
