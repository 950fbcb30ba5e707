"""A snapshot of a pod's containers. Planning and status building read nothing else."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from operator import attrgetter
from types import MappingProxyType
from typing import Any, NamedTuple

from windlass.plugin.interfaces.runtime import ContainerState, ContainerStatus, SandboxStatus

LABEL_NAME = "io.kubernetes.pod.name"
LABEL_NAMESPACE = "io.kubernetes.pod.namespace"
LABEL_UID = "io.kubernetes.pod.uid"
LABEL_CONTAINER = "io.kubernetes.container.name"
LABEL_GRACE = "io.kubernetes.pod.terminationGracePeriod"
"""The pod's grace period in seconds, for a cleanup without the API server."""
LABEL_NODE = "windlass.dev/node"
LABEL_HASH = "windlass.dev/container-hash"
"""The digest of the container's definition at its creation. A different digest requires a new container."""
LABEL_RECURSIVE = "windlass.dev/recursive-read-only"
"""`Enabled` or `Disabled`: what became of the container's mounts that ask to be recursively read-only."""
KILLED = 137
"""The exit code after SIGKILL."""

# The reason and message of a container whose exit was not observed.
LOST = "ContainerStatusUnknown"
LOST_MESSAGE = "The container could not be located when the pod was terminated"


@dataclass(frozen=True, slots=True)
class Waiting:
    """Why a container does not run: the `waiting` state as users see it."""

    reason: str
    message: str = ""


@dataclass(frozen=True, slots=True)
class Health:
    """The probe results of a running container. `failed` names the probe that requires its termination, if any.

    `grace_seconds` is that probe's own terminationGracePeriodSeconds, None to take the pod's.
    """

    started: bool = True
    ready: bool = True
    failed: str = ""
    grace_seconds: int | None = None


HEALTHY = Health()
NOTHING: Mapping[str, Any] = MappingProxyType({})
_AGE = attrgetter("attempt", "created_at")


@dataclass(frozen=True, slots=True)
class NodeFacts:
    """The node's fields in a pod's status. `scheme` is the prefix of container ids.

    `has_recursive_mounts` is whether a container that is yet to be created can get recursive read-only mounts.
    """

    host_ips: Sequence[str]
    scheme: str
    has_recursive_mounts: bool = True


def has_started(container: ContainerStatus) -> bool:
    """Return whether an attempt has run, or may have."""
    return container.reason == LOST or (container.started_at > 0 and container.reason != "StartError")


def newest_ready(sandboxes: Sequence[SandboxStatus]) -> SandboxStatus | None:
    """Return the sandbox that a pod's containers run in."""
    newest = None
    for sandbox in sandboxes:
        if sandbox.ready and (newest is None or sandbox.attempt > newest.attempt):
            newest = sandbox
    return newest


class PodObservation(NamedTuple):
    """A pod's sandboxes, all attempts of its containers, its addresses, and why containers are waiting.

    `containers` includes those that the runtime has lost. `health` is by container id, and omits containers without
    probes. `ended` has exit times on the planner's clock. `forced`, `interrupted`, `own_exits` and `reset` are from
    `PodHistory`. `unusable` has the ids of sandboxes that no longer exist, or in which a start has failed or never
    happened.

    `actual_resources` has those of the running containers that differ from the allocated ones, by container id.
    `resized` has the ids of those that must restart to get the allocated ones. `generation` is that of the newest spec
    that the worker has acted on. `is_queued` is whether the pod waits for a start slot.
    """

    sandboxes: Sequence[SandboxStatus] = ()
    containers: Sequence[ContainerStatus] = ()
    ips: Sequence[str] = ()
    waiting: Mapping[str, Waiting] = NOTHING
    health: Mapping[str, Health] = NOTHING
    ended: Mapping[str, float] = NOTHING
    forced: frozenset[str] = frozenset()
    interrupted: frozenset[str] = frozenset()
    own_exits: frozenset[str] = frozenset()
    unusable: frozenset[str] = frozenset()
    reset: frozenset[str] = frozenset()
    actual_resources: Mapping[str, Any] = NOTHING
    resized: frozenset[str] = frozenset()
    resize_conditions: Sequence[Any] = ()
    generation: int = 0
    is_queued: bool = False

    @property
    def sandbox(self) -> SandboxStatus | None:
        """The newest sandbox that is ready."""
        return newest_ready(self.sandboxes)

    def history(self, name: str) -> list[ContainerStatus]:
        """Return the attempts of one container, newest first."""
        found = [c for c in self.containers if c.name == name]
        return sorted(found, key=_AGE, reverse=True) if len(found) > 1 else found

    def latest(self, name: str) -> ContainerStatus | None:
        """Return the newest attempt of one container."""
        newest = None
        for container in self.containers:
            if container.name == name and (newest is None or _AGE(container) > _AGE(newest)):
                newest = container
        return newest

    def is_current(self, container: ContainerStatus) -> bool:
        """Return whether a container belongs to the ready sandbox. Without one, all containers do."""
        sandbox = self.sandbox
        return sandbox is None or container.sandbox_id == sandbox.id

    def health_of(self, container: ContainerStatus) -> Health:
        """Return a container's probe results."""
        return self.health.get(container.id, HEALTHY)

    def started(self, container: ContainerStatus | None) -> bool:
        """Return whether a container is running and has passed its startup probe, if it has one."""
        return container is not None and container.state is ContainerState.RUNNING and self.health_of(container).started

    def ended_at(self, container: ContainerStatus) -> float:
        """Return when a container exited, on the planner's clock."""
        return self.ended.get(container.id, container.finished_at)

    def running(self) -> list[ContainerStatus]:
        """Return the running containers."""
        return [c for c in self.containers if c.state is ContainerState.RUNNING]
