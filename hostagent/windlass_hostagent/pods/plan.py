"""Plans a pod's next steps from its spec, its containers and their probe results. Pure.

Init containers run one after another, and each must succeed. A sidecar (an init container that always restarts) only
has to start, and keeps running. Then the regular containers start. The pod is finished when none of them will run
again, whatever its sidecars and ephemeral containers do.

A new sandbox starts from the first init container again. A pod with the restart policy Never gets no second sandbox,
unless a regular container has a policy or a rule that restarts it.

The rule RestartAllContainers marks the newest attempt of every container as reset. Those that run are killed, and the
pod then starts from the first init container again, in the same sandbox.
"""

import hashlib
import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from windlass import Obj
from windlass.apimachinery.meta import is_sidecar
from windlass.caches import bounded_cache
from windlass.plugin.interfaces.runtime import ContainerState, ContainerStatus
from windlass_hostagent.pod_fields import declared_containers, log_name, restart_policy
from windlass_hostagent.pods.config.start_order import WAITING_FOR_CONTAINER, awaited_by
from windlass_hostagent.pods.observation import LABEL_HASH, LOST, NOTHING, PodObservation, Waiting, has_started
from windlass_hostagent.pods.restart import SETTLE_SECONDS, BackOff, remaining_seconds, should_restart
from windlass_kinds.core.v1.containers.restart_rules import (
    RESTART_ALL,
    action_for,
    can_restart_all,
    policy_after,
    policy_of,
)
from windlass_kinds.objects.pods import restart_limits
from windlass_kinds.rules.restart_limits import runs_once, single_runs


@dataclass(frozen=True, slots=True)
class ContainerStart:
    """A container to create as `attempt` and start. With `restart`, the start counts towards its back-off.

    `target_id` is the container whose processes an ephemeral container sees.
    """

    spec: Obj
    attempt: int
    restart: bool
    existing_id: str = ""
    target_id: str = ""


@dataclass(frozen=True, slots=True)
class ContainerKill:
    """A running container to stop. `message` is for the Event. With `forced` it restarts regardless of the policy."""

    container: ContainerStatus
    message: str
    grace_seconds: int | None = None
    forced: bool = False


class PodPlan(NamedTuple):
    """The next steps. `wake_seconds` is the time until the next sync, or None if only an event can change anything.

    `finished` means that no container will start again, and the running ones must be stopped. `stale_sandboxes` are
    removed before the new one runs. `reset` has the attempts to mark for a restart of all containers.
    """

    needs_sandbox: bool = False
    sandbox_attempt: int = 0
    stale_sandboxes: Sequence[str] = ()
    kill: Sequence[ContainerKill] = ()
    start: Sequence[ContainerStart] = ()
    remove: Sequence[str] = ()
    waiting: Mapping[str, Waiting] = NOTHING
    wake_seconds: float | None = None
    finished: bool = False
    reset: Sequence[str] = ()


def spec_containers(pod: Obj) -> list[Obj]:
    """Return all containers of the spec: init, regular, ephemeral."""
    return [*declared_containers(pod["spec"]), *(pod["spec"].get("ephemeralContainers") or ())]


def containers_mounting(pod: Obj, volume: str, *, only_writers: bool = False) -> list[str]:
    """Return the names of the containers that mount a volume, or have it as a device."""
    return [
        container["name"]
        for container in spec_containers(pod)
        if any(
            mount["name"] == volume and not (only_writers and mount.get("readOnly"))
            for field in ("volumeMounts", "volumeDevices")
            for mount in container.get(field) or ()
        )
    ]


def spec_of(pod: Obj, name: str) -> Obj:
    """Return the definition of one container, empty when the pod has none of that name."""
    for container in spec_containers(pod):
        if container["name"] == name:
            return container
    return {}


def status_entries(pod: Obj) -> list[Obj]:
    """Return the statuses of all of a pod's containers."""
    status = pod.get("status") or {}
    return [
        *(status.get("initContainerStatuses") or ()),
        *(status.get("containerStatuses") or ()),
        *(status.get("ephemeralContainerStatuses") or ()),
    ]


def definition_hash(container: Obj) -> str:
    """Return a digest of the mutable fields whose change requires a new container. That is only the image."""
    return _digest(container["name"], container["image"])


@bounded_cache(1024)
def _digest(name: str, image: str) -> str:
    """Return the digest. It is cached because all pods of a template have the same one."""
    return hashlib.sha256(json.dumps([name, image]).encode()).hexdigest()[:16]


