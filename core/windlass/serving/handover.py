"""Keeps a server's listening sockets open from one process to the next, so that clients wait instead of being refused.

The server leaves a *keeper* behind: a shell that has the sockets and waits for the server to exit. It uses almost
no memory, and does not depend on a supervisor. When the server exits or is killed, the shell runs a Python module,
which lends the sockets to the next server over a Unix socket. A keeper exits once the file of that socket is replaced
or deleted.

A keeper that one release has left runs the module of the next, so the arguments of those modules must stay compatible.
"""

import asyncio
import logging
import os
import select
import socket
import subprocess
import sys
import time
from collections.abc import Iterable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from windlass.files import short_path
from windlass.serving import oom

KEEPER = """{
read -r _ <&1; errors=0
while [ -S "$0" ] && [ $errors -lt 5 ]; do
    "$@" >&2 && break
    [ $? -gt 128 ] || errors=$((errors + 1))
    sleep 1
done; } &"""
"""Its standard output is a socket that the server closes by exiting. A module that is killed is started again.

One that keeps failing is given up, which frees the ports: Windlass may have been uninstalled.
"""
HOLD_SECONDS = 40.0
"""How long clients may wait for a server that does not come back. Longer than the supervisor's longest back-off."""
RESPONSE_SECONDS = 30.0
POLL_SECONDS = 0.2
RETRY_SECONDS = 2.0
MAX_SOCKETS = 64


def addresses_of(sockets: Iterable[socket.socket]) -> set[tuple[str, int]]:
    """Return the addresses and ports that sockets are bound to."""
    return {sock.getsockname()[:2] for sock in sockets}


# -- the server's side


def leave_keeper(
    path: Path, sockets: Sequence[socket.socket], module: str = __name__, arguments: Sequence[str] = ()
) -> socket.socket:
    """Start a keeper in place of any earlier one.

    It wakes when the returned socket is closed. Blocks. Raises OSError.
    """
    temporary = path.with_name(f".{path.name}.{os.getpid()}")
    own_end, keepers_end = socket.socketpair()
    with keepers_end, socket.socket(socket.AF_UNIX) as listener, ExitStack() as on_failure:
        on_failure.enter_context(own_end)
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        temporary.unlink(missing_ok=True)
        with short_path(temporary) as address:
            listener.bind(address)
        temporary.chmod(0o600)
        listener.listen()
        descriptors = [listener.fileno(), *(sock.fileno() for sock in sockets)]
        where = str(path.absolute())
        identity = str(temporary.stat().st_ino)
        command = [sys.executable, "-P", "-m", module, where, identity, ",".join(map(str, descriptors)), *arguments]
        with oom.starting_daemon():
            subprocess.run(  # noqa: S603 - our own command
                ["/bin/sh", "-c", KEEPER, where, *command],
                stdin=subprocess.DEVNULL,
                stdout=keepers_end.fileno(),
                pass_fds=descriptors,
                cwd="/",
                start_new_session=True,
                check=False,
            )
        temporary.replace(path)
        on_failure.pop_all()
    return own_end


async def keep(
    path: Path, sockets: Sequence[socket.socket], module: str = __name__, arguments: Sequence[str] = ()
) -> None:
    """Have a keeper waiting, and replace it if it is killed. Cancellation wakes it."""
    while True:
        try:
            # Not in a thread, where a cancellation would leave it running while the sockets are closed.
            with leave_keeper(path, sockets, module, arguments) as lifeline:
                lifeline.setblocking(False)
                await asyncio.get_running_loop().sock_recv(lifeline, 1)
        except OSError as error:
            logging.getLogger(__name__).warning("socket_keeper_not_started: %s", error)
        await asyncio.sleep(RETRY_SECONDS)


def borrow(path: Path) -> list[socket.socket]:
    """Return the sockets of the keeper, which keeps them open, or none if there is no keeper. Blocks."""
    with _connected(path) as connection, suppress(OSError):
        if connection is not None:
            _, descriptors, _, _ = socket.recv_fds(connection, 1, MAX_SOCKETS)
            for descriptor in descriptors:
                os.set_inheritable(descriptor, False)
            return [socket.socket(fileno=descriptor) for descriptor in descriptors]
    return []


@contextmanager
def dismissing(path: Path) -> Iterator[None]:
    """Dismiss the keeper, and wait until it has exited. If its server still runs, stop the server in the block."""
    dismissed = path.with_name(f".{path.name}")
    with suppress(FileNotFoundError):
        path.replace(dismissed)
    yield
    while _wait_for_hang_up(dismissed):  # the module exits first, and then its shell
        continue
    dismissed.unlink(missing_ok=True)


def dismiss(path: Path) -> None:
    """Make the keeper of a stopped server close the sockets. Blocks."""
    with dismissing(path):
        return


def _wait_for_hang_up(path: Path) -> bool:
    """Return whether a keeper was there and has closed a connection in time."""
    with _connected(path) as connection:
        try:
            while connection is not None and connection.recv(1):
                continue
        except OSError as error:
            return isinstance(error, ConnectionError)
        return connection is not None


@contextmanager
def _connected(path: Path) -> Iterator[socket.socket | None]:
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(RESPONSE_SECONDS)
        is_connected = False
        with suppress(OSError), short_path(path) as address:
            connection.connect(address)
            is_connected = True
        yield connection if is_connected else None


# -- the keeper's side


class Keeper:
    """The state of a keeper that has woken, from its command line. `arguments` are those of `leave_keeper`."""

    def __init__(self, argv: Sequence[str]) -> None:
        path, identity, descriptors, *self.arguments = argv
        self._path = Path(path)
        self._identity = int(identity)
        self._listener, *self.sockets = (socket.socket(fileno=int(descriptor)) for descriptor in descriptors.split(","))
        self._client: socket.socket | None = None

    def lend(self, seconds: float = float("inf")) -> None:
        """Lend the sockets until the keeper is replaced or dismissed, but for at most `seconds`. Blocks."""
        deadline = time.monotonic() + seconds
        poll = select.poll()  # `select` fails for descriptors above 1,023, which a busy server hands over
        poll.register(self._listener, select.POLLIN)
        while self._is_current():
            if time.monotonic() > deadline:
                self._path.unlink(missing_ok=True)
            elif poll.poll(POLL_SECONDS * 1000):
                # The connection stays open: its end shows `dismiss` that this process has exited.
                with suppress(OSError):
                    self._client, _ = self._listener.accept()
                    socket.send_fds(self._client, [b"\0"], [sock.fileno() for sock in self.sockets])

    def _is_current(self) -> bool:
        with suppress(FileNotFoundError):
            return self._path.stat().st_ino == self._identity
        return False


if __name__ == "__main__":
    Keeper(sys.argv[1:]).lend(HOLD_SECONDS)
