"""Manages the node's pods: starts a worker for each, adopts what an earlier agent left, and routes events."""

import asyncio
import itertools
import math
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import Any

from windlass import NetworkDriverError, Obj, RuntimeDriverError
from windlass.aio import Deadline, every, first, wait_event
from windlass.apimachinery.meta import key_of, namespaced_name
from windlass.apis.resources import NODES
from windlass.clock import housekeeping, rfc3339
from windlass.logs import get_logger
from windlass.plugin.interfaces.runtime import ContainerState, ContainerStatus, SandboxStatus
from windlass.plugin.node_workers import is_holder_pod
from windlass_hostagent.metrics import RELIST_INTERVALS, RELISTS
from windlass_hostagent.pod_fields import priority_of
from windlass_hostagent.pods.admission import (
    DEPENDS_ON_NODE,
    missing_resource_warning,
    rejection_of,
    undeclared,
    unsupported,
)
from windlass_hostagent.pods.context import AgentContext, is_newer
from windlass_hostagent.pods.extra_runtimes.adoption import LateAdoption
from windlass_hostagent.pods.features import declared_features
from windlass_hostagent.pods.observation import LABEL_NAME, LABEL_NAMESPACE, LABEL_UID
from windlass_hostagent.pods.probes.table import ProbeTable
from windlass_hostagent.pods.sandboxless.holder import HolderWorker
from windlass_hostagent.pods.sandboxless.inspector import Inspector, is_inspection
from windlass_hostagent.pods.status.announcer import Announcer
from windlass_hostagent.pods.steps.node_files import SIMULATED
from windlass_hostagent.pods.steps.own_runtime import as_monitored, default_runtime
from windlass_hostagent.pods.steps.teardown import remove_sandboxes
from windlass_hostagent.pods.steps.termination import MIN_GRACE_SECONDS, Terminator, deletion_grace, pod_grace
from windlass_hostagent.pods.termination_reason import TerminationReason
from windlass_hostagent.pods.termination_record import recorded_pod
from windlass_hostagent.pods.trial import TrialWorker
from windlass_hostagent.pods.worker import PodWorker
from windlass_hostagent.static.manifest import is_mirror, is_static
from windlass_hostagent.static.mirror import MirrorKeeper

RELIST_SECONDS = 30.0
RELISTS_PER_ROUND = 10
"""Every pod is synced at least once in this many relists."""
RECONNECT_SECONDS = 1.0
COLLECT_SECONDS = 5.0
"""How long the pods of a new agent wait for each step of the removal of orphans, which frees addresses and devices."""
TRIAL_SECONDS = 30.0
"""For the sync of a trial pod, and again for its removal."""
Snapshot = set[tuple[str, str, str]]
"""(sandbox, container or empty, state) of everything in the runtime."""
log = get_logger(__name__)


