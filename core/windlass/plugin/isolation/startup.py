"""Run third-party code at start-up without trusting it.

A plugin may raise, call `sys.exit`, hang, or end the process outright. The first three are contained by a thread with
a deadline; the last only by another process, so third-party plugins are imported once in a probe child before they are
imported here.

Time spent waiting for a CPU does not count against a deadline, so that a busy machine does not lose a healthy plugin.
"""

import resource
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path
from subprocess import PIPE
from typing import Any

from windlass.parts import in_current_part

PROBE_MEMORY_BYTES = 2 << 30
"""Address space a plugin may claim while it is imported in the probe."""
MIN_EXTENSION_SECONDS = 0.05


class HungError(Exception):
    """The plugin did not return within its deadline. Its thread is abandoned (it is a daemon)."""


def _timeouts(seconds: float, task_id: int | None) -> Iterator[float]:
    """Yield `seconds`, and then the time that the thread or process has waited for a CPU since the last timeout."""
    credited = 0.0
    yield seconds
    with suppress(OSError):  # the task has exited, or the kernel does not report it
        waited = _run_queue_seconds(task_id)
        while waited - credited > MIN_EXTENSION_SECONDS:
            yield waited - credited
            credited = waited
            waited = _run_queue_seconds(task_id)


def _run_queue_seconds(task_id: int | None) -> float:
    return int(Path(f"/proc/{task_id}/schedstat").read_text().split()[1]) / 1e9


def call_with_deadline[T](function: Callable[[], T], seconds: float | None) -> T:
    """Call in a thread of its own and return its result, or raise what it raised (SystemExit included) or HungError."""
    outcome: list[Any] = []

    def run() -> None:
        try:
            outcome.append((function(), None))
        except BaseException as error:  # noqa: BLE001 - isolation: a plugin may raise anything, even SystemExit
            outcome.append((None, error))

    thread = threading.Thread(target=in_current_part(run), daemon=True, name="plugin-load")
    thread.start()
    for timeout in [None] if seconds is None else _timeouts(seconds, thread.native_id):
        thread.join(timeout)
        if outcome:
            break
    if not outcome:
        raise HungError(f"did not return within {seconds:g} s")
    result, error = outcome[0]
    if error is not None:
        raise error
    return result  # type: ignore[no-any-return]


def _limit_memory() -> None:
    with suppress(ValueError):  # macOS rejects this limit, and so does Linux if the hard limit is lower already
        resource.setrlimit(resource.RLIMIT_AS, (PROBE_MEMORY_BYTES, PROBE_MEMORY_BYTES))


PROBE = """
import sys
from windlass.plugin.files import load_module
for reference in sys.argv[1:]:
    load_module(reference)
print("imported")
"""


def interpreter() -> list[str]:
    """Return the command for a child that imports from the working directory only if this process does."""
    with suppress(OSError):  # the directory was deleted
        if "" in sys.path or str(Path.cwd()) in sys.path:
            return [sys.executable]
    return [sys.executable, "-P"]


def probe_import(*modules: str, seconds: float) -> str | None:
    """Import modules (see `load_module`) in a child process; return what went wrong, None when nothing did."""
    names = ", ".join(modules)
    command = [*interpreter(), "-c", PROBE, *modules]
    with subprocess.Popen(command, stdout=PIPE, stderr=PIPE, text=True, preexec_fn=_limit_memory) as child:  # noqa: S603, PLW1509
        for timeout in _timeouts(seconds, child.pid):
            with suppress(subprocess.TimeoutExpired):
                stdout, stderr = child.communicate(timeout=timeout)
                break
        else:
            child.kill()
            return f"importing {names} did not return within {seconds:g} s"
    if child.returncode == 0 and stdout.endswith("imported\n"):
        return None
    if child.returncode == 0 or not stderr.strip():
        return f"importing {names} terminated the process (exit code {child.returncode})"
    return stderr.strip()
