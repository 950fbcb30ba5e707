"""Reject a rotation that could not finish or would certify the wrong host, because a rotation cannot be undone."""

import time
from collections.abc import Iterable
from pathlib import Path

from windlass.apis.resources import CONFIGMAPS
from windlass.certificates import is_rotating
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import progress
from windlass.client import Client
from windlass_api.certificates.api_hosts import NAMESPACE, HostSet, own_hosts, published_hosts
from windlass_cluster.cluster import Cluster
from windlass_cluster.rotation.api_objects import list_all
from windlass_cluster.rotation.driver import States
from windlass_cluster.rotation.machines import Machine
from windlass_cluster.rotation.orders import RotationError
from windlass_cluster.zookeeper.member_dir import MemberDir
from windlass_cluster.zookeeper.membership import POLL_SECONDS, SETTLE_SECONDS
from windlass_cluster.zookeeper.observation import observe
from windlass_cluster.zookeeper.plan import View
from windlass_cluster.zookeeper.roster import State


def check_voters(cluster: Cluster, data_dir: DataDir, machines: Iterable[Machine]) -> None:
    """Raise RotationError unless every voter of the built-in ensemble takes part.

    Each member must restart with its new certificate, and does so only while the others keep the quorum.
    """
    if not cluster.has_member:
        return
    view = _observe_rejoined(MemberDir(data_dir))
    included = {cluster.node_name, *(machine.name for machine in machines)}
    for member in view.roster.members:
        if member.id not in view.voters or member.state is State.LEAVING:  # the leader completes a removal
            continue
        fix = f"Run `windlass up` on it, or `windlass remove {member.name}` here, and run this command again"
        if member.name not in included:
            raise RotationError(f"{member.name} is a ZooKeeper voter, so the rotation cannot leave it out. {fix}")
        if member.id not in view.serving and not is_rotating(data_dir.pki):  # later, it may just be restarting
            raise RotationError(f"the ZooKeeper voter {member.name} does not serve ({view.modes[member.id]}). {fix}")


def _observe_rejoined(member_dir: MemberDir) -> View:
    """Give running voters the time to join the quorum. Their nodes are Ready before that."""
    deadline = time.monotonic() + SETTLE_SECONDS
    view = observe(member_dir)
    if view.rejoining:
        progress("waiting for a ZooKeeper voter to rejoin the quorum")
    while view.rejoining and time.monotonic() < deadline:
        time.sleep(POLL_SECONDS)
        view = observe(member_dir)
    return view


async def read_api_hosts(client: Client, pki: Path) -> HostSet:
    """Return the hosts in the certificates of all API servers."""
    config_maps = await list_all(client, CONFIGMAPS, NAMESPACE)
    return HostSet([*own_hosts(pki), *published_hosts(config_maps)])


def check_workers(states: States, api_hosts: HostSet) -> None:
    """Raise RotationError if a worker's new certificate would be valid for an API server.

    A node reports its own address, so it could claim that of an API server.
    """
    for machine, state in states.items():
        if not state.is_control_plane and machine.address in api_hosts:
            raise RotationError(
                f"node {machine.name} has the address {machine.address}, at which clients reach an API server. Join it "
                f"again with another --node-ip, or pass --skip {machine.name}"
            )
