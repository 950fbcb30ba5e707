"""Step: reserve the node's user and group IDs for a pod's user namespace. Safe to repeat.

The reservation is a file in the pod's directory, so it lasts as long as the pod, whichever agent runs. The search for a
free range starts at a place that depends on the pod's UID. So a new pod does not take over the IDs of the one before
it, and nodes that share a machine rarely choose the same range.
"""

import zlib
from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import chain
from pathlib import Path

from windlass.plugin.hostfs.files import read_or_empty, write_atomically
from windlass.plugin.interfaces.runtime_features import IDS_PER_POD

FILE = "first-host-id"
FIRST_IDS = range(0x4000_0000, 0x6FFF_0000, IDS_PER_POD)
"""The upper part of the IDs that systemd reserves for containers. `useradd` gives out subordinate IDs only below it."""
DELEGATIONS = (Path("/etc/subuid"), Path("/etc/subgid"))


def preferred_id(uid: str) -> int:
    """Return the first ID that a pod gets if it is free. Pure."""
    return FIRST_IDS[zlib.crc32(uid.encode()) % len(FIRST_IDS)]


def reserve(pods_dir: Path, uid: str, delegations: Sequence[Path] = DELEGATIONS) -> int:
    """Return the first ID of a pod's range. Blocks briefly, so that no other pod can take the same. Raises OSError."""
    path = pods_dir / uid / FILE
    if own := _read(path):
        return own
    reserved = {_read(other) for other in pods_dir.glob(f"*/{FILE}")}
    delegated = [ids for file in delegations for ids in _delegated(file)]
    start = FIRST_IDS.index(preferred_id(uid))
    for first in chain(FIRST_IDS[start:], FIRST_IDS[:start]):
        if first not in reserved and all(ids.stop <= first or first + IDS_PER_POD <= ids.start for ids in delegated):
            write_atomically(path, str(first))
            return first
    raise OSError(
        f"the IDs from {FIRST_IDS.start} to {FIRST_IDS.stop - 1} all belong to other pods, or to users in "
        f"{' and '.join(map(str, delegations))}"
    )


def release(pods_dir: Path, uid: str) -> None:
    """Free a pod's range, after its sandboxes have been removed."""
    (pods_dir / uid / FILE).unlink(missing_ok=True)


def _read(path: Path) -> int:
    """Return a reservation; 0 if there is none, or a power failure has damaged it."""
    text = read_or_empty(path)
    return int(text) if text.isdecimal() and int(text) in FIRST_IDS else 0


def _delegated(file: Path) -> Iterator[range]:
    for line in read_or_empty(file).splitlines():
        with suppress(ValueError):
            _, first, count = line.split(":")
            yield range(int(first), int(first) + int(count))
