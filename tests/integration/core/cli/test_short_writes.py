"""An unbuffered command delivers all of its output, even if a write returns early."""

import fcntl
import os
import signal
import subprocess
import sys
import termios
from contextlib import ExitStack

import pytest

from tests.support.waiting import wait_until
from windlass.config import PLUGINS_VARIABLE

TEXT = "".join(f"{number}\n" for number in range(100_000))
PLUGIN = """
import sys

import click

import windlass

TEXT = "".join(f"{number}\\n" for number in range(100_000))
WRITERS = {
    "echo": lambda: click.echo(TEXT, nl=False),
    "print": lambda: print(TEXT, end=""),
    "bytes": lambda: sys.stdout.buffer.write(TEXT.encode()),
    "stderr": lambda: click.echo(TEXT, nl=False, err=True),
    "twice": lambda: (click.echo(TEXT), click.echo(TEXT)),
}


@click.command()
@click.argument("writer")
def emit(writer):
    WRITERS[writer]()


@windlass.hookimpl
def register_commands():
    return [emit]
"""


def is_full(pipe):
    waiting = int.from_bytes(fcntl.ioctl(pipe, termios.FIONREAD, bytes(4)), sys.byteorder)
    return waiting == fcntl.fcntl(pipe, fcntl.F_GETPIPE_SZ)


@pytest.fixture
def fill_pipe(tmp_path):
    """Return a function that starts a command. It returns the process and its pipe, once that is full."""
    (tmp_path / "emitting.py").write_text(PLUGIN)
    variables = {**os.environ, PLUGINS_VARIABLE: str(tmp_path), "PYTHONUNBUFFERED": "1"}

    def start(writer, *, is_blocking=True):
        reading, writing = os.pipe()
        os.set_blocking(writing, is_blocking)
        pipe = stack.enter_context(os.fdopen(reading))
        stream = "stderr" if writer == "stderr" else "stdout"
        line = [sys.executable, "-c", "import windlass.cli.__main__", "emit", writer]
        process = stack.enter_context(subprocess.Popen(line, env=variables, **{stream: writing}))
        stack.callback(process.kill)
        os.close(writing)
        wait_until(lambda: is_full(pipe))
        return process, pipe

    with ExitStack() as stack:
        yield start


@pytest.mark.parametrize("writer", ["echo", "print", "bytes", "stderr"])
def test_a_suspended_command_loses_no_output(fill_pipe, writer):
    process, pipe = fill_pipe(writer)
    process.send_signal(signal.SIGSTOP)
    os.waitid(os.P_PID, process.pid, os.WSTOPPED)
    process.send_signal(signal.SIGCONT)
    assert pipe.read().splitlines() == TEXT.splitlines()
    assert process.wait() == 0


def test_a_non_blocking_pipe_gets_all_output(fill_pipe):
    process, pipe = fill_pipe("echo", is_blocking=False)
    assert pipe.read().splitlines() == TEXT.splitlines()
    assert process.wait() == 0


@pytest.mark.parametrize(("writer", "exit_code"), [("echo", 0), ("twice", 1)])
def test_a_reader_that_exits_fails_only_the_next_write(fill_pipe, writer, exit_code):
    process, pipe = fill_pipe(writer)
    pipe.close()
    assert process.wait() == exit_code
