"""The node's defaults and limits for its pods, from the agent's options."""

import os
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path

from windlass_hostagent.pods.config.dns import ClusterDns
from windlass_hostagent.pods.config.host_dns import RESOLV_CONF
from windlass_hostagent.pods.config.security import SecurityDefaults
from windlass_hostagent.pods.restart import MAX_SECONDS

MIN_PARALLEL_STARTS = 8
MAX_PARALLEL_STARTS = 32
"""More do not help, because the agent has one event loop and the kernel serializes changes to the network."""


def default_parallel_starts() -> int:
    """Return how many starts keep this machine's CPUs busy. A start mostly waits for other processes."""
    return min(max(4 * len(os.sched_getaffinity(0)), MIN_PARALLEL_STARTS), MAX_PARALLEL_STARTS)


@dataclass(frozen=True, slots=True)
class PodOptions:
    """With an empty `cgroup_root`, pods have no cgroup.

    `max_pids` limits each pod's processes; 0 means no limit, and None the default of `confinement`.
    `agent_oom_score_adj` is the agent's own value, above which containers must stay.
    `log_root` holds `pods` and `containers` for log collectors; None disables them.
    `complete_jobs` tells a simulating runtime that the containers of Jobs and of Helm's hook pods exit by themselves.
    With `oom_group`, an OOM kill stops all processes of a container.
    `max_parallel_starts` limits the pods that start at a time, and also removals and status updates; 0 means no limit.
    `max_restart_seconds` is the longest back-off of a crashing container.
    """

    dns: ClusterDns = field(default_factory=ClusterDns)
    resolv_conf: Path = RESOLV_CONF
    hosts: Path = Path("/etc/hosts")
    security: SecurityDefaults = field(default_factory=SecurityDefaults)
    allowed_unsafe_sysctls: Sequence[str] = ()
    namespaced_sysctls: bool = True
    max_pids: int | None = None
    agent_oom_score_adj: int | None = None
    cgroup_root: str = "kubepods"
    apparmor: bool = False
    log_root: Path | None = None
    complete_jobs: bool = False
    oom_group: bool = False
    selinux: bool = False
    max_parallel_starts: int = MIN_PARALLEL_STARTS
    max_restart_seconds: float = MAX_SECONDS
