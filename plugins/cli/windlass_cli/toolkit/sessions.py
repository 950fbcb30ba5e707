"""Connects this process's streams to a command in a container."""

import asyncio
import io
import os
import select
import signal
import sys
import termios
import threading
import tty
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, nullcontext, suppress
from typing import IO

import orjson

from windlass import Obj, ObjView, WindlassError
from windlass.apis.resources import PODS
from windlass.cli.toolkit.kinds import path_of
from windlass.client import Client, HttpResponse, error_of, receive_output
from windlass.client.channels import Channels, open_channels
from windlass.commands import Scope, unfiltered_output
from windlass.plugin.interfaces.exec_extras import AS_USER_COMMAND

STDIN, STDOUT, STDERR, STATUS, RESIZE = range(5)
"""The channels of a session. The first three are also the local file descriptors."""
CHUNK_BYTES = 32 * 1024


def run_in_container(  # noqa: PLR0913 - the streams, each by keyword
    scope: Scope,
    pod: ObjView,
    container: str,
    command: Sequence[str],
    *,
    stdin: int | None = None,
    stdout: IO[bytes] | None = None,
    terminal: bool = False,
    has_output: bool = True,
) -> int:
    """Run a command in a container, and return its exit code. Without a command, attach to the container, and return 0.

    `stdin` is the file descriptor to pass, and `stdout` replaces this process's. Raises WindlassError.
    """
    streams = {"stdin": stdin is not None, "stdout": has_output, "stderr": has_output and not terminal, "tty": terminal}
    params = [
        ("container", container),
        *(("command", word) for word in command),
        *((stream, "true") for stream, is_wanted in streams.items() if is_wanted),
    ]
    path = path_of(PODS, scope.namespace, pod["metadata"]["name"], "exec" if command else "attach")

    async def run(client: Client) -> Obj:
        output = stdout or sys.stdout.buffer
        async with open_channels(client, path, params) as channels:
            # A caller may try these again, so no input is read until the node's empty first message accepts them.
            if not command or command[0] == AS_USER_COMMAND:
                rejection = await _receive_output(channels, output, until_accepted=True)
                if rejection:
                    return rejection
            with _raw_terminal() if terminal else nullcontext():
                return await _session(channels, stdin, output, terminal=terminal)

    with unfiltered_output():  # the container's program draws on the terminal
        return _exit_code(scope.run(run))


def _exit_code(status: Obj) -> int:
    """Return the command's exit code. Raises WindlassError if it did not run to its end."""
    if status.get("status") == "Success":
        return 0
    for cause in status.get("details", {}).get("causes") or ():
        if cause.get("reason") == "ExitCode":
            return int(cause["message"])
    if "code" in status:
        raise error_of(HttpResponse(status["code"], {}, orjson.dumps(status | {"kind": "Status"})))
    raise WindlassError(status.get("message") or "the connection was closed before the command had exited")


async def _session(channels: Channels, stdin: int | None, stdout: IO[bytes], *, terminal: bool) -> Obj:
    """Copy the streams until the command exits, and return its Status."""
    async with asyncio.TaskGroup() as group:
        senders = [group.create_task(_send_sizes(channels))] if terminal else []
        senders += [] if stdin is None else [group.create_task(_send_input(channels, stdin))]
        status = await _receive_output(channels, stdout)
        for sender in senders:
            sender.cancel()
    return status


async def _receive_output(channels: Channels, stdout: IO[bytes], *, until_accepted: bool = False) -> Obj:
    return await receive_output(
        channels,
        lambda data: _write_all(stdout, data),
        lambda data: _write_all(sys.stderr.buffer, data),
        until_accepted=until_accepted,
    )


def _write_all(stream: IO[bytes] | io.FileIO, data: bytes) -> None:
    if not isinstance(stream, io.FileIO):
        stream.write(data)
        stream.flush()
        return
    # With PYTHONUNBUFFERED, a signal or a non-blocking pipe makes a write stop early.
    while data:
        written = stream.write(data) or 0
        data = data[written:]
        if data:
            select.select([], [stream], [])


async def _send_input(channels: Channels, stdin: int) -> None:
    loop = asyncio.get_running_loop()
    chunks: asyncio.Queue[bytes] = asyncio.Queue()
    sent = threading.Semaphore(0)

    def read() -> None:
        with suppress(RuntimeError):  # the command has exited, and the loop is closed
            while True:
                loop.call_soon_threadsafe(chunks.put_nowait, _read_input(stdin))
                sent.acquire()

    # The event loop cannot wait for a regular file, or for a terminal on macOS. A daemon thread does not delay the
    # exit.
    threading.Thread(target=read, daemon=True).start()
    while data := await chunks.get():
        if not await channels.send(STDIN, data):
            break
        sent.release()
    await channels.end(STDIN)


def _read_input(stdin: int) -> bytes:
    try:
        return os.read(stdin, CHUNK_BYTES)
    except OSError:  # it is closed, or a terminal that has hung up
        return b""


async def _send_sizes(channels: Channels) -> None:
    resized = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGWINCH, resized.set)
    while True:
        size = os.get_terminal_size(STDIN)
        await channels.send(RESIZE, orjson.dumps({"Width": size.columns, "Height": size.lines}))
        await resized.wait()
        resized.clear()


@contextmanager
def _raw_terminal() -> Iterator[None]:
    """Pass every key to the container, including Ctrl-C. The terminal is restored after SIGTERM too."""
    settings = termios.tcgetattr(STDIN)
    handler = signal.signal(signal.SIGTERM, lambda *_: signal.raise_signal(signal.SIGINT))
    tty.setraw(STDIN, termios.TCSANOW)
    try:
        yield
    finally:
        termios.tcsetattr(STDIN, termios.TCSADRAIN, settings)
        signal.signal(signal.SIGTERM, handler)
