"""Plans a pod's next steps from its spec, its containers and their probe results. Pure.

Init containers run one after another, and each must succeed. A sidecar (an init container that always restarts) only has to
start, and keeps running. Then the regular containers start. The pod is finished when none of them will run again,
whatever its sidecars and ephemeral containers do.
"""

import hashlib
import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import lru_cache
from typing import NamedTuple

from windlass import Obj
from windlass.plugin.interfaces.runtime import ContainerState, ContainerStatus
from windlass_hostagent.pod_fields import declared_containers, log_name
from windlass_hostagent.pods.observation import LABEL_HASH, NOTHING, PodObservation, Waiting
from windlass_hostagent.pods.restart import BackOff, remaining_seconds, should_restart


@dataclass(frozen=True, slots=True)
class ContainerStart:
    """A container to create as `attempt` and start. `restart` means that an earlier attempt has exited.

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

    `finished` means that no container will start again, and the running ones must be stopped.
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


def is_sidecar(container: Obj) -> bool:
    """Return whether an init container keeps running, because its own restartPolicy is Always."""
    return container.get("restartPolicy") == "Always"


def spec_containers(pod: Obj) -> list[Obj]:
    """Return all containers of the spec: init, regular, ephemeral."""
    return [*declared_containers(pod["spec"]), *(pod["spec"].get("ephemeralContainers") or ())]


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


@lru_cache(1024)
def _digest(name: str, image: str) -> str:
    """Return the digest. It is cached because all pods of a template have the same one."""
    return hashlib.sha256(json.dumps([name, image]).encode()).hexdigest()[:16]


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
    policy: str
    start: list[ContainerStart] = field(default_factory=list)
    kill: list[ContainerKill] = field(default_factory=list)
    waiting: dict[str, Waiting] = field(default_factory=dict)
    wake: float | None = None

    def done(self, container: Obj) -> bool:
        """Return whether a regular container has exited and will not restart."""
        last = self.observed.latest(container["name"])
        if last is None or last.state is not ContainerState.EXITED or last.id in self.observed.forced:
            return False
        return not should_restart(self.policy, last.exit_code)

    def consider(self, container: Obj, policy: str) -> None:
        """Start a container if it should be running, or stop it if it must be replaced."""
        name = container["name"]
        last = self.observed.latest(name)
        if last is None:
            attempt = self.observed.next_attempt(name)
            self.start.append(ContainerStart(container, attempt, restart=attempt > 0))
        elif last.state is ContainerState.CREATED:
            self.start.append(ContainerStart(container, last.attempt, restart=False, existing_id=last.id))
        elif last.state is ContainerState.RUNNING:
            self.check_running(container, last, policy)
        elif last.id in self.observed.forced:
            self.start.append(ContainerStart(container, last.attempt + 1, restart=True))
        elif last.state is ContainerState.EXITED and should_restart(policy, last.exit_code):
            self.restart(container, last)

    def check_running(self, container: Obj, running: ContainerStatus, policy: str) -> None:
        """Stop a running container if its definition has changed or its probe has failed."""
        name, again = container["name"], ", will be restarted"
        made_as = running.labels.get(LABEL_HASH)
        health = self.observed.health_of(running)
        if made_as and made_as != definition_hash(container):
            self.kill.append(ContainerKill(running, f"Container {name} definition changed{again}", forced=True))
        elif health.failed:
            message = f"Container {name} failed {health.failed} probe" + ("" if policy == "Never" else again)
            self.kill.append(ContainerKill(running, message, health.grace_seconds))

    def restart(self, container: Obj, last: ContainerStatus) -> None:
        """Restart an exited container, or record its back-off."""
        name = container["name"]
        entry = self.back_offs.get(name)
        wait = remaining_seconds(entry, self.observed.ended_at(last), self.now)
        if wait <= 0 or entry is None:
            self.start.append(ContainerStart(container, last.attempt + 1, restart=True))
            return
        where = f"container={name} pod={log_name(self.pod)}"
        self.waiting[name] = Waiting(
            "CrashLoopBackOff", f"back-off {format_delay(entry.delay_seconds)} restarting failed {where}"
        )
        self.wake = wait if self.wake is None else min(self.wake, wait)

    def ephemeral(self, container: Obj) -> None:
        """Start an ephemeral container once; it never runs again."""
        name, target = container["name"], container.get("targetContainerName")
        last = self.observed.latest(name)
        if last is None and self.observed.attempts.get(name, -1) >= 0:
            return
        if last is not None and last.state is not ContainerState.CREATED:
            return
        aim = self.observed.latest(target) if target else None
        if target and (aim is None or aim.state is not ContainerState.RUNNING):
            self.waiting[name] = Waiting("CreateContainerConfigError", f'unable to find target container "{target}"')
            return
        existing = last.id if last else ""
        self.start.append(ContainerStart(container, 0, False, existing, aim.id if aim else ""))


def plan_pod(pod: Obj, observed: PodObservation, back_offs: Mapping[str, BackOff], now: float) -> PodPlan:
    """Decide the next steps of a pod that is not being deleted."""
    spec = pod["spec"]
    planner = _Planner(pod, observed, back_offs, now, spec.get("restartPolicy") or "Always")
    init = list(spec.get("initContainers") or ())
    apps = list(spec.get("containers") or ())
    if planner.policy != "Always" and (all(planner.done(c) for c in apps) or _init_failed(planner, init)):
        return PodPlan(finished=True, remove=superseded(observed))
    sandbox = observed.sandbox
    stale = [s.id for s in observed.sandboxes if sandbox is None or s.id != sandbox.id]
    if sandbox is None:
        attempt = max((s.attempt for s in observed.sandboxes), default=-1) + 1
        return PodPlan(needs_sandbox=True, sandbox_attempt=attempt, stale_sandboxes=stale)
    if initialized(pod, observed):
        for container in init:
            if is_sidecar(container):
                planner.consider(container, "Always")
        for container in apps:
            planner.consider(container, planner.policy)
    else:
        _next_init(planner, init)
    for container in spec.get("ephemeralContainers") or ():
        planner.ephemeral(container)
    return PodPlan(
        stale_sandboxes=stale,
        kill=tuple(planner.kill),
        start=tuple(planner.start),
        remove=superseded(observed),
        waiting=planner.waiting,
        wake_seconds=planner.wake,
    )


def _init_failed(planner: _Planner, init: list[Obj]) -> bool:
    if planner.policy != "Never":
        return False
    last = [planner.observed.latest(c["name"]) for c in init if not is_sidecar(c)]
    return any(c is not None and c.state is ContainerState.EXITED and c.exit_code != 0 for c in last)


def _next_init(planner: _Planner, init: list[Obj]) -> None:
    """Start the first init container that is not done; sidecars before it are kept running."""
    for container in init:
        last = planner.observed.latest(container["name"])
        if is_sidecar(container):
            planner.consider(container, "Always")
            if not planner.observed.started(last):
                return
            continue
        if last is not None and last.state is ContainerState.EXITED and last.exit_code == 0:
            continue
        planner.consider(container, "Never" if planner.policy == "Never" else "OnFailure")
        return


def initialized(pod: Obj, observed: PodObservation) -> bool:
    """Return whether all init containers have succeeded and all sidecars started, or a regular container has run."""
    spec = pod["spec"]
    init = spec.get("initContainers")
    if not init or any(observed.latest(c["name"]) is not None for c in spec.get("containers") or ()):
        return True
    for container in init:
        last = observed.latest(container["name"])
        if is_sidecar(container):
            if not observed.started(last):
                return False
        elif last is None or last.state is not ContainerState.EXITED or last.exit_code != 0:
            return False
    return True


def superseded(observed: PodObservation) -> list[str]:
    """Return the exited attempts to remove. The newest two of each container stay, for `kubectl logs --previous`."""
    remove: list[str] = []
    for name in {c.name for c in observed.containers}:
        remove += [c.id for c in observed.history(name)[2:] if c.state is not ContainerState.RUNNING]
    return remove


def active_seconds_left(pod: Obj, now: float, started_at: float) -> float | None:
    """Return the time left of `activeDeadlineSeconds`: 0 after the deadline, and None without one."""
    limit = pod["spec"].get("activeDeadlineSeconds")
    return None if limit is None else max(0.0, started_at + float(limit) - now)


def start_batches(starts: Sequence[ContainerStart]) -> list[list[ContainerStart]]:
    """Split starts into concurrent groups. A container does not start before an earlier one's postStart hook."""
    batches: list[list[ContainerStart]] = [[]]
    for start in starts:
        batches[-1].append(start)
        if (start.spec.get("lifecycle") or {}).get("postStart"):
            batches.append([])
    return [batch for batch in batches if batch]
