"""The node's heartbeat: a Lease in kube-node-lease, renewed four times per duration even if the runtime is down."""

from typing import Any

from windlass import ApiError, Clock, ConflictError, NotFoundError, Obj
from windlass.aio import within
from windlass.apimachinery.names import NODE_LEASE_NAMESPACE
from windlass.apis.resources import LEASES
from windlass.backoff import jittered
from windlass.clock import housekeeping, rfc3339_micro
from windlass.logs import get_logger

DURATION_SECONDS = 40
"""The kubelet's default."""
RENEWALS_PER_DURATION = 4
RETRY_SECONDS = 1.0
TIMEOUT_SECONDS = 15.0
"""After a partition, TCP may not retransmit a request before the Lease expires. A new connection is faster."""
log = get_logger(__name__)


async def renew_while_starting(client: Any, node_name: str, clock: Clock) -> None:
    """Renew an existing Lease once, without a holder.

    `windlass up` takes a holder as proof that the agent has started.
    """
    patch = {"spec": {"holderIdentity": "", "renewTime": rfc3339_micro(clock.now())}}
    try:
        await client.patch(LEASES, node_name, patch, NODE_LEASE_NAMESPACE)
    except (ApiError, OSError) as error:
        log.info("node_lease_not_renewed", error=str(error))


class NodeLease:
    """Renews the Lease until cancelled. A failed renewal is retried within a second."""

    def __init__(self, client: Any, node: Obj, clock: Clock, duration_seconds: int = DURATION_SECONDS) -> None:
        self.duration_seconds = duration_seconds
        self._client = client
        self._node = node
        self._clock = clock
        self._lease: Obj | None = None
        self.renewed_at = float("-inf")
        """When the last successful renewal was sent, on the monotonic clock."""

    async def run(self) -> None:
        """Renew until cancelled."""
        while True:
            requested_at = self._clock.monotonic()
            try:
                await within(housekeeping(self._clock), TIMEOUT_SECONDS, self.renew())
                self.renewed_at = requested_at
                # A slow response must not lengthen the interval.
                took = self._clock.monotonic() - requested_at
                wait = max(self.duration_seconds / RENEWALS_PER_DURATION - took, 0.0)
            except (ApiError, OSError) as error:
                log.warning("node_lease_not_renewed", error=str(error))
                wait = jittered(RETRY_SECONDS)
            await housekeeping(self._clock).sleep(wait)

    async def renew(self) -> None:
        """Create or renew once. Raises ApiError."""
        name = self._node["metadata"]["name"]
        spec = {
            "holderIdentity": name,
            "leaseDurationSeconds": self.duration_seconds,
            "renewTime": rfc3339_micro(self._clock.now()),
        }
        try:
            if self._lease is None:
                self._lease = await self._client.get(LEASES, name, NODE_LEASE_NAMESPACE)
            lease = {**self._lease, "spec": {**(self._lease.get("spec") or {}), **spec}}
            self._lease = await self._client.update(LEASES, lease)
        except NotFoundError:
            self._lease = None
            self._lease = await self._create(name, spec)
        except ConflictError:
            self._lease = None
            raise

    async def _create(self, name: str, spec: Obj) -> Obj:
        """Create the Lease. The Node owns it, so that it is deleted with the Node."""
        owner = {"apiVersion": "v1", "kind": "Node", "name": name, "uid": self._node["metadata"]["uid"]}
        lease = {
            "apiVersion": "coordination.k8s.io/v1",
            "kind": "Lease",
            "metadata": {"name": name, "namespace": NODE_LEASE_NAMESPACE, "ownerReferences": [owner]},
            "spec": spec,
        }
        created: Obj = await self._client.create(LEASES, lease, NODE_LEASE_NAMESPACE)
        return created
