"""Binds claims and volumes to each other."""

from collections import OrderedDict
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any, TypeVarTuple

from windlass import NotFoundError, Obj
from windlass.aio import each, offload_if_costly, on_loop, spend
from windlass.apis.resources import (
    NODES,
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    PODS,
    STORAGECLASSES,
    VOLUMESNAPSHOTCONTENTS,
    VOLUMESNAPSHOTS,
)
from windlass.client import own_key, split_key
from windlass.clock import rfc3339
from windlass.controllers.keyed import KeyedController, update_existing
from windlass.objects import annotations_of, labels_of
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.expectations import Expectations
from windlass_controllers.persistentvolume.placement import awaited_sources, snapshot_key, source_of_content
from windlass_controllers.persistentvolume.plan import View, plan_claim, plan_volume
from windlass_controllers.persistentvolume.steps import Step, StepEvent, class_key, phase_of
from windlass_controllers.persistentvolume.writers import written_claims
from windlass_kinds.objects.volumes import (
    BIND_COMPLETED,
    MADE_BY_NODE,
    PROVISIONER_NODE,
    claim_ref,
    content_to_restore,
    has_class,
    is_bound,
    is_free,
    storage_class_of,
)

CLAIM = "claim:"
VOLUME = "volume:"
WAITING = "waiting:"
CLAIM_INDEX = "claim"
WAITING_INDEX = "waiting"
COPY_INDEX = "copy"
CLONE_INDEX = "awaited clone"
PROVISIONER_INDEX = "maker"
NO_CLASS_KEY = "no class"
REPORT_AGAIN_SECONDS = 900.0
MAX_REPORTED = 4096
ENQUEUE_COST = 5
CANDIDATE_COST = 10
Args = TypeVarTuple("Args")


def _claim_key(volume: Mapping[str, Any]) -> list[str]:
    reference = claim_ref(volume)
    return [f"{reference.get('namespace')}/{reference.get('name')}"] if reference else []


def _volume_index(volume: Mapping[str, Any]) -> list[str]:
    """Index volumes by the claim that they name, and unclaimed volumes by class."""
    return [f"claim/{key}" for key in _claim_key(volume)] or [class_key(volume)]


def _waiting_index(claim: Mapping[str, Any]) -> list[str]:
    """Index unbound claims by class, and claims that name a volume by that volume."""
    if BIND_COMPLETED in annotations_of(claim):
        return [f"volume/{claim['spec'].get('volumeName')}"]
    name = claim["spec"].get("volumeName")
    if name:
        return [f"volume/{name}"]
    return [class_key(claim)] if has_class(claim) else [class_key(claim), NO_CLASS_KEY]


def _provisioners(node: Mapping[str, Any]) -> list[str]:
    """Index nodes by the provisioners that run on them."""
    return [key for key, value in labels_of(node).items() if value == PROVISIONER_NODE]


def _metered[*Args, T](lookup: Callable[[*Args], T]) -> Callable[[*Args], T]:
    """Wrap a cache lookup for `offload_if_costly`: a plan that compares many volumes or nodes moves to a thread."""

    def call(*args: *Args) -> T:
        found = on_loop(lookup, *args)
        spend(len(found) * CANDIDATE_COST if isinstance(found, list) else 0)
        return found

    return call


