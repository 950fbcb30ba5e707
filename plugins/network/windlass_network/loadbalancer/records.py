"""Stores which node serves a Service's addresses, in conditions of its status.

Annotations would not do: `kubectl replace` removes them, and Terraform reports them as drift.
"""

from collections.abc import Mapping, Sequence

from windlass import Clock, Obj
from windlass.apimachinery.meta import get_condition
from windlass.apis.resources import SERVICES
from windlass.client import Client
from windlass.clock import rfc3339
from windlass.objects import annotations_of
from windlass.plugin.interfaces.proxy import BALANCER_RECORDS
from windlass_network.loadbalancer.plan import balancer_ips

STRATEGIC_MERGE_PATCH = "application/strategic-merge-patch+json"


class Records:
    """Writes the addresses of Services together with their records."""

    def __init__(self, client: Client, clock: Clock) -> None:
        self._client = client
        self._clock = clock

    async def write(self, service: Obj, addresses: Sequence[str], records: Mapping[str, str]) -> None:
        """Replace the addresses and the records, also those that were stored as annotations. Raises ApiError."""
        await self._write_status(service, addresses, records)
        await self._remove_annotations(service)

    async def _write_status(self, service: Obj, addresses: Sequence[str], records: Mapping[str, str]) -> None:
        status: Obj = {}
        if balancer_ips(service) != addresses:
            status["loadBalancer"] = {"ingress": [{"ip": ip, "ipMode": "VIP"} for ip in addresses] or None}
        changes = (self._change(service, name, records.get(name, "")) for name in BALANCER_RECORDS)
        if conditions := [change for change in changes if change]:
            status["conditions"] = conditions
        if status:
            meta = service["metadata"]
            await self._client.patch(
                SERVICES,
                meta["name"],
                {"status": status},
                meta["namespace"],
                patch_type=STRATEGIC_MERGE_PATCH,  # it keeps the conditions of other controllers
                subresource="status",
            )

    def _change(self, service: Obj, name: str, value: str) -> Obj | None:
        """Return the patch for one condition, or None if it is up to date."""
        present = get_condition(service, name)
        if not value:
            return {"type": name, "$patch": "delete"} if present else None
        if present and present.get("message") == value:
            return None
        now = rfc3339(self._clock.now())
        return {"type": name, "status": "True", "reason": "Assigned", "message": value, "lastTransitionTime": now}

    async def _remove_annotations(self, service: Obj) -> None:
        meta = service["metadata"]
        removed = {name: None for name in BALANCER_RECORDS if name in annotations_of(service)}
        if removed:
            await self._client.patch(SERVICES, meta["name"], {"metadata": {"annotations": removed}}, meta["namespace"])
