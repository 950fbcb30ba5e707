"""Builds a PodStatus from an observation. Pure: the same input gives the same bytes."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial

from windlass import Obj
from windlass.apimachinery.meta import annotations_of, is_being_deleted, is_sidecar, is_terminal
from windlass_hostagent.pod_fields import declared_containers, is_loopback_only, restart_policy
from windlass_hostagent.pods.observation import NodeFacts, PodObservation, Waiting
from windlass_hostagent.pods.plan import has_init_failed, has_succeeded, pending_init
from windlass_hostagent.pods.status import conditions
from windlass_hostagent.pods.status.containers import (
    RESTARTING_ALL,
    build_container_status,
    has_run,
    lost_state,
    sorted_by_name,
)
from windlass_hostagent.pods.status.resources import pod_resource_status
from windlass_hostagent.pods.termination_reason import DEADLINE_EXCEEDED, TerminationReason
from windlass_kinds.core.v1.containers.restart_rules import can_restart_all, has_own_policies, policy_of
from windlass_kinds.core.v1.pods.qos import pod_qos_class
from windlass_kinds.core.v1.volumes.unsent_writes import POD_CONDITION, WRITES_SET_ASIDE
from windlass_kinds.objects.pods import COMPLETED, has_completed, restart_limits
from windlass_kinds.rules.restart_limits import runs_once, single_runs

QUEUED = "waiting for its turn to start: the node is starting other pods"
"""Only a message, because clients take an unknown reason for an error."""
READINESS_GATE = "windlass.dev/readiness-gate"
"""One more readiness gate. Unlike the field, it does not block the pod on a cluster that lacks its controller."""


@dataclass(frozen=True, slots=True)
class PodTermination:
    """All containers have stopped, and none will start. `cause` is why the node terminated the pod, if it did."""

    cause: TerminationReason | None = None


def build_status(
    pod: Obj, observed: PodObservation, node: NodeFacts, now: str, *, began: str, ending: PodTermination | None = None
) -> Obj:
    """Build the complete status of a pod with its allocated resources. `began` is the start time for its first status.

    The phase is terminal if and only if there is an `ending`, because controllers then replace the pod.
    """
    spec = pod["spec"]
    before = pod.get("status") or {}
    cause = ending.cause if ending else None
    status: Obj = {"startTime": before.get("startTime") or began, "qosClass": pod_qos_class(pod)}
    generation = {"observedGeneration": observed.generation} if observed.generation else {}
    status |= generation
    if cause and cause.is_rejection:
        if before.get("conditions"):
            status["conditions"] = [
                condition for condition in before["conditions"] if condition["type"] not in conditions.OWNED
            ]
        return {**status, "phase": "Failed", "reason": cause.reason, "message": cause.message}
    observed = _with_reset_waiting(observed) if observed.reset and not ending else observed
    init, apps, ephemeral = _container_statuses(pod, observed, node)
    phase = _phase(pod, observed, apps, ending)
    if cause and phase != "Succeeded":
        status.update(reason=cause.reason, message=cause.message)
    elif phase == "Succeeded" and restart_limits(pod) and not (cause or _was_stopped(pod, observed)):
        status["reason"] = COMPLETED
    incomplete = _incomplete(pod, observed, init, apps)
    is_networked = ending is None and observed.sandbox is not None and (bool(observed.ips) or is_loopback_only(pod))
    built = [
        *(() if ending else observed.resize_conditions),
        *(dict(condition) for condition in (cause.conditions if cause else ())),
        conditions.condition("PodReadyToStartContainers", is_networked),
        conditions.initialized_condition(phase, incomplete),
        *_readiness(pod, phase, init, apps),
        conditions.condition("PodScheduled", True),
    ]
    if can_restart_all(spec):
        built.append(conditions.restarting_condition(phase, is_restarting=_is_restarting_all(pod, observed)))
    status |= {} if status["qosClass"] == "BestEffort" else pod_resource_status(pod, observed)
    if ending:
        _terminate_waiting(init, apps, is_initialized=not init or any(map(has_run, apps)) or _was_initialized(before))
    status.update(
        # The kubelet, too, fails a pending pod only after it has built the conditions.
        phase="Failed" if ending and phase == "Pending" else phase,
        conditions=_merge_conditions(
            [generation | condition for condition in built], before.get("conditions") or (), now
        ),
        containerStatuses=sorted_by_name(apps),
        hostIP=node.host_ips[0],
        hostIPs=[{"ip": ip} for ip in node.host_ips],
    )
    if init:
        status["initContainerStatuses"] = init
    if ephemeral:
        status["ephemeralContainerStatuses"] = sorted_by_name(ephemeral)
    if ips := node.host_ips if spec.get("hostNetwork") else observed.ips:
        status.update(podIP=ips[0], podIPs=[{"ip": ip} for ip in ips])
    return status


def with_awaited_uploads(status: Obj, pod: Obj, awaited: str, now: str) -> Obj:
    """Add the condition of a pod whose end waits for the files that `awaited` describes, or remove it."""
    others = [condition for condition in status.get("conditions") or () if condition["type"] != POD_CONDITION]
    if not awaited:
        return {**status, "conditions": others} if "conditions" in status else status
    before = (pod.get("status") or {}).get("conditions") or ()
    waiting = conditions.condition(POD_CONDITION, True, "WaitingForUpload", awaited)
    return {**status, "conditions": [*others, conditions.merge([waiting], before, now)[-1]]}


def _with_reset_waiting(observed: PodObservation) -> PodObservation:
    """Show the containers that wait for their turn in a restart of all containers."""
    names = [
        container.name
        for container in observed.containers
        if container.id in observed.reset and container is observed.latest(container.name)
    ]
    return observed._replace(waiting={**dict.fromkeys(names, Waiting(RESTARTING_ALL)), **observed.waiting})


def _is_restarting_all(pod: Obj, observed: PodObservation) -> bool:
    """Return whether all containers have been reset, and none has started since."""
    newest = (observed.latest(container["name"]) for container in declared_containers(pod["spec"]))
    return bool(observed.reset) and all(last is None or last.id in observed.reset for last in newest)


def _shown_init_policy(pod: Obj, container: Obj) -> str:
    policy = restart_policy(pod) if is_sidecar(container) else policy_of(pod["spec"], container)
    return "OnFailure" if policy == "Always" else policy


def _was_stopped(pod: Obj, observed: PodObservation) -> bool:
    """Return whether a pod's exits with 0 may be only the response to a signal, as at a shutdown."""
    if is_being_deleted(pod):
        return True
    if not runs_once(pod) or has_completed(pod):
        return False
    attempts = (observed.latest(container["name"]) for container in pod["spec"]["containers"])
    return any(last is None or last.id not in observed.own_exits for last in attempts)


