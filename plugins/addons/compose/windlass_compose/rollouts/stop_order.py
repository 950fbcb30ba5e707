"""Makes a node that shuts down stop a service before those that it depends on, as `compose down` does.

The order is written to the pods, because a node may not read workloads, and a changed template would replace them.
"""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from graphlib import CycleError, TopologicalSorter

from windlass import ConflictError, NotFoundError, Obj
from windlass.apis.resources import DAEMONSETS, DEPLOYMENTS, JOBS, PODS
from windlass.client import KeyedLoop
from windlass.objects import annotations_of
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_compose.markers import DEPENDS_ON, STOP_ORDER
from windlass_compose.rollouts.dependencies import parse_dependencies
from windlass_compose.rollouts.pods import is_live, project_namespace, service_of

Service = tuple[str, str]


def stop_orders(workloads: Sequence[Obj]) -> dict[Service, int]:
    """Return the length of each service's longest chain of dependencies. Pure."""
    services = {(workload["kind"], workload["metadata"]["name"]): service_of(workload) for workload in workloads}
    needs: dict[Service, set[Service]] = {service: set() for service in services.values()}
    for workload in workloads:
        with suppress(ValueError, TypeError, LookupError, RecursionError):  # its gate reports an invalid annotation
            listed = parse_dependencies(annotations_of(workload).get(DEPENDS_ON, "[]"))
            needs[service_of(workload)].update(services[one.workload] for one in listed if one.workload in services)
    orders: dict[Service, int] = {}
    with suppress(CycleError):  # two versions of a file can disagree while an apply is in progress
        for service in TopologicalSorter(needs).static_order():
            orders[service] = max((orders[needed] + 1 for needed in needs[service]), default=0)
    return orders


class StopOrderController:
    """The keys of its queue are namespaces."""

    def __init__(self, context: ControllerContext) -> None:
        self._client = context.client
        self._workloads = [context.informers.informer(kind) for kind in (DEPLOYMENTS, DAEMONSETS, JOBS)]
        self._pods = context.informers.informer(PODS)
        self._loop = KeyedLoop("windlass-compose-stop-order", context.clock)
        for informer in (*self._workloads, self._pods):
            self._loop.feed(informer, project_namespace, optional=True)

    async def run(self) -> None:
        """Reconcile until cancelled."""
        await self._loop.run(self.reconcile)

    async def reconcile(self, namespace: str) -> None:
        """Give each running pod the order of its service."""
        listed = (workload for informer in self._workloads for workload in informer.list(namespace))
        orders = stop_orders(list(filter(project_namespace, listed)))
        for pod in self._pods.list(namespace):
            await self._annotate(pod, orders)

    async def _annotate(self, pod: Obj, orders: Mapping[Service, int]) -> None:
        order = orders.get(service_of(pod))
        if order is None or not is_live(pod) or annotations_of(pod).get(STOP_ORDER, "0") == str(order):
            return
        metadata = pod["metadata"]
        patch = {"metadata": {"uid": metadata["uid"], "annotations": {STOP_ORDER: str(order)}}}
        with suppress(NotFoundError, ConflictError):
            await self._client.patch(PODS, metadata["name"], patch, metadata["namespace"])
