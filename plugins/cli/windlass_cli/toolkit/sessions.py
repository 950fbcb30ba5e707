"""Connects this process's streams to a command in a container.

The calling thread receives the output, and threads send the input and the terminal's size. So neither direction can
hold up the other, and no event loop is needed.
"""

import io
import os
import select
import signal
import sys
import termios
import threading
import tty
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from queue import SimpleQueue
from typing import IO

import orjson

from windlass import Obj, ObjView, WindlassError
from windlass.apimachinery.channels import CLOSE
from windlass.apis.resources import PODS
from windlass.client import Client, HttpResponse, error_of, receive_output
from windlass.client.access.waiting import complete
from windlass.client.channels import Channels, open_channels
from windlass.client.messages import path_of
from windlass.commands import Scope, unfiltered_output

STDIN, STDOUT, STDERR, STATUS, RESIZE = range(5)
"""The channels of a session. The first three are also the local file descriptors."""
CHUNK_BYTES = 32 * 1024
EXTRAS_SUFFIX = ".windlass.dev"
"""Ends the names of the commands in `windlass.plugin.interfaces.exec_extras`, which a node may lack."""
Send = Callable[[int, bytes], bool]
"""`Channels.send` for another thread. It blocks."""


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

    `stdin` is the file descriptor to pass, and `stdout` replaces this process's. `terminal` needs the main thread,
    and a terminal as this process's standard input. Raises WindlassError.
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
            if not command or command[0].endswith(EXTRAS_SUFFIX):
                rejection = await _receive_output(channels, output, until_accepted=True)
                if rejection:
                    return rejection
            send = _send_in_loop(channels) if has_loop else _send_blocking(channels)
            with ExitStack() as stack:
                if terminal:
                    stack.enter_context(_raw_terminal())
                    stack.enter_context(_sending_new_sizes(send))
                    await channels.send(RESIZE, _terminal_size())
                if stdin is not None:
                    threading.Thread(target=_send_input, args=(send, stdin), daemon=True).start()
                return await _receive_output(channels, output)

    has_loop = bool(scope.connection.kubeconfig.options.proxy_url)
    with unfiltered_output():  # the container's program draws on the terminal
        return _exit_code(scope.connection.run_without_loop(run))


def _send_blocking(channels: Channels) -> Send:
    return lambda channel, data: complete(channels.send(channel, data))


def _send_in_loop(channels: Channels) -> Send:
    """Return the `Send` for a connection through a proxy, which belongs to an event loop."""
    import asyncio  # noqa: PLC0415 - few users have a proxy
    from concurrent.futures import CancelledError  # noqa: PLC0415

    loop = asyncio.get_running_loop()

    def send(channel: int, data: bytes) -> bool:
        sending = channels.send(channel, data)
        try:
            return asyncio.run_coroutine_threadsafe(sending, loop).result()
        except RuntimeError, CancelledError:  # the command has exited, and the loop is closed
            sending.close()
            return False

    return send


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


def _send_input(send: Send, stdin: int) -> None:
    while data := _read_input(stdin):
        if not send(STDIN, data):
            return
    send(CLOSE, bytes([STDIN]))


def _read_input(stdin: int) -> bytes:
    while True:
        try:
            return os.read(stdin, CHUNK_BYTES)
        except BlockingIOError:  # another program has made it non-blocking
            select.select([stdin], [], [])
        except OSError:  # it is closed, or a terminal that has hung up
            return b""


def _terminal_size() -> bytes:
    size = os.get_terminal_size(STDIN)
    return orjson.dumps({"Width": size.columns, "Height": size.lines})


@contextmanager
def _sending_new_sizes(send: Send) -> Iterator[None]:
    """Send the terminal's size when it changes. The signal's handler must not: it may interrupt a use of the socket."""
    is_resized: SimpleQueue[bool] = SimpleQueue()

    def send_sizes() -> None:
        with suppress(OSError):  # the terminal has hung up
            while is_resized.get():
                send(RESIZE, _terminal_size())

    handler = signal.signal(signal.SIGWINCH, lambda *_: is_resized.put(True))
    threading.Thread(target=send_sizes, daemon=True).start()
    try:
        yield
    finally:
        signal.signal(signal.SIGWINCH, handler)
        is_resized.put(False)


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