class PersistentVolumeBinder(KeyedController):
    """A key is a claim, a volume, or all claims that wait for a volume of one class."""

    def __init__(self, context: ControllerContext) -> None:
        super().__init__("persistentvolume-binder", context)
        informers = context.informers
        self._claims = informers.informer(PERSISTENTVOLUMECLAIMS)
        self._volumes = informers.informer(PERSISTENTVOLUMES)
        self._classes = informers.informer(STORAGECLASSES)
        self._nodes = informers.informer(NODES)
        self._snapshots = informers.informer(VOLUMESNAPSHOTS)
        self._contents = informers.informer(VOLUMESNAPSHOTCONTENTS)
        self._pods = informers.informer(PODS)
        self._volumes.add_index(CLAIM_INDEX, _volume_index)
        self._claims.add_index(WAITING_INDEX, _waiting_index)
        self._claims.add_index(COPY_INDEX, lambda claim: [key for key in source_of_content(claim)[1:] if key])
        self._claims.add_index(CLONE_INDEX, partial(awaited_sources, "PersistentVolumeClaim"))
        self._contents.add_index(COPY_INDEX, lambda content: [snapshot_key(content)])
        self._nodes.add_index(PROVISIONER_INDEX, _provisioners)
        self._written = {
            PERSISTENTVOLUMECLAIMS: Expectations(self._claims, context.clock),
            PERSISTENTVOLUMES: Expectations(self._volumes, context.clock),
        }
        self._reported: OrderedDict[str, tuple[StepEvent, float]] = OrderedDict()
        self._view = View(
            volume=_metered(lambda name: self._volumes.get("", name)),
            candidates=_metered(self._candidates),
            classes=_metered(self._classes.list),
            storage_class=_metered(lambda name: self._classes.get("", name)),
            node=_metered(lambda name: self._nodes.get("", name)),
            provisioner_nodes=_metered(lambda provisioner: self._nodes.by_index(PROVISIONER_INDEX, provisioner)),
            origin=_metered(self._origin),
            snapshot_content=_metered(self._snapshot_content),
            source_writer=_metered(self._source_writer),
        )
        self._lookups.append(self._nodes)
        self.loop.feed(self._claims, self._keys_of_claim)
        self.loop.feed(self._volumes, self._keys_of_volume)
        self.loop.feed(self._classes, self._keys_of_class, optional=True)
        self.loop.feed(self._snapshots, lambda snapshot: self._keys_of_copies(*own_key(snapshot)), optional=True)
        self.loop.feed(self._contents, lambda content: self._keys_of_copies(snapshot_key(content)), optional=True)
        self.loop.feed(self._pods, self._keys_of_pod, among=self._claims.index_values(CLONE_INDEX), optional=True)

    # -- keys to enqueue

    def _keys_of_pod(self, pod: Obj) -> list[str]:
        return [key for source in written_claims(pod) for key in self._keys_of_copies(source)]

    def _keys_of_claim(self, claim: Obj) -> list[str]:
        (key,) = own_key(claim)
        named = claim["spec"].get("volumeName")
        volumes = {volume["metadata"]["name"] for volume in self._volumes.by_index(CLAIM_INDEX, f"claim/{key}")}
        if named:
            volumes.add(named)
        return [f"{CLAIM}{key}", *(f"{VOLUME}{name}" for name in volumes), *self._keys_of_copies(key)]

    def _keys_of_copies(self, source: str) -> list[str]:
        """Return the claims whose volumes start with the content of a claim or snapshot."""
        return [f"{CLAIM}{own_key(claim)[0]}" for claim in self._claims.by_index(COPY_INDEX, source)]

    def _keys_of_volume(self, volume: Obj) -> list[str]:
        keys = [f"{VOLUME}{volume['metadata']['name']}", *(f"{CLAIM}{key}" for key in _claim_key(volume))]
        waiting = self._claims.by_index(WAITING_INDEX, f"volume/{volume['metadata']['name']}")
        if is_free(volume):
            keys.append(f"{WAITING}{class_key(volume)}")
        return keys + [f"{CLAIM}{key}" for claim in waiting for key in own_key(claim)]

    def _keys_of_class(self, storage_class: Obj) -> list[str]:
        return [f"{WAITING}class/{storage_class['metadata']['name']}", f"{WAITING}{NO_CLASS_KEY}"]

    def _candidates(self, claim: Any) -> list[Obj]:
        (key,) = own_key(claim)
        return self._volumes.by_index(CLAIM_INDEX, f"claim/{key}") + self._volumes.by_index(
            CLAIM_INDEX, class_key(claim)
        )

    def _snapshot_content(self, claim: Mapping[str, Any]) -> Obj | None:
        """Return the ready content of the snapshot that currently has the name in a claim's dataSource."""
        kind, key = source_of_content(claim)
        snapshot = self._snapshots.get(*split_key(key)) if kind == "VolumeSnapshot" else None
        if snapshot is None:
            return None
        uids = (None, "", snapshot["metadata"]["uid"])  # a manually created content may have no UID
        contents = (
            content
            for content in self._contents.by_index(COPY_INDEX, key)
            if content["spec"]["volumeSnapshotRef"].get("uid") in uids
        )
        return content_to_restore(contents, (snapshot.get("status") or {}).get("boundVolumeSnapshotContentName", ""))

    def _origin(self, claim: Mapping[str, Any]) -> str | None:
        """Return the node that has a claim's data source. See `View`."""
        kind, key = source_of_content(claim)
        if kind == "VolumeSnapshot":
            ready = self._snapshot_content(claim)
            return annotations_of(ready).get(MADE_BY_NODE, "") if ready else None
        if kind != "PersistentVolumeClaim":
            return ""
        source = self._claims.get(*split_key(key))
        if source is None or not is_bound(source):
            return None
        volume = self._volumes.get("", source["spec"]["volumeName"])
        return None if volume is None else annotations_of(volume).get(MADE_BY_NODE, "")

    def _source_writer(self, claim: Mapping[str, Any]) -> str:
        """Return the name of a pod that can write to the claim that a claim clones, or ''."""
        kind, key = source_of_content(claim)
        pods = self._pods.list(claim["metadata"]["namespace"]) if kind == "PersistentVolumeClaim" else ()
        return min((str(pod["metadata"]["name"]) for pod in pods if key in written_claims(pod)), default="")

    # -- one step

    async def reconcile(self, key: str) -> float | None:
        """Take the next step for a claim or volume. The watch event of each write triggers the following step."""
        if key.startswith(WAITING):
            async for waiting in each(self._claims.by_index(WAITING_INDEX, key.removeprefix(WAITING)), ENQUEUE_COST):
                self.loop.queue.add(f"{CLAIM}{own_key(waiting)[0]}")
            return None
        if not all(written.are_met(key) for written in self._written.values()):
            return 1.0
        name = key.removeprefix(CLAIM)
        if name == key:
            return await self._reconcile_volume(key)
        claim = self._claims.get(*split_key(name))
        if claim is None:
            self._forget(key)
            return None
        if self._classes.lacks_objects and storage_class_of(claim) and not claim["spec"].get("volumeName"):
            return None  # its class may delay the binding; the class's event enqueues it again
        return await self._take(key, claim, await offload_if_costly(plan_claim, claim, self._view, self._now()))

    async def _reconcile_volume(self, key: str) -> float | None:
        volume = self._volumes.get("", key.removeprefix(VOLUME))
        if volume is None:
            self._forget(key)
            return None
        return await self._take(key, volume, plan_volume(volume, await self._claim_of(volume), self._now()))

    async def _claim_of(self, volume: Obj) -> Obj | None:
        """Return the claim that a volume names. The cache may be stale, so the API server must confirm a deletion."""
        reference = claim_ref(volume)
        if not reference.get("uid"):
            return None
        found = self._claims.get(str(reference.get("namespace")), str(reference.get("name")))
        if found is not None and found["metadata"]["uid"] == reference["uid"]:
            return found
        if phase_of(volume) in ("Released", "Failed"):
            return None
        try:
            return await self._client.get(PERSISTENTVOLUMECLAIMS, reference["name"], reference["namespace"])
        except NotFoundError:
            return None

    async def _take(self, key: str, obj: Obj, step: Step) -> float | None:
        if step.obj is not None:
            written = await update_existing(self._client, step.resource, step.obj, subresource=step.subresource)
            if written is None:
                return None  # the deletion's watch event follows
            self._written[step.resource].wrote(key, written)
        if step.other:
            self.loop.queue.add(f"{CLAIM}{step.other}")
        if step.event is None:
            self._reported.pop(key, None)
            return None
        self._record_event(key, obj, step.event)
        return REPORT_AGAIN_SECONDS

    def _record_event(self, key: str, obj: Obj, event: StepEvent) -> None:
        """Record why an object waits, when the reason changes and periodically afterwards."""
        now = self._clock.monotonic()
        before = self._reported.get(key)
        if before is not None and before[0] == event and now - before[1] < REPORT_AGAIN_SECONDS:
            return
        self._reported[key] = (event, now)
        self._reported.move_to_end(key)
        while len(self._reported) > MAX_REPORTED:
            self._reported.popitem(last=False)
        self._recorder.event(obj, event.type, event.reason, event.message)

    def _forget(self, key: str) -> None:
        self._reported.pop(key, None)
        for written in self._written.values():
            written.forget(key)

    def _now(self) -> str:
        return rfc3339(self._clock.now())
