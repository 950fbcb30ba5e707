"""Keeps tasks and maintenance apart, so that neither runs into restic's locks.

`forget`, `prune` and `check` lock a repository exclusively, and a backup that meets such a lock fails. A restore takes
no lock, but `prune` can remove what it is about to read. One manager decides both, so this needs no state in the API.
"""

from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager

from windlass import ObjView
from windlass.client import Informer
from windlass.clock import Clock
from windlass_backups.names import FINISHED, phase_of
from windlass_backups.restic.errors import ResticError

BY_REPOSITORY = "backups-active"
POLL_SECONDS = 1.0
WAIT_SECONDS = 60.0


def is_active(task: ObjView) -> bool:
    """Return whether a task has started and not finished."""
    return "startTime" in (task.get("status") or {}) and phase_of(task) not in FINISHED


class Locks:
    """`pruning` has the repositories from which no restore may start, and `closed` those to which no backup may."""

    def __init__(self, clock: Clock, tasks: Sequence[Informer]) -> None:
        self.closed: set[str] = set()
        self.pruning: set[str] = set()
        self._clock = clock
        self._tasks = tasks
        self._starting: dict[str, str] = {}
        """The repositories of the tasks whose start the cache does not show yet, by their UID."""
        for informer in tasks:
            informer.add_index(BY_REPOSITORY, lambda task: [task["status"]["repository"]] if is_active(task) else [])

    @contextmanager
    def starting(self, task: ObjView, repository: str) -> Iterator[None]:
        """Count a task as active while its start is written, and until `forget`."""
        self._starting[task["metadata"]["uid"]] = repository
        try:
            yield
        except BaseException:
            self.forget(task)
            raise

    def forget(self, task: ObjView) -> None:
        """Note that the cache shows a task's start or its end."""
        self._starting.pop(task["metadata"]["uid"], None)

    def has_started(self, task: ObjView) -> bool:
        """Return whether a task is active, even if the cache is behind."""
        return is_active(task) or task["metadata"]["uid"] in self._starting

    @asynccontextmanager
    async def exclusive(
        self, repository: str, *, prunes: bool = False, without_timeout: bool = False
    ) -> AsyncIterator[None]:
        """Wait until no task uses a repository, and keep new ones waiting.

        One long upload must not hold back the backups of all other claims. So this first waits for a gap, then closes
        the repository for a limited time, and then raises ResticError, unless `without_timeout` is set.
        """
        await self._wait_until_idle(repository, WAIT_SECONDS)
        self.closed.add(repository)
        try:
            if not await self._wait_until_idle(repository, float("inf") if without_timeout else WAIT_SECONDS):
                raise ResticError("Locked", "backups or restores are running")
            if prunes:
                self.pruning.add(repository)
            yield
        finally:
            self.closed.discard(repository)
            self.pruning.discard(repository)

    async def _wait_until_idle(self, repository: str, seconds: float) -> bool:
        deadline = self._clock.monotonic() + seconds
        while repository in self._starting.values() or self._active_count(repository):
            if self._clock.monotonic() >= deadline:
                return False
            await self._clock.sleep(POLL_SECONDS)
        return True

    def _active_count(self, repository: str) -> int:
        return sum(informer.count(BY_REPOSITORY, repository) for informer in self._tasks)
