"""The shim's side of `attach`: clients on a UNIX socket get the container's output and may send its input.

A client that does not read blocks the container's output, as a terminal does. It is disconnected after some time
without progress. Standard library only.
"""

import contextlib
import fcntl
import os
import selectors
import socket
import struct
import termios
import time
from collections.abc import Sequence
from pathlib import Path

from windlass_runtime.linux import syscalls as sys_
from windlass_runtime.process import frames

MAX_CLIENTS = 32
MAX_PENDING = 1 << 20
MAX_STDIN = 64 * 1024
STALL_SECONDS = 4 * 3600.0
"""As long as the API server lets a client pause."""
VIEWER_STALL_SECONDS = 30.0
"""For a running container without stdin. Its clients only watch, and one that pauses must not freeze a server."""


class Client:
    """One attached client."""

    def __init__(self, connection: socket.socket) -> None:
        self.socket = connection
        self.reader = frames.FrameReader()
        self.pending = bytearray()
        self.progress = time.monotonic()
        self.mask = 0


class Console:
    """The clients of one container.

    `stdin` is a descriptor for their input, which this class owns, or -1. `terminal` is the descriptor to resize, or
    -1. With `once`, stdin is closed when a client closes its input or the last one disconnects.
    """

    def __init__(
        self, directory: Path, selector: selectors.BaseSelector, *, stdin: int, terminal: int, once: bool
    ) -> None:
        self._selector = selector
        self._stdin = stdin
        self._stall_seconds = STALL_SECONDS if stdin >= 0 else VIEWER_STALL_SECONDS
        self._terminal = terminal
        self._once = once and terminal < 0
        self._input = bytearray()
        self._input_ends = False
        self._waiting = False
        self._clients: list[Client] = []
        self._listener = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        # On a full disk the container still runs, and `attach` reports the missing socket.
        with contextlib.suppress(OSError):
            listen(self._listener, directory / "attach.sock")
            selector.register(self._listener, selectors.EVENT_READ, self._accept)
        if stdin >= 0:
            os.set_blocking(stdin, False)

    @property
    def congested(self) -> bool:
        """Whether a client is so far behind that the container's output must wait."""
        return any(len(client.pending) > MAX_PENDING for client in self._clients)

    def _accept(self, _mask: int) -> None:
        with contextlib.suppress(OSError):
            connection, _ = self._listener.accept()
            if len(self._clients) >= MAX_CLIENTS:
                connection.close()
                return
            self.add(connection)

    def add(self, connection: socket.socket) -> None:
        """Serve a connected client."""
        connection.setblocking(False)
        client = Client(connection)
        self._clients.append(client)
        self._update(client)

    def _update(self, client: Client) -> None:
        """Select a client for reading unless the input buffer is full, and for writing if it has pending output."""
        mask = 0 if len(self._input) > MAX_STDIN else selectors.EVENT_READ
        mask |= selectors.EVENT_WRITE if client.pending else 0
        if mask == client.mask:
            return
        if client.mask:
            self._selector.unregister(client.socket)
        client.mask = mask
        if mask:
            self._selector.register(client.socket, mask, lambda ready: self._serve(client, ready))

    def _serve(self, client: Client, ready: int) -> None:
        """Send a client's pending output, and receive its input."""
        try:
            if ready & selectors.EVENT_WRITE:
                del client.pending[: client.socket.send(client.pending[:MAX_PENDING])]
                client.progress = time.monotonic()
            if ready & selectors.EVENT_READ:
                data = client.socket.recv(MAX_STDIN)
                if not data:
                    raise ConnectionResetError
                for kind, content in client.reader.feed(data):
                    self._take(kind, content)
            self._update(client)
        except BlockingIOError:
            return
        except OSError, ValueError, struct.error:
            self._drop(client)

    def _take(self, kind: int, content: bytes) -> None:
        if kind == frames.STDIN and self._stdin >= 0:
            self._input += content
            self._feed_input()
        elif kind == frames.STDIN_END:
            self._end_input()
        elif kind == frames.RESIZE and self._terminal >= 0:
            width, height = frames.SIZE.unpack(content)
            fcntl.ioctl(self._terminal, termios.TIOCSWINSZ, struct.pack("=HHHH", height, width, 0, 0))

    def _end_input(self) -> None:
        self._input_ends = self._input_ends or self._once
        self._feed_input()

    def _feed_input(self, _ready: int = 0) -> None:
        """Write buffered input to the container. If that would block, continue when it is writable."""
        if self._stdin < 0:
            self._input.clear()
            return
        blocked = False
        try:
            while self._input:
                del self._input[: os.write(self._stdin, self._input[:MAX_STDIN])]
        except BlockingIOError:
            blocked = True
        except OSError:
            self._input.clear()  # the program has closed its end
        if blocked != self._waiting:
            self._waiting = blocked
            if blocked:
                self._selector.register(self._stdin, selectors.EVENT_WRITE, self._feed_input)
            else:
                self._selector.unregister(self._stdin)
        if self._input_ends and not self._input:
            os.close(self._stdin)
            self._stdin = -1
        for client in self._clients:
            self._update(client)

    def _drop(self, client: Client) -> None:
        if client.mask:
            self._selector.unregister(client.socket)
        self._clients.remove(client)
        client.socket.close()
        if not self._clients:
            self._end_input()

    def send(self, kind: int, data: bytes) -> None:
        """Queue output for every client."""
        for client in self._clients:
            if not client.pending:
                client.progress = time.monotonic()
            client.pending += frames.frame(kind, data)
            self._update(client)

    def cut_stalled(self) -> None:
        """Disconnect the clients that have stopped reading."""
        for client in list(self._clients):
            if client.pending and time.monotonic() - client.progress > self._stall_seconds:
                self._drop(client)

    def release(self) -> list[Client]:
        """Accept no more clients, and pass the connected ones to the caller."""
        self._listener.close()
        clients = self._clients
        self._clients = []
        return clients


def send_exit(clients: Sequence[Client], code: int) -> None:
    """Send the rest of the output and the exit code to clients, and disconnect. Waits for slow clients."""
    with selectors.DefaultSelector() as selector:
        for client in clients:
            client.pending += frames.frame(frames.EXIT, frames.CODE.pack(code))
            selector.register(client.socket, selectors.EVENT_WRITE, client)
        while selector.get_map():
            ready = selector.select(STALL_SECONDS)
            if not ready:
                break
            for key, _ in ready:
                if not _flush(key.data):
                    selector.unregister(key.data.socket)
                    key.data.socket.close()
    for client in clients:
        client.socket.close()


def _flush(client: Client) -> bool:
    """Send pending output without blocking. Return False if nothing is left, or the client has disconnected."""
    try:
        del client.pending[: client.socket.send(client.pending[:MAX_PENDING])]
    except BlockingIOError:
        return True
    except OSError:
        return False
    return bool(client.pending)


def listen(listener: socket.socket, path: Path) -> None:
    """Listen at a path of any length, although a socket's name is limited to 107 bytes."""
    path.unlink(missing_ok=True)
    with sys_.opened(path.parent, os.O_PATH) as descriptor:
        listener.bind(f"/proc/self/fd/{descriptor}/{path.name}")
    path.chmod(0o600)
    listener.listen(MAX_CLIENTS)
    listener.setblocking(False)
