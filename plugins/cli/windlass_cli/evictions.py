"""The steps of a drain, which `windlass drain` and `draining.drain_node` share. They print nothing."""

import asyncio
from collections import defaultdict
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from windlass import ApiError, ConflictError, NotFoundError, Obj, WindlassError
from windlass.aio import within
from windlass.apimachinery.meta import key_of
from windlass.apimachinery.names import MIRROR_ANNOTATION
from windlass.apis.resources import DAEMONSETS, PODS
from windlass.client import Client
from windlass.clock import Clock, SystemClock
from windlass.objects import annotations_of, get_controller_of, is_terminal
from windlass_kinds.objects.volumes import awaited_uploads

RETRY_SECONDS = 5.0
POLL_SECONDS = 1.0


@dataclass(frozen=True, slots=True)
class Guard:
    """A sort of pod that stops a drain unless `option` is given."""

    option: str
    reason: str
    warning: str


DAEMON = Guard("--ignore-daemonsets", "their DaemonSet would start them again", "ignoring DaemonSet-managed pods")
LOCAL_DATA = Guard("--delete-emptydir-data", "their emptyDir volumes would be lost", "deleting pods with emptyDir data")
UNMANAGED = Guard("--force", "no controller would replace them", "deleting pods that no controller replaces")


async def sort_pods(pods: Sequence[Obj], client: Client) -> tuple[list[Obj], dict[Guard, list[str]]]:
    """Return the pods that a drain evicts, and the names of those to which each guard applies. Raises ApiError."""
    pods = [pod for pod in pods if MIRROR_ANNOTATION not in annotations_of(pod)]
    guarded: dict[Guard, list[str]] = defaultdict(list)
    for pod in pods:
        for guard in await _guards_of(client, pod):
            guarded[guard].append(key_of(pod))
    return [pod for pod in pods if key_of(pod) not in guarded.get(DAEMON, ())], dict(guarded)


async def _guards_of(client: Client, pod: Obj) -> list[Guard]:
    if is_terminal(pod):
        return []
    owner = get_controller_of(pod)
    if owner is not None and owner["kind"] == "DaemonSet":
        try:
            await client.get(DAEMONSETS, owner["name"], pod["metadata"]["namespace"])
        except NotFoundError:
            owner = None
        else:
            return [DAEMON]
    has_local_data = any("emptyDir" in volume for volume in pod["spec"].get("volumes") or ())
    return [*([LOCAL_DATA] if has_local_data else []), *([UNMANAGED] if owner is None else [])]


def unsent_error(node: str, lines: Sequence[str]) -> WindlassError:
    """Return the error for the result of `unsent_on`."""
    return WindlassError("\n".join([f"node/{node} was not drained, because only it has these files:", *lines]))


@dataclass(kw_only=True)
class Evictions:
    """Evicts the pods of one node concurrently, so that a pod that must wait for its budget delays no other."""

    node: str
    pods: Sequence[Obj]
    on_evicted: Callable[[Obj], None]
    on_waiting: Callable[[str], None]
    on_error: Callable[[str], None]
    grace_seconds: int | None = None
    timeout_seconds: float | None = None
    retry_seconds: float = RETRY_SECONDS
    poll_seconds: float = POLL_SECONDS
    clock: Clock = field(default_factory=SystemClock)

    async def run(self, client: Client) -> None:
        """Return when the pods no longer exist. Raises WindlassError with those that still do."""
        remaining = {key_of(pod): pod for pod in self.pods}
        removal = self._remove_all(client, remaining)
        try:
            await (removal if self.timeout_seconds is None else within(self.clock, self.timeout_seconds, removal))
        except TimeoutError:
            self.on_error(f"timed out after {self.timeout_seconds:g}s")
        if remaining:
            raise WindlassError(f"node/{self.node} was not drained; it still has {', '.join(remaining)}")

    async def _remove_all(self, client: Client, remaining: dict[str, Obj]) -> None:
        async with asyncio.TaskGroup() as group:
            for pod in self.pods:
                group.create_task(self._remove(client, pod, remaining))

    async def _remove(self, client: Client, pod: Obj, remaining: dict[str, Obj]) -> None:
        try:
            await self._evict(client, pod)
            await self._wait_until_deleted(client, pod)
        except ApiError as error:
            self.on_error(f"pod {key_of(pod)}: {error}")
        else:
            del remaining[key_of(pod)]
            self.on_evicted(pod)

    async def _evict(self, client: Client, pod: Obj) -> None:
        metadata = pod["metadata"]
        reported = ""
        while True:
            try:
                await client.evict(
                    metadata["namespace"],
                    metadata["name"],
                    uid=metadata["uid"],
                    grace_period_seconds=self.grace_seconds,
                )
            except NotFoundError, ConflictError:  # it is deleted, or a new pod has its name
                if await _current(client, pod) is None:
                    return
            except ApiError as error:
                if error.code != 429 and not error.namespace_is_going:
                    raise
                reason = " ".join([error.message, *(cause.message for cause in error.details.causes)])
                if reason != reported:
                    self.on_waiting(f"waiting to evict pod {key_of(pod)}: {reason}")
                reported = reason
            else:
                return
            await self.clock.sleep(self.retry_seconds)

    async def _wait_until_deleted(self, client: Client, pod: Obj) -> None:
        """Poll a pod, which needs no right to watch, and report the uploads that it waits for."""
        reported = ""
        while current := await _current(client, pod):
            awaited = awaited_uploads(current)
            if awaited and awaited != reported:
                self.on_waiting(f"waiting for pod {key_of(pod)}: {awaited}")
            reported = awaited
            await self.clock.sleep(self.poll_seconds)


async def _current(client: Client, pod: Obj) -> Obj | None:
    """Return the newest version of a pod, or None if it was deleted or replaced."""
    metadata = pod["metadata"]
    try:
        current = await client.get(PODS, metadata["name"], metadata["namespace"])
    except NotFoundError:
        return None
    return current if current["metadata"]["uid"] == metadata["uid"] else None
