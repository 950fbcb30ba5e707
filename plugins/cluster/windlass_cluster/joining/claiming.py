"""Decides whether a data directory that has turned up on another machine, or at another address, may run its Node.

A moved disk and a cloned one look alike: only the original tells them apart, by still running. So no machine gets a
Node whose agent sends heartbeats. The original may also be rebooting, so the less a machine resembles the recorded one,
the longer the Node must have been lost. A machine that has once seen the original remembers that it is a copy.
Otherwise its unit, which keeps trying, would take the Node at the original's next reboot.
"""

import json
import time
from contextlib import closing, suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from enum import Enum, auto

import orjson

from windlass.apimachinery.types import Obj
from windlass.certificates import write_private
from windlass.cli.local.api import admin_context
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import progress
from windlass.clock import parse_rfc3339
from windlass.errors import ConfigError
from windlass.files import make_directories
from windlass.serving.api_servers import MEMORY, remembered_servers
from windlass_api.certificates.api_hosts import addresses_of
from windlass_cluster.api import Api, error_message
from windlass_cluster.cluster import Cluster
from windlass_cluster.joining.bootstrap import NotYetError
from windlass_cluster.lifecycle.machine import MACHINE_FILE, Machine
from windlass_cluster.lifecycle.ready import node_lease_path
from windlass_cluster.volumes import purge_command
from windlass_hostlib.node_claims import CLAIM, CLAIM_FILE, claim_of, own_claim

LONG_SECONDS = 300.0
"""After this time the cluster has given the node up too, and evicts its pods."""
WATCHED_PART = 0.375
"""Of a Lease's duration: one and a half of the intervals between heartbeats."""
POLL_SECONDS = 0.5


class Absence(Enum):
    """How long a Node's previous agent must have been away."""

    SILENT = auto()
    """It has missed a heartbeat."""
    LOST = auto()
    """The control plane has marked the Node as lost."""
    LONG = auto()
    """The Node has been lost for `LONG_SECONDS`."""
    NEVER = auto()
    """No time is enough."""


def required_absence(recorded: Machine, current: Machine, *, has_address: bool, is_requested: bool) -> Absence:
    """Return what a machine must wait for. Pure.

    `has_address`: it has the Node's address on a real network. `is_requested`: the user has asked for this start, so it
    is not merely a boot.
    """
    if recorded.is_copy:
        return Absence.NEVER
    if has_address or current.has_hardware_of(recorded):
        return Absence.SILENT
    if not recorded.is_known or current.has_names_of(recorded):
        return Absence.LOST
    return Absence.LONG if is_requested else Absence.NEVER


def known_servers(node: Cluster, data_dir: DataDir) -> list[str]:
    """Return the URLs of all API servers that the node knows."""
    remembered = remembered_servers(data_dir.agent(node.node_name) / MEMORY)
    return list(dict.fromkeys((node.server, *remembered)))


def node_api(node: Cluster, data_dir: DataDir, first_server: str = "") -> Api:
    """Connect with the node's own certificate."""
    context = admin_context(data_dir, f"node-{node.node_name}")
    return Api(first_server or node.server, context, known_servers(node, data_dir))


def note_machine(node: Cluster, data_dir: DataDir, *, follows_address: bool | None) -> None:
    """Record that this machine runs the node. A full disk must not keep its agent from starting."""
    with suppress(OSError):
        Machine.observe(node, follows_address=follows_address).save(data_dir)
        if own_claim(data_dir.agent(node.node_name)) is None:
            _save_claim(node, data_dir, 0)


def _save_claim(node: Cluster, data_dir: DataDir, number: int) -> None:
    make_directories(data_dir.agent(node.node_name))
    write_private(data_dir.agent(node.node_name) / CLAIM_FILE, str(number).encode())


def forget_claim(node: Cluster, data_dir: DataDir) -> None:
    """Exempt a control plane's agent, for which nobody could make a claim before its API server runs."""
    (data_dir.agent(node.node_name) / CLAIM_FILE).unlink(missing_ok=True)
    (data_dir.root / MACHINE_FILE).unlink(missing_ok=True)


