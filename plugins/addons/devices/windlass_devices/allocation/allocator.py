"""The scheduling of pods that have claims. It is imported and built when the first such pod appears."""

import asyncio
from collections.abc import Coroutine, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary

from windlass import Obj, ObjView, WindlassError
from windlass.apis.resources import DEVICECLASSES, PODS, RESOURCECLAIMS
from windlass.clock import rfc3339
from windlass.logs import get_logger
from windlass.objects import is_being_deleted, parse_quantity
from windlass.plugin.interfaces.cluster_view import NodeColumns, PodInfo, PodRequirements
from windlass.plugin.interfaces.scheduler import SUCCESS, Code, PluginStatus, Rejection, SchedulerHandle
from windlass_devices.allocation import rejections
from windlass_devices.allocation.demands import Requests, UnusableClaimError, read_requests
from windlass_devices.allocation.extended import ENTRY_NAME, ExtendedClaim, plan_claim
from windlass_devices.allocation.inventory import Inventory, Scan
from windlass_devices.allocation.ledger import Hold, ledger_of
from windlass_devices.allocation.pools import is_selected
from windlass_devices.allocation.results import build_allocation, occupying_results
from windlass_devices.allocation.scanner import Scanner
from windlass_devices.allocation.selection import AllocationError, LimitError
from windlass_devices.allocation.waiting import ClaimWaiter, unmet_conditions
from windlass_devices.allocation.writes import ClaimChangedError, ClaimWriter
from windlass_devices.claims import references
from windlass_devices.claims.references import MAX_CONSUMERS, POD_INDEX, allocation_of, consumers_of
from windlass_kinds.objects.pods import extended_claim_name

SEARCHING = "the search for the devices of the pod's resourceclaims continues in the background"
RELEASE_RETRY_SECONDS = 10.0
WRITE_ERRORS = (WindlassError, OSError, TimeoutError)
log = get_logger(__name__)


class PodClaim(NamedTuple):
    """A claim with its name in the pod, and its allocation according to the cache or the ledger."""

    entry_name: str
    obj: ObjView
    allocation: ObjView | None


def _delays_binding(allocation: ObjView | None) -> bool:
    return any("bindingConditions" in result for result in references.results_of(allocation))


