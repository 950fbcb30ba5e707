"""What a worker settles before its agent starts again: that the Node is its own, and that it has the Node's address."""

import json
from contextlib import closing, suppress
from dataclasses import dataclass, replace
from functools import partial

from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import report
from windlass.cli.local.preflight import is_local_address
from windlass.errors import ConfigError
from windlass_api.certificates.api_hosts import addresses_of
from windlass_cluster.api import error_message
from windlass_cluster.cluster import Cluster
from windlass_cluster.encryption.choice import encrypts, trusts_network, worker_exposure
from windlass_cluster.expiry import REJOIN, check_node_certificate, describe_expiry
from windlass_cluster.hosts import host_network
from windlass_cluster.joining.bootstrap import JoinError, NotYetError, move_node, source_address
from windlass_cluster.joining.claiming import (
    Absence,
    Claim,
    known_servers,
    node_api,
    note_machine,
    required_absence,
)
from windlass_cluster.joining.node_address import reject_exposure
from windlass_cluster.joining.waiting import keep_trying
from windlass_cluster.lifecycle.machine import Machine
from windlass_cluster.lifecycle.sequence import end_node_processes
from windlass_cluster.processes import ProcessTable
from windlass_hostlib.encryption import setting_of
from windlass_hostlib.node_claims import is_superseded, own_claim

WAIT_SECONDS = 120.0
"""Enough for a control plane that has just booted to mark a Node as lost."""


def has_lost_address(node: Cluster) -> bool:
    """Return whether the machine lacks the Node's address. Windlass itself adds a private one."""
    return not node.has_private_address and not is_local_address(node.node_ip)


def find_new_address(node: Cluster, data_dir: DataDir) -> str:
    """Return the address to which a worker without its Node address moves, or '' if the user has chosen that one.

    Raises NotYetError.
    """
    follows = Machine.load(data_dir).follows_address
    if follows is False:
        return ""
    errors = []
    for server in known_servers(node, data_dir):
        try:
            address = source_address(server)
        except NotYetError as error:
            errors.append(error)
        else:
            # Without a record, the user may have chosen a second network, whose link is not up yet.
            return address if follows or host_network.is_in_network_of(node.node_ip, address) else ""
    raise NotYetError(f"this machine no longer has the Node address {node.node_ip}, and {errors[0]}")


def has_new_address(data_dir: DataDir) -> bool:
    """Return whether `windlass up` would move this machine's Node now."""
    with suppress(NotYetError, ConfigError, OSError):
        node = Cluster.load(data_dir)
        if node is not None and node.joined and has_lost_address(node):
            return bool(find_new_address(node, data_dir))
    return False


