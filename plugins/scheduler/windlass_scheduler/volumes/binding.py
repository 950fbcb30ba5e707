"""Places pods on nodes that can access their volumes, and binds the volumes before the pod.

A WaitForFirstConsumer claim gets either an existing volume, which this plugin reserves with a claimRef, or the
selected-node annotation for its provisioner. `Decisions` has the choices that the API does not show yet.
"""

import asyncio
from collections.abc import Mapping, Sequence
from typing import Any

from windlass import ObjView, WindlassError
from windlass.apimachinery.meta import key_of
from windlass.apis.resources import (
    CSIDRIVERS,
    CSISTORAGECAPACITIES,
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    STORAGECLASSES,
)
from windlass.objects import annotations_of
from windlass.plugin.interfaces.arrays import Mask
from windlass.plugin.interfaces.cluster_view import NodeColumns, PodInfo
from windlass.plugin.interfaces.scheduler import (
    SKIP,
    SUCCESS,
    ClusterEvent,
    Code,
    PluginStatus,
    Rejection,
    SchedulerHandle,
)
from windlass_kinds.objects.volumes import (
    NO_PROVISIONER,
    PROVISIONER_NODE,
    SELECTED_NODE,
    claim_ref,
    fits_node,
    free_volumes,
    is_claimed_by,
    keep_for,
    requested,
    storage_class_of,
)
from windlass_scheduler.volumes.cache import (
    CAPACITY_INDEX,
    CLASS_INDEX,
    PodClaims,
    UnusableClaimError,
    VolumeCache,
    is_fully_bound,
)
from windlass_scheduler.volumes.decisions import Decision, Decisions
from windlass_scheduler.volumes.failures import ProvisioningFailures
from windlass_scheduler.volumes.matching import choose_on_node, match_on_all_nodes
from windlass_scheduler.volumes.topology import in_topologies, no_nodes, nodes_for_volume, with_capacity
from windlass_scheduler.volumes.waiting import ClaimWaits

BIND_TIMEOUT_SECONDS = 600.0  # kube-scheduler's default
MAX_CONCURRENT_WRITES = 32
NODE_CONFLICT = "node(s) had volume node affinity conflict"
NO_VOLUME = "node(s) didn't find available persistent volumes to bind"
NO_SPACE = "node(s) did not have enough free storage"
VOLUME_GONE = "node(s) unavailable due to one or more pvc(s) bound to non-existent pv(s)"