def is_outdated(container: Obj, attempt: ContainerStatus) -> bool:
    """Return whether a container's definition has changed since an attempt was created."""
    return attempt.labels.get(LABEL_HASH) not in (None, definition_hash(container))


def has_succeeded(pod: Obj, observed: PodObservation, attempt: ContainerStatus | None) -> bool:
    """Return whether an attempt exited with 0, and not because the node stopped it in order to restart it."""
    if attempt is None or attempt.state is not ContainerState.EXITED or attempt.exit_code != 0:
        return False
    policy = policy_of(pod["spec"], spec_of(pod, attempt.name))
    is_interrupted = attempt.id in observed.interrupted and policy == "OnFailure"
    return not is_interrupted and attempt.id not in observed.forced


def format_delay(seconds: float) -> str:
    """Format a back-off as kubelet prints it: `10s`, `1m20s`, `5m0s`."""
    whole = int(seconds)
    return f"{whole}s" if whole < 60 else f"{whole // 60}m{whole % 60}s"


@dataclass(slots=True)
class _Planner:
    pod: Obj
    observed: PodObservation
    back_offs: Mapping[str, BackOff]
    now: float
    start: list[ContainerStart] = field(default_factory=list)
    kill: list[ContainerKill] = field(default_factory=list)
    waiting: dict[str, Waiting] = field(default_factory=dict)
    wake: float | None = None

    def is_done(self, last: ContainerStatus | None, policy: str) -> bool:
        """Return whether a container's last attempt has exited and will not restart."""
        if last is None or last.state is not ContainerState.EXITED or last.id in self.observed.forced:
            return False
        if self.is_spent(last):
            return True
        if action_for(spec_of(self.pod, last.name), last.exit_code):
            return False
        if last.id in self.observed.interrupted:
            return policy == "Never"
        if self.is_final(last):
            return last.id in self.observed.own_exits
        return not should_restart(policy, last.exit_code)

    def is_spent(self, last: ContainerStatus) -> bool:
        """Return whether a container that runs once was stopped or lost, or has lost its sandbox since its exit."""
        if last.name not in single_runs(self.pod) or not has_started(last):
            return False
        return not (self.is_final(last) and self.observed.is_current(last))

    def is_final(self, last: ContainerStatus) -> bool:
        """Return whether an exit is the last one under the container's restart limit, provided that it is its own."""
        limit = restart_limits(self.pod).get(last.name)
        if limit is None or last.reason == LOST or last.id in self.observed.forced | self.observed.interrupted:
            return False
        return last.exit_code == 0 or last.attempt >= limit

    def has_finished(self, container: Obj) -> bool:
        """Return whether a container lets its pod finish. One that has used up its restart limit does not."""
        last = self.observed.latest(container["name"])
        policy = policy_of(self.pod["spec"], container)
        if last is None or not self.is_done(last, policy):
            return False
        if runs_once(self.pod) and self.is_spent(last):  # another sandbox would repeat the init containers
            return True
        return not (policy == "Always" and last.exit_code)

    def consider(self, container: Obj, policy: str) -> None:
        """Start a container if it should be running, or stop it if it must be replaced."""
        for earlier in self.observed.history(container["name"])[1:]:
            if earlier.state is ContainerState.RUNNING:  # as after `docker start`
                self.kill.append(ContainerKill(earlier, f"Stopping an earlier attempt of container {earlier.name}"))
        last = self.observed.latest(container["name"])
        if last is None:
            self.start.append(ContainerStart(container, 0, restart=False))
        elif last.state is ContainerState.CREATED:
            self.start.append(ContainerStart(container, last.attempt, restart=False, existing_id=last.id))
        elif last.state is ContainerState.RUNNING:
            self.check_running(container, last, policy)
        elif last.state is ContainerState.EXITED and not self.is_done(last, policy):
            self.restart(container, last)

    def check_running(self, container: Obj, running: ContainerStatus, policy: str) -> None:
        """Stop a running container if its definition changed, its resize needs a restart, or its probe failed."""
        name = container["name"]
        again = ", will be restarted"
        health = self.observed.health_of(running)
        if is_outdated(container, running):
            self.kill.append(ContainerKill(running, f"Container {name} definition changed{again}", forced=True))
        elif running.id in self.observed.resized:
            self.kill.append(ContainerKill(running, f"Container {name} resize requires restart", forced=True))
        elif health.failed:
            message = f"Container {name} failed {health.failed} probe" + ("" if policy == "Never" else again)
            self.kill.append(ContainerKill(running, message, health.grace_seconds))

    def restart(self, container: Obj, last: ContainerStatus) -> None:
        """Restart an exited container, or record its back-off. A new image or sandbox is tried at once."""
        name = container["name"]
        if not self.observed.is_current(last):
            # A start that failed because its sandbox was stopping has been counted, so its number is used again.
            attempt = last.attempt + 1 if has_started(last) else last.attempt
            self.start.append(ContainerStart(container, attempt, restart=True))
            return
        if self.is_final(last) and not action_for(container, last.exit_code):
            # After the delay, it is known whether the exit was the container's own.
            self.wake = min(self.wake or SETTLE_SECONDS, SETTLE_SECONDS)
            return
        is_interrupted = last.id in self.observed.interrupted
        is_replaced = last.id in self.observed.forced and last.id not in self.observed.reset
        if is_replaced or is_outdated(container, last) or (is_interrupted and not last.attempt):
            self.start.append(ContainerStart(container, last.attempt + 1, restart=False))
            return
        entry = self.back_offs.get(name)
        ended_at = self.observed.ended_at(last)
        wait = remaining_seconds(entry, ended_at, self.now)
        if entry is None or wait <= 0 or (is_interrupted and ended_at - entry.updated_at >= entry.delay_seconds):
            # As in the kubelet, a container that its probe killed does not wait if it ran for longer than the delay.
            self.start.append(ContainerStart(container, last.attempt + 1, restart=True))
            return
        where = f"container={name} pod={log_name(self.pod)}"
        self.waiting[name] = Waiting(
            "CrashLoopBackOff", f"back-off {format_delay(entry.delay_seconds)} restarting failed {where}"
        )
        self.wake = wait if self.wake is None else min(self.wake, wait)

    def superseded(self) -> list[str]:
        """Return the attempts to remove. As in the kubelet, the previous one stays only until the container is done."""
        remove: list[str] = []
        for name in {c.name for c in self.observed.containers}:
            last, *earlier = self.observed.history(name)
            is_done = name not in self.waiting and all(start.spec["name"] != name for start in self.start)
            kept = 0 if is_done and last.state is ContainerState.EXITED else 1
            remove += [c.id for c in earlier[kept:] if c.state is not ContainerState.RUNNING]
        return remove

    def ephemeral(self, container: Obj) -> None:
        """Start an ephemeral container once; it never runs again."""
        name = container["name"]
        target = container.get("targetContainerName")
        last = self.observed.latest(name)
        if last is not None and last.state is not ContainerState.CREATED:
            return
        target_status = self.observed.latest(target) if target else None
        if target and (target_status is None or target_status.state is not ContainerState.RUNNING):
            self.waiting[name] = Waiting("CreateContainerConfigError", f'unable to find target container "{target}"')
            return
        existing = last.id if last else ""
        self.start.append(ContainerStart(container, 0, False, existing, target_status.id if target_status else ""))


