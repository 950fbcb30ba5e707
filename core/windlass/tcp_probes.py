"""TCP probes that never block and have no timeout. The kernel keeps each result until the next round reads it."""

import errno
import socket
import struct
from collections import deque
from collections.abc import Iterable
from typing import NamedTuple

ROUND_SECONDS = 0.8
SILENT_ROUNDS = 3
"""A peer has failed after this many. With the round in which it dies, that takes 2.4 to 3.2 seconds."""
OPEN_ROUNDS = 3
"""A response counts for this many rounds after its probe, so a slow link is not mistaken for a dead one."""
RESET_ON_CLOSE = struct.pack("ii", 1, 0)
"""SO_LINGER without a delay: a probe leaves no socket in TIME_WAIT."""
PENDING = (errno.EINPROGRESS, errno.EALREADY)
LOCAL_ERRORS = (errno.EADDRNOTAVAIL, errno.EAGAIN, errno.ENOBUFS, errno.ENOMEM)
"""This machine is out of ports or memory, which says nothing about the peer."""


class Target(NamedTuple):
    """An IP address and a TCP port."""

    address: str
    port: int


class Probes:
    """The probes of the last rounds. Call `send` and `collect` in turn, with a pause between them."""

    def __init__(self) -> None:
        self._rounds: deque[dict[Target, socket.socket]] = deque()
        self._responses: dict[Target, bool] = {}

    def send(self, targets: Iterable[Target]) -> None:
        """Start a round. Raises OSError if this machine lacks the resources."""
        while len(self._rounds) >= OPEN_ROUNDS:
            self._close_oldest()
        pending: dict[Target, socket.socket] = {}
        self._rounds.append(pending)
        for target in set(targets):
            if probe := _open(target):
                pending[target] = probe
                self._poll(pending, target)

    def collect(self) -> dict[Target, bool]:
        """Return the targets that have responded since the last call: True if they accepted, False if they reset."""
        for pending in self._rounds:
            for target in list(pending):
                self._poll(pending, target)
        responses = self._responses
        self._responses = {}
        return responses

    def close(self) -> None:
        """Discard all probes and their results."""
        while self._rounds:
            self._close_oldest()
        self._responses = {}

    def _poll(self, pending: dict[Target, socket.socket], target: Target) -> None:
        """Start or check a probe: the first `connect` sends the SYN, and later ones report the outcome."""
        result = pending[target].connect_ex(target)
        if result in PENDING:
            return
        pending.pop(target).close()
        if result in (0, errno.ECONNREFUSED, errno.ECONNRESET):  # the last: accepted, and closed since
            self._responses[target] = result != errno.ECONNREFUSED
        elif result in LOCAL_ERRORS:
            raise OSError(result, f"cannot probe {target.address}: {errno.errorcode[result]}")

    def _close_oldest(self) -> None:
        for probe in self._rounds.popleft().values():
            probe.close()


def _open(target: Target) -> socket.socket | None:
    """Return a socket for the target, or None if this kernel lacks its address family."""
    try:
        probe = socket.socket(socket.AF_INET6 if ":" in target.address else socket.AF_INET, socket.SOCK_STREAM)
    except OSError as error:
        if error.errno == errno.EAFNOSUPPORT:
            return None
        raise
    probe.setblocking(False)
    probe.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, RESET_ON_CLOSE)
    return probe
