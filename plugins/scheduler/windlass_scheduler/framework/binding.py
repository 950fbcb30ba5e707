"""The binding cycle: permit, pre_bind, bind. Pods that need no plugin in these steps are bound in batches."""

import asyncio
from collections.abc import Sequence
from typing import TYPE_CHECKING

from windlass.aio import within
from windlass.apis.resources import PODS
from windlass.backoff import doubled
from windlass.clock import Clock
from windlass.errors import ConflictError, ForbiddenError, InvalidError, NotFoundError, WindlassError
from windlass.logs import get_logger
from windlass.plugin.interfaces.cluster_view import PodInfo
from windlass.plugin.interfaces.scheduler import SUCCESS, Code, PluginStatus
from windlass_scheduler.framework.binding_writer import Assumed, BindingWriter, annotations_for
from windlass_scheduler.framework.cache.columns import NodeTable
from windlass_scheduler.framework.runtime import Framework

if TYPE_CHECKING:
    from windlass.client import Client

logger = get_logger(__name__)

PERMIT_TIMEOUT_SECONDS = 60.0
MAX_CONCURRENT_BINDS = 64
"""The maximum number of concurrent calls of `bind` plugins."""
SETTLE_ATTEMPTS = 5


class Binder:
    """Binds assumed pods. Failures of plugins, the network or the API server are returned, never raised."""

    def __init__(
        self, framework: Framework, table: NodeTable, client: Client, writer: BindingWriter, clock: Clock
    ) -> None:
        self._framework = framework
        self._table = table
        self._client = client
        self._writer = writer
        self._clock = clock
        self._writes = asyncio.Semaphore(MAX_CONCURRENT_BINDS)

    async def bind(self, pod: PodInfo, node_name: str, skipped: frozenset[str]) -> PluginStatus:
        """Run the binding cycle. Any status but SUCCESS means that the pod is not known to be bound."""
        if self._framework.has("permit", skipped):
            status = await self._permit(pod, node_name, skipped)
            if status.code is not Code.SUCCESS:
                return status
        status = await self._framework.run_async("pre_bind", pod, node_name, skipped)
        if status.code is not Code.SUCCESS:
            return status
        if self._framework.has("bind") and self._table.has_node(node_name):
            async with self._writes:
                status = await self._bind_with_plugins(pod, node_name)
            if status.code is not Code.SKIP:
                return status
        [error] = await self.post([Assumed(pod, node_name)])
        return SUCCESS if error is None else await self.settle(pod, node_name, error)

    async def _bind_with_plugins(self, pod: PodInfo, node_name: str) -> PluginStatus:
        if annotations := annotations_for(pod):  # a plugin's own Binding would lack them
            patch = {"metadata": {"uid": pod.uid, "annotations": annotations}}
            try:
                # A scheduler may write only the status, which accepts annotations too.
                await self._client.patch(PODS, pod.name, patch, pod.namespace, subresource="status")
            except (WindlassError, OSError) as error:
                return PluginStatus(Code.ERROR, f"the pod's device was not recorded: {error}")
        return await self._framework.run_async("bind", pod, node_name)

    async def post(self, pods: Sequence[Assumed]) -> list[Exception | None]:
        """Post Bindings, which is the whole cycle for `is_plain` pods.

        Return each pod's error for `settle`, or None.
        """
        gone = {node_name for _, node_name in pods if not self._table.has_node(node_name)}
        errors = iter(await self._writer.bind_all([assumed for assumed in pods if assumed.node_name not in gone]))
        return [NotFoundError(f'node "{name}" not found') if name in gone else next(errors) for _, name in pods]

    def is_plain(self, skipped: frozenset[str]) -> bool:
        """Return whether no plugin takes part in the cycle."""
        return not (self.waits(skipped) or self._framework.has("bind"))

    def waits(self, skipped: frozenset[str]) -> bool:
        """Return whether the cycle may wait for a long time without blocking other pods."""
        return self._framework.has("permit", skipped) or self._framework.has("pre_bind", skipped)

    async def _permit(self, pod: PodInfo, node_name: str, skipped: frozenset[str]) -> PluginStatus:
        try:
            permit = self._framework.run_async("permit", pod, node_name, skipped)
            return await within(self._clock, PERMIT_TIMEOUT_SECONDS, permit)
        except TimeoutError:
            return PluginStatus(Code.ERROR, f"permit took longer than {PERMIT_TIMEOUT_SECONDS:.0f} s")

    async def settle(self, pod: PodInfo, node_name: str, error: Exception) -> PluginStatus:
        """Return the final status of a pod whose Binding request failed. May take half a minute."""
        if isinstance(error, NotFoundError | ConflictError | InvalidError | ForbiddenError):
            logger.info("pod was not bound", pod=pod.key, node=node_name, problem=str(error))
            return PluginStatus(Code.ERROR, str(error))
        logger.warning("outcome of binding unknown", pod=pod.key, node=node_name, problem=repr(error))
        return await self._check_bound(pod, node_name, f"binding failed: {error}")

    async def _check_bound(self, pod: PodInfo, node_name: str, problem: str) -> PluginStatus:
        """Check whether a bind without a response succeeded.

        Freeing its capacity too early would overcommit the node.
        """
        for attempt in range(SETTLE_ATTEMPTS):
            try:
                obj = await self._client.get(PODS, pod.name, pod.namespace)
            except NotFoundError:
                break
            except Exception as error:  # noqa: BLE001 - retried, then reported with the first error
                logger.warning("pod cannot be read", pod=pod.key, problem=repr(error))
                await self._clock.sleep(doubled(1.0, times=attempt))
                continue
            bound = obj["metadata"].get("uid") == pod.uid and obj.get("spec", {}).get("nodeName") == node_name
            return SUCCESS if bound else PluginStatus(Code.ERROR, problem)
        return PluginStatus(Code.ERROR, problem)
