"""Let a machine whose Node was deleted join again with its volumes.

A control plane that was removed, or dropped by a recovery, first becomes a worker. It then joins or is promoted like
any other worker. Nothing is deleted until the cluster has accepted the token and given the machine its name back.
"""

from contextlib import suppress
from dataclasses import replace
from urllib.parse import urlsplit

from windlass.auth.pki import authority_hashes
from windlass.certificates import write_private
from windlass.cli.local.api import admin_context, fetch
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import report
from windlass.errors import ConfigError
from windlass_cluster.cluster import Cluster
from windlass_cluster.growth.demotion import as_worker, delete_keys, has_keys
from windlass_cluster.growth.preflight import ZOOKEEPER, scheme_of
from windlass_cluster.joining.bootstrap import Joining
from windlass_cluster.lifecycle.sequence import stop_keeping_pods
from windlass_cluster.processes import ProcessTable
from windlass_cluster.zookeeper.member_dir import MemberDir
from windlass_cluster.zookeeper.observation import observe, why_removed


def has_lost_its_role(joining: Joining, known: Cluster, data_dir: DataDir) -> bool:
    """Return whether the machine has the files of a control plane that the cluster has removed. Changes nothing."""
    member_dir = MemberDir(data_dir)
    if known.joined:  # an earlier attempt was interrupted, and not a promotion that can continue
        return has_keys(data_dir) and (member_dir.removed.exists() or not member_dir.exists)
    if scheme_of(known.store) != ZOOKEEPER:  # the store on this machine is the only copy
        return False
    if member_dir.removed.exists() or _has_replaced_ca(joining, data_dir):
        return True
    if urlsplit(joining.server).hostname == known.own_address:
        return False
    if known.has_member:
        # A member that is missing or damaged, or whose peers were all replaced, cannot tell. Then the Node decides.
        with suppress(ConfigError, OSError):
            view = observe(member_dir)
            if why_removed(member_dir, view, known.port):
                return True
            if view.serving:
                return False
    return not is_registered(joining, known, data_dir)


def is_registered(joining: Joining, known: Cluster, data_dir: DataDir) -> bool:
    """Return whether the cluster still has this machine's Node, and accepts its certificate. Assume so in an outage."""
    if _has_replaced_ca(joining, data_dir):
        return False
    code, _ = fetch(joining.server, f"/api/v1/nodes/{known.node_name}", admin_context(data_dir, known.user))
    return code not in (401, 404)


def _has_replaced_ca(joining: Joining, data_dir: DataDir) -> bool:
    return joining.ca_hash not in authority_hashes((data_dir.pki / "ca.crt").read_bytes())


def return_as_worker(
    joining: Joining, known: Cluster, node: Cluster, data_dir: DataDir, processes: ProcessTable
) -> None:
    """Give a former control plane the identity of `node`, and delete its keys and its member. Raises WindlassError."""
    member_dir = MemberDir(data_dir)
    stop_keeping_pods(known, data_dir, processes)
    joining.become_node(node, data_dir)
    write_private(member_dir.removed, b"this machine was removed from the cluster")  # until `delete_keys` has finished
    worker = replace(as_worker(known, joining.server), node_ip=node.node_ip)
    worker.save(data_dir)
    delete_keys(worker, data_dir)
    report(f"Deleted the keys and the ZooKeeper data that {worker.node_name} had as a control plane; volumes are kept")
