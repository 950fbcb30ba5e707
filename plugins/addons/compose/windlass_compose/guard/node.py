"""Keeps a node's holds and reports other writers. It follows Docker's events, so an idle node makes no calls.

A hold is an unstarted container that keeps Docker from pruning a service's data (`holds`). Another writer is a Docker
container that mounts the same data writable (`writers`).
"""

import asyncio
import json
from collections.abc import Awaitable, Callable, Sequence
from contextlib import aclosing, suppress
from pathlib import Path

from windlass import NotFoundError, Obj, RuntimeDriverError, WindlassError
from windlass.aio import first, wait_event
from windlass.apis.resources import NODES, PODS
from windlass.client import Informer
from windlass.clock import rfc3339
from windlass.logs import get_logger
from windlass.objects import annotations_of
from windlass_compose.guard import reports, requests
from windlass_compose.guard.holds import OWNER_LABEL, Holds
from windlass_compose.guard.mounts import data_mounts, writes_data
from windlass_compose.guard.sharing import NODE_LABEL, Sharing, allowed_names
from windlass_compose.guard.writers import OtherWriters
from windlass_compose.rollouts.pods import is_running
from windlass_hostlib.docker import DockerEngine
from windlass_hostlib.workers import GuardedNode

RETRY_SECONDS = 10.0
EVENTS = {
    "type": ["container", "image", "volume"],
    "event": ["start", "die", "rename", "destroy", "create", "pull", "tag", "load", "import"],
}
POD_UID = "io.kubernetes.pod.uid"
STRATEGIC_MERGE = "application/strategic-merge-patch+json"
log = get_logger(__name__)


