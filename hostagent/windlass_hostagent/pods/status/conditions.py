"""The pod conditions that the agent owns. Pure."""

from collections.abc import Mapping, Sequence

from windlass import Obj
from windlass_hostagent.pod_fields import TERMINAL_PHASES

RESIZE_PENDING = "PodResizePending"
RESIZE_IN_PROGRESS = "PodResizeInProgress"
RESIZING = (RESIZE_PENDING, RESIZE_IN_PROGRESS)
"""These exist only while they are true."""
OWNED = frozenset({"PodScheduled", "PodReadyToStartContainers", "Initialized", "ContainersReady", "Ready", *RESIZING})


def condition(
    kind: str,
    true: bool,  # noqa: FBT001 - reads as the condition's status
    reason: str = "",
    message: str = "",
) -> Obj:
    """Build a condition without timestamps, which `merge` adds."""
    built: Obj = {"type": kind, "status": "True" if true else "False"}
    if reason:
        built["reason"] = reason
    if message:
        built["message"] = message
    return built


def _names(statuses: Sequence[Obj]) -> str:
    return "[" + " ".join(s["name"] for s in statuses) + "]"


def initialized_condition(phase: str, incomplete: Sequence[Obj]) -> Obj:
    """Build `Initialized` from the init containers that are not complete."""
    if not incomplete:
        return condition("Initialized", True, "PodCompleted" if phase == "Succeeded" else "")
    message = f"containers with incomplete status: {_names(incomplete)}"
    return condition("Initialized", False, "ContainersNotInitialized", message)


def containers_ready_condition(phase: str, statuses: Sequence[Obj]) -> Obj:
    """Build `ContainersReady`."""
    if phase in TERMINAL_PHASES:
        return condition("ContainersReady", False, "PodCompleted" if phase == "Succeeded" else "PodFailed")
    unready = [s for s in statuses if not s.get("ready")]
    if not unready:
        return condition("ContainersReady", True)
    message = f"containers with unready status: {_names(unready)}"
    return condition("ContainersReady", False, "ContainersNotReady", message)


def restarting_condition(phase: str, *, is_restarting: bool) -> Obj:
    """Build `AllContainersRestarting`."""
    kind = "AllContainersRestarting"
    if phase in TERMINAL_PHASES:
        return condition(kind, False, "PodCompleted" if phase == "Succeeded" else "PodFailed")
    if is_restarting:
        return condition(kind, True, "RestartAllContainersStarted", "a container's exit matched a restart rule")
    return condition(kind, False)


def ready_condition(containers_ready: Obj, gates: Sequence[str], existing: Mapping[str, Obj]) -> Obj:
    """Build `Ready` from `ContainersReady` and the pod's readiness gates."""
    if containers_ready["status"] != "True":
        return {**containers_ready, "type": "Ready"}
    unmet = [g for g in gates if existing.get(g, {}).get("status") != "True"]
    if not unmet:
        return condition("Ready", True)
    message = ", ".join(
        f'the status of pod readiness gate "{g}" is not "True", but {existing[g].get("status")}'
        if g in existing
        else f'corresponding condition of pod readiness gate "{g}" does not exist.'
        for g in unmet
    )
    return condition("Ready", False, "ReadinessGatesNotReady", message)


def merge(built: Sequence[Obj], existing: Sequence[Obj], now: str) -> list[Obj]:
    """Merge our conditions with those of other writers. An unchanged status keeps its transition time."""
    before = {c["type"]: c for c in existing}
    merged: list[Obj] = []
    for new in built:
        old = before.get(new["type"], {})
        same = old.get("status") == new["status"]
        changed = old.get("lastTransitionTime") if same else None
        merged.append({**new, "lastTransitionTime": changed or now})
    ours = {c["type"] for c in built}
    return [c for c in existing if c["type"] not in ours] + merged
