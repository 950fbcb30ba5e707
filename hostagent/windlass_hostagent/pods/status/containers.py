"""One container's entry in `containerStatuses`. Pure."""

from collections.abc import Sequence
from datetime import UTC, datetime

from windlass import Obj
from windlass.clock import rfc3339
from windlass.plugin.interfaces.runtime import ContainerState, ContainerStatus
from windlass_hostagent.pods.observation import (
    HEALTHY,
    KILLED,
    LABEL_RECURSIVE,
    LOST,
    LOST_MESSAGE,
    NodeFacts,
    PodObservation,
    Waiting,
)
from windlass_hostagent.pods.restart import should_restart
from windlass_kinds.core.v1.containers.restart_rules import action_for

RESTARTING_ALL = "RestartingAllContainers"
EPOCH = "1970-01-01T00:00:00Z"
"""The start time that a kubelet reports for a container that could not be started."""


def timestamp(seconds: float) -> str | None:
    """Format Unix seconds as an API timestamp. Return None for 0, which means never."""
    return rfc3339(datetime.fromtimestamp(seconds, UTC)) if seconds > 0 else None


def container_id(scheme: str, status: ContainerStatus) -> str:
    """Return the id as the API shows it, `docker://<id>`."""
    return f"{scheme}://{status.id}"


def lost_state(message: str = LOST_MESSAGE) -> Obj:
    """Build the state of a container whose exit was not observed, or that a terminated pod never started."""
    return {"terminated": {"exitCode": KILLED, "reason": LOST, "message": message}}


def terminated_state(status: ContainerStatus, scheme: str) -> Obj:
    """Build the `terminated` state of an exited container."""
    if status.reason == LOST:
        return lost_state(status.message)
    state: Obj = {
        "exitCode": status.exit_code,
        "reason": status.reason or ("Completed" if status.exit_code == 0 else "Error"),
        "startedAt": EPOCH if status.reason == "StartError" else timestamp(status.started_at),
        "finishedAt": timestamp(status.finished_at),
        "containerID": container_id(scheme, status),
        "message": status.message or None,
    }
    # The API stores no nulls: a null would look like a change at every later sync.
    return {"terminated": {key: value for key, value in state.items() if value is not None}}


def _state(last: ContainerStatus | None, waiting: Waiting | None, default: Waiting, scheme: str) -> tuple[Obj, bool]:
    """Return the state, and whether `last` is now the previous attempt because a restart is pending."""
    if last is not None and last.state is ContainerState.RUNNING:
        return {"running": {"startedAt": timestamp(last.started_at)}}, False
    shown = waiting or default
    waits: Obj = {"waiting": {"reason": shown.reason, **({"message": shown.message} if shown.message else {})}}
    if last is None or last.state is not ContainerState.EXITED:
        return waits, False
    return (waits, True) if waiting is not None else (terminated_state(last, scheme), False)


def _shown_waiting(waiting: Waiting | None, last: ContainerStatus | None, policy: str) -> Waiting | None:
    """Return why a container waits.

    The kubelet shows a sidecar's back-off only where it would restart an init container.
    """
    if waiting and last and waiting.reason == "CrashLoopBackOff" and not should_restart(policy, last.exit_code):
        return None
    return waiting


def build_container_status(
    container: Obj, observed: PodObservation, *, policy: str, default: Waiting, node: NodeFacts
) -> Obj:
    """Build one entry.

    `policy` is the restart policy to show, and `default` the state of a container that has no other.
    """
    name = container["name"]
    scheme = node.scheme
    history = observed.history(name)
    last = history[0] if history else None
    if last is not None and (last.id in observed.reset or action_for(container, last.exit_code)):
        policy = "Always"
    state, past = _state(last, _shown_waiting(observed.waiting.get(name), last, policy), default, scheme)
    running = last is not None and "running" in state
    health = observed.health_of(last) if last is not None else HEALTHY
    is_done = "terminated" in state and name not in observed.waiting
    before_last = history[1] if len(history) > 1 else None
    if before_last and is_done and before_last.id not in observed.reset:
        # As in the kubelet, a finished container shows its previous attempt only after a restart of all containers.
        before_last = None
    previous = last if past else before_last
    entry: Obj = {
        "name": name,
        "state": state,
        "lastState": terminated_state(previous, scheme) if previous else {},
        "ready": running and health.started and health.ready and not (last and last.id in observed.reset),
        "restartCount": last.attempt if last else 0,
        "image": container["image"] if last is None else last.image,
        "imageID": "" if last is None else last.image_ref or last.image_id,
        "started": running and health.started,
    }
    if previous and previous.id in observed.reset and previous.exit_code == KILLED and previous.reason != "OOMKilled":
        entry["lastState"]["terminated"]["reason"] = RESTARTING_ALL
    if last is not None:
        entry["containerID"] = container_id(scheme, last)
        entry |= _resources(container, observed.actual_resources.get(last.id)) | _user(last)
    if mounts := container.get("volumeMounts"):
        recursion = last and last.labels.get(LABEL_RECURSIVE)
        is_possible = recursion == "Enabled" if recursion else node.has_recursive_mounts
        entry["volumeMounts"] = [_mount_status(mount, can_recurse=is_possible) for mount in mounts]
    return entry


def _resources(container: Obj, actual: Obj | None) -> Obj:
    """Build the fields about resources. The API server accepts a resize only if a running container has them."""
    allocated = container.get("resources") or {}
    fields = {"resources": allocated if actual is None else actual}
    return {**fields, "allocatedResources": allocated["requests"]} if allocated.get("requests") else fields


def _user(status: ContainerStatus) -> Obj:
    uid, _, gid = status.user.partition(":")
    if not (uid.isdecimal() and gid.isdecimal()):
        return {}
    groups = {"supplementalGroups": list(status.groups)} if status.groups else {}
    return {"user": {"linux": {"uid": int(uid), "gid": int(gid), **groups}}}


def _mount_status(mount: Obj, *, can_recurse: bool) -> Obj:
    status = {"name": mount["name"], "mountPath": mount["mountPath"]}
    if mount.get("readOnly"):
        is_recursive = can_recurse and mount.get("recursiveReadOnly") in ("Enabled", "IfPossible")
        status |= {"readOnly": True, "recursiveReadOnly": "Enabled" if is_recursive else "Disabled"}
    return status


def has_run(status: Obj) -> bool:
    """Return whether an entry shows that its container has started at least once."""
    return "waiting" not in status["state"] or bool(status["lastState"])


def sorted_by_name(statuses: Sequence[Obj]) -> list[Obj]:
    """Return entries in the kubelet's order. Only those of init containers keep the order of the spec."""
    return sorted(statuses, key=lambda status: status["name"])
