"""Opens the gates of Compose's workloads, removes what they replace, and raises their restart limits."""

import asyncio
from collections import defaultdict
from contextlib import suppress

from windlass import AlreadyExistsError, ConflictError, ForbiddenError, InvalidError, NotFoundError, Obj
from windlass.apis.resources import PODS
from windlass.client import KeyedLoop
from windlass.clock import Ages
from windlass.objects import labels_of
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_compose.markers import GATE_OPENED, PULLS_FOR, SERVICE_LABEL
from windlass_compose.rollouts.dependencies import Observed
from windlass_compose.rollouts.holds import HoldController
from windlass_compose.rollouts.plan import plan_gates
from windlass_compose.rollouts.pods import service_of
from windlass_compose.rollouts.stopping import RESOURCES, delete, stop_pod


def namespace_if_ours(obj: Obj) -> list[str]:
    """Return the namespace of an object that belongs to a Compose project."""
    labels = labels_of(obj)
    return [obj["metadata"]["namespace"]] if SERVICE_LABEL in labels or PULLS_FOR in labels else []


class GateController:
    """Carries out the plans of `plan_gates`. The keys of its queue are namespaces."""

    def __init__(self, context: ControllerContext) -> None:
        self._context = context
        self._informers = [context.informers.informer(resource) for resource in RESOURCES.values()]
        self._holds = HoldController(context)
        self._ages = Ages(context.clock)
        self._loop = KeyedLoop("windlass-compose-gates", context.clock)
        for informer in self._informers:
            self._loop.feed(informer, namespace_if_ours, optional=True)

    async def run(self) -> None:
        """Reconcile until cancelled."""
        async with asyncio.TaskGroup() as group:
            group.create_task(self._holds.run(), name="holds")
            await self._loop.run(self.reconcile)

    async def reconcile(self, namespace: str) -> float | None:
        """Take one step for all of a namespace's workloads."""
        observed, pulling = self._observe(namespace)
        plan = plan_gates(observed, pulling)
        rejected = []
        for pulling_pod in plan.create:
            is_created = await self._create(pulling_pod)
            if not is_created:
                rejected.append(pulling_pod["metadata"]["name"])
        if rejected:
            plan = plan_gates(observed, pulling, rejected)
        for workload, annotations in plan.annotate:
            if annotations.get(GATE_OPENED):
                await self._holds.prepare(workload)
            await self._annotate(workload, annotations)
        for obj in plan.delete:
            await delete(self._context.client, obj)
        for pod in plan.stop:
            await stop_pod(self._context.client, pod)
        return min(plan.again_seconds, default=None)

    def _observe(self, namespace: str) -> tuple[Observed, dict[str, Obj]]:
        workloads = {}
        pulling = {}
        pods = defaultdict(list)
        for informer in self._informers:
            for obj in filter(namespace_if_ours, informer.list(namespace)):
                if obj["kind"] != "Pod":
                    workloads[obj["kind"], obj["metadata"]["name"]] = obj
                elif PULLS_FOR in labels_of(obj):
                    pulling[obj["metadata"]["name"]] = obj
                else:
                    pods[service_of(obj)].append(obj)
        return Observed(workloads, pods, self._ages.of(namespace)), pulling

    async def _create(self, pod: Obj) -> bool:
        """Create a pod that pulls images. Return False if a quota or policy rejects it; the rollout then goes on."""
        try:
            with suppress(AlreadyExistsError):
                await self._context.client.create(PODS, pod)
        except (ForbiddenError, InvalidError) as error:
            owner = pod["metadata"]["ownerReferences"][0]
            metadata = {"name": owner["name"], "uid": owner["uid"], "namespace": pod["metadata"]["namespace"]}
            about = {"apiVersion": owner["apiVersion"], "kind": owner["kind"], "metadata": metadata}
            message = f"The old pod stops before the new image is pulled: {error}"
            self._context.recorder.event(about, "Warning", "ImageNotPulledInAdvance", message)
            return False
        return True

    async def _annotate(self, workload: Obj, annotations: dict[str, str | None]) -> None:
        metadata = workload["metadata"]
        # With the version, a decision about an earlier state is not applied. The newer state causes another step.
        patch = {"metadata": {"resourceVersion": metadata["resourceVersion"], "annotations": annotations}}
        with suppress(NotFoundError, ConflictError):
            await self._context.client.patch(
                RESOURCES[workload["kind"]], metadata["name"], patch, metadata["namespace"]
            )
