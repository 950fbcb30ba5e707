"""Maintains the Endpoints of every Service with a selector."""

from contextlib import suppress

from windlass.apis.resources import ENDPOINTS, NODES, PODS, SERVICES
from windlass.client import own_key, split_key
from windlass.controllers.batches import compute
from windlass.controllers.keyed import KeyedController, delete_existing
from windlass.errors import AlreadyExistsError
from windlass.objects import is_being_deleted, labels_of
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.endpoint_batching import EndpointBatching, routing_of
from windlass_controllers.endpoints.plan import MANAGED_BY, MANAGER, desired_object, is_same
from windlass_controllers.service_selection import ServiceSelection, selects_pods


class EndpointsController(KeyedController):
    """A key is a Service, whose Endpoints have the same name. A conflict requeues the key."""

    def __init__(self, context: ControllerContext) -> None:
        super().__init__("endpoints", context)
        self._services = context.informers.informer(SERVICES)
        self._pods = context.informers.informer(PODS)
        self._endpoints = context.informers.informer(ENDPOINTS)
        self._nodes = context.informers.informer(NODES)
        self._selection = ServiceSelection(self._services, self._pods, self._nodes)
        self._batching = EndpointBatching(context.clock)
        self.loop.feed(self._services, own_key)
        self.loop.feed(self._pods, self._selection.services_of, among=self._selection.selecting_services)
        self.loop.feed(self._nodes, self._selection.services_on, among=self._selection.selecting_services)
        self.loop.feed(self._endpoints, own_key)

    async def reconcile(self, key: str) -> float | None:
        """Reconcile one Service's Endpoints. Those of a Service without a selector are left unchanged."""
        namespace, name = split_key(key)
        service = self._services.get(namespace, name)
        existing = self._endpoints.get(namespace, name)
        if service is None or is_being_deleted(service):
            self._batching.forget(key)
            ours = existing is not None and labels_of(existing).get(MANAGED_BY) == MANAGER
            if ours and existing is not None:
                await delete_existing(self._client, ENDPOINTS, existing)
            return None
        if not selects_pods(service):
            self._batching.forget(key)
            return None
        pods = await self._selection.pods_of(service)
        routing = await routing_of(service, pods)
        delay = self._batching.delay_seconds(key, routing, len(pods))
        if delay and existing:
            return delay
        wanted = await compute(desired_object, service, pods, existing)
        del pods  # so that the informer frees replaced objects one by one
        if existing is None:
            with suppress(AlreadyExistsError):  # the cache lags, and their event requeues the key
                await self._client.create(ENDPOINTS, wanted, namespace)
        elif not is_same(wanted, existing):
            await self._client.update(ENDPOINTS, wanted)
        self._batching.wrote(key, routing)
        return None