@dataclass(frozen=True, slots=True)
class Resumption:
    """The return of the node `known`. The methods raise WindlassError.

    `wait_seconds` limits each wait for the network or the cluster. `take_over` is the user's word that the machine
    which ran the node before is gone.
    """

    known: Cluster
    data_dir: DataDir
    processes: ProcessTable
    wait_seconds: float = WAIT_SECONDS
    take_over: bool = False

    def at_boot(self) -> Cluster:
        """Return the worker that `windlass up` is to start. One that cannot follow its address is left unchanged."""
        check_node_certificate(self.known, self.data_dir)
        address = keep_trying(self._choose_address, self.wait_seconds)
        if not address:
            return self.known
        node = replace(self.known, node_ip=address)
        # Behind a NAT the address shows nothing, and `up` is how a restored disk has always come back.
        self._claim(node, is_requested=node.has_private_address)
        if address != self.known.node_ip:
            try:
                self._move(node)
            except NotYetError:
                raise
            except JoinError as error:
                raise ConfigError(
                    f"this machine no longer has the Node address {self.known.node_ip}, and cannot move to {address}: "
                    f"{error}. To join again, {REJOIN}"
                ) from error
        note_machine(node, self.data_dir, follows_address=Machine.load(self.data_dir).follows_address)
        return node

    def before_join(self, node: Cluster, server: str) -> None:
        """Prepare for joining again as `node`. Without a usable certificate, the API server decides alone."""
        if describe_expiry(self.known, self.data_dir).expired or not self._is_trusted(server):
            return
        self._claim(node, is_requested=True, server=server)
        if self.known.joined and node.node_ip != self.known.node_ip and not node.has_private_address:
            with suppress(JoinError):  # the token may achieve more, and its request reports what is wrong
                self._move(replace(self.known, node_ip=node.node_ip, auto_node_ip=False), server)

    def before_new_address(self, control_plane: Cluster) -> None:
        """Keep a copy of a control plane from taking the original's Node in a store that both share."""
        if has_lost_address(self.known) and self._is_trusted(self.known.server):
            self._claim(control_plane, is_requested=True)

    def _is_trusted(self, server: str) -> bool:
        """Return whether an API server responds and accepts the node's certificate."""
        with suppress(OSError), closing(node_api(self.known, self.data_dir, server)) as api:
            return api.fetch(f"/api/v1/nodes/{self.known.node_name}")[0] not in (0, 401)
        return False

    def _choose_address(self) -> str:
        return find_new_address(self.known, self.data_dir) if has_lost_address(self.known) else self.known.node_ip

    def _claim(self, node: Cluster, *, is_requested: bool, server: str = "") -> None:
        """Claim the Node, unless this machine is known to have it."""
        recorded = Machine.load(self.data_dir)
        current = Machine.observe(node, follows_address=None)
        is_same = current.has_hardware_of(recorded) and not recorded.is_copy
        is_running = "hostagent" in self.processes.running()
        is_moving = has_lost_address(self.known)
        if is_moving:
            has_node = is_running and is_same
            end_node_processes(self.processes)  # so that a node which has got this machine's address can move too
        else:
            has_node = is_running or is_same or not recorded.is_known
        if has_node and not recorded.is_copy and not self._is_superseded(server):
            return
        end_node_processes(self.processes)
        has_address = not is_moving and not self.known.has_private_address
        absence = required_absence(recorded, current, has_address=has_address, is_requested=is_requested)
        claim = Claim(self.known, self.data_dir, server)
        keep_trying(partial(claim.make, Absence.SILENT if self.take_over else absence), self.wait_seconds)
        if self.known.joined:
            replace(current, follows_address=recorded.follows_address).save(self.data_dir)

    def _is_superseded(self, server: str) -> bool:
        """Return whether the Node shows another claim or address. False in an outage, after which the agent checks."""
        with closing(node_api(self.known, self.data_dir, server)) as api:
            node = api.get(f"/api/v1/nodes/{self.known.node_name}")
        if not node:
            return False
        addresses = addresses_of(node)
        is_elsewhere = bool(addresses) and self.known.node_ip not in addresses
        return is_elsewhere or is_superseded(node, own_claim(self.data_dir.agent(self.known.node_name)) or 0)

    def _check_path(self, node: Cluster, server: str) -> None:
        """Raise NotYetError while the new address is in another network, and the cluster has made no choice."""
        reason = worker_exposure(node, self.data_dir)
        if not reason:
            return
        with closing(node_api(self.known, self.data_dir, server)) as api:
            code, body = api.fetch(f"/api/v1/nodes/{node.node_name}")
            if code in (401, 404):  # the move is rejected too, with the remedy
                return
            if code != 200:
                raise NotYetError(f"cannot read node {node.node_name} at {api.server}: {error_message(code, body)}")
            if not encrypts(setting_of(json.loads(body))) and not trusts_network(api):
                reject_exposure(node, reason)

    def _move(self, node: Cluster, server: str = "") -> None:
        servers = [server] if server else known_servers(node, self.data_dir)
        keep_trying(partial(self._check_path, node, server), self.wait_seconds)
        keep_trying(partial(move_node, node, self.data_dir, servers), self.wait_seconds)
        end_node_processes(self.processes)
        node.save(self.data_dir)
        report(f"The Node address has changed from {self.known.node_ip} to {node.node_ip}")
