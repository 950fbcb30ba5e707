"""`/api/v1/componentstatuses`: the health of the control plane, for the tools that still read this deprecated resource.

The scheduler and the controllers run in the manager, which is healthy while its leader renews its Lease.

The list has `store` where Kubernetes has `etcd-0`.
"""

import asyncio
from collections.abc import Sequence

from windlass.apimachinery.schema import ListOf, ObjectSchema, Str
from windlass.apimachinery.scheme import Column, KindDefinition, Strategy
from windlass.apimachinery.types import Obj
from windlass.apis.meta.v1 import ApiObject
from windlass.apiserver.context import Server
from windlass.clock import MAX_SKEW_SECONDS, parse_rfc3339
from windlass.errors import WindlassError
from windlass.plugin.apiserver import ResourceRequest, VirtualResource
from windlass.registry.backend import Backend

DEPRECATED = "v1 ComponentStatus is deprecated in v1.19+"
MANAGER_LEASE = ("leases.coordination.k8s.io", "kube-system", "windlass-manager")
OPENAPI_PREFIX = "io.k8s.api.core.v1"


class ComponentCondition(ObjectSchema):
    """One aspect of a component's state."""

    type = Str("Type of the condition: Healthy.", required=True)
    status = Str("True, False or Unknown.", required=True)
    message = Str("The result of a successful check.")
    error = Str("Why the check failed.")


class ComponentStatus(ApiObject):
    """The health of a control plane component. Deprecated."""

    conditions = ListOf("The component's conditions.", ComponentCondition)


def _health(obj: Obj, _now: object) -> str:
    return "Healthy" if obj["conditions"][0]["status"] == "True" else "Unhealthy"


class ComponentStrategy(Strategy):
    """The table columns of a read-only kind."""

    columns = (
        Column("Status", _health),
        Column("Message", lambda obj, _now: obj["conditions"][0].get("message", "")),
        Column("Error", lambda obj, _now: obj["conditions"][0].get("error", "")),
    )


COMPONENT_STATUSES = KindDefinition(
    "",
    "v1",
    "ComponentStatus",
    "componentstatuses",
    "componentstatus",
    namespaced=False,
    schema=ComponentStatus,
    strategy=ComponentStrategy(),
    short_names=("cs",),
    verbs=("get", "list"),
)


class ComponentStatusHandler:
    """Checks the components on each request. `timeout_seconds` limits the check of the store."""

    def __init__(self, backend: Backend, timeout_seconds: float) -> None:
        self._backend = backend
        self._timeout_seconds = timeout_seconds

    async def list(self, request: ResourceRequest) -> Sequence[Obj]:
        """Return the status of each component."""
        request.warnings.append(DEPRECATED)
        manager_error = self._manager_error()
        errors = {"controller-manager": manager_error, "scheduler": manager_error, "store": await self._store_error()}
        return [_status(name, error) for name, error in errors.items()]

    async def get(self, request: ResourceRequest) -> Obj | None:
        """Return the status of a component, or None if there is no such component."""
        statuses = await self.list(request)
        return next((status for status in statuses if status["metadata"]["name"] == request.name), None)

    def _manager_error(self) -> str:
        spec = (self._backend.reader.get(*MANAGER_LEASE) or {}).get("spec") or {}
        if not spec.get("holderIdentity") or not spec.get("renewTime"):
            return "no manager holds the Lease kube-system/windlass-manager"
        age = (self._backend.clock.now() - parse_rfc3339(spec["renewTime"])).total_seconds()
        expired = not -MAX_SKEW_SECONDS <= age <= (spec.get("leaseDurationSeconds") or 0)
        return f"the manager has not renewed its Lease since {spec['renewTime']}" if expired else ""

    async def _store_error(self) -> str:
        try:
            async with asyncio.timeout(self._timeout_seconds):
                await self._backend.store.ping()
        except WindlassError, TimeoutError:
            return "the store does not respond: see /readyz and the API server's log"
        return ""


def _status(name: str, error: str) -> Obj:
    result = {"status": "False", "error": error} if error else {"status": "True", "message": "ok"}
    return {
        "kind": "ComponentStatus",
        "apiVersion": "v1",
        "metadata": {"name": name},
        "conditions": [{"type": "Healthy", **result}],
    }


def endpoints(server: Server) -> list[VirtualResource]:
    """Return `componentstatuses`."""
    handler = ComponentStatusHandler(server.backend, server.settings.readyz_timeout_seconds)
    return [VirtualResource(COMPONENT_STATUSES, {"get": handler.get, "list": handler.list})]