def _merge_conditions(built: Sequence[Obj], existing: Sequence[Obj], now: str) -> list[Obj]:
    over = set(conditions.RESIZING).difference(condition["type"] for condition in built)
    merged = conditions.merge(built, [condition for condition in existing if condition["type"] not in over], now)
    return [
        {**condition, "lastProbeTime": condition["lastTransitionTime"]}
        if condition["type"] in conditions.RESIZING
        else condition
        for condition in merged
    ]


def _container_statuses(pod: Obj, observed: PodObservation, node: NodeFacts) -> tuple[list[Obj], list[Obj], list[Obj]]:
    """Build the entries of the init, regular and ephemeral containers, in the order of the spec."""
    spec = pod["spec"]
    reason = "PodInitializing" if spec.get("initContainers") else "ContainerCreating"
    default = Waiting(reason, QUEUED if observed.is_queued else "")
    policy = restart_policy(pod)
    restarts_all = policy == "Always" and not (restart_limits(pod) or single_runs(pod) or has_own_policies(spec))
    if observed.is_queued and observed.sandbox is None and restarts_all:  # after a reboot, they would look crashed
        observed = observed._replace(waiting={container["name"]: default for container in spec["containers"]})
    build = partial(build_container_status, observed=observed, default=default, node=node)
    init = [
        build(container, policy=_shown_init_policy(pod, container)) for container in spec.get("initContainers") or ()
    ]
    apps = [build(container, policy=policy_of(spec, container)) for container in spec["containers"]]
    ephemeral = [build(container, policy=policy) for container in spec.get("ephemeralContainers") or ()]
    for container, entry in zip(spec.get("initContainers") or (), init, strict=True):
        if not is_sidecar(container):
            entry["ready"] = (entry["state"].get("terminated") or {}).get("exitCode") == 0
    shared = (spec.get("resources") or {}).get("limits")
    if shared:
        _show_shared_limits([*init, *apps], shared)
    for entry in ephemeral:
        entry["ready"] = False  # nothing waits for them
        del entry["started"]
        ended = entry["state"].get("terminated") or {}
        if ended.get("reason") == "StartError" and policy != "Never":  # as in the kubelet, although it never restarts
            waiting = {"reason": "RunContainerError", "message": ended.get("message", "StartError")}
            entry.update(state={"waiting": waiting}, lastState=entry["state"])
    return init, apps, ephemeral


