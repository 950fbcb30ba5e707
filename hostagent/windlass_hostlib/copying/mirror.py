"""Runs the copy in a process of its own, so that it takes no time from the agent's event loop and can be killed."""

import asyncio
import json
import sys
import tempfile
import time
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from windlass.errors import BackupError
from windlass.plugin.hostfs import trees
from windlass.plugin.hostfs.threads import in_own_thread
from windlass_hostlib.copying.baseline import OUTDATED_EXIT_CODE, SURVEY, Survey
from windlass_hostlib.copying.passes import OutdatedError

PROGRAM = (sys.executable, "-P", "-m", "windlass_hostlib.copying.program")
EXIT_SECONDS = 10.0
Pause = Callable[[], AbstractAsyncContextManager[object]]


@dataclass(frozen=True, slots=True)
class Mirrored:
    """A finished copy. `pause_seconds` is the duration of its last pass."""

    pause_seconds: float
    survey: Survey | None = None


async def remove_mirrors(directory: Path) -> None:
    """Remove a mirror, or the directory of all mirrors, if it exists. Raises OSError."""
    await in_own_thread(trees.remove, str(directory))


@asynccontextmanager
async def consistent_mirror(
    source: str, mirror: Path, pause: Pause, spare_bytes: int, *, is_live: bool = False, baseline: Path | None = None
) -> AsyncIterator[Mirrored]:
    """Provide at `mirror` what `source` contained inside `pause()`, until the block ends. Raises BackupError.

    With `is_live`, the writers go on inside `pause()`, and each file is read once. With the path of a `baseline`,
    which need not exist, the copy omits what that has, and replaces it. That may raise OutdatedError.
    """
    try:
        try:
            mirrored = await _create(source, mirror, pause, spare_bytes, "live" if is_live else "paused", baseline)
        except OSError as error:
            raise BackupError(f"cannot copy the volume: {error}") from error
        yield mirrored
    finally:
        await remove_mirrors(mirror)


async def _create(
    source: str, mirror: Path, pause: Pause, spare_bytes: int, mode: str, baseline: Path | None
) -> Mirrored:
    await remove_mirrors(mirror)
    mirror.parent.mkdir(mode=0o700, parents=True, exist_ok=True)  # a mirror may have set-user-ID programs
    store = tempfile.mkdtemp(prefix=".store-", dir=mirror.parent)
    try:
        pipe = asyncio.subprocess.PIPE
        arguments = (source, store, str(mirror), str(spare_bytes), mode, str(baseline or ""))
        copier = await asyncio.create_subprocess_exec(*PROGRAM, *arguments, stdin=pipe, stdout=pipe, stderr=pipe)
        try:
            seconds = await _pause_for_last_pass(copier, pause)
            return Mirrored(seconds, await in_own_thread(_read_survey, Path(store)) if baseline else None)
        finally:
            with suppress(ProcessLookupError):
                copier.kill()
            with suppress(TimeoutError):  # a process that waits for a broken disk cannot exit
                await asyncio.wait_for(copier.communicate(), EXIT_SECONDS)
    finally:
        await remove_mirrors(Path(store))


def _read_survey(store: Path) -> Survey:
    return Survey(**json.loads((store / SURVEY).read_bytes()))


async def _pause_for_last_pass(copier: asyncio.subprocess.Process, pause: Pause) -> float:
    """Pause the application between the copier's two lines, and return for how long once it exits. Raises OSError."""
    assert copier.stdin is not None
    assert copier.stdout is not None
    assert copier.stderr is not None
    seconds = 0.0
    if await copier.stdout.readline():
        async with pause():
            started = time.monotonic()
            copier.stdin.write(b"\n")
            await copier.stdout.readline()
            seconds = time.monotonic() - started
    errors = (await copier.stderr.read()).decode(errors="replace").splitlines()
    exit_code = await copier.wait()
    if exit_code == OUTDATED_EXIT_CODE:
        raise OutdatedError
    if exit_code:
        raise OSError(errors[-1] if errors else f"the copying process exited with {exit_code}")
    return seconds
