"""Run a command on a pseudo-terminal and type into it."""

import fcntl
import gc
import os
import select
import signal
import subprocess
import sys
import termios
import time
import warnings
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryFile

from tests.support.command_line import words_of
from tests.support.waiting import TIMEOUT_SECONDS, wait_until
from windlass.cli.main import main

CTRL_C = "\x03"
CTRL_D = "\x04"
STREAMS = ("stdin", "stdout", "stderr")
SIZE = (37, 111)


@dataclass(frozen=True)
class Session:
    exit_code: int
    screen: str
    """What the terminal has received, including the echo of the keys."""
    redirected: str
    """What the redirected streams have received."""
    is_restored: bool
    """Whether the terminal has the settings that it had before."""


def on_terminal(arguments, *replies, redirect=(), env=None, fresh=False):
    """Run `windlass` through its real `main()` on a pseudo-terminal, and return the `Session`.

    `replies` are pairs of a text that must appear and the keys to type then. The streams named in `redirect` are a file.
    The command runs in a fork of this process, which has its imports and its patches. A fork is unsafe while other
    threads work, as those of an in-process cluster do: `fresh` starts a new interpreter instead.
    """
    words = words_of(arguments)
    variables = {**os.environ, "TERM": "xterm", "NO_COLOR": "", **(env or {})}
    with ExitStack() as stack:
        file = stack.enter_context(TemporaryFile())
        terminal, its_end = os.openpty()
        stack.callback(os.close, terminal)
        termios.tcsetwinsize(terminal, SIZE)
        settings = termios.tcgetattr(terminal)
        descriptors = [file.fileno() if name in redirect else its_end for name in STREAMS]
        with warnings.catch_warnings(action="ignore", category=DeprecationWarning):  # about idle threads
            pid = os.fork()
        if pid == 0:
            _become_command(words, variables, its_end, descriptors, fresh=fresh)
        os.close(its_end)
        try:
            screen = _converse(terminal, pid, replies)
        except BaseException:
            os.kill(pid, signal.SIGKILL)
            raise
        finally:
            _, status = os.waitpid(pid, 0)
        file.seek(0)
        is_restored = termios.tcgetattr(terminal) == settings
        return Session(os.waitstatus_to_exitcode(status), screen, file.read().decode(), is_restored)


def _become_command(words, variables, terminal, descriptors, *, fresh):
    """Run the command in this child process. Does not return."""
    code = 1
    try:
        gc.disable()  # the parent's garbage may own files
        os.setsid()
        fcntl.ioctl(terminal, termios.TIOCSCTTY, 0)
        os.set_inheritable(terminal, True)  # keeps it open if all streams are redirected
        for number, descriptor in enumerate(descriptors):
            os.dup2(descriptor, number)
        signal.set_wakeup_fd(-1)
        signal.signal(signal.SIGINT, signal.default_int_handler)
        if fresh:
            os.execve(sys.executable, [sys.executable, "-m", "windlass.cli", *words], variables)
        os.environ.update(variables)
        encoding = variables.get("PYTHONIOENCODING", "utf-8")
        sys.stdin = os.fdopen(0, encoding=encoding)
        sys.stdout = os.fdopen(1, "w", encoding=encoding, errors="surrogateescape")  # as in the C.UTF-8 locale
        sys.stderr = os.fdopen(2, "w", encoding=encoding, errors="backslashreplace")
        sys.argv = ["windlass", *words]
        sys.excepthook = sys.__excepthook__
        try:
            main()
        except SystemExit as exited:
            code = int(exited.code or 0)
        except BaseException:
            sys.excepthook(*sys.exc_info())
        sys.stdout.flush()
        sys.stderr.flush()
    finally:
        os._exit(code)


def _converse(terminal, pid, replies):
    screen = b""
    pending = list(replies)
    answered = 0
    while True:
        assert select.select([terminal], [], [], TIMEOUT_SECONDS)[0], f"the command hangs after {screen}"
        try:
            screen += os.read(terminal, 65536)
        except OSError:  # the command has closed its end
            break
        if pending and pending[0][0].encode() in screen[answered:]:
            _, keys = pending.pop(0)
            answered = len(screen)
            if keys == CTRL_C:
                # Python misses a signal that arrives between its last check and the start of a read.
                wait_until(lambda: _is_waiting(pid))
            os.write(terminal, keys.encode())
    assert not pending, f"{pending[0][0]!r} is not in {screen}"
    return screen.decode().replace("\r\n", "\n")


def _is_waiting(pid):
    return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] == "S"


def run_in_terminal(command, environment, steps, size=SIZE):
    """Return the output and the exit code. `steps` are pairs of the output to wait for and the keys to type then.

    Until the first of them, Enter is pressed every second: a shell may have printed its prompt before kubectl attached.
    """
    terminal, its_end = os.openpty()
    termios.tcsetwinsize(terminal, size)
    streams = {"stdin": its_end, "stdout": its_end, "stderr": its_end}
    with subprocess.Popen(["setsid", "--ctty", *command], env=environment, **streams) as process:
        os.close(its_end)
        try:
            output = _type(terminal, steps)
            process.wait(TIMEOUT_SECONDS)
        finally:
            process.kill()
            os.close(terminal)
    return output.decode(errors="replace"), process.returncode


def _type(terminal, steps):
    output, pending, deadline = b"", list(steps), time.monotonic() + TIMEOUT_SECONDS
    while True:
        assert time.monotonic() < deadline, output
        if select.select([terminal], [], [], 1)[0]:
            try:
                output += os.read(terminal, 65536)
            except OSError:  # the command has closed its end
                return output
        elif steps and len(pending) == len(steps):
            os.write(terminal, b"\r")
        while pending and pending[0][0] in output:
            os.write(terminal, pending.pop(0)[1])