def _show_shared_limits(entries: Sequence[Obj], shared: Obj) -> None:
    """Add the pod-level limits that running containers have inherited.

    The kubelet does so only beside limits of their own.
    """
    inherited = {name: shared[name] for name in ("cpu", "memory") if name in shared}
    for entry in entries:
        if "running" in entry["state"]:
            own = entry["resources"].get("limits")
            if own:
                entry["resources"] = {**entry["resources"], "limits": inherited | own}


def _phase(pod: Obj, observed: PodObservation, apps: Sequence[Obj], ending: PodTermination | None) -> str:
    """Return the phase by the kubelet's rules.

    A pod that has ended before all its containers ran is still Pending here.
    """
    if is_terminal(pod):
        return str(pod["status"]["phase"])
    reason = ending.cause.reason if ending and ending.cause else ""
    if ending and (reason in (DEADLINE_EXCEEDED.reason, WRITES_SET_ASIDE) or has_init_failed(pod, observed)):
        return "Failed"
    if not all(map(has_run, apps)):
        return "Failed" if reason else "Pending"
    if ending is None:
        return "Pending" if pending_init(pod, observed) and not observed.reset else "Running"
    return "Succeeded" if all(has_succeeded(pod, observed, observed.latest(s["name"])) for s in apps) else "Failed"


def _incomplete(pod: Obj, observed: PodObservation, init: Sequence[Obj], apps: Sequence[Obj]) -> list[Obj]:
    """Return the entries of the init containers that keep the pod from being initialized."""
    if any(map(has_run, apps)) or not pending_init(pod, observed):
        return []
    pairs = zip(pod["spec"]["initContainers"], init, strict=True)
    return [entry for container, entry in pairs if not entry["started" if is_sidecar(container) else "ready"]]


def _was_initialized(status: Obj) -> bool:
    return any(c["type"] == "Initialized" and c["status"] == "True" for c in status.get("conditions") or ())


def _readiness(pod: Obj, phase: str, init: Sequence[Obj], apps: Sequence[Obj]) -> list[Obj]:
    """Build `Ready` and `ContainersReady`."""
    spec = pod["spec"]
    existing = {c["type"]: c for c in (pod.get("status") or {}).get("conditions") or ()}
    sidecars = [s for c, s in zip(spec.get("initContainers") or (), init, strict=True) if is_sidecar(c)]
    limits = restart_limits(pod)
    working = [s for s in apps if s["name"] not in limits or s["state"].get("terminated", {}).get("exitCode") != 0]
    containers_ready = conditions.containers_ready_condition(phase, [*sidecars, *(working or apps)])
    gates = [g["conditionType"] for g in spec.get("readinessGates") or ()]
    if annotated := annotations_of(pod).get(READINESS_GATE):
        gates.append(annotated)
    return [conditions.ready_condition(containers_ready, gates, existing), containers_ready]


def _terminate_waiting(init: Sequence[Obj], apps: Sequence[Obj], *, is_initialized: bool) -> None:
    """Mark the containers that an ended pod was waiting for as failed. Those whose turn had not come stay waiting."""
    reached = max((index for index, entry in enumerate(init) if has_run(entry)), default=0)
    for entry in (*init[: reached + 1], *(apps if is_initialized else ())):
        if "waiting" in entry["state"]:
            entry["state"] = lost_state()