class Allocator:
    """Implements the extension points of `DynamicResources`, which keeps `class_by_resource` up to date."""

    def __init__(
        self, handle: SchedulerHandle, loop: asyncio.AbstractEventLoop, class_by_resource: Mapping[str, str]
    ) -> None:
        self._class_by_resource = class_by_resource
        self._handle = handle
        self._loop = loop
        self._is_closed = False
        self._pods = handle.informers.informer(PODS)
        self._pods.add_index(POD_INDEX, references.index_pod)
        self._claims = handle.informers.informer(RESOURCECLAIMS)
        self._classes = handle.informers.informer(DEVICECLASSES)
        self._ledger = ledger_of(handle.client)
        self._inventory = Inventory(handle.informers, self._ledger)
        self._scanner = Scanner(self._inventory, handle, self._spawn)
        self._writer = ClaimWriter(handle.client, self._claims)
        self._waiter = ClaimWaiter(self._claims, handle.clock)
        self._holds_by_pod: dict[str, list[Hold]] = {}
        self._uncreated: dict[Hold, ExtendedClaim] = {}
        self.binding_waits: dict[str, str] = {}
        """What the bindings of pods wait for, by UID."""
        self._tasks: set[asyncio.Task[None]] = set()
        self._waiting: WeakKeyDictionary[PodRequirements, str] = WeakKeyDictionary()
        """The UIDs of the pods that have not found a node. Those whose binding failed must wait for their back-off."""
        self._stop_following = self._claims.on_event(self._on_claim)
        self._ledger.listeners.append(self._on_held_devices)
        for hold in list(self._ledger.holds.values()):  # left by the previous scheduler of this term
            self._settle(hold)

    def close(self) -> None:
        """Cancel the background work. Holds whose writes may still take effect stay in the ledger."""
        self._is_closed = True
        for pod_uid in list(self._holds_by_pod):
            self.release(pod_uid)
        for task in self._tasks:
            task.cancel()
        self._stop_following()
        self._ledger.listeners.remove(self._on_held_devices)
        self._inventory.close()

    def _spawn(self, work: Coroutine[Any, Any, None]) -> None:
        # The extension points that start background work are synchronous:
        # they get no task group, and may run in a thread.
        self._loop.call_soon_threadsafe(self._start_task, work)

    def _start_task(self, work: Coroutine[Any, Any, None]) -> None:
        if self._is_closed:
            work.close()
            return
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    def _on_claim(self, _event_type: str, old: Obj | None, new: Obj | None) -> None:
        metadata = (new or old or {})["metadata"]
        hold = self._ledger.holds.get(metadata["uid"])
        if hold:
            self._settle(hold)
        if old is None:  # a pod that only waited for its claim need not wait for its back-off too
            used = references.index_value("ResourceClaim", metadata["namespace"], metadata["name"])
            pods = self._pods.by_index(POD_INDEX, used)
            if pods:
                self._handle.activate([pod["metadata"]["uid"] for pod in pods])

    def _on_held_devices(self, allocation: ObjView | None) -> None:
        for result in occupying_results(allocation):
            if result.get("shareID", "") not in self._inventory.shares_of(references.device_key(result)):
                self._handle.activate(list(self._waiting.values()))  # no event of the API reports that it is free
                return

    def _settle(self, hold: Hold) -> None:
        self._ledger.settle(hold, self._claims.get(hold.namespace, hold.name))

    # -- a pod's claims

    def _claims_of(self, pod: PodInfo) -> list[PodClaim]:
        """Return a pod's distinct claims. Raises UnusableClaimError."""
        found: dict[str, PodClaim] = {}
        for entry in references.entries_of(pod.obj):
            name = references.claim_name_of(pod.obj, entry)
            if name is None or name in found:
                continue
            claim = self._usable_claim(pod, entry, name)
            hold = self._ledger.holds.get(claim["metadata"]["uid"])
            consumers = {consumer["uid"] for consumer in consumers_of(claim)} | (hold.pod_uids if hold else set())
            if len(consumers - {pod.uid}) >= MAX_CONSUMERS:
                raise UnusableClaimError(
                    f'resourceclaim "{name}" is in use by {MAX_CONSUMERS} pods, which is the limit'
                )
            allocation = allocation_of(claim)
            if allocation is None and hold is not None:
                allocation = hold.allocation
            found[name] = PodClaim(entry["name"], claim, allocation)
        earlier = self._earlier_extended_claim(pod)
        return [*found.values(), earlier] if earlier else list(found.values())

    def _earlier_extended_claim(self, pod: PodInfo) -> PodClaim | None:
        """Return the claim for a pod's extended resources, if a failed binding has left it allocated."""
        claim = self._claims.get(pod.namespace, extended_claim_name(pod.obj))
        if claim is None or not references.is_owned_by(claim, pod.obj):
            return None
        hold = self._ledger.holds.get(claim["metadata"]["uid"])
        allocation = allocation_of(claim) or (hold.allocation if hold else None)
        return PodClaim(ENTRY_NAME, claim, allocation) if allocation else None

    def _unclaimed_resources(self, pod: PodInfo) -> list[str]:
        """Return the extended resources for which a pod needs a new claim, on a node that has none of them."""
        if self._earlier_extended_claim(pod):
            return []
        requests = pod.requirements.requests
        return [resource for resource in requests if requests[resource] and resource in self._class_by_resource]

    def _plan_extended(self, pod: PodInfo, resources: Sequence[str]) -> ExtendedClaim:
        return plan_claim(pod.obj, {resource: self._class_by_resource[resource] for resource in resources})

    def _usable_claim(self, pod: PodInfo, entry: ObjView, name: str) -> ObjView:
        template = entry.get("resourceClaimTemplateName")
        claim = self._claims.get(pod.namespace, name)
        if claim is None and template:
            raise UnusableClaimError(
                f'waiting for resourceclaim "{entry["name"]}" to be created from ResourceClaimTemplate "{template}"'
            )
        if claim is None:
            raise UnusableClaimError(f'resourceclaim "{name or entry["name"]}" not found')
        if is_being_deleted(claim):
            raise UnusableClaimError(f'resourceclaim "{name}" is being deleted')
        if template and not references.is_owned_by(claim, pod.obj):
            raise UnusableClaimError(f'resourceclaim "{name}" was not created for this pod')
        return claim

    def _find_class(self, name: str) -> ObjView | None:
        return self._classes.get("", name)

    def _requests(self, claims: Sequence[PodClaim]) -> Requests:
        unallocated = [(claim.entry_name, claim.obj) for claim in claims if claim.allocation is None]
        return read_requests(unallocated, self._find_class)

    def _scan(self, pod: PodInfo, claims: Sequence[PodClaim], resources: Sequence[str]) -> Scan | None:
        """Return the scan for the unallocated claims and these extended resources. Raises UnusableClaimError.

        Return None if they request nothing.
        """
        if resources:
            claims = [*claims, PodClaim(ENTRY_NAME, self._plan_extended(pod, resources).obj, None)]
        requests = self._requests(claims)
        if not requests:
            return None
        scan = self._scanner.scan(pod, requests)
        if scan is None:
            raise UnusableClaimError(SEARCHING)
        return scan

    # -- the scheduling cycle

    def pre_filter(self, pod: PodInfo, nodes: NodeColumns) -> PluginStatus:
        """Check a pod's claims, and bring their scan up to date."""
        self._waiting[pod.requirements] = pod.uid
        try:
            claims = self._claims_of(pod)
            for resources in rejections.by_missing_resources(self._unclaimed_resources(pod), nodes):
                self._scan(pod, claims, resources)
        except UnusableClaimError as error:
            return PluginStatus(Code.UNSCHEDULABLE_AND_UNRESOLVABLE, str(error))
        return SUCCESS

    def filter(self, pod: PodInfo, nodes: NodeColumns) -> Sequence[Rejection]:
        """Reject the nodes that cannot use the allocated claims, or cannot satisfy the others."""
        claims = self._claims_of(pod)
        found = [
            rejections.outside_allocation(claim.entry_name, claim.allocation, nodes, self._inventory.nodes)
            for claim in claims
            if claim.allocation is not None and "nodeSelector" in claim.allocation
        ]
        for resources, rows in rejections.by_missing_resources(self._unclaimed_resources(pod), nodes).items():
            scan = self._scan(pod, claims, resources)
            if scan is not None:
                rejected = rejections.from_scan(scan, pod, nodes, self._inventory.nodes)
                found += [rejection._replace(rows=rejection.rows & rows) for rejection in rejected]
        return found

    def post_filter(self, pod: PodInfo) -> str:
        """Give up an allocation that keeps an unschedulable pod from other nodes. Return a message, or ''."""
        try:
            claims = self._claims_of(pod)
            requests = self._requests(claims)
        except UnusableClaimError:
            return ""
        if requests and self._scanner.scan(pod, requests) is None:
            return ""  # the search continues, and may still find a node for the present allocations
        for claim in self._pinning_claims(pod, claims):
            self._spawn(self._give_up(claim.obj, pod))
            return f'Releasing resourceclaim "{claim.entry_name}", so that other nodes can be tried.'
        return ""

    def _pinning_claims(self, pod: PodInfo, claims: Sequence[PodClaim]) -> Iterator[PodClaim]:
        """Yield the allocated claims that keep a pod from a node on which it could otherwise run."""
        for claim in claims:
            hold = self._ledger.holds.get(claim.obj["metadata"]["uid"])
            is_used_by_others = consumers_of(claim.obj) and not references.is_reserved_for(claim.obj, pod.uid)
            is_being_bound = hold is not None and bool(hold.pod_uids)
            if claim.allocation is None or is_used_by_others or is_being_bound:
                continue  # giving it up would take the devices from another pod
            selector = claim.allocation.get("nodeSelector")
            excluded = (node for node in self._inventory.nodes.list() if not is_selected(node, selector))
            if selector and any(rejections.is_eligible(pod, node) for node in excluded):
                yield claim

    async def _give_up(self, claim: ObjView, pod: PodInfo) -> None:
        try:
            await self._writer.give_up(claim, pod.obj)
        except WRITE_ERRORS as error:
            log.info("claim_not_released", pod=pod.key, claim=claim["metadata"]["name"], error=repr(error))
            await self._handle.clock.sleep(RELEASE_RETRY_SECONDS)
            self._handle.activate([pod.uid])

    def reserve(self, pod: PodInfo, node_name: str) -> PluginStatus:
        """Choose the devices on a node, and hold them."""
        self._waiting.pop(pod.requirements, None)
        claims = self._claims_of(pod)
        node = self._inventory.nodes.get("", node_name)
        allocatable = (node or {}).get("status", {}).get("allocatable", {})
        missing = [name for name in self._unclaimed_resources(pod) if not parse_quantity(allocatable.get(name, "0"))]
        extended = self._plan_extended(pod, missing)
        if missing:
            claims.append(PodClaim(ENTRY_NAME, extended.obj, None))
        try:
            solution = self._inventory.search_on(node).solve(self._requests(claims)) if node else None
        except AllocationError, LimitError:
            solution = None
        if solution is None:
            return PluginStatus(
                Code.ERROR, f"the devices of node {node_name} no longer satisfy the pod's resourceclaims"
            )
        holds = self._holds_by_pod.setdefault(pod.uid, [])
        holds += [self._ledger.hold(claim.obj, pod.uid, None) for claim in claims if claim.allocation is not None]
        unallocated = [claim.obj for claim in claims if claim.allocation is None]
        for index, claim in enumerate(unallocated):
            own = [(demand, devices) for demand, devices in solution if demand.claim == index]
            allocation = build_allocation(claim, own, self._find_class, node_name)
            if _delays_binding(allocation):
                allocation["allocationTimestamp"] = rfc3339(self._handle.clock.now())
            if claim is extended.obj:  # another node may lack other resources, for which it has no requests
                allocation["nodeSelector"] = {"nodeSelectorTerms": [references.only_node(node_name)]}
            holds.append(self._ledger.hold(claim, pod.uid, allocation))
        if missing:
            self._uncreated[holds[-1]] = extended
        return SUCCESS

    async def pre_bind(self, pod: PodInfo, node_name: str) -> PluginStatus:
        """Write a pod's allocations and reservations. They stay if the binding fails, for the pod's next attempt."""
        node = self._inventory.nodes.get("", node_name)
        if node is None:
            return PluginStatus(Code.ERROR, f'node "{node_name}" not found')
        try:
            await self._write_extended_claim(pod)
        except WRITE_ERRORS as error:
            return PluginStatus(Code.ERROR, f"cannot write the resourceclaim for the pod's extended resources: {error}")
        written = []
        for hold in self._holds_by_pod[pod.uid]:
            try:
                written.append(await self._writer.reserve(hold, pod.obj, node))
            except WRITE_ERRORS as error:
                return PluginStatus(Code.ERROR, f'cannot reserve resourceclaim "{hold.name}": {error}')
        self.release(pod.uid)
        return await self._wait_for_drivers(pod, [claim for claim in written if _delays_binding(allocation_of(claim))])

    async def _write_extended_claim(self, pod: PodInfo) -> None:
        holds = self._holds_by_pod[pod.uid]
        for hold in holds:
            if hold in self._uncreated:
                claim = await self._writer.create_extended(pod.obj, self._uncreated[hold])
                # The ledger takes a claim that is not cached for deleted, and would free its devices.
                await self._waiter.wait_cached(claim)
                self._ledger.identify(hold, claim)
                return
        earlier_name = extended_claim_name(pod.obj)
        if earlier_name and all(hold.name != earlier_name for hold in holds):
            await self._writer.remove_extended(pod.obj)

    async def _wait_for_drivers(self, pod: PodInfo, claims: Sequence[ObjView]) -> PluginStatus:
        """Wait for the binding conditions. A claim whose devices fail is given up, so that it is allocated again."""
        for claim in claims:
            name = claim["metadata"]["name"]
            self.binding_waits[pod.uid] = f'resourceclaim "{name}" waits for {", ".join(unmet_conditions(claim))}'
            try:
                await self._waiter.wait_ready(claim)
            except ClaimChangedError as error:
                with suppress(ClaimChangedError):  # a deleted claim has no devices to give up
                    await self._give_up(self._waiter.latest(claim), pod)
                return PluginStatus(Code.ERROR, f'cannot use resourceclaim "{name}": {error}')
            finally:
                del self.binding_waits[pod.uid]
        return SUCCESS

    def release(self, pod_uid: str) -> None:
        """End a pod's part in its holds."""
        for hold in self._holds_by_pod.pop(pod_uid, ()):
            self._uncreated.pop(hold, None)
            hold.pod_uids.discard(pod_uid)
            self._settle(hold)