def plan_pod(pod: Obj, observed: PodObservation, back_offs: Mapping[str, BackOff], now: float) -> PodPlan:
    """Decide the next steps of a pod that is not being deleted."""
    spec = pod["spec"]
    planner = _Planner(pod, observed, back_offs, now)
    apps = spec.get("containers") or ()
    is_lost = has_single_sandbox(pod) and observed.sandbox is None and bool(observed.containers)
    if is_lost or has_init_failed(pod, observed) or all(map(planner.has_finished, apps)):
        return PodPlan(finished=True, remove=planner.superseded())
    if observed.sandbox is None:
        return _plan_sandbox(observed)
    if resetting := _plan_reset(pod, observed):
        return resetting
    init = spec.get("initContainers") or ()
    pending = pending_init(pod, observed)
    for container in filter(is_sidecar, init[: len(init) - len(pending)]):
        planner.consider(container, "Always")
    if pending:
        is_single = has_single_sandbox(pod) and policy_of(spec, pending[0]) == "Never"
        planner.consider(pending[0], "Never" if is_single else "Always")
    for container in () if pending else apps:
        if awaited := awaited_by(pod, container["name"], observed):
            planner.waiting[container["name"]] = Waiting(WAITING_FOR_CONTAINER, awaited)
        else:
            planner.consider(container, policy_of(spec, container))
    for container in spec.get("ephemeralContainers") or ():
        planner.ephemeral(container)
    return PodPlan(
        kill=tuple(planner.kill),
        start=tuple(planner.start),
        remove=planner.superseded(),
        waiting=planner.waiting,
        wake_seconds=planner.wake,
    )


