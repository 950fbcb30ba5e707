"""Computes the rules of aggregated ClusterRoles, such as `admin`, `edit` and `view`."""

from contextlib import suppress

from windlass import NotFoundError, ObjView
from windlass.apis.resources import CLUSTERROLES
from windlass.controllers.keyed import KeyedController
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_kinds.objects.access import aggregated_rules

AGGREGATED = "aggregated"


def _aggregated_index(role: ObjView) -> list[str]:
    return [AGGREGATED] if role.get("aggregationRule") else []


class ClusterRoleAggregationController(KeyedController):
    """A key is an aggregated role. A change of any role enqueues all of them."""

    def __init__(self, context: ControllerContext) -> None:
        super().__init__("clusterrole-aggregation", context)
        self._roles = context.informers.informer(CLUSTERROLES)
        self._roles.add_index(AGGREGATED, _aggregated_index)
        self.loop.feed(
            self._roles, lambda _: [role["metadata"]["name"] for role in self._roles.by_index(AGGREGATED, AGGREGATED)]
        )

    async def reconcile(self, name: str) -> float | None:
        """Set a role's rules to those of the roles that it aggregates."""
        role = self._roles.get("", name)
        if role is None or not role.get("aggregationRule"):
            return None
        rules = aggregated_rules(role, self._roles.list())
        if rules != (role.get("rules") or []):
            version = {"resourceVersion": role["metadata"]["resourceVersion"]}
            with suppress(NotFoundError):
                await self._client.patch(CLUSTERROLES, name, {"metadata": version, "rules": rules})
        return None
