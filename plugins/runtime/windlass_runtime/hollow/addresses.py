"""IP addresses of simulated pods: each node has a block of 100.64.0.0/10, derived from its name.

The Node's podCIDR is not used: it is too small for the thousand pods of a hollow node, and a test may run no controller
that allocates one.
"""

import zlib
from collections.abc import Iterable
from ipaddress import IPv4Address
from string import digits

from windlass import RuntimeDriverError

FIRST = IPv4Address("100.64.0.0")
BLOCKS = 1024
BLOCK_SIZE = 4096


class AddressBlock:
    """One node's block. Consecutively numbered names get consecutive blocks. Other names collide once in `BLOCKS`."""

    def __init__(self, node_name: str) -> None:
        stem = node_name.rstrip(digits)
        number = zlib.crc32(stem.encode()) + int(node_name.removeprefix(stem) or 0)
        self._first = FIRST + number % BLOCKS * BLOCK_SIZE
        self._last = 0
        self._taken: set[str] = set()

    def take(self) -> str:
        """Return the next free address. Raises RuntimeDriverError when there is none."""
        for _ in range(BLOCK_SIZE):
            self._last = self._last % (BLOCK_SIZE - 2) + 1
            address = str(self._first + self._last)
            if address not in self._taken:
                self._taken.add(address)
                return address
        raise RuntimeDriverError(
            f"all {len(self._taken)} pod IP addresses of this node are in use", reason="CreatePodSandboxError"
        )

    def release(self, addresses: Iterable[str]) -> None:
        """Free addresses for reuse."""
        self._taken.difference_update(addresses)
