"""Maintains the EndpointSlices of every Service with a selector.

A deleted Node's pods leave them at once, even with `publishNotReadyAddresses`.
"""

from collections.abc import Callable, Mapping

from windlass import Obj, ObjView
from windlass.aio import each
from windlass.apis.resources import ENDPOINTSLICES, NODES, PODS, SERVICES
from windlass.client import own_key, split_key
from windlass.controllers.batches import compute
from windlass.controllers.keyed import KeyedController
from windlass.objects import is_being_deleted, labels_of
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.endpoint_batching import EndpointBatching, routing_of
from windlass_controllers.endpointslice.desired import desired_endpoints, families_of, trigger_time, with_trigger_time
from windlass_controllers.endpointslice.hints import add_hints, is_automatic, weight_of, zone_of
from windlass_controllers.endpointslice.plan import (
    MANAGED_BY,
    MANAGER,
    SERVICE_NAME,
    SlicePlan,
    identity,
    plan_slices,
    service_owner,
)
from windlass_controllers.endpointslice.writer import SliceWriter
from windlass_controllers.service_selection import ServiceSelection, selects_pods

SERVICE_INDEX = "service"
AUTOMATIC = "topology-mode-auto"
ZONE_COST = 4
"""The cost of looking up a pod's zone, for `slices`."""


def slices_of(manager: str) -> Callable[[ObjView], list[str]]:
    """Return a function that indexes one controller's slices by the key of their Service."""

    def index(obj: ObjView) -> list[str]:
        labels = labels_of(obj)
        ours = labels.get(MANAGED_BY) == manager and SERVICE_NAME in labels
        return [f"{obj['metadata']['namespace']}/{labels[SERVICE_NAME]}"] if ours else []

    return index


class EndpointSliceController(KeyedController):
    """A key is one Service. It is planned only when the cache shows all earlier writes."""

    def __init__(self, context: ControllerContext) -> None:
        super().__init__("endpointslice", context)
        informers = context.informers
        self._services = informers.informer(SERVICES)
        self._pods = informers.informer(PODS)
        self._nodes = informers.informer(NODES)
        self._slices = informers.informer(ENDPOINTSLICES)
        self._slices.add_index(SERVICE_INDEX, slices_of(MANAGER))
        self._services.add_index(AUTOMATIC, lambda service: [AUTOMATIC] if is_automatic(service) else [])
        self._selection = ServiceSelection(self._services, self._pods, self._nodes)
        self._writer = SliceWriter(context.client, self._slices, context.clock)
        self._batching = EndpointBatching(context.clock)
        self.loop.feed(self._services, own_key)
        self.loop.feed(self._pods, self._selection.services_of, among=self._selection.selecting_services)
        self.loop.feed(self._nodes, self._selection.services_on, among=self._selection.selecting_services)
        self.loop.feed(self._slices, slices_of(MANAGER))

    async def run(self) -> None:
        """Reconcile until cancelled."""
        stop = self._nodes.on_event(self._on_node)
        try:
            await super().run()
        finally:
            stop()

    def _on_node(self, _event_type: str, old: Obj | None, new: Obj | None) -> None:
        """Enqueue the Services whose endpoints have another zone now, or whose hints depend on the zones' sizes."""
        keys = self._selection.services_with_pods_on(new) if old and new and zone_of(old) != zone_of(new) else []
        automatic = self._services.by_index(AUTOMATIC, AUTOMATIC)
        if automatic and (old and weight_of(old)) != (new and weight_of(new)):
            keys += [key for service in automatic for key in own_key(service)]
        for key in keys:
            self.loop.queue.add(key)

    async def reconcile(self, key: str) -> float | None:
        """Reconcile one Service's slices."""
        namespace, name = split_key(key)
        service = self._services.get(namespace, name)
        if service is None or is_being_deleted(service):
            self._batching.forget(key)
            self._writer.expected.forget(key)
            return None
        if not self._writer.expected.are_met(key):
            return 1.0
        existing = [s for s in self._slices.by_index(SERVICE_INDEX, key) if not is_being_deleted(s)]
        if not selects_pods(service):
            self._batching.forget(key)
            await self._writer.write(key, namespace, SlicePlan(delete=existing))
            return None
        pods = await self._selection.pods_of(service)
        routing = await routing_of(service, pods)
        delay = self._batching.delay_seconds(key, routing, len(pods))
        if delay and existing:
            return delay
        zones: dict[str, str] = {}
        async for pod in each(pods, ZONE_COST):
            node = self._nodes.get("", pod["spec"].get("nodeName") or "")
            if node:
                zones[node["metadata"]["name"]] = zone_of(node)
        nodes = self._nodes.list() if is_automatic(service) else []
        plan, why_no_hints = await compute(_plan, service, pods, zones, nodes, existing)
        del pods, nodes, existing  # so that the informers free replaced objects one by one
        if why_no_hints:
            self._recorder.event(service, "Warning", "TopologyAwareHintsDisabled", why_no_hints)
        await self._writer.write(key, namespace, plan)
        self._batching.wrote(key, routing)
        return None


def _plan(
    service: Obj, pods: list[Obj], zones: Mapping[str, str], nodes: list[Obj], existing: list[Obj]
) -> tuple[SlicePlan, str]:
    """Return the writes, and why the topology mode Auto sets no hints."""
    desired = desired_endpoints(service, pods, zones)
    why_no_hints = add_hints(service, desired, nodes)
    plan = plan_slices(service_owner(service), desired, existing, families_of(service))
    if written := (*plan.create, *plan.update):
        endpoints = (endpoint for endpoint_slice in existing for endpoint in endpoint_slice.get("endpoints") or ())
        listed = {identity(endpoint): bool((endpoint.get("conditions") or {}).get("serving")) for endpoint in endpoints}
        time = trigger_time(service, pods, listed if existing else None)
        for endpoint_slice in written:
            endpoint_slice["metadata"] = with_trigger_time(endpoint_slice["metadata"], time)
    return plan, why_no_hints
