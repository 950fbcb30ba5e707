"""Keep a Node Ready, and its load balancer addresses announced, while its agent is restarted on purpose.

The command that restarts the agent renews both in its place. No timeout becomes longer: if the machine fails or is cut
off, or the command ends, the Node is lost after the usual grace period.
"""

import threading
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from datetime import UTC, datetime

import orjson

from windlass.apimachinery.meta import is_ready
from windlass.cli.local.ready import RESTART_HOLDER
from windlass.clock import rfc3339_micro
from windlass_cluster.api import Api
from windlass_cluster.hosts.simulated import NETNS_DIR
from windlass_cluster.lifecycle.members import Member
from windlass_cluster.lifecycle.ready import node_lease_path

MAX_SECONDS = 120.0
"""An agent that takes longer has failed."""
RENEWALS_PER_DURATION = 8
"""Twice as many as the agent's, because its addresses may have only 30% of the duration left when it stops."""
ExtendAddresses = Callable[[Api, str, str, float, str], None]
"""Gets the node's name and address, the addresses' new lifetime in seconds, and the path of its network namespace."""


class LeaseKeeper:
    """Renews a Node's Lease whenever its agent has not."""

    def __init__(self, api: Api, member: Member, extend_addresses: ExtendAddresses | None) -> None:
        self._extend_addresses = extend_addresses
        self._api = api
        self._member = member
        self._path = node_lease_path(member.name)
        spec = api.get(self._path).get("spec", {})
        self._seen = spec.get("renewTime")
        self.duration_seconds: int = spec.get("leaseDurationSeconds", 0)

    def is_needed(self) -> bool:
        """Return whether the Node is Ready. One that is lost must not look alive before its agent is."""
        return bool(self.duration_seconds) and is_ready(self._api.get(f"/api/v1/nodes/{self._member.name}"))

    def renew(self) -> None:
        """Renew the Lease unless the agent has since the last call, and then the addresses."""
        lease = self._api.get(self._path)
        if not lease:
            return
        if lease["spec"].get("renewTime") == self._seen:
            lease["spec"] |= {"holderIdentity": RESTART_HOLDER, "renewTime": rfc3339_micro(datetime.now(UTC))}
            headers = {"Content-Type": "application/json"}
            code, _ = self._api.fetch(self._path, headers, orjson.dumps(lease), method="PUT")
            if code != 200:
                return  # the control plane may be about to move the addresses
        self._seen = lease["spec"].get("renewTime")
        if self._extend_addresses:
            member = self._member
            namespace = str(NETNS_DIR / member.host.namespace) if member.host else ""
            self._extend_addresses(self._api, member.name, member.ip, self.duration_seconds / 2, namespace)


@contextmanager
def kept_ready(api: Api, member: Member, extend_addresses: ExtendAddresses | None) -> Iterator[None]:
    """Renew in the agent's place until the block ends, and then close `api`."""
    has_ended = threading.Event()
    deadline = time.monotonic() + MAX_SECONDS

    def keep(keeper: LeaseKeeper) -> None:
        while not has_ended.wait(keeper.duration_seconds / RENEWALS_PER_DURATION) and time.monotonic() < deadline:
            keeper.renew()

    with closing(api):
        keeper = LeaseKeeper(api, member, extend_addresses)
        if not keeper.is_needed():
            yield
            return
        api.close()  # it connects again. An API server that stops too would wait for this idle connection.
        thread = threading.Thread(target=keep, args=(keeper,))
        thread.start()
        try:
            yield
        finally:
            has_ended.set()
            thread.join()