class NodeGuard:
    """Holds and writers have a task each, because comparing mounts can hang on a file server."""

    def __init__(self, node: GuardedNode, state_dir: Path) -> None:
        self._node = node
        self._engine = DockerEngine(node.docker_endpoint)
        self._holds = Holds(self._engine, state_dir)
        self._writers = OtherWriters(self._engine, node)
        self._holds_due = asyncio.Event()
        self._writers_due = asyncio.Event()
        self._idle = asyncio.Event()
        self._awaits_removal = False

    async def check_start(self, pod: Obj, container: Obj) -> str:
        """Return why a container must wait, or ''."""
        if not data_mounts(pod, container) or "*" in allowed_names(pod):
            return ""
        try:
            second_writers = await self._writers.sharing(
                pod, container, await self._writers.running(), only_second_writers=True
            )
        except RuntimeDriverError as error:
            anyone = reports.consent('"*"')
            return f"the check for a second writer failed: {error}; fix Docker, or add {anyone} to the service"
        if not second_writers:
            return ""
        names = " ".join(writer.name for writer in second_writers)
        return (
            f"{_describe(second_writers)}, and two writers can corrupt it; run `docker stop {names}`, "
            f"or if they share it on purpose, add {reports.consent(names)} to the service"
        )

    async def run(self) -> None:
        """Work until the node has neither holds nor services that write."""
        node = self._node
        nodes = Informer(node.client, NODES, field_selector=f"metadata.name={node.name}", clock=node.clock)
        nodes.on_event(self._on_node)
        self._idle.clear()
        try:
            await first(
                nodes.run(),
                self._follow_docker(),
                self._follow_pods(),
                self._repeat(self._holds_due, lambda: self._sync_holds(nodes)),
                self._repeat(self._writers_due, self._sync_writers),
                self._idle.wait(),
            )
        finally:
            await self._engine.close()

    async def _repeat(self, due: asyncio.Event, sync: Callable[[], Awaitable[None]]) -> None:
        """Sync whenever `due` is set, and retry after a failure. A repeated error is logged once."""
        last_error = ""
        while True:
            due.clear()
            try:
                await sync()
                last_error = ""
            except (WindlassError, OSError, ValueError) as error:
                if repr(error) != last_error:
                    log.warning("compose_guard_failed", error=repr(error))
                last_error = repr(error)
            await wait_event(due, self._node.clock, RETRY_SECONDS if last_error else None)

    def _on_node(self, _event_type: str, old: Obj | None, new: Obj | None) -> None:
        if old is None or new is None or annotations_of(old) != annotations_of(new):
            self._holds_due.set()

    async def _follow_pods(self) -> None:
        known = None
        while True:
            current = [self._inputs_of(pod) for pod in self._pods()]
            if current != known:
                known = current
                self._writers_due.set()
                if not current:
                    self._holds_due.set()  # it decides whether anything is left to do
            await self._node.pods_changed()

    def _pods(self) -> list[Obj]:
        return [pod for pod in self._node.pods() if writes_data(pod)]

    def _inputs_of(self, pod: Obj) -> tuple[object, ...]:
        """Return the parts of a pod on which its report depends."""
        return pod["metadata"]["uid"], is_running(pod), allowed_names(pod), reports.other_writer(pod)

    async def _follow_docker(self) -> None:
        while True:
            has_connected = False
            with suppress(RuntimeDriverError):  # the machine may have no Docker, and the syncs log other failures
                async with aclosing(self._engine.messages("/events", {"filters": json.dumps(EVENTS)})) as events:
                    async for event in events:
                        has_connected = True
                        self._on_docker_event(event)
            if has_connected:
                self._writers_due.set()
            await self._node.clock.sleep(RETRY_SECONDS)

    def _on_docker_event(self, event: Obj) -> None:
        labels = (event.get("Actor") or {}).get("Attributes") or {}
        if not event:  # a new connection, before which anything may have happened
            self._holds_due.set()
            self._writers_due.set()
        elif event["Type"] != "container":
            self._holds_due.set()
        elif event["Action"] == "destroy":
            if self._awaits_removal or labels.get(OWNER_LABEL) == self._holds.owner:
                self._holds_due.set()
        elif event["Action"] != "create" and NODE_LABEL not in labels:
            self._writers_due.set()

    async def _sync_holds(self, nodes: Informer) -> None:
        node = nodes.get("", self._node.name)
        if node is None:  # it has not been read yet, or was deleted; neither is a reason to release anything
            return
        namespaces = requests.namespaces_of(node)
        wanted = {
            f"{namespace}/{key}": hold
            for namespace in namespaces
            for key, hold in requests.wanted_holds(node, namespace).items()
        }
        errors = await self._holds.reconcile(wanted)
        await self._confirm(node, namespaces - {key.partition("/")[0] for key in errors})
        if errors:
            raise RuntimeDriverError(f"Docker cannot create these holds: {errors}")
        if not (namespaces or self._pods()):
            self._idle.set()

    async def _confirm(self, node: Obj, namespaces: set[str]) -> None:
        """Record on the Node that the holds of these namespaces are as requested."""
        changed = {namespace for namespace in namespaces if not requests.is_confirmed(node, namespace)}
        self._awaits_removal = bool(changed)
        if changed:
            # A command that waits for this may be followed by `docker volume rm`, which a leftover container would
            # block.
            changed -= await self._namespaces_with_leftovers()
        if changed:
            annotations = {
                requests.CONFIRMED_PREFIX + namespace: requests.confirmation(node, namespace) for namespace in changed
            }
            await self._node.client.patch(NODES, self._node.name, {"metadata": {"annotations": annotations}})

    async def _namespaces_with_leftovers(self) -> set[str]:
        """Return where Docker still has containers of deleted pods. A finished pod leaves the API before they do."""
        params = {"all": "1", "filters": json.dumps({"label": [f"{NODE_LABEL}={self._node.name}", POD_UID]})}
        rows = await self._engine.request("GET", "/containers/json", params=params)
        uids = {pod["metadata"]["uid"] for pod in self._node.pods()}
        leftovers = (row["Labels"] for row in rows if row["State"] != "running" and row["Labels"][POD_UID] not in uids)
        return {labels.get("io.kubernetes.pod.namespace", "") for labels in leftovers}

    async def _sync_writers(self) -> None:
        pods = self._pods()
        others = await self._writers.running() if pods else []
        unmounted = []
        for pod in pods:
            containers = pod["spec"]["containers"] if is_running(pod) else []
            mounts = (mount for container in containers for mount in data_mounts(pod, container))
            if others and not all(self._node.volume_path(pod, mount["name"]) for mount in mounts):
                unmounted.append(pod["metadata"]["name"])  # a new agent publishes them again
                continue
            found = []
            for container in containers:
                found += await self._writers.sharing(pod, container, others)
            await self._report(pod, found)
        if unmounted:
            raise WindlassError(f"the volumes of {', '.join(unmounted)} are not known yet")

    async def _report(self, pod: Obj, found: Sequence[Sharing]) -> None:
        second_writers = [sharing for sharing in found if sharing.is_second_writer]
        message = _describe(second_writers or found)
        reason = reports.SECOND_WRITER if second_writers else reports.SHARED_DATA
        before = reports.other_writer(pod)
        if (before.get("reason", reports.SHARED_DATA), before.get("message", "")) == (reason, message):
            return
        condition = {
            "type": reports.CONDITION,
            "status": str(bool(found)),
            "reason": reason if found else None,
            "message": message or None,
            "lastTransitionTime": rfc3339(self._node.clock.now()),
        }
        meta = pod["metadata"]
        patch = {"metadata": {"uid": meta["uid"]}, "status": {"conditions": [condition]}}
        with suppress(NotFoundError):
            await self._node.client.patch(
                PODS, meta["name"], patch, meta["namespace"], patch_type=STRATEGIC_MERGE, subresource="status"
            )
        if found:
            self._node.warn(pod, reason, message)


def _describe(found: Sequence[Sharing]) -> str:
    return ", and ".join(dict.fromkeys(map(str, found)))
