"""A cache of Windlass's Docker containers, updated from the event stream, so that most reads need no request.

While the stream is connected, an entry is valid until an event names its container. Without the stream nothing is
cached. A full listing compares every entry with the daemon's state, which corrects missed events.

Docker locks a container while it starts, stops or removes it, and an inspect waits for that lock. The daemon's list
needs no lock. So a listing waits only briefly for each container, and describes one that does not respond from its row
in the list.
"""

import asyncio
import json
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Any

from windlass import RuntimeDriverError
from windlass.logs import get_logger
from windlass_runtime.docker import signals, translate
from windlass_runtime.docker.engine import UNAVAILABLE, DockerApiError, NotFound
from windlass_runtime.docker.sdk import SdkEngine
from windlass_runtime.slots import Slots

Attrs = Mapping[str, Any]
UNREAD = frozenset(
    {"NetworkSettings", "MaskedPaths", "ReadonlyPaths", "ResolvConfPath", "HostnamePath", "HostsPath", "LogConfig"}
)
INSPECTS = 16
"""The number of concurrent inspect requests. Each needs a connection."""
INSPECT_HOLD_SECONDS = 0.5
LISTING_SECONDS = 2.0
"""How long a listing waits for one container."""
REMOVAL_POLLS = 20
EXIT_POLL_SECONDS = 1.0
"""How often a wait checks for an exit whose event was lost."""
log = get_logger(__name__)


def _trimmed(attrs: Attrs) -> Attrs:
    """Return an inspect result without unused fields and empty settings, which halves its memory."""
    return {
        key: {name: field for name, field in value.items() if field and name not in UNREAD}
        if key in ("HostConfig", "Config")
        else value
        for key, value in attrs.items()
        if key not in UNREAD
    }