@dataclass(frozen=True, slots=True)
class Claim:
    """One machine's claim to the Node of its data directory. Its own agent must not be running."""

    node: Cluster
    data_dir: DataDir
    server: str = ""

    def make(self, absence: Absence) -> None:
        """Claim the Node, unless it was deleted or rejects this certificate, which the next request reports.

        Raises NotYetError, or ConfigError if the Node is another machine's.
        """
        with closing(node_api(self.node, self.data_dir, self.server)) as api:
            found = self._read(api)
            if not found:
                return
            lost_seconds = _lost_seconds(found)
            if lost_seconds is None and self._has_heartbeat(api):
                replace(Machine.load(self.data_dir), is_copy=True).save(self.data_dir)
                raise ConfigError(self._rejection(found, "another machine runs that node"))
            if absence is Absence.NEVER or (absence is Absence.LONG and (lost_seconds or 0) < LONG_SECONDS):
                raise ConfigError(self._rejection(found, "that node's own machine may return"))
            if absence is Absence.LOST and lost_seconds is None:
                raise NotYetError(
                    f"node {self.node.node_name} last ran on other hardware, and the cluster has not marked it as lost"
                )
            if self.node.joined:
                self._raise_number(api, claim_of(found))

    @property
    def _path(self) -> str:
        return f"/api/v1/nodes/{self.node.node_name}"

    def _read(self, api: Api, path: str = "") -> Obj:
        code, body = api.fetch(path or self._path)
        if code in (401, 404):
            return {}
        if code != 200:
            raise NotYetError(f"cannot read node {self.node.node_name} at {api.server}: {error_message(code, body)}")
        return dict(orjson.loads(body))

    def _has_heartbeat(self, api: Api) -> bool:
        """Watch the Lease. Its time says nothing, because the two machines' clocks may differ."""
        path = node_lease_path(self.node.node_name)
        first = self._read(api, path).get("spec", {})
        seconds = first.get("leaseDurationSeconds", 0) * WATCHED_PART
        if seconds:
            progress(f"checking for {seconds:.0f} s that no other machine runs node {self.node.node_name}")
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            time.sleep(POLL_SECONDS)
            if self._read(api, path).get("spec", first) != first:
                return True
        return False

    def _raise_number(self, api: Api, seen: int) -> None:
        """Of two copies that claim at the same time, only one succeeds."""
        found = self._read(api)
        if not found:
            return
        if claim_of(found) != seen:
            raise NotYetError(f"another machine has just claimed node {self.node.node_name}")
        number = max(seen, own_claim(self.data_dir.agent(self.node.node_name)) or 0) + 1
        metadata = {"resourceVersion": found["metadata"]["resourceVersion"], "annotations": {CLAIM: str(number)}}
        headers = {"Content-Type": "application/merge-patch+json"}
        code, body = api.fetch(self._path, headers, json.dumps({"metadata": metadata}).encode(), method="PATCH")
        if code != 200:
            raise NotYetError(f"cannot claim node {self.node.node_name}: {error_message(code, body)}")
        _save_claim(self.node, self.data_dir, number)

    def _rejection(self, found: Obj, reason: str) -> str:
        addresses = ", ".join(sorted(addresses_of(found))) or "no address"
        return (
            f"{self.data_dir.root} is a copy of node {self.node.node_name} ({addresses}), and {reason}. To add this "
            f"machine as another node, run {purge_command(self.data_dir)} here, and join with another host name or "
            "--node-name. To replace the other machine, stop it for good and repeat this command with --take-over"
        )


def _lost_seconds(node: Obj) -> float | None:
    """Return how long ago the control plane marked a Node as lost; None if it has not."""
    for condition in node.get("status", {}).get("conditions", ()):
        if (condition["type"], condition["status"]) == ("Ready", "Unknown"):
            since = condition.get("lastTransitionTime")
            return (datetime.now(UTC) - parse_rfc3339(since)).total_seconds() if since else 0.0
    return None
