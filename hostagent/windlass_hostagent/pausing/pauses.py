"""Pauses containers through the cgroup freezer, so that their runtime still reports them as running.

Three parties resume them: the guard process; the agent, if the guard is killed; and the next agent, from a journal, if
both are killed together.
"""

import asyncio
import math
import sys
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager, suppress
from pathlib import Path

from windlass import Clock, RuntimeDriverError
from windlass.aio import first, shielded
from windlass.files import write_atomically
from windlass.plugin.hostfs.cgroup_files import CGROUPS, container_groups, freezer_path
from windlass.plugin.hostfs.daemons import starting_daemon
from windlass.plugin.interfaces.runtime import ContainerStatus
from windlass_hostagent.failpoints import fail_point
from windlass_hostagent.pausing import freezer

JOURNAL = "paused-cgroups"
REMEMBERED_SECONDS = 3600.0
"""How long the end of a pause is kept for the probes that were in progress."""
GUARD_EXIT_SECONDS = 2.0


def freezer_file(container: ContainerStatus) -> str:
    """Return the file that freezes a running container. Raises RuntimeDriverError."""
    groups = container_groups(container.pid, container.id)
    file = freezer_path(groups, container.id, CGROUPS)
    if container.id not in file or not Path(file).exists():
        raise RuntimeDriverError(
            f"container {container.name} cannot be paused, because it has no freezer cgroup of its own; "
            "if it was started by an earlier release, restart its pod"
        )
    if not freezer.is_running(file):
        raise RuntimeDriverError(f"container {container.name} was paused by another program; resume it")
    return file


def resume_from_journal(data_dir: Path) -> None:
    """Resume the containers in the journal, and remove it. A reboot resumes them too, so it is never synced."""
    journal = data_dir / JOURNAL
    with suppress(FileNotFoundError):
        freezer.thaw(journal.read_text().splitlines())
        journal.unlink()


class Pauses:
    """The node's pauses. Hold `turn` during each, because two may share a container."""

    def __init__(self) -> None:
        self.turn = asyncio.Lock()
        self._paused_until: dict[str, float] = {}
        self._must_end = asyncio.Event()
        self._is_over = asyncio.Event()

    def was_paused(self, container_id: str, since: float) -> bool:
        """Return whether a container was paused at any moment since a monotonic time."""
        return self._paused_until.get(container_id, -math.inf) > since

    async def resume(self, container_id: str) -> None:
        """End the pause of a container that must stop, so that it can handle its preStop hook and SIGTERM."""
        if self._paused_until.get(container_id) == math.inf:
            self._must_end.set()
            await self._is_over.wait()

    @asynccontextmanager
    async def pause(
        self, container_ids: Sequence[str], files: Sequence[str], data_dir: Path, clock: Clock, max_seconds: float
    ) -> AsyncIterator[None]:
        """Freeze the containers' cgroups for the block.

        If they resume early, cancel it and raise RuntimeDriverError.
        """
        oldest = clock.monotonic() - REMEMBERED_SECONDS
        self._paused_until = {key: until for key, until in self._paused_until.items() if until > oldest}
        self._paused_until |= dict.fromkeys(container_ids, math.inf)
        self._must_end.clear()
        self._is_over.clear()
        try:
            if files:
                async with self._frozen(files, data_dir, max_seconds):
                    yield
            else:
                yield
        finally:
            self._paused_until |= dict.fromkeys(container_ids, clock.monotonic())
            self._is_over.set()

    @asynccontextmanager
    async def _frozen(self, files: Sequence[str], data_dir: Path, max_seconds: float) -> AsyncIterator[None]:
        guard = await _start_guard(files, data_dir, max_seconds)
        assert guard.stdout is not None
        scope = asyncio.timeout(max_seconds + GUARD_EXIT_SECONDS)

        async def cancel_on_resume() -> None:
            await first(guard.wait(), self._must_end.wait())
            if not scope.expired():
                scope.reschedule(0)

        is_complete = False
        try:
            async with scope:
                watcher = asyncio.create_task(cancel_on_resume())
                try:
                    if await guard.stdout.readline():
                        fail_point("agent.during_pause")
                        yield
                        is_complete = True
                finally:
                    watcher.cancel()
        except TimeoutError:
            if not scope.expired():
                raise
        finally:
            await shielded(_release(guard, data_dir))
        if not is_complete and self._must_end.is_set():
            raise RuntimeDriverError("the pause ended early, because a container had to stop")
        if not is_complete or guard.returncode:
            raise RuntimeDriverError(f"the containers resumed too early: a pause lasts at most {max_seconds:g} s")


async def _start_guard(files: Sequence[str], data_dir: Path, max_seconds: float) -> asyncio.subprocess.Process:
    pipe = asyncio.subprocess.PIPE
    command = [sys.executable, "-I", "-S", freezer.__file__, str(max_seconds), *files]
    try:
        write_atomically(data_dir / JOURNAL, "\n".join(files))
        with starting_daemon():
            return await asyncio.create_subprocess_exec(*command, stdin=pipe, stdout=pipe, start_new_session=True)
    except OSError as error:
        raise RuntimeDriverError(f"cannot pause the containers: {error}") from error


async def _release(guard: asyncio.subprocess.Process, data_dir: Path) -> None:
    assert guard.stdin is not None
    guard.stdin.close()
    try:
        await asyncio.wait_for(guard.wait(), GUARD_EXIT_SECONDS)
    except TimeoutError:
        guard.kill()
        await guard.wait()
    resume_from_journal(data_dir)
