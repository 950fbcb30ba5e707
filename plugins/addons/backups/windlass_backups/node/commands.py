"""Runs a pod's commands around the point in time of a backup.

An `after` command is written to the disk before its `before` command starts, so the next agent runs it if this one
dies.
"""

import asyncio
import json
from collections.abc import AsyncIterator, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path

from windlass import ObjView, RuntimeDriverError
from windlass.aio import shielded
from windlass.logs import get_logger
from windlass.plugin.hostfs.files import write_atomically
from windlass.plugin.interfaces.runtime import ExecTimeoutError
from windlass.plugin.node_workers import WorkerNode
from windlass_backups.node.task import TaskError
from windlass_backups.pod_commands import MAX_OUTPUT_BYTES, TIMEOUT_SECONDS, commands_of, hidden_output

RETRY_SECONDS = 1.0
MAX_ATTEMPTS = 10  # the runtime may be restarting
log = get_logger(__name__)


class Commands:
    """The commands of one node's pods. `directory` has a record of each `after` command that is still to run."""

    def __init__(self, node: WorkerNode, directory: Path) -> None:
        self._node = node
        self._directory = directory

    @asynccontextmanager
    async def around(self, namespace: str, claim: str) -> AsyncIterator[None]:
        """Run the commands of the pods that use a claim, before and after the block. Raises TaskError."""
        async with AsyncExitStack() as after_commands:
            for mount in self._node.claim_mounts(namespace, claim):
                try:
                    commands = commands_of(mount.pod, claim)
                except ValueError as error:
                    raise TaskError("CommandFailed", str(error)) from error
                if commands is not None and commands.after:
                    record = self._directory / mount.pod["metadata"]["uid"]
                    await asyncio.to_thread(_write_record, record, commands.container, commands.after)
                    after_commands.push_async_callback(self._run_after_shielded, record)
                if commands is not None and commands.before:
                    await self._run_before(mount.pod, commands.container, commands.before)
            yield

    async def run_owed(self) -> None:
        """Run the `after` commands that an earlier agent left."""
        # Hidden files are records whose writing was interrupted.
        for record in await asyncio.to_thread(list, self._directory.glob("[!.]*")):
            try:
                await self._run_after_shielded(record)
            except TaskError as error:
                log.warning("after_command_failed", error=str(error))

    async def _run_before(self, pod: ObjView, container: str, command: Sequence[str]) -> None:
        try:
            await self._run("before", pod, container, command)
        except RuntimeDriverError as error:
            raise _failure("before", pod, str(error)) from error

    async def _run_after_shielded(self, record: Path) -> None:
        await shielded(self._run_after(record))

    async def _run_after(self, record: Path) -> None:
        """Run a recorded command. An unexpected error keeps the record, so that the next agent runs it."""
        container, command = json.loads(await asyncio.to_thread(record.read_text))
        try:
            await self._run_persistently(record.name, container, command)
        except TaskError:
            await asyncio.to_thread(record.unlink)
            raise
        await asyncio.to_thread(record.unlink)

    async def _run_persistently(self, pod_uid: str, container: str, command: Sequence[str]) -> None:
        for attempt in range(1, MAX_ATTEMPTS + 1):
            pod = next((pod for pod in self._node.pods() if pod["metadata"]["uid"] == pod_uid), None)
            if pod is None:
                return
            try:
                await self._run("after", pod, container, command)
            except RuntimeDriverError as error:
                if attempt == MAX_ATTEMPTS or isinstance(error, ExecTimeoutError):
                    raise _failure("after", pod, str(error)) from error
                await self._node.clock.sleep(RETRY_SECONDS)
            else:
                return

    async def _run(self, when: str, pod: ObjView, container: str, command: Sequence[str]) -> None:
        result = await self._node.exec(pod, container, command, timeout_seconds=TIMEOUT_SECONDS)
        if result.exit_code:
            output = result.output[-MAX_OUTPUT_BYTES:].decode(errors="replace").strip()
            name = f"{pod['metadata']['namespace']}/{pod['metadata']['name']}"
            log.warning("backup_command_failed", pod=name, when=when, output=repr(output))
            raise _failure(when, pod, f"exit code {result.exit_code}. {hidden_output('the host agent')}")


def _failure(when: str, pod: ObjView, cause: str) -> TaskError:
    return TaskError("CommandFailed", f"the `{when}` command of pod {pod['metadata']['name']} failed: {cause}")


def _write_record(record: Path, container: str, command: Sequence[str]) -> None:
    record.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    write_atomically(record, json.dumps([container, command]), sync=True)
