"""Probe the members, and read the roster and the configuration from those that serve. The functions block."""

import ssl
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from typing import TYPE_CHECKING

from windlass.cli.local.api import admin_context, fetch
from windlass.errors import StoreUnavailableError
from windlass.tls import client_context
from windlass_cluster.zookeeper.member_dir import MemberDir
from windlass_cluster.zookeeper.plan import SERVING, Mode, View
from windlass_cluster.zookeeper.roster import Member, Roster, parse_roles, parse_version

if TYPE_CHECKING:
    from windlass.store.zookeeper.reconfiguration import Administrator

PROBE_SECONDS = 10.0
SESSION_SECONDS = 15.0
"""A JVM that has just started on a busy machine needs several seconds for a TLS handshake."""


class NoQuorumError(StoreUnavailableError):
    """No member that this machine reaches is in contact with a quorum. `modes` is what the probes have found."""

    def __init__(self, members: Sequence[Member], modes: dict[int, Mode]) -> None:
        states = "; ".join(f"{member.name} at {member.server}: {modes[member.id]}" for member in members)
        super().__init__(f"ZooKeeper has no quorum ({states})")
        self.modes = modes


def probe(member_dir: MemberDir, members: Sequence[Member]) -> dict[int, Mode]:
    """Return the mode of each member. They are probed at the same time."""
    from windlass.store.zookeeper.reconfiguration import query_mode  # noqa: PLC0415 - other stores need no kazoo

    tls = member_dir.files.tls
    context = client_context(ca_file=tls["ca"])
    context.load_cert_chain(tls["cert"], tls["key"])

    def mode_of(member: Member) -> Mode:
        try:
            return Mode(query_mode(member.address, member.port, context, PROBE_SECONDS) or Mode.NO_QUORUM)
        except ssl.SSLCertVerificationError:
            return Mode.UNTRUSTED
        except OSError, ValueError:
            return Mode.UNREACHABLE

    with ThreadPoolExecutor(len(members) or 1) as pool:
        return dict(zip((member.id for member in members), pool.map(mode_of, members), strict=True))


@contextmanager
def connected(member_dir: MemberDir, members: Sequence[Member]) -> Iterator[tuple[Administrator, dict[int, Mode]]]:
    """Yield a session with one of the members that serve, and the modes of all. Raises StoreUnavailableError."""
    from windlass.store.zookeeper.reconfiguration import administer  # noqa: PLC0415
    from windlass.store.zookeeper.settings import ZooKeeperSettings  # noqa: PLC0415

    modes = probe(member_dir, members)
    tls = member_dir.files.tls
    servers = [member.server for member in members if modes[member.id] in SERVING]
    if not servers:
        raise NoQuorumError(members, modes)
    settings = ZooKeeperSettings(SESSION_SECONDS, SESSION_SECONDS, ca=tls["ca"], cert=tls["cert"], key=tls["key"])
    with administer(servers, settings) as administrator:
        yield administrator, modes


@contextmanager
def locked(member_dir: MemberDir) -> Iterator[tuple[Administrator, View]]:
    """Yield a session and a view, while no other machine changes or restarts a member. Raises StoreUnavailableError."""
    with connected(member_dir, member_dir.roster.members) as (administrator, _):
        administrator.lock()
        # The members are probed again, because the lock's previous holder may have stopped one.
        yield administrator, _read(member_dir, administrator, {})


def observe(member_dir: MemberDir) -> View:
    """Return the ensemble's state. Without a quorum, the roster and the roles are those that this machine remembers."""
    roster = member_dir.roster
    try:
        with connected(member_dir, roster.members) as (administrator, modes):
            return _read(member_dir, administrator, modes)
    except NoQuorumError as error:
        return View(roster, member_dir.roles, error.modes)
    except StoreUnavailableError:  # an election has begun since the probes
        return View(roster, member_dir.roles, probe(member_dir, roster.members))


def _read(member_dir: MemberDir, administrator: Administrator, known: dict[int, Mode]) -> View:
    config = administrator.read_config()
    data, version = administrator.read_roster()
    roster = Roster.decode(data) if data and not member_dir.founding.exists() else member_dir.roster
    modes = known | probe(member_dir, [member for member in roster.members if member.id not in known])
    member_modes = {member.id: modes[member.id] for member in roster.members}
    return View(roster, parse_roles(config), member_modes, version, parse_version(config))


def why_removed(member_dir: MemberDir, view: View, api_port: int) -> str:
    """Return why this machine's member no longer belongs to the cluster, or ''.

    After a recovery, lost members that return could form a quorum of their own. They notice that a former peer has
    another ZooKeeper CA, although its API server is ready and belongs to this cluster.
    """
    own = member_dir.member
    if view.roster.get(own.id) is None:
        return "this machine was removed from the cluster"
    for peer in view.roster.members:
        if peer.id != own.id and view.modes[peer.id] is Mode.UNTRUSTED:
            code, _ = fetch(f"https://{peer.address}:{api_port}", "/readyz", admin_context(member_dir.data_dir))
            if code == 200:
                return f"the cluster was recovered on {peer.name} without this machine"
    return ""