class Inventory:
    """Inspect results by id, and which containers belong to which sandbox."""

    def __init__(self, engine: SdkEngine, node_name: str) -> None:
        self._engine = engine
        self._node_name = node_name
        self._attrs: dict[str, Attrs] = {}
        self._members: dict[str, set[str]] = defaultdict(set)
        self._versions: dict[str, int] = defaultdict(int)
        self._exits: dict[str, asyncio.Event] = {}
        self._slots = Slots(INSPECTS, INSPECT_HOLD_SECONDS)
        self._unresponsive: set[str] = set()
        self._own_starts: set[str] = set()
        self.live = False
        self._changes = 0
        """How often the event stream has connected or disconnected.

        Events do not cover a response to an earlier request.
        """
        self._complete = False

    @property
    def has_unresponsive(self) -> bool:
        """Whether a container has not responded since a listing gave up on it."""
        return bool(self._unresponsive)

    def set_live(self, *, live: bool) -> None:
        """Note whether the event stream is connected, and clear the cache."""
        self.live = live
        self._changes += 1
        self._attrs.clear()
        self._members.clear()
        self._own_starts.clear()
        self._complete = False

    def created(self, container_id: str, sandbox_id: str) -> None:
        """Record a new container, or a new sandbox if `sandbox_id` is empty."""
        if not self.live:
            return
        if sandbox_id:
            self._members[sandbox_id].add(container_id)
        else:
            self._members.setdefault(container_id, set())

    @contextmanager
    def starting(self, container_id: str) -> Iterator[None]:
        """Surround a start request. The entry is invalidated when it ends, and not again by its event."""
        self.touch(container_id)
        if self.live:
            self._own_starts.add(container_id)
        try:
            yield
        except BaseException:
            self._own_starts.discard(container_id)  # the daemon may still start it
            raise
        finally:
            self.touch(container_id)

    def changed(self, container_id: str, action: str) -> bool:
        """Apply an event. Return False if it reports nothing new."""
        known = self._attrs.get(container_id)
        is_own = container_id in self._own_starts
        self._own_starts.discard(container_id)
        if action == "start" and known is not None and known["State"].get("Running"):
            return False
        if not (action == "start" and is_own):
            self.touch(container_id)
        if action == "destroy":
            self._drop(container_id)
        if action in ("die", "destroy") and container_id in self._exits:
            self._exits[container_id].set()
        return True

    def _drop(self, container_id: str) -> None:
        self._versions.pop(container_id, None)
        self._unresponsive.discard(container_id)
        self._members.pop(container_id, None)
        for members in self._members.values():
            members.discard(container_id)

    def touch(self, container_id: str) -> None:
        """Invalidate a container's entry."""
        self._versions[container_id] += 1
        self._attrs.pop(container_id, None)

    async def inspect(self, container_id: str, seconds: float = 0.0) -> Attrs | None:
        """Return the container's attributes; None when there is none. Raises RuntimeDriverError."""
        known = self._attrs.get(container_id)
        if known is not None and self.live:
            return known
        version = self._versions[container_id]
        changes = self._changes
        try:
            attrs = _trimmed(await self._engine.inspect_container(container_id, seconds=seconds))
        except NotFound:
            self._drop(container_id)
            return None
        except RuntimeDriverError as error:
            reason = UNAVAILABLE if error.reason == UNAVAILABLE else "RuntimeError"
            raise RuntimeDriverError(f"cannot inspect {container_id[:12]}: {error}", reason=reason) from error
        self._unresponsive.discard(container_id)
        if self.live and (version, changes) == (self._versions[container_id], self._changes):
            self._attrs[container_id] = attrs
        return attrs

    async def list_attrs(self, kind: str, sandbox_id: str = "") -> list[Attrs]:
        """Return our sandboxes (`sandbox`) or containers (`container`), of one sandbox or all."""
        if sandbox_id and self.live and sandbox_id in self._members:
            return await self._describe(set(self._members[sandbox_id]))
        labels = [f"{translate.TYPE}={kind}", f"{translate.NODE}={self._node_name}"]
        if sandbox_id:
            labels.append(f"{translate.SANDBOX_ID}={sandbox_id}")
        changes = self._changes
        rows = await self._list({"label": labels})
        is_followed = self.live and kind == "container" and changes == self._changes
        for row in rows:
            known = self._attrs.get(row["Id"])
            if known is not None and known["State"].get("Status") != row.get("State"):
                self.touch(row["Id"])
            if is_followed:
                self._members[row["Labels"].get(translate.SANDBOX_ID, "")].add(row["Id"])
        self._complete |= is_followed and not sandbox_id
        return await self._describe([row["Id"] for row in rows])

    async def containers(self) -> list[Attrs]:
        """Return all of this node's containers.

        The daemon is queried only if events have not kept a listing current.
        """
        if not (self.live and self._complete):
            return await self.list_attrs("container")
        return await self._describe({i for members in self._members.values() for i in members})

    async def _list(self, filters: Mapping[str, list[str]]) -> list[Attrs]:
        params = {"all": "1", "filters": json.dumps(filters)}
        try:
            return list(await self._engine.request("GET", "/containers/json", params=params))
        except DockerApiError as error:
            raise RuntimeDriverError(f"cannot list containers: {error.explanation}") from error

    async def _describe(self, ids: Collection[str]) -> list[Attrs]:
        """Return the attributes of containers, and request concurrently those that are not cached."""
        found = {i: self._attrs.get(i) if self.live else None for i in ids}
        if missing := [i for i, attrs in found.items() if attrs is None]:
            found.update(zip(missing, await asyncio.gather(*map(self._inspect_briefly, missing)), strict=True))
        return [attrs for attrs in found.values() if attrs is not None]

    async def _inspect_briefly(self, container_id: str) -> Attrs | None:
        """Inspect a container, or else describe it from the daemon's list.

        Only that list can show that it was removed.
        """
        try:
            async with self._slots.take():
                return await self.inspect(container_id, LISTING_SECONDS)
        except RuntimeDriverError as error:
            rows = await self._list({"id": [container_id]})
            if rows and container_id not in self._unresponsive:
                self._unresponsive.add(container_id)
                name = "".join(rows[0].get("Names") or ()).lstrip("/")
                log.warning("container_not_responding", container=container_id, name=name, error=str(error))
            return translate.attrs_from_row(rows[0]) if rows else None

    async def wait_removed(self, container_id: str) -> bool:
        """Wait briefly for a removal that another request began. Return False if the container is still listed."""
        for _ in range(REMOVAL_POLLS):
            if not await self._list({"id": [container_id]}):
                return True
            await asyncio.sleep(LISTING_SECONDS / REMOVAL_POLLS)
        return False

    async def wait_exit(self, container_id: str, seconds: float) -> bool:
        """Wait until a container has exited. Return False after the timeout."""
        event = self._exits.setdefault(container_id, asyncio.Event())
        step = EXIT_POLL_SECONDS if self.live else 0.1
        try:
            while True:
                attrs = await self.inspect(container_id)
                if attrs is None or not attrs["State"].get("Running"):
                    return True
                if seconds <= 0:
                    return False
                with suppress(TimeoutError):
                    async with asyncio.timeout(min(step, seconds)):
                        await event.wait()
                seconds -= step
                if not event.is_set() and not signals.is_alive(attrs):
                    self.touch(container_id)
                event.clear()
        finally:
            self._exits.pop(container_id, None)
