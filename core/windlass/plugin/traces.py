"""Trace formats: files that describe nodes and tasks, for `windlass replay`."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Protocol

from windlass.apimachinery.types import Obj


@dataclass(frozen=True, slots=True)
class TraceNode:
    """One machine."""

    name: str
    cpu_millis: int
    memory_bytes: int = 0
    """0 means that memory does not limit the node."""
    gpus: int = 0
    gpu_model: str = ""
    manifest: Obj | None = None
    """The Node that the scheduler sees, if the trace has one. The other fields then summarize it."""


@dataclass(frozen=True, slots=True)
class TraceTask:
    """One job of identical pods. Requests are per pod."""

    name: str
    cpu_millis: int = 0
    memory_bytes: int = 0
    gpus: int = 0
    gpu_thousandths: int = 1000
    """The part of each GPU that a pod needs. It may be below 1000 only if `gpus` is 1."""
    gpu_models: tuple[str, ...] = ()
    """The models that the task accepts. Empty means any."""
    arrival_seconds: float | None = None
    """None if the trace has no times."""
    duration_seconds: float | None = None
    """How long it runs once started. None if it never exits."""
    estimate_seconds: float | None = None
    """The run time limit that the user declared, which becomes `activeDeadlineSeconds`."""
    priority: int = 0
    pods: int = 1
    queue: str = ""
    is_divisible: bool = False
    """True if the requests are the whole job's. It is then split into pods that fit the nodes."""
    manifest: Obj | None = None
    """The Pod that the scheduler sees, if the trace has one. The requests then summarize it."""


@dataclass(frozen=True, slots=True)
class Workload:
    """What one file contains, or all files of a replay together."""

    nodes: Sequence[TraceNode] = ()
    tasks: Sequence[TraceTask] = ()
    objects: Sequence[Obj] = ()
    """Objects that exist from the start, such as PersistentVolumes, and Pods that are bound to their nodes."""
    default_nodes: Sequence[TraceNode] = ()
    """The nodes to use if no file has `nodes`."""
    skipped: Mapping[str, int] = field(default_factory=dict)
    """The number of records that were left out, by reason."""


class TraceFormat(Protocol):
    """Reads one type of file. `text` is decompressed and decoded, and its lines end with a line feed alone."""

    def claims(self, name: str, text: str) -> bool:
        """Return whether a file has this format."""
        ...

    def read(self, name: str, text: str) -> Workload:
        """Return the file's nodes, tasks or both. Raise a WindlassError that names the line to reject the file."""
        ...
