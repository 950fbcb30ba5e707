"""The time that members get to copy the data after an election, and how far they have come.

ZooKeeper repeats an election whose copy misses `initLimit`, and reads that limit only when it starts. A high limit has
a cost too: the others wait that long for a member that loses power during the copy. So the limit follows the size of
the data, and grows when it has proved too short.
"""

from collections.abc import Iterable
from contextlib import suppress
from enum import Enum, auto
from pathlib import Path

from windlass.plugin.hostfs.files import read_or_empty
from windlass_cluster.zookeeper.plan import View
from windlass_cluster.zookeeper.roster import Member

MIN_SECONDS = 60
MAX_SECONDS = 900
BYTES_PER_SECOND = 100_000
"""Less than half of the rate that cold JVMs have missed on overloaded machines."""
MAX_LOGGED_BYTES = 16_000_000
"""The transaction logs have data that no snapshot has yet, but most of a long one is heartbeats."""
ELECTION_SECONDS = 30
SOCKET_TABLES = ("/proc/net/tcp", "/proc/net/tcp6")
ESTABLISHED = "01"
LISTENING = "0A"
MAX_LONE_SECONDS = 10


def limit_for(directory: Path) -> int:
    """Return the seconds for the data in a member's directory."""
    snapshot_bytes = 0
    logged_bytes = 0
    for path in directory.glob("data/version-2/*"):
        with suppress(FileNotFoundError):
            if path.name.startswith("snapshot."):
                snapshot_bytes = max(snapshot_bytes, path.stat().st_size)
            elif path.name.startswith("log."):
                logged_bytes += path.stat().st_blocks * 512  # a log is padded with a hole
    size = snapshot_bytes + min(logged_bytes, MAX_LOGGED_BYTES)
    return min(MIN_SECONDS + size // BYTES_PER_SECOND, MAX_SECONDS)


class CopyLimit:
    """The limit of the running JVM, in `seconds`."""

    def __init__(self) -> None:
        self.seconds = MIN_SECONDS
        self._stalled_since: float | None = None

    def start(self, directory: Path) -> int:
        """Return the limit for a new JVM."""
        self._stalled_since = None
        self.seconds = max(self.seconds, limit_for(directory))
        return self.seconds

    def raise_if_missed(self, view: View, now: float) -> bool:
        """Double the limit if a majority has run for that long without serving. Return whether the JVM must restart."""
        if not view.is_electing:
            self._stalled_since = None
            return False
        if self._stalled_since is None:
            self._stalled_since = now
        if self.seconds == MAX_SECONDS or now - self._stalled_since < self.seconds + ELECTION_SECONDS:
            return False
        self.seconds = min(2 * self.seconds, MAX_SECONDS)
        return True


class LoneLeader:
    """Notices that this member has won an election, but no follower connects.

    A follower that is too early starts another election, which it cannot finish with only a leader's vote. That leader
    waits for the whole copy limit. With one of three machines down, the API would be too.
    """

    def __init__(self) -> None:
        self._since: float | None = None

    def must_restart(self, view: View, own: Member, now: float) -> bool:
        """Return whether the JVM must restart, to join the new election."""
        if not (view.is_electing and _awaits_followers(own)):
            self._since = None
            return False
        if self._since is None:
            self._since = now
        return now - self._since >= MAX_LONE_SECONDS


def _awaits_followers(member: Member) -> bool:
    """Only a leader listens on the port for replication."""
    port = member.port + 1
    return port in _ports(LISTENING) and port not in _ports(ESTABLISHED)


class Stage(Enum):
    """What a member that does not serve yet is doing."""

    ALONE = auto()
    ELECTING = auto()
    COPYING = auto()


def stage_of(members: Iterable[Member]) -> Stage:
    """Return the stage of this machine's member, by its connections. ZooKeeper reports none until it serves."""
    connected = _ports(ESTABLISHED)
    # After its client port, a member has the port for replication, and then the one for elections.
    ports = {member.port for member in members}
    if any(port + 1 in connected for port in ports):
        return Stage.COPYING
    return Stage.ELECTING if any(port + 2 in connected for port in ports) else Stage.ALONE


def _ports(wanted_state: str) -> set[int]:
    """Return the ports at both ends of this machine's TCP sockets in a state."""
    ports: set[int] = set()
    for table in SOCKET_TABLES:
        for line in read_or_empty(table).splitlines()[1:]:
            _, local, remote, state, *_ = line.split()
            if state == wanted_state:
                ports.update(int(end.rpartition(":")[2], 16) for end in (local, remote))
    return ports
