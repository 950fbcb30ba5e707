"""Marks the ServiceCIDRs of users as not ready, because cluster IPs come only from the API server's own."""

from windlass.apis.resources import SERVICECIDRS
from windlass.client import own_key
from windlass.clock import rfc3339
from windlass.controllers.keyed import KeyedController
from windlass.objects import set_condition
from windlass.plugin.interfaces.controller import ControllerContext

DEFAULT_NAME = "kubernetes"
NOT_USED = {
    "type": "Ready",
    "status": "False",
    "reason": "NotUsed",
    "message": f"Windlass allocates cluster IPs only from the ranges of the ServiceCIDR {DEFAULT_NAME}",
}


class ServiceCidrController(KeyedController):
    """A key is one ServiceCIDR."""

    def __init__(self, context: ControllerContext) -> None:
        super().__init__("service-cidr", context, workers=1)
        self._ranges = context.informers.informer(SERVICECIDRS)
        self.loop.feed(self._ranges, own_key)

    async def reconcile(self, name: str) -> float | None:
        """Set the condition Ready."""
        found = self._ranges.get("", name)
        if found is None or name == DEFAULT_NAME:
            return None
        status = found.get("status") or {}
        conditions = set_condition(status.get("conditions"), NOT_USED, rfc3339(self._clock.now()))
        if conditions != status.get("conditions"):
            await self._update_status(SERVICECIDRS, found, {**status, "conditions": conditions})
        return None