class PodManager:
    """Keeps one worker per pod uid. `on_event` is an informer handler; `run` owns every worker's task."""

    def __init__(self, context: AgentContext) -> None:
        self._context = context
        self._workers: dict[str, PodWorker] = {}
        self._finished: set[str] = set()
        self._trials: set[str] = set()
        self._by_sandbox: dict[str, str] = {}
        self._sandbox_ids: dict[str, set[str]] = defaultdict(set)
        self._sandboxes: dict[str, list[SandboxStatus]] = defaultdict(list)
        router = as_monitored(context.runtime)
        self._late = LateAdoption(context, router) if router else None
        self.probes = ProbeTable(context, self.poke)
        self.held = context.held
        self._group: asyncio.TaskGroup | None = None
        self.adopted = asyncio.Event()
        """Set once the pods that existed at the agent's start have workers."""
        self._early: dict[str, Obj] = {}
        """Pods that came before the agent could start workers, or before their own earlier worker had ended."""
        self._awaiting_node: dict[str, Obj] = {}
        """Pods that the cached Node does not match. They have no worker until the Node has been read again."""
        self._announcer = Announcer(context.clock)
        self._static: dict[str, asyncio.Task[None]] = {}
        self.mirrors: MirrorKeeper | None = None
        self.closed: Callable[[], bool] = lambda: False
        """Whether the node rejects new pods because it is shutting down."""
        self._halts_new_pods = False
        context.on_sandbox = self._note_sandbox
        context.on_static_status = self._show_static
        context.resizes.in_use = lambda: (worker.requests for worker in self._workers.values() if worker.is_active)

    def _note_sandbox(self, sandbox_id: str, uid: str) -> None:
        self._by_sandbox[sandbox_id] = uid
        self._sandbox_ids[uid].add(sandbox_id)

    def pods(self) -> list[Obj]:
        """Return the pods of this node as the workers know them, with their allocated resources."""
        return [w.pod for w in self._workers.values()]

    def status(self, namespace: str, name: str, uid: str = "") -> Obj:
        """Return the status of the newest pod with this name and, if given, this uid. It is empty if there is none."""
        named = (w for w in reversed(self._workers.values()) if namespaced_name(w.pod) == (namespace, name))
        return next((worker.status for worker in named if uid in ("", worker.pod["metadata"]["uid"])), {})

    def sandbox_ids(self, namespace: str, name: str) -> list[str] | None:
        """Return the sandboxes of the pods with this name, removed ones included.

        Return None before the workers have started.
        """
        if self._group is None:
            return None
        metas = (worker.pod["metadata"] for worker in self._workers.values())
        uids = {meta["uid"] for meta in metas if meta["name"] == name and meta["namespace"] == namespace}
        return [sandbox_id for sandbox_id, uid in self._by_sandbox.items() if uid in uids]

    def is_staying(self, sandbox_id: str) -> bool:
        """Return whether a sandbox's pod has neither terminated nor been deleted."""
        worker = self._workers.get(self._by_sandbox.get(sandbox_id, ""))
        return worker is not None and worker.is_active and not worker.pod["metadata"].get("deletionTimestamp")

    def on_event(self, event_type: str, old: Obj | None, new: Obj | None) -> None:
        """Handle an informer event without blocking.

        A pod with the same name and another uid terminates the old one.
        """
        if event_type == "DELETED" or new is None:
            last = old or new
            if last is not None and not self._is_mirror(last):
                self._forget(last)
            return
        if self._is_mirror(new):
            return
        uid = new["metadata"]["uid"]
        if old is not None and old["metadata"]["uid"] != uid:
            self._forget(old)
        is_restored = event_type == "ADDED" and uid in self._workers and self._workers[uid].is_gone
        if self._group is None or is_restored or uid in self._early:
            self._early[uid] = new
        elif uid in self._workers:
            self._workers[uid].update(new)
        elif uid not in self._finished:
            self._adopt(new)

    def remove_all(self) -> None:
        """Terminate the API's pods as if they were deleted, each within its grace period. Static pods keep running."""
        for pod in self.pods():
            if not is_static(pod):
                self._workers[pod["metadata"]["uid"]].gone(deletion_grace(pod))

    def _is_mirror(self, pod: Obj) -> bool:
        """Return whether a pod is a mirror pod, and if so pass it to the mirror keeper."""
        if not is_mirror(pod):
            return False
        if self.mirrors is not None:
            self.mirrors.seen(pod)
        return True

    def add_static(self, pod: Obj) -> None:
        """Run a static pod, after an earlier pod of that name has terminated."""
        if self._group is None:
            self._early[pod["metadata"]["uid"]] = pod
        else:
            self._adopt(pod)

    def remove_static(self, pod: Obj) -> None:
        """Terminate a static pod within its grace period."""
        uid = pod["metadata"]["uid"]
        self._early.pop(uid, None)
        if self.mirrors is not None:
            self.mirrors.forget(pod)
        if uid in self._workers:
            now = rfc3339(self._context.clock.now())
            self._workers[uid].update({**pod, "metadata": {**pod["metadata"], "deletionTimestamp": now}})

    def _show_static(self, pod: Obj) -> None:
        if self.mirrors is not None and not pod["metadata"].get("deletionTimestamp"):
            self.mirrors.note(pod)

    def _forget(self, last: Obj) -> None:
        """Stop a pod that has left the API.

        A watch reports a forced deletion, with a new version. If a list merely lacks the pod, as after a restore,
        nobody has asked to cut its grace period short.
        """
        uid = last["metadata"]["uid"]
        self._finished.discard(uid)
        self._early.pop(uid, None)
        self._awaiting_node.pop(uid, None)
        worker = self._workers.get(uid)
        if worker is None:
            return
        if worker.has_containers and is_newer(worker.pod, last):
            assert self._group is not None
            worker.gone(deletion_grace(last))
            self._note_orphan(last, self._group.create_task(worker.ended.wait()))
        else:
            worker.gone()

    def _note_orphan(self, pod: Obj, stop: asyncio.Task[Any]) -> None:
        self._context.orphans[stop] = pod["metadata"]["namespace"]
        stop.add_done_callback(self._context.orphans.pop)

    def _adopt(self, pod: Obj, *, node_is_fresh: bool = False) -> None:
        """Start a worker, which takes over the pod's existing sandboxes."""
        assert self._group is not None
        uid = pod["metadata"]["uid"]
        sandboxes = self._sandboxes.pop(uid, [])
        rejection = self._rejection(pod) if not sandboxes else None
        if rejection is not None and rejection.reason in DEPENDS_ON_NODE and not node_is_fresh and not is_static(pod):
            if uid not in self._awaiting_node:
                self._group.create_task(self._adopt_with_fresh_node(uid), name=f"admit-{uid}")
            self._awaiting_node[uid] = pod
            return
        self._awaiting_node.pop(uid, None)
        for sandbox in sandboxes:
            self._note_sandbox(sandbox.id, uid)
        worker_class = HolderWorker if is_holder_pod(pod) else Inspector if is_inspection(pod) else PodWorker
        worker = worker_class(self._context, pod, self.probes, self._announcer, sandboxes)
        if rejection is not None:
            worker.fail(replace(rejection, is_rejection=True))
        elif warning := missing_resource_warning(pod, self._context.allocatable, self._context.node):
            self._context.event(pod, "Warning", "ResourceNotAllocated", warning)
        if self._halts_new_pods and worker.has_containers and not sandboxes:
            worker.halt(math.inf)
        self._workers[uid] = worker
        name = key_of(pod)
        earlier = self._static.get(name)
        task = self._group.create_task(self._work(uid, worker, earlier), name=f"pod-{uid}")
        if is_static(pod):
            self._static[name] = task
            self._show_static(pod)

    async def _adopt_with_fresh_node(self, uid: str) -> None:
        """Read the Node before rejecting a pod.

        The scheduler may have seen a change that this agent has not seen yet.
        """
        context = self._context
        while uid in self._awaiting_node:
            try:
                context.note_node(await context.client.get(NODES, context.node_name))
            except Exception as error:  # noqa: BLE001 - a rejection is final, so the pod waits instead
                log.warning("pod_admission_delayed", pod_uid=uid, error=repr(error))
                await context.clock.sleep(RECONNECT_SECONDS)
            else:
                if uid in self._awaiting_node:
                    self._adopt(self._awaiting_node[uid], node_is_fresh=True)

    def _rejection(self, pod: Obj) -> TerminationReason | None:
        """Return why this node rejects a pod; None if it is admitted or has already started."""
        if (pod.get("status") or {}).get("phase", "Pending") != "Pending" or pod["metadata"].get("deletionTimestamp"):
            return None
        if self.closed():
            return TerminationReason("NodeShutdown", "Pod was rejected as the node is shutting down.")
        never = unsupported(pod, self._context.options, self._context.features.of())
        declared = declared_features(self._context.runtime, is_simulated=self._context.runtime_name == SIMULATED)
        never = never or undeclared(pod, declared)
        allocatable = self._context.allocatable
        if awaited := self._context.devices.awaited():  # a device plugin needs a moment to notice a new agent
            allocatable = {name: amount for name, amount in allocatable.items() if name not in awaited}
        return never or rejection_of(pod, self._workers.values(), allocatable, self._context.node)

    async def _work(self, uid: str, worker: PodWorker, earlier: asyncio.Task[None] | None) -> None:
        if earlier is not None:
            await asyncio.wait([earlier])
        if self._late is not None:
            for sandbox in await self._late.wait(worker.pod):
                self._note_sandbox(sandbox.id, uid)
                worker.add_sandbox(sandbox)
        await worker.run()
        if self._context.policies is not None:
            self._context.policies.release(worker.pod)
        del self._workers[uid]
        if is_static(worker.pod):
            name = key_of(worker.pod)
            if self._static.get(name) is asyncio.current_task():
                del self._static[name]
        elif not worker.is_gone:  # else its last event has come already
            self._finished.add(uid)
        for sandbox_id in self._sandbox_ids.pop(uid, ()):
            self._by_sandbox.pop(sandbox_id, None)
        if uid in self._early:
            self._adopt(self._early.pop(uid))

    async def try_pod(self) -> str:
        """Sync and remove a trial pod. Return what did not work, or ''."""
        clock = self._context.clock
        await wait_event(self.adopted, clock, TRIAL_SECONDS)
        if self._group is None:
            return "the agent has not adopted the node's pods"
        worker = TrialWorker(self._context, self.probes, self._announcer)
        removed = asyncio.Event()
        self._group.create_task(self._work_on_trial(worker, removed), name="trial")
        try:
            await wait_event(worker.synced, clock, TRIAL_SECONDS)
            if not worker.synced.is_set():
                return worker.problem
        finally:
            worker.gone()
        await wait_event(removed, clock, TRIAL_SECONDS)
        return "" if removed.is_set() else worker.problem

    async def _work_on_trial(self, worker: TrialWorker, removed: asyncio.Event) -> None:
        uid = worker.pod["metadata"]["uid"]
        self._trials.add(uid)
        await worker.run()
        if self._context.policies is not None:
            self._context.policies.release(worker.pod)
        self._trials.remove(uid)
        removed.set()

    async def run(self, wait_synced: Callable[[], Any]) -> None:
        """Adopt, clean up orphans, then serve until cancelled. `wait_synced` returns when all pods are known."""
        context = self._context
        await first(self._serve(wait_synced), context.starts.run(), context.removals.run(), context.status_writes.run())

    async def _serve(self, wait_synced: Callable[[], Any]) -> None:
        await self._list_sandboxes()
        await first(self._find_strays(), self._context.clock.sleep(COLLECT_SECONDS))
        await wait_synced()
        known = dict(self._early)  # no worker may start during the collection, so events still go to `_early`
        clock = self._context.clock
        async with asyncio.TaskGroup() as group:
            orphans = group.create_task(self._collect_sandboxes(known))
            await first(asyncio.wait([orphans]), clock.sleep(COLLECT_SECONDS))
            await first(every(self._collect_addresses(), self._collect_files(known)), clock.sleep(COLLECT_SECONDS))
            self._group = group
            early = self._early
            self._early = {}
            if self._late is not None:
                self._late.hold(pod for uid, pod in (known | early).items() if uid not in self._sandboxes)
                group.create_task(self._late.run(self._note_late_sandbox))
            for uid, pod in known.items():
                if uid not in early and not is_static(pod):  # deleted meanwhile; the relist removes a static one
                    self._adopt(pod)
                    self._forget(pod)
            for pod in sorted(early.values(), key=self._adoption_order):
                self._adopt(pod)
            self.adopted.set()
            group.create_task(self.probes.run())
            group.create_task(self._follow_events())
            group.create_task(self._announcer.run())
            group.create_task(self._announcer.run_queued())
            group.create_task(self._relist())
            group.create_task(self._collect(orphans))

    def _note_late_sandbox(self, sandbox: SandboxStatus) -> None:
        """Have a deleted pod's sandbox removed. A running worker has created its own."""
        uid = sandbox.labels.get(LABEL_UID, "")
        if uid not in self._workers:
            self._sandboxes[uid].append(sandbox)

    @property
    def _may_lack_sandboxes(self) -> bool:
        """Whether an unlisted runtime may have containers that still use a deleted pod's address and files."""
        return self._late is not None and bool(self._late.unlisted)

    def _adoption_order(self, pod: Obj) -> tuple[bool, int]:
        """Put the pods that were admitted before first, so that a new pod cannot take their resources."""
        is_pending = (pod.get("status") or {}).get("phase", "Pending") == "Pending"
        is_new = is_pending and not is_static(pod) and pod["metadata"]["uid"] not in self._sandboxes
        return is_new, -priority_of(pod)

    async def _list_sandboxes(self) -> None:
        """Find the runtime's features and the sandboxes that an earlier agent left.

        Retry until the runtime responds.

        Each worker lists its own containers, so a container that cannot be inspected delays only its pod.
        """
        while True:
            try:
                await self._context.features.refresh(self._context.runtime)
                listing = self._late.list_at_start if self._late else self._context.runtime.list_pod_sandboxes
                for sandbox in await listing():
                    self._sandboxes[sandbox.labels.get(LABEL_UID, "")].append(sandbox)
            except RuntimeDriverError as error:
                log.warning("runtime_list_failed", error=str(error))
                self._sandboxes.clear()
                await self._context.clock.sleep(RECONNECT_SECONDS)
            else:
                return

    async def _find_strays(self) -> None:
        """Add a stopped sandbox for containers whose own was removed while no agent ran.

        This gets them cleaned up.
        """
        known = {sandbox.id for found in self._sandboxes.values() for sandbox in found}
        runtime = self._context.runtime
        if self._may_lack_sandboxes:
            runtime = default_runtime(runtime)  # all containers of the unlisted one would look like strays
        try:
            strays = {c.sandbox_id: c for c in await runtime.list_containers() if c.sandbox_id not in known}
        except RuntimeDriverError as error:
            log.warning("runtime_list_failed", error=str(error))
            return
        for sandbox_id, container in strays.items():
            if sandbox_id:
                uid = container.labels.get(LABEL_UID)
                if uid:
                    self._sandboxes[uid].append(
                        SandboxStatus(sandbox_id, ready=False, created_at=0.0, labels=container.labels)
                    )

    async def _collect(self, orphans: asyncio.Task[None]) -> None:
        """Remove what deleted pods left. `orphans` is the first removal of sandboxes, which may take long or hang."""
        clock = housekeeping(self._context.clock)
        while not orphans.done():
            await self._collect_files({})
            await first(asyncio.wait([orphans]), clock.sleep(RELIST_SECONDS))
        while True:
            await every(self._collect_sandboxes({}), self._collect_files({}))
            await clock.sleep(RELIST_SECONDS)

    async def _collect_sandboxes(self, early: Mapping[str, Obj]) -> None:
        """Remove the sandboxes of deleted pods concurrently."""
        await every(*(self._collect_pod(uid) for uid in self._sandboxes if uid not in early))

    async def _collect_pod(self, uid: str) -> None:
        """Remove one pod's sandboxes. After a failure they stay recorded, and keep their addresses and files."""
        # The running one is first, because the removal of any of them removes the pod's cgroup.
        for sandbox in sorted(self._sandboxes.get(uid, ()), key=lambda sandbox: not sandbox.ready):
            try:
                await self._remove_orphan(uid, sandbox)
            except (RuntimeDriverError, NetworkDriverError) as error:
                log.warning("orphan_sandbox_kept", sandbox=sandbox.id, pod_uid=uid, error=str(error))
                return
            log.info("orphan_sandbox_removed", sandbox=sandbox.id, pod_uid=uid)
        self._sandboxes.pop(uid, None)

    async def _remove_orphan(self, uid: str, sandbox: SandboxStatus) -> None:
        context = self._context
        labels = sandbox.labels
        containers = await context.runtime.list_containers(sandbox.id)
        if running := [container for container in containers if container.state is ContainerState.RUNNING]:
            await self._stop_orphan(recorded_pod(context.data_dir, uid, running[0]), running)
        pod = {"metadata": {"name": labels.get(LABEL_NAME), "namespace": labels.get(LABEL_NAMESPACE), "uid": uid}}
        async with context.removals.holding({**pod, "spec": {}}):
            await remove_sandboxes(context, [sandbox], pod)
        context.listeners.observe(pod, containers)
        context.listeners.observe(pod, ())

    async def _stop_orphan(self, pod: Obj, running: Sequence[ContainerStatus]) -> None:
        deadline = Deadline(self._context.clock, max(pod_grace(pod), MIN_GRACE_SECONDS))
        ip = pod["status"]["podIP"]
        stop = asyncio.create_task(Terminator(self._context).stop_all(pod, running, deadline, ip=ip))
        self._note_orphan(pod, stop)
        await stop

    async def _collect_addresses(self) -> None:
        """Free every address without a sandbox."""
        if self._context.network is None or self._may_lack_sandboxes:
            return
        try:
            await self._context.network.gc([sandbox.id for found in self._sandboxes.values() for sandbox in found])
        except NetworkDriverError as error:
            log.warning("network_gc_failed", error=str(error))

    async def _collect_files(self, early: Mapping[str, Obj]) -> None:
        """Release the devices, volumes and log files of deleted pods, unless their containers could not be removed."""
        if self._may_lack_sandboxes:
            return

        def is_kept(uid: str) -> bool:
            return uid in early or uid in self._workers or uid in self._trials or bool(self._sandboxes.get(uid))

        self._context.devices.collect(is_kept)
        self._context.log_files.collect(is_kept)
        if self._context.volumes is not None:
            await self._context.volumes.collect(is_kept)
            await self._context.image_copies.collect()

    async def _follow_events(self) -> None:
        """Wake workers on runtime events, and all workers after a lost connection."""
        while True:
            try:
                async for event in self._context.runtime.events():
                    self.poke(self._by_sandbox.get(event.sandbox_id, ""))
            except (RuntimeDriverError, OSError) as error:
                log.warning("runtime_events_lost", error=str(error))
            await self._context.clock.sleep(RECONNECT_SECONDS)
            self._poke_all()

    async def _relist(self) -> None:
        """Wake the workers of changed sandboxes, in case events were lost, and some of the other workers in turn."""
        before: Snapshot = set()
        clock = self._context.clock
        began = clock.monotonic()
        for turn in itertools.count():
            await housekeeping(clock).sleep(RELIST_SECONDS)
            RELIST_INTERVALS.observe(clock.monotonic() - began)
            began = clock.monotonic()
            try:
                with RELISTS.time():
                    now = await self._snapshot()
            except RuntimeDriverError as error:
                log.warning("runtime_relist_failed", error=str(error))
                continue
            for sandbox_id in {sandbox for sandbox, _, _ in before.symmetric_difference(now)}:
                self.poke(self._by_sandbox.get(sandbox_id, ""))
            before = now
            for uid in list(self._workers)[turn % RELISTS_PER_ROUND :: RELISTS_PER_ROUND]:
                self.poke(uid)

    async def _snapshot(self) -> Snapshot:
        """Return the state of every sandbox and container."""
        runtime = self._context.runtime
        sandboxes = {(s.id, "", str(s.ready)) for s in await runtime.list_pod_sandboxes()}
        return sandboxes | {(c.sandbox_id, c.id, c.state.value) for c in await runtime.list_containers()}

    def poke(self, uid: str) -> None:
        """Wake the worker of a pod, if it has one."""
        if uid in self._workers:
            self._workers[uid].poke()

    def fail(self, uid: str, cause: TerminationReason) -> bool:
        """Terminate a pod and report it as Failed. Return False if it is not on this node."""
        worker = self._workers.get(uid)
        if worker is not None:
            worker.fail(cause)
        return worker is not None

    async def terminate(self, uid: str, cause: TerminationReason) -> None:
        """Terminate a pod as `fail` does, and wait until its containers have exited."""
        worker = self._workers.get(uid)
        if worker is not None:
            worker.fail(cause)
            await worker.ended.wait()

    def halt_new_pods(self) -> None:
        """Let the pods that arrive from now on wait for `resume`."""
        self._halts_new_pods = True

    async def halt(self, uid: str, longest_seconds: float) -> list[str]:
        """Stop a pod's containers until `resume`, and wait for their exit. Return what they could not finish."""
        worker = self._workers.get(uid)
        if worker is None or not worker.has_containers:
            return []
        halt = worker.halt(longest_seconds)
        await halt.is_done.wait()
        return halt.warnings

    def resume(self) -> None:
        """Start the halted pods again."""
        self._halts_new_pods = False
        for worker in self._workers.values():
            worker.resume()

    def _poke_all(self) -> None:
        for worker in self._workers.values():
            worker.poke()