def has_single_sandbox(pod: Obj) -> bool:
    """Return whether a pod ends with its sandbox, because none of its regular containers ever restarts."""
    return restart_policy(pod) == "Never" and not any(
        container.get("restartPolicyRules") or policy_of(pod["spec"], container) != "Never"
        for container in pod["spec"].get("containers") or ()
    )


def _plan_reset(pod: Obj, observed: PodObservation) -> PodPlan | None:
    """Plan what precedes a restart of all containers, or return None if nothing does."""
    if not can_restart_all(pod["spec"]):
        return None
    running = [attempt for attempt in observed.running() if attempt.id in observed.reset]
    if running:
        return PodPlan(
            kill=[
                ContainerKill(container, f"Stopping container {container.name}", forced=True) for container in running
            ]
        )
    newest = (observed.latest(container["name"]) for container in declared_containers(pod["spec"]))
    attempts = [attempt for attempt in newest if attempt is not None]
    for attempt in attempts:
        has_exited = attempt.state is ContainerState.EXITED and attempt.id not in observed.forced
        if has_exited and action_for(spec_of(pod, attempt.name), attempt.exit_code) == RESTART_ALL:
            return PodPlan(reset=[container.id for container in attempts])
    return None


def _plan_sandbox(observed: PodObservation) -> PodPlan:
    """Plan a new sandbox, once the containers that outlived the old one have been stopped.

    An old sandbox stays while it has the last logs of a container, unless it has an attempt whose number is used again.
    """
    if running := observed.running():
        return PodPlan(kill=[ContainerKill(c, f"Stopping container {c.name}") for c in running])
    kept = {c.sandbox_id for c in observed.containers if c is observed.latest(c.name)} - observed.unusable
    return PodPlan(
        needs_sandbox=True,
        sandbox_attempt=max((s.attempt for s in observed.sandboxes), default=-1) + 1,
        stale_sandboxes=[s.id for s in observed.sandboxes if s.id not in kept],
    )


def has_init_failed(pod: Obj, observed: PodObservation) -> bool:
    """Return whether an init container has failed and will not restart."""
    for container in pod["spec"].get("initContainers") or ():
        last = observed.latest(container["name"])
        if last is None or last.state is not ContainerState.EXITED or last.id in observed.forced:
            continue
        if last.exit_code and policy_after(pod["spec"], container, last.exit_code) == "Never":
            return True
    return False


def pending_init(pod: Obj, observed: PodObservation) -> Sequence[Obj]:
    """Return the init containers that still have to succeed, or as sidecars to start, in this sandbox.

    A container that has been created here proves that those before it did.
    """

    def current(container: Obj) -> ContainerStatus | None:
        last = observed.latest(container["name"])
        if last is None or last.id in observed.reset:
            return None
        if observed.reset and last.state is ContainerState.CREATED:  # it may be from before the reset
            return None
        return last if has_single_sandbox(pod) or observed.is_current(last) else None

    init: Sequence[Obj] = pod["spec"].get("initContainers") or ()
    if not init or any(map(current, pod["spec"].get("containers") or ())):
        return ()
    for index in reversed(range(len(init))):
        if last := current(init[index]):
            has_passed = observed.started(last) if is_sidecar(init[index]) else has_succeeded(pod, observed, last)
            return init[index + 1 :] if has_passed else init[index:]
    return init


def active_seconds_left(pod: Obj, active_seconds: float) -> float | None:
    """Return the time left of `activeDeadlineSeconds`: 0 after the deadline, and None without one."""
    limit = pod["spec"].get("activeDeadlineSeconds")
    return None if limit is None else max(0.0, float(limit) - active_seconds)


def start_batches(starts: Sequence[ContainerStart]) -> list[list[ContainerStart]]:
    """Split starts into concurrent groups. A container does not start before an earlier one's postStart hook."""
    batches: list[list[ContainerStart]] = [[]]
    for start in starts:
        batches[-1].append(start)
        if (start.spec.get("lifecycle") or {}).get("postStart"):
            batches.append([])
    return [batch for batch in batches if batch]
