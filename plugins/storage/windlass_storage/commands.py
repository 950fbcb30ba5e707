"""Runs host programs for the volume drivers."""

import asyncio
import os
import signal
import subprocess
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from pathlib import PurePath

from windlass import VolumeDriverError
from windlass.plugin.hostfs.packages import install_hint

KILLED_SECONDS = 10.0
PACKAGES = {
    **dict.fromkeys(("mount", "losetup"), "mount"),
    **dict.fromkeys(("mkfs.ext4", "e2fsck", "debugfs", "resize2fs"), "e2fsprogs"),
}
Run = Callable[..., Awaitable[str]]


async def run(*command: str, accepts: Sequence[int] = (0,)) -> str:
    """Run a program and return its output. Raises VolumeDriverError with that output if it fails.

    Cancellation, as by the deadline of each driver call, kills the program and its children.
    """
    try:
        process = await asyncio.create_subprocess_exec(
            *command,
            stdin=asyncio.subprocess.DEVNULL,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.STDOUT,
            process_group=0,
        )
    except FileNotFoundError as error:
        package = PACKAGES.get(PurePath(command[0]).name)
        advice = install_hint(package) if package else str(error)
        raise VolumeDriverError(f"{command[0]} is not installed on this node: {advice}", reason="Internal") from error
    try:
        printed, _ = await process.communicate()
    except asyncio.CancelledError:
        # `mount` runs `mount.nfs`, which would keep the pipe open and retry for minutes.
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        with suppress(TimeoutError):  # a process that waits for a device cannot be killed
            await asyncio.wait_for(process.wait(), KILLED_SECONDS)
        raise
    text = printed.decode("utf-8", "replace").strip()
    if process.returncode not in accepts:
        raise VolumeDriverError(f"{' '.join(command)} failed ({process.returncode}): {text}")
    return text


def run_blocking(action: str, *command: str, timeout_seconds: float | None = None) -> None:
    """Run a program in this thread. Raises OSError that names the `action`, and subprocess.TimeoutExpired."""
    done = subprocess.run(command, check=False, capture_output=True, timeout=timeout_seconds)  # noqa: S603 - no shell
    if done.returncode:
        raise OSError(f"{action} failed: {done.stderr.decode(errors='replace').strip()[:500]}")
