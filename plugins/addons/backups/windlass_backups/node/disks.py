"""Keeps backups and restores from filling a disk so far that the agent evicts other pods.

A task checks the size that it expects before it starts. It also watches the disk while it writes, because other tasks
and pods write there too.
"""

import asyncio
import os
from collections.abc import Awaitable
from dataclasses import dataclass
from pathlib import Path
from typing import TypeVar

from windlass.aio import first
from windlass.plugin.hostfs.threads import in_own_thread
from windlass.plugin.node_workers import WorkerNode
from windlass_backups.node.task import TaskError
from windlass_backups.wording import FREE_SPACE_ADVICE
from windlass_hostlib.copying.rclone import is_rclone_mount

Result = TypeVar("Result")

POLL_SECONDS = 0.05
MARGIN_SHARE = 0.01
MAX_MARGIN_BYTES = 1 << 30
"""The margin above the eviction threshold covers what is written until a task has stopped."""


@dataclass(frozen=True, slots=True)
class Disk:
    """The file system of a path, and how much of it must stay free."""

    node: WorkerNode
    path: Path
    reserved_bytes: int
    reserved_inodes: int
    is_rclone: bool = False

    @classmethod
    async def of(cls, node: WorkerNode, path: Path) -> Disk:
        """Look up the file system of an existing path. Raises OSError."""
        reserved_bytes, reserved_inodes = await node.eviction_thresholds(str(path))
        return cls(node, path, reserved_bytes, reserved_inodes, await in_own_thread(is_rclone_mount, path))

    @property
    def is_shared(self) -> bool:
        """Whether other pods are evicted when it fills up."""
        return bool(self.reserved_bytes or self.reserved_inodes)

    async def spare(self) -> tuple[int, int | None]:
        """Return the bytes and inodes that a task may use. The latter are None if the file system has no count."""
        found = await in_own_thread(os.statvfs, self.path)
        margin_bytes = min(int(found.f_blocks * found.f_frsize * MARGIN_SHARE), MAX_MARGIN_BYTES)
        kept_bytes = self.reserved_bytes + margin_bytes if self.reserved_bytes else 0
        inodes = max(0, found.f_favail - self.reserved_inodes) if found.f_files and not self.is_rclone else None
        blocks = found.f_bavail if self.is_shared else found.f_bfree  # a pod that runs as root fills the reserved ones
        return max(0, blocks * found.f_frsize - kept_bytes), inodes

    async def guard(self, work: Awaitable[Result], reason: str, what: str) -> Result:
        """Await work that writes to the disk. Cancel it and raise TaskError once a shared disk has nothing to spare."""
        job = asyncio.ensure_future(work)
        if self.is_shared:
            finished = await first(job, self._wait_until_exhausted())
            if 0 not in finished:  # the index of the job
                raise TaskError(reason, f"{what} was stopped before it filled the node's disk. {FREE_SPACE_ADVICE}")
        return await job

    async def _wait_until_exhausted(self) -> None:
        while True:
            spare_bytes, spare_inodes = await self.spare()
            if spare_bytes == 0 or spare_inodes == 0:
                return
            await self.node.clock.sleep(POLL_SECONDS)
