"""Maintains the status of PodDisruptionBudgets, including how many pods may be evicted."""

from collections.abc import Iterable, Mapping, Sequence

from windlass import NotFoundError, Obj, ObjView, Resource
from windlass.aio import each
from windlass.apis.resources import (
    DEPLOYMENTS,
    PODDISRUPTIONBUDGETS,
    PODS,
    REPLICASETS,
    REPLICATIONCONTROLLERS,
    STATEFULSETS,
)
from windlass.client import own_key, split_key
from windlass.controllers.batches import POD_COST, compute
from windlass.controllers.keyed import KeyedController, is_same_status
from windlass.objects import format_label_selector, get_controller_of
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.disruption.plan import failed_status, needs_scale, plan_budget
from windlass_controllers.ownership import matching_owners, own_selection, without_controller
from windlass_controllers.pods import wanted_replicas
from windlass_controllers.scales import Scales

KNOWN: Mapping[tuple[str, str], Resource] = {
    ("", "ReplicationController"): REPLICATIONCONTROLLERS,
    ("apps", "Deployment"): DEPLOYMENTS,
    ("apps", "ReplicaSet"): REPLICASETS,
    ("apps", "StatefulSet"): STATEFULSETS,
}
RECHECK_SECONDS = 60.0
UNMANAGED = (
    "Pods selected by this PodDisruptionBudget (selector: {}) were found to be unmanaged. "
    "As a result, the status of the PDB "
    "cannot be calculated correctly, which may result in undefined behavior. To account for these pods please set "
    '".spec.minAvailable" field of the PDB to an integer value.'
)


class UncountableError(Exception):
    """The expected number of pods cannot be determined."""


class DisruptionController(KeyedController):
    """A key is one PodDisruptionBudget."""

    def __init__(self, context: ControllerContext) -> None:
        super().__init__("disruption", context)
        self._budgets = context.informers.informer(PODDISRUPTIONBUDGETS)
        self._pods = context.informers.informer(PODS)
        self._owners = {known: context.informers.informer(resource) for known, resource in KNOWN.items()}
        self._scales = Scales(context.client, context.clock)
        self._budgets_of = matching_owners(self._budgets)
        self.loop.feed(self._budgets, own_key)
        self.loop.feed(self._pods, self._budgets_of, among=self._budgets)
        for informer in self._owners.values():
            self.loop.feed(informer, self._budgets_of_template, among=self._budgets, optional=True)

    def _budgets_of_template(self, owner: ObjView) -> Iterable[str]:
        template = (owner.get("spec") or {}).get("template") or {}
        labels = (template.get("metadata") or {}).get("labels")
        return self._budgets_of({"metadata": {"namespace": owner["metadata"]["namespace"], "labels": labels}})

    async def reconcile(self, key: str) -> float | None:
        """Count one budget's pods and update its status."""
        namespace, name = split_key(key)
        budget = self._budgets.get(namespace, name)
        if budget is None:
            self._ages.forget(key)
            return None
        pods = await self._pods.select_in_slices(own_selection(budget))
        try:
            scale = await self._scale(namespace, pods) if needs_scale(budget) else 0
        except UncountableError as error:
            message = f"Failed to calculate the number of expected pods: {error}"
            if await self._report(budget, failed_status(budget, str(error), self._clock.now())):
                self._recorder.event(budget, "Warning", "CalculateExpectedPodCountFailed", message)
            return RECHECK_SECONDS
        plan = await compute(plan_budget, budget, pods, scale, self._clock.now(), self._ages.of(key))
        for pod in plan.not_deleted:
            message = f"Pod was expected by PDB {key} to be deleted but it wasn't"
            self._recorder.event(pod, "Warning", "NotDeleted", message)
        if await self._report(budget, plan.status):
            await self._record_event(budget, pods)
        return plan.again_seconds

    async def _record_event(self, budget: Obj, pods: Sequence[Obj]) -> None:
        if not pods:
            self._recorder.event(budget, "Normal", "NoPods", "No matching pods found")
        elif needs_scale(budget) and len(await compute(without_controller, pods)) > 0:
            selector = format_label_selector(budget["spec"].get("selector"))
            self._recorder.event(budget, "Warning", "UnmanagedPods", UNMANAGED.format(selector))

    async def _scale(self, namespace: str, pods: Sequence[Obj]) -> int:
        """Return the total desired replicas of these pods' controllers. Raises UncountableError or ApiError."""
        found: dict[str, int] = {}
        seen: set[str] = set()
        async for pod in each(pods, POD_COST):
            reference = get_controller_of(pod)
            if reference is None or reference["uid"] in seen:
                continue
            seen.add(reference["uid"])
            uid, replicas = await self._scale_of(namespace, pod, reference)
            found[uid] = replicas
        return sum(found.values())

    async def _scale_of(self, namespace: str, pod: Obj, reference: ObjView) -> tuple[str, int]:
        """Return the UID and desired replicas of a pod's scalable controller. A Deployment replaces its ReplicaSet."""
        owner = self._known(namespace, reference)
        above = get_controller_of(owner) if owner is not None else None
        if above is not None and above["kind"] == "Deployment":
            owner = self._known(namespace, above)
        if owner is not None:
            return owner["metadata"]["uid"], wanted_replicas(owner)
        try:
            scale = await self._scales.get(reference["apiVersion"], reference["kind"], namespace, reference["name"])
        except NotFoundError as error:
            if not error.details.name:
                raise UncountableError(str(error)) from error
            scale = {}
        if (scale.get("metadata") or {}).get("uid") != reference["uid"]:
            raise UncountableError(f'found no controllers for pod "{pod["metadata"]["name"]}"')
        return reference["uid"], int(scale["spec"].get("replicas") or 0)

    def _known(self, namespace: str, reference: ObjView) -> Obj | None:
        group = reference["apiVersion"].rpartition("/")[0]
        informer = self._owners.get((group, reference["kind"]))
        owner = informer.get(namespace, reference["name"]) if informer is not None else None
        return owner if owner is not None and owner["metadata"]["uid"] == reference["uid"] else None

    async def _report(self, budget: Obj, status: Obj) -> bool:
        """Write the status if it changed, and return whether it did. A concurrent eviction causes a conflict."""
        if is_same_status(budget.get("status"), status):
            return False
        return await self._update_status(PODDISRUPTIONBUDGETS, budget, status) is not None
