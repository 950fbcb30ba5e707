"""Node workers: a plugin's own work in the host agent, with access to the volumes and containers of the node's pods.

A worker costs nothing until a pod of the node needs it. A claim that no pod uses is reached through a holder pod. The
agent publishes a holder's volumes and runs nothing, so scheduling, provisioning and attachment work as for any pod.
"""

from collections.abc import Sequence
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol

from windlass.apimachinery.types import Obj, ObjView
from windlass.clock import Clock

if TYPE_CHECKING:
    from windlass.client.client import Client
    from windlass.plugin.interfaces.runtime import ExecResult

_HOLDER_COMMAND = ["hold-volumes.windlass.dev"]


@dataclass(frozen=True, slots=True)
class ClaimMount:
    """A claim's volume in one pod. `path` is its directory or block device on the node, and `containers` use it.

    The pod controls a directory's content, so open it with `windlass.plugin.hostfs.beneath`.
    """

    pod: Obj
    path: str
    containers: Sequence[str]


class WorkerNode(Protocol):
    """What the agent offers to a worker. `client` has the node's permissions. Do not modify the pods."""

    name: str
    client: Client
    clock: Clock

    def pods(self) -> Sequence[Obj]:
        """Return the pods of this node."""
        ...

    async def pods_changed(self) -> None:
        """Wait until a pod or its volumes have changed since the last call returned. For one task at a time."""
        ...

    def claim_mounts(self, namespace: str, claim: str) -> Sequence[ClaimMount]:
        """Return where a claim's volume is published. A path is valid until its pod has terminated."""
        ...

    async def eviction_thresholds(self, path: str) -> tuple[int, int]:
        """Return the free bytes and inodes below which the agent evicts pods, for the file system of a path.

        Both are 0 for a file system that the agent does not watch, such as a volume's own. Raises OSError.
        """
        ...

    async def exec(self, pod: ObjView, container: str, command: Sequence[str], *, timeout_seconds: float) -> ExecResult:
        """Run a command in a running container. Raises RuntimeDriverError, and ExecTimeoutError after killing it."""
        ...

    def pause(self, namespace: str, claim: str, *, max_seconds: float) -> AbstractAsyncContextManager[None]:
        """Pause the containers that can write to a claim, for the duration of an `async with`. Probes do not fail.

        They resume after `max_seconds` at the latest, even if the agent hangs or is killed. Raises RuntimeDriverError
        if the runtime cannot pause them, or if one ran before the end of the block, which is then cancelled. The node
        has one pause at a time, so do not nest them.
        """
        ...


class NodeWorker(Protocol):
    """A plugin's work on one node. Neither method may block the event loop."""

    def is_needed(self, pod: ObjView) -> bool:
        """Return whether a pod of this node gives the worker something to do. Called at every change of every pod."""
        ...

    async def run(self, node: WorkerNode) -> None:
        """Work until nothing is left to do. It is never cancelled before the agent stops.

        The agent calls it when a pod that needs it is added or changed, but never twice at a time, and again with
        back-off if it raises. A new agent also calls it if the worker's `state_dir` is not empty, to clean up.
        """
        ...


def holder_pod_spec(claim: str) -> Obj:
    """Return the spec of a holder pod.

    It meets Pod Security `restricted`, and is Ready once the volume is published.
    """
    container = {
        "name": "holder",
        # Users' image policies exempt this exact name, so adding a tag would stop their backups after an upgrade.
        "image": "none.invalid/holder",
        "command": list(_HOLDER_COMMAND),
        "volumeMounts": [{"name": "held", "mountPath": "/held"}],
        "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}},
    }
    return {
        "containers": [container],
        "volumes": [{"name": "held", "persistentVolumeClaim": {"claimName": claim}}],
        "securityContext": {"runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}},
        "automountServiceAccountToken": False,
        "enableServiceLinks": False,
    }


def is_holder_pod(pod: ObjView) -> bool:
    """Return whether a pod is a holder. The command marks it, because no update can change that."""
    return any(container.get("command") == _HOLDER_COMMAND for container in pod["spec"]["containers"])
