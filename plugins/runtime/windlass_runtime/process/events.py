"""Detects process exits (pidfds) and OOM kills without polling."""

import asyncio
import contextlib
import os
from collections.abc import AsyncIterator, Callable

from windlass.plugin.hostfs.descriptors import pidfd_open
from windlass.plugin.interfaces.runtime import RuntimeEvent
from windlass_hostlib.workers import DirectoryWatch
from windlass_runtime.linux import cgroups

Callback = Callable[[], None]


class EventHub:
    """Delivers events to all subscribers."""

    def __init__(self) -> None:
        self._subscribers: set[asyncio.Queue[RuntimeEvent]] = set()

    def emit(self, kind: str, sandbox_id: str, container_id: str = "") -> None:
        """Queue an event for each subscriber."""
        for queue in self._subscribers:
            queue.put_nowait(RuntimeEvent(kind, sandbox_id, container_id))

    async def follow(self) -> AsyncIterator[RuntimeEvent]:
        """Yield events as they happen."""
        queue: asyncio.Queue[RuntimeEvent] = asyncio.Queue()
        self._subscribers.add(queue)
        try:
            while True:
                yield await queue.get()
        finally:
            self._subscribers.discard(queue)


class ProcessWatch:
    """Watches processes for their exit. `key` is the id of the sandbox or container."""

    def __init__(self) -> None:
        self._descriptors: dict[str, int] = {}
        self._ended: dict[str, asyncio.Event] = {}
        self._memory: dict[str, contextlib.ExitStack] = {}
        self._files = DirectoryWatch()
        self._on_oom: dict[str, Callable[[], None]] = {}

    def is_watching(self, key: str) -> bool:
        """Return whether the exit of a process is awaited."""
        return key in self._descriptors

    def watch(self, key: str, pid: int, on_end: Callable[[], None]) -> None:
        """Call `on_end` when the process exits, or at once if it already has."""
        if key in self._descriptors:
            return
        event = self._ended.setdefault(key, asyncio.Event())
        try:
            descriptor = pidfd_open(pid)
        except OSError:
            event.set()
            on_end()
            return
        self._descriptors[key] = descriptor

        def ended() -> None:
            self._release(key)
            if key in self._on_oom:
                self._on_oom[key]()  # its notification may still be unread
            self._release_memory(key)
            event.set()
            on_end()

        asyncio.get_running_loop().add_reader(descriptor, ended)

    def watch_memory(self, key: str, group: str, on_oom: Callable[[], None]) -> None:
        """Call `on_oom` for each OOM kill in a container's cgroup."""
        if key in self._memory:
            return
        watch = self._watch_events_file if cgroups.is_unified() else self._watch_oom_control
        self._memory[key] = contextlib.ExitStack()
        with contextlib.suppress(OSError):
            self._on_oom[key] = watch(group, on_oom, self._memory[key])

    def _watch_events_file(self, group: str, on_oom: Callback, cleanup: contextlib.ExitStack) -> Callback:
        """Watch a version 2 group. All share one inotify instance, because root usually has only 128 of those."""
        reported = 0

        def check() -> None:
            nonlocal reported
            kills = cgroups.oom_kills(group)
            if kills > reported:
                reported = kills
                on_oom()

        path = cgroups.folder(group, "memory") / "memory.events"
        cleanup.enter_context(self._files.writes(str(path), check))
        check()  # for a kill before the watch began
        return check

    def _watch_oom_control(self, group: str, on_oom: Callback, cleanup: contextlib.ExitStack) -> Callback:
        """Watch a version 1 group."""
        descriptor = cgroups.oom_watch(group)
        cleanup.callback(os.close, descriptor)

        def check() -> None:
            with contextlib.suppress(BlockingIOError):
                os.read(descriptor, 4096)
                # The kernel notifies before the kill is counted, and once more when the group is removed.
                if cgroups.folder(group, "memory").is_dir():
                    on_oom()

        loop = asyncio.get_running_loop()
        loop.add_reader(descriptor, check)
        cleanup.callback(loop.remove_reader, descriptor)
        if cgroups.oom_kills(group) > 0:  # before the watch began
            on_oom()
        return check

    async def wait(self, key: str) -> None:
        """Wait until a watched process has exited. Return at once if it is not watched."""
        event = self._ended.get(key)
        if event is not None:
            await event.wait()

    def forget(self, key: str) -> None:
        """Stop watching a process."""
        self._release(key)
        self._release_memory(key)
        event = self._ended.pop(key, None)
        if event is not None:
            event.set()

    def close(self) -> None:
        """Stop watching everything."""
        for key in list(self._ended):
            self.forget(key)
        self._files.close()

    def _release_memory(self, key: str) -> None:
        self._on_oom.pop(key, None)
        if key in self._memory:
            self._memory.pop(key).close()

    def _release(self, key: str) -> None:
        descriptor = self._descriptors.pop(key, None)
        if descriptor is not None:
            asyncio.get_running_loop().remove_reader(descriptor)
            os.close(descriptor)
