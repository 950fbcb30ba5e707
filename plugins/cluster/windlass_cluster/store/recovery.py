"""Continue with this machine's copy of the data after a majority of the ensemble is lost for good."""

from dataclasses import replace

from windlass.certificates import write_private
from windlass.cli.local.cluster import LOOPBACK
from windlass.cli.local.datadir import DataDir
from windlass.errors import ConfigError
from windlass.files import sync_directory
from windlass.store.backup.transfer import advance_past_lost_history
from windlass.store.interface import Store
from windlass_api.services.server_leases import forget_servers
from windlass_cluster.cluster import Cluster
from windlass_cluster.lifecycle.sequence import stop_keeping_pods
from windlass_cluster.lifecycle.zookeeper import check_not_removed
from windlass_cluster.processes import ProcessTable
from windlass_cluster.store.access import StoreAccess
from windlass_cluster.zookeeper.member_dir import MemberDir
from windlass_cluster.zookeeper.membership import free_port
from windlass_cluster.zookeeper.observation import observe
from windlass_cluster.zookeeper.plan import why_not_recoverable


def machines_to_drop(data_dir: DataDir) -> list[str]:
    """Return the control planes that a recovery would remove. Raises ConfigError if none is needed or possible here."""
    member_dir = MemberDir(data_dir)
    check_not_removed(member_dir)
    if member_dir.recovering.exists():
        return member_dir.recovering.read_text().split()
    reason = why_not_recoverable(observe(member_dir), member_dir.member)
    if reason:
        raise ConfigError(reason)
    return [peer.name for peer in member_dir.roster.members if peer.id != member_dir.member.id]


def recover_store(cluster: Cluster, data_dir: DataDir, processes: ProcessTable, dropped: list[str]) -> None:
    """Stop this machine's processes and make its member the only one. `windlass up` fails until this has finished."""
    member_dir = MemberDir(data_dir)
    write_private(member_dir.recovering, "\n".join(dropped).encode())
    stop_keeping_pods(cluster, data_dir, processes)
    member_dir.discard_authority()
    member_dir.found(replace(member_dir.member, address=LOOPBACK, port=free_port(LOOPBACK)))
    StoreAccess.choose(data_dir, "", None).run(_continue_alone)
    member_dir.recovering.unlink()
    sync_directory(member_dir.directory)


async def _continue_alone(store: Store) -> None:
    # This member may have missed the last commits. Their revisions must never be used for other changes.
    await advance_past_lost_history(store)
    await forget_servers(store)
