"""Carries out VolumeMoves."""

from collections.abc import Iterable
from contextlib import suppress

from windlass import AlreadyExistsError, ApiError, ConflictError, NotFoundError, Obj, ObjView
from windlass.apis.resources import (
    DEPLOYMENTS,
    NODES,
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    PODS,
    STATEFULSETS,
    STORAGECLASSES,
)
from windlass.client import KeyedLoop
from windlass.clock import gaps_of
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_backups.lookups import by_name, find, items
from windlass_backups.moves.groups import Inventory
from windlass_backups.moves.model import FINALIZER, FINISHED, MovePhase, is_gated, phase_of, volumes_of
from windlass_backups.moves.plan import plan_gates, plan_move
from windlass_backups.moves.steps import Plan, View, Write, finalizers_of
from windlass_backups.names import BACKUPS, MOVES, RESTORES
from windlass_kinds.objects.volumes import claim_ref

ACTIVE = "active-moves"
RETRY_SECONDS = 2.0


def _is_active(move: ObjView) -> bool:
    return phase_of(move) not in FINISHED or FINALIZER in finalizers_of(move)


class MoveController:
    """A key is a namespace, so that two moves of one claim see each other."""

    def __init__(self, context: ControllerContext) -> None:
        self._client = context.client
        self._clock = context.clock
        self._loop = KeyedLoop("volume-move", context.clock)
        informer = context.informers.informer
        self._moves = informer(MOVES)
        self._moves.add_index(ACTIVE, lambda move: [move["metadata"]["namespace"]] if _is_active(move) else [])
        self._loop.feed(self._moves, lambda move: [move["metadata"]["namespace"]])
        self._backups = informer(BACKUPS)
        self._restores = informer(RESTORES)
        self._nodes = informer(NODES)
        self._volumes = informer(PERSISTENTVOLUMES)
        self._classes = informer(STORAGECLASSES)
        self._workloads = [informer(STATEFULSETS), informer(DEPLOYMENTS)]
        for watched in (self._backups, self._restores, informer(PERSISTENTVOLUMECLAIMS)):
            self._loop.feed(watched, lambda obj: self._if_active(obj["metadata"]), among=self._moves)
        self._loop.feed(informer(PODS), self._keys_of_pod, among=self._moves)
        self._loop.feed(self._volumes, lambda volume: self._if_active(claim_ref(volume)), among=self._moves)
        # These caches are only read. Their changes trigger no reconciliation.
        for consulted in (self._nodes, self._classes, *self._workloads):
            self._loop.feed(consulted, lambda _obj: (), among=(), optional=True)

    def _if_active(self, reference: ObjView) -> list[str]:
        namespace = reference.get("namespace", "")
        return [namespace] if self._moves.count(ACTIVE, namespace) else []

    def _keys_of_pod(self, pod: Obj) -> list[str]:
        return [pod["metadata"]["namespace"]] if is_gated(pod) else self._if_active(pod["metadata"])

    async def run(self) -> None:
        """Run until cancelled."""
        await self._loop.run(self.reconcile)

    async def reconcile(self, namespace: str) -> float | None:
        """Take one step of each move, and release the pods that wait for none."""
        moves = await items(self._client, MOVES, namespace)
        pods = await items(self._client, PODS, namespace)
        await self._write_all(plan_gates(moves, pods))
        active = [move for move in moves if _is_active(move)]
        for move in active:
            await self._step(move)
        return RETRY_SECONDS if active or any(map(is_gated, pods)) else None

    async def _step(self, move: Obj) -> None:
        view = await self._observe(move)
        try:
            await self._write_all(plan_move(view))
        except ApiError as error:
            if error.code >= 500:
                raise
            await self._write_all(_after_rejection(view, error))

    async def _observe(self, move: Obj) -> View:
        """Read the state. A cache could hide a pod that still writes, or show a claim that is already deleted."""
        client = self._client
        namespace = move["metadata"]["namespace"]
        moves = await items(client, MOVES, namespace)
        claims = by_name(await items(client, PERSISTENTVOLUMECLAIMS, namespace))
        volumes = by_name(self._volumes.list())
        for name in _volume_names(move):
            volumes.pop(name, None)
            volume = await find(client, PERSISTENTVOLUMES, name)
            if volume:
                volumes[name] = volume
        workloads = [workload for informer in self._workloads for workload in informer.list(namespace)]
        pods = await items(client, PODS, namespace)
        inventory = Inventory(
            claims, pods, workloads, volumes, by_name(self._nodes.list()), by_name(self._classes.list())
        )
        backups = by_name(self._backups.list(namespace))
        restores = by_name(self._restores.list(namespace))
        typed = {"apiVersion": MOVES.api_version, "kind": "VolumeMove", **move}
        return View(typed, moves, inventory, backups, restores, self._clock.now(), gaps_of(self._clock))

    async def _write_all(self, plan: Plan) -> None:
        with suppress(ConflictError, AlreadyExistsError):  # the next step is planned from the new state
            for write in plan:
                await self._write(write)

    async def _write(self, write: Write) -> None:
        verb, resource, obj = write
        name = obj["metadata"]["name"]
        namespace = obj["metadata"].get("namespace", "")
        if verb == "create":
            await self._client.create(resource, obj)
            return
        with suppress(NotFoundError):
            if verb == "evict":
                await self._client.evict(namespace, name, uid=obj["metadata"]["uid"])
            elif verb in ("delete", "force delete"):
                grace_seconds = 0 if verb == "force delete" else None
                await self._client.delete(
                    resource, name, namespace, uid=obj["metadata"]["uid"], grace_period_seconds=grace_seconds
                )
            else:
                await self._client.update(resource, obj, subresource="status" if verb == "update status" else "")


def _volume_names(move: Obj) -> Iterable[str]:
    return [entry[key] for entry in volumes_of(move) for key in ("oldVolume", "newVolume") if key in entry]


def _after_rejection(view: View, error: ApiError) -> Plan:
    """Wait for a PodDisruptionBudget, and in the last phase for anything. Fail after any other rejection."""
    phase = phase_of(view.move)
    message = error.message
    if error.code == 429:  # the causes name the PodDisruptionBudget
        message = " ".join([message, *(cause.message for cause in error.details.causes)])
    if phase in FINISHED:
        raise error
    if error.code == 429 or (phase == MovePhase.SWITCHING and not error.namespace_is_going):
        return view.wait("Rejected", message)
    return view.enter(MovePhase.FAILED, "Rejected", message)