class VolumeBinding:
    """Filter: where a pod's volumes are or can be. Reserve and pre-bind: choose them, and wait until they are bound.

    Option `bind_timeout_seconds` (600): how long a pod waits for its volumes before another node is tried.
    """

    row_local = False
    stable_skip = True

    def __init__(self, options: Mapping[str, Any]) -> None:
        given = dict(options)
        self._timeout = float(given.pop("bind_timeout_seconds", BIND_TIMEOUT_SECONDS))
        if given:
            raise ValueError(f"unknown options: {', '.join(sorted(given))}")
        self._decisions = Decisions()
        self._writes = asyncio.Semaphore(MAX_CONCURRENT_WRITES)

    async def start(self, handle: SchedulerHandle) -> None:
        """See `StartPlugin`."""
        self._client = handle.client
        self._clock = handle.clock
        self._cache = VolumeCache(handle)
        self._waits = ClaimWaits(handle.clock)
        self._failures = ProvisioningFailures(handle.clock)
        await self._cache.wait_synced()
        self._stops = (
            self._cache.claims.on_event(lambda _type, old, new: self._waits.notify(key_of(new or old or {}))),
            self._cache.volumes.on_event(lambda _type, _old, new: None if new else self._failures.clear()),
        )

    def stop(self) -> None:
        """See `StopPlugin`."""
        for stop in self._stops:
            stop()

    # -- filter

    def pre_filter(self, pod: PodInfo, _nodes: NodeColumns) -> PluginStatus:
        """See `PreFilterPlugin`."""
        if not pod.requirements.claims:
            return SKIP
        try:
            self._cache.claims_of(pod)
        except UnusableClaimError as error:
            return PluginStatus(Code.UNSCHEDULABLE_AND_UNRESOLVABLE, str(error))
        return SUCCESS

    def filter(self, pod: PodInfo, nodes: NodeColumns) -> Sequence[Rejection]:
        """See `FilterPlugin`."""
        claims = self._cache.claims_of(pod)
        return [*self._affinity_conflicts(claims, nodes), *self._without_volume(claims.delayed, nodes)]

    def _affinity_conflicts(self, claims: PodClaims, nodes: NodeColumns) -> Sequence[Rejection]:
        conflicts = no_nodes(nodes)
        for claim in claims.bound:
            volume = self._cache.volumes.get("", claim["spec"]["volumeName"])
            if volume is None:
                return [Rejection(VOLUME_GONE, ~conflicts, unresolvable=True)]
            accessible = nodes_for_volume(nodes, volume)
            if accessible is not None:
                conflicts |= ~accessible
        return [Rejection(NODE_CONFLICT, conflicts, unresolvable=True)]

    def _without_volume(self, claims: Sequence[ObjView], nodes: NodeColumns) -> Sequence[Rejection]:
        if not claims:
            return ()
        no_volume = no_nodes(nodes)
        no_space = no_nodes(nodes)
        for claim, found in match_on_all_nodes(nodes, claims, self._candidates):
            provisionable, has_capacity = self._provisioning(claim, nodes)
            no_volume |= ~found & ~provisionable
            no_space |= ~found & provisionable & ~has_capacity
        return [
            Rejection(NO_VOLUME, no_volume, unresolvable=True),
            Rejection(NO_SPACE, no_space & ~no_volume, unresolvable=True),
        ]

    def _candidates(self, claim: ObjView) -> Sequence[ObjView]:
        """Return the volumes that a claim may bind to. There are none once provisioning was requested."""
        decided = self._decisions.of_claim(key_of(claim))
        if decided is not None and decided.volume_name:
            volume = self._cache.volumes.get("", decided.volume_name)
            return [volume] if volume is not None else []
        if decided is not None or self._selected_node(claim):
            return []
        volumes = self._cache.volumes.by_index(CLASS_INDEX, storage_class_of(claim))
        prebound = [volume for volume in volumes if claim_ref(volume) and is_claimed_by(volume, claim)]
        free = (volume for volume in volumes if not self._decisions.is_taken(volume["metadata"]["name"]))
        return prebound or free_volumes(claim, free)

    def _selected_node(self, claim: ObjView) -> str:
        """Return the node selected for provisioning, or '' if there is none or it was deleted."""
        if self._provisioner(claim) == NO_PROVISIONER:
            return ""
        decided = self._decisions.of_claim(key_of(claim))
        name = decided.node_name if decided is not None else annotations_of(claim).get(SELECTED_NODE, "")
        return name if name and self._cache.nodes.get("", name) is not None else ""

    def _provisioner(self, claim: ObjView) -> str:
        return str(self._cache.storage_class(claim).get("provisioner") or NO_PROVISIONER)

    def _provisioning(self, claim: ObjView, nodes: NodeColumns) -> tuple[Mask, Mask]:
        """Return the nodes for which a volume can be provisioned, and those of them with enough capacity."""
        provisioner = self._provisioner(claim)
        nowhere = no_nodes(nodes)
        if provisioner == NO_PROVISIONER:
            return nowhere, nowhere
        provisionable = in_topologies(nodes, self._cache.storage_class(claim).get("allowedTopologies") or ())
        provisioner_nodes = nodes.label_in(provisioner, (PROVISIONER_NODE,))
        if provisioner_nodes.any():  # an external provisioner serves any node
            provisionable &= provisioner_nodes
        selected = self._selected_node(claim)
        if selected:
            provisionable &= nodes.name_in((selected,))
        not_failed = ~nodes.name_in(self._failures.nodes(claim["metadata"]["uid"]))
        driver = self._cache.drivers.get("", provisioner)
        if driver is None or not driver["spec"].get("storageCapacity"):
            return provisionable, not_failed
        capacities = self._cache.capacities.by_index(CAPACITY_INDEX, storage_class_of(claim))
        return provisionable, not_failed & with_capacity(nodes, capacities, requested(claim))

    # -- reserve

    def reserve(self, pod: PodInfo, node_name: str) -> PluginStatus:
        """See `ReservePlugin`."""
        node = self._cache.nodes.get("", node_name)
        if node is None:
            return PluginStatus(Code.ERROR, f'node "{node_name}" not found')
        chosen = choose_on_node(node, self._cache.claims_of(pod).delayed, self._candidates)
        self._decisions.record(
            pod.uid,
            [
                Decision(key_of(claim), node_name, volume["metadata"]["name"] if volume else "")
                for claim, volume in chosen
            ],
        )
        return SUCCESS

    def unreserve(self, pod: PodInfo, _node_name: str) -> None:
        """See `ReservePlugin`."""
        self._decisions.release(pod.uid)

    def post_bind(self, pod: PodInfo, _node_name: str) -> None:
        """See `PostBindPlugin`. The API shows the claims as bound, so the decisions can be dropped."""
        self._decisions.release(pod.uid)

    # -- pre-bind

    async def pre_bind(self, pod: PodInfo, _node_name: str) -> PluginStatus:
        """See `PreBindPlugin`."""
        until = self._clock.monotonic() + self._timeout
        decisions = self._decisions.of_pod(pod.uid)
        try:
            versions = {decision.claim: await self._write(decision) for decision in decisions}
        except (WindlassError, OSError, TimeoutError) as error:
            return _failed(str(error))
        while True:
            waiting = []
            problem = ""
            for decision in decisions:
                is_bound, failure = self._check_claim(decision, versions[decision.claim])
                problem = problem or failure
                if not is_bound:
                    waiting.append(decision.claim)
            if problem:
                return _failed(problem)
            if not waiting:
                return SUCCESS
            if not await self._waits.wait(waiting, until):
                return _failed("context deadline exceeded")

    async def _write(self, decision: Decision) -> str:
        """Reserve the volume for the claim, or set its selected node. Return the claim's resulting version."""
        namespace, name = decision.claim.split("/")
        claim = self._cache.claims.get(namespace, name)
        if claim is None:
            raise VolumeGoneError(f'persistentvolumeclaim "{name}" not found')
        if is_fully_bound(claim):
            return ""
        async with self._writes:
            if not decision.volume_name:
                return await self._select_node(claim, decision.node_name)
            volume = self._cache.volumes.get("", decision.volume_name)
            if volume is None:
                raise VolumeGoneError(f'persistentvolume "{decision.volume_name}" not found')
            if claim_ref(volume) and not is_claimed_by(volume, claim):
                raise VolumeGoneError(f'persistentvolume "{decision.volume_name}" already bound to a different claim')
            if claim_ref(volume).get("uid") != claim["metadata"]["uid"]:
                await self._client.update(PERSISTENTVOLUMES, keep_for(volume, claim))
        return ""

    async def _select_node(self, claim: ObjView, node_name: str) -> str:
        metadata = claim["metadata"]
        if annotations_of(claim).get(SELECTED_NODE) == node_name:
            return ""
        patch = {"metadata": {"uid": metadata["uid"], "annotations": {SELECTED_NODE: node_name}}}
        written = await self._client.patch(PERSISTENTVOLUMECLAIMS, metadata["name"], patch, metadata["namespace"])
        return str(written["metadata"].get("resourceVersion", ""))

    def _check_claim(self, decision: Decision, version: str) -> tuple[bool, str]:
        """Return whether a claim is bound, or why it cannot be bound as planned."""
        namespace, name = decision.claim.split("/")
        claim = self._cache.claims.get(namespace, name)
        node = self._cache.nodes.get("", decision.node_name)
        if claim is None:
            return False, f'persistentvolumeclaim "{name}" not found'
        if node is None:
            return False, f'node "{decision.node_name}" not found'
        if is_fully_bound(claim):
            volume = self._cache.volumes.get("", claim["spec"]["volumeName"])
            if volume is not None and not fits_node(volume, node):
                return (
                    False,
                    f"pv {volume['metadata']['name']!r} node affinity doesn't match node {decision.node_name!r}",
                )
            return True, ""
        # A missing annotation means failure only once the cache has caught up with the write that set it.
        seen = not version or self._cache.claims.has_seen(version)
        if seen and not decision.volume_name and annotations_of(claim).get(SELECTED_NODE) != decision.node_name:
            self._failures.record(claim["metadata"]["uid"], decision.node_name)
            return False, f'provisioning failed for PVC "{name}"'
        return False, ""

    def waits_for(self, pod: PodInfo) -> str:
        """See `WaitingPlugin`."""
        found = (
            (self._cache.claims.get(*decision.claim.split("/")), decision)
            for decision in self._decisions.of_pod(pod.uid)
        )
        return "; ".join(
            self._missing(claim, decision) for claim, decision in found if claim and not is_fully_bound(claim)
        )

    def _missing(self, claim: ObjView, decision: Decision) -> str:
        name = claim["metadata"]["name"]
        if decision.volume_name:
            return (
                f'waiting for persistentvolumeclaim "{name}" to be bound to persistentvolume "{decision.volume_name}"'
            )
        return (
            f"waiting for {self._provisioner(claim)} to provision the volume for persistentvolumeclaim "
            f'"{name}" for node '
            f"{decision.node_name}: see the claim's events for progress"
        )

    # -- queueing hints

    def events_to_register(self) -> Sequence[ClusterEvent]:
        """See `EventsPlugin`."""
        return (
            ClusterEvent(PERSISTENTVOLUMECLAIMS, _uses_claim),
            ClusterEvent(PERSISTENTVOLUMES, self._uses_class_of),
            ClusterEvent(STORAGECLASSES, self._uses_class),
            ClusterEvent(CSISTORAGECAPACITIES, self._uses_class_of),
            ClusterEvent(CSIDRIVERS, _uses_claims),
        )

    def _classes(self, pod: PodInfo) -> set[str]:
        claims = (self._cache.claims.get(pod.namespace, name) for name in pod.requirements.claims)
        return {storage_class_of(claim) for claim in claims if claim is not None}

    def _uses_class_of(self, pod: PodInfo, _old: ObjView | None, new: ObjView | None) -> bool:
        """Return whether a volume or capacity has the class of one of the pod's claims.

        Also return True if its deletion freed capacity.
        """
        if new is None or not pod.requirements.claims:
            return bool(pod.requirements.claims)
        return (new.get("storageClassName") or storage_class_of(new)) in self._classes(pod)

    def _uses_class(self, pod: PodInfo, _old: ObjView | None, new: ObjView | None) -> bool:
        return new is not None and bool(pod.requirements.claims) and new["metadata"]["name"] in self._classes(pod)


class VolumeGoneError(WindlassError):
    """A chosen claim or volume was deleted, or is bound to another object."""


def _failed(reason: str) -> PluginStatus:
    return PluginStatus(Code.ERROR, f'running PreBind plugin "VolumeBinding": binding volumes: {reason}')


def _uses_claims(pod: PodInfo, _old: ObjView | None, _new: ObjView | None) -> bool:
    return bool(pod.requirements.claims)


def _uses_claim(pod: PodInfo, _old: ObjView | None, new: ObjView | None) -> bool:
    return (
        new is not None
        and new["metadata"]["name"] in pod.requirements.claims
        and new["metadata"]["namespace"] == pod.namespace
    )
