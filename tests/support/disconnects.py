"""Run a command whose terminal hangs up, or whose reader exits, in the middle of its work."""

import os
import socket
import subprocess
from contextlib import ExitStack
from dataclasses import dataclass

from tests.support.waiting import TIMEOUT_SECONDS

STDOUT_ONLY = ("stdout pipe", "stdout socket")
LOST_CONNECTIONS = ("both pipes", "both sockets", "half-closed sockets", "hang-up", "hang-up without a signal")
WAYS = (*STDOUT_ONLY, "stderr pipe", *LOST_CONNECTIONS)


@dataclass(frozen=True)
class Outcome:
    exit_code: int
    remaining: str
    """What the stream that stayed open has received."""


def run_and_disconnect(command, way, wait, then=lambda: None, **options):
    """Start a program, call `wait`, disconnect it, call `then`, and return the `Outcome`.

    `way` is one of the `WAYS`, or "shared pipe" for `ssh HOST 'COMMAND 2>&1'`.
    """
    with ExitStack() as stack:
        ours = stack.enter_context(ExitStack())
        with ExitStack() as theirs:
            streams = _streams(way, ours, theirs, stack)
            prefix = ["setsid", "--ctty"] if way == "hang-up" else []
            process = stack.enter_context(subprocess.Popen([*prefix, *command], text=True, **streams, **options))
        stack.callback(process.kill)
        wait()
        ours.close()
        then()
        stdout, stderr = process.communicate(timeout=TIMEOUT_SECONDS)
        return Outcome(process.returncode, stdout or stderr or "")


def _streams(way, ours, theirs, later):
    """Return the program's streams. Closing `ours` disconnects them."""
    if way.startswith("hang-up"):
        terminal, its_end = os.openpty()
        ours.callback(os.close, terminal)
        theirs.callback(os.close, its_end)
        return dict.fromkeys(("stdin", "stdout", "stderr"), its_end)
    streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
    if way == "shared pipe":
        return _streams("stdout pipe", ours, theirs, later) | {"stderr": subprocess.STDOUT}
    first = way.split()[0]
    for name in [first] if first in streams else ["stdout", "stderr"]:
        if "pipe" in way:
            reading, streams[name] = os.pipe()
            ours.callback(os.close, reading)
            theirs.callback(os.close, streams[name])
            continue
        our_end, streams[name] = socket.socketpair()
        later.enter_context(our_end)
        theirs.enter_context(streams[name])
        if first == "half-closed":
            ours.callback(our_end.shutdown, socket.SHUT_RD)
        else:
            ours.callback(our_end.close)
    return streams
