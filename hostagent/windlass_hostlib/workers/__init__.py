"""Optional abilities of a node worker: following containers, serving requests, freeing disk space, guarding data.

The agent finds them by their methods. It may call them before the worker's `run`. Only `check_start` can affect a pod.
The submodules are private.
"""

from windlass_hostlib.workers.containers import (
    ContainerNode,
    ContainerWatching,
    LogFiles,
    PodContainers,
    PodInspecting,
    PodStage,
    PodUsage,
)
from windlass_hostlib.workers.directory_watch import DirectoryWatch
from windlass_hostlib.workers.guarding import GuardedNode, NodeWatching, Purging, StartChecking
from windlass_hostlib.workers.log_options import LogOptions, parse_log_options
from windlass_hostlib.workers.serving import DiskFreeing, RequestServing, WorkerRequest, WorkerResponse

__all__ = [
    "ContainerNode",
    "ContainerWatching",
    "DirectoryWatch",
    "DiskFreeing",
    "GuardedNode",
    "LogFiles",
    "LogOptions",
    "NodeWatching",
    "PodContainers",
    "PodInspecting",
    "PodStage",
    "PodUsage",
    "Purging",
    "RequestServing",
    "StartChecking",
    "WorkerRequest",
    "WorkerResponse",
    "parse_log_options",
]
