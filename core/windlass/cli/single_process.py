"""`python -m windlass.cli.single_process LOG_DIR COMMAND...` runs several servers in one interpreter (decision 0028).

Each COMMAND is what would follow `windlass` in a process of its own. The servers still talk only through the API. Each
has its own thread and event loop, so one that blocks does not stop the others.

They start in the given order and stop in the opposite one, so the API server comes first. The last has the main
thread, in which alone a plugin that blocks can be interrupted. A server that exits by itself ends the process, because
only a new process is sure to release its sockets and threads.
"""

import os
import shlex
import sys
import threading
import traceback
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import NoReturn, TextIO

import click

from windlass.cli.main import cli, main
from windlass.errors import WindlassError
from windlass.gc_tuning import map_large_blocks, use_one_heap
from windlass.parts import CURRENT_PART, PARTS, Part

SWITCH_SECONDS = 0.001
"""How long a server waits for the GIL after each system call while another computes. Python's default is 5 ms."""


def run_together(log_dir: Path, commands: Sequence[Sequence[str]]) -> None:
    """Run the servers until SIGTERM or SIGINT."""
    use_one_heap()
    map_large_blocks()
    sys.setswitchinterval(SWITCH_SECONDS)
    PARTS.extend(Part(command[0], _open_log(log_dir / f"{command[0]}.log")) for command in commands)
    threads = {}
    for part, command in zip(PARTS[:-1], commands, strict=False):
        threads[part] = threading.Thread(target=_run_beside, args=(part, command), name=part.name, daemon=True)
        threads[part].start()
        part.has_started.wait()  # two threads that import the same library can deadlock
    _run(PARTS[-1], commands[-1])
    for part, thread in reversed(threads.items()):
        part.is_stopping = True
        part.request_stop()
        thread.join()


def _open_log(path: Path) -> TextIO:
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)
    return os.fdopen(descriptor, "a", encoding="utf-8", errors="backslashreplace")


def _run_beside(part: Part, command: Sequence[str]) -> None:
    _run(part, command)
    if not part.is_stopping:
        _exit(part, "it has stopped")


def _run(part: Part, command: Sequence[str]) -> None:
    """Run a server until it stops. If it fails, end the process."""
    CURRENT_PART.set(part)
    try:
        cli.main(command, prog_name="windlass", standalone_mode=False)
    except WindlassError as error:
        _exit(part, str(error))
    except click.ClickException as error:
        _exit(part, error.format_message())
    except BaseException as error:  # noqa: BLE001 - the others must not continue without it
        _write(part.log, traceback.format_exc())
        _exit(part, f"{type(error).__name__}: {error}")


def _exit(part: Part, reason: str) -> NoReturn:
    """Exit at once, as in a crash, which every server survives. Any of the logs may be the one that a user reads."""
    for other in PARTS:
        _write(other.log, f"windlass: {part.name}: {reason}\n")
    os._exit(1)


def _write(log: TextIO, text: str) -> None:
    with suppress(OSError):  # a full disk may be the reason for the exit
        os.write(log.fileno(), text.encode(errors="backslashreplace"))


if __name__ == "__main__":
    main(lambda prog_name: run_together(Path(sys.argv[1]), [shlex.split(command) for command in sys.argv[2:]]))  # noqa: ARG005
