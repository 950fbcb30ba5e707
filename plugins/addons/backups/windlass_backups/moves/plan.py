"""Plans the next writes of a move, up to the switch. Pure.

Preparing finds the target node and gives a temporary claim an empty volume there. Stopping removes the pods, whose
replacements get a scheduling gate. Copying restores the last backup into the new volume. See `switch` for the rest.

A live move backs up the current data; any other restores an existing backup. The placement pod has the scheduling rules
of the application's pods, so the node that it gets is the target. A step that returns `Plan | None` returns None once
it is complete, and an empty plan while it waits.
"""

import json
from collections import Counter
from collections.abc import Sequence

from windlass import Obj
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES, PODS
from windlass.objects import annotations_of, get_controller_of, is_being_deleted
from windlass_backups import names
from windlass_backups.builtin_objects import condition_of
from windlass_backups.last_good import last_good
from windlass_backups.moves import objects, unsent
from windlass_backups.moves.class_change import check_class, staying_node, wanted_claim
from windlass_backups.moves.model import (
    FINALIZER,
    FINISHED,
    GATE,
    MovePhase,
    claim_names,
    is_gated,
    is_live,
    locked_claims,
    phase_of,
    volumes_of,
)
from windlass_backups.moves.steps import MoveFailedError, Plan, View, Write, finalizers_of, with_finalizers
from windlass_backups.moves.switch import plan_switch
from windlass_backups.names import BACKUPS, MOVES, RESTORES, Phase
from windlass_backups.state import backups_of
from windlass_backups.wording import DISCARD_ADVICE, FREE_SPACE_ADVICE, describe_task, mebibytes
from windlass_kinds.objects.volumes import SELECTED_NODE, claim_ref, is_bound, requested

PLACEMENT_SECONDS = 45.0
PROVISIONING_SECONDS = 300.0


def plan_move(view: View) -> Plan:
    """Return the next writes, or none if the move waits."""
    phase = phase_of(view.move)
    if phase in FINISHED:
        return _clean_up(view)
    try:
        return _advance(view, phase)
    except MoveFailedError as error:
        return view.enter(MovePhase.FAILED, *error.args)


def _advance(view: View, phase: MovePhase) -> Plan:
    if phase == MovePhase.SWITCHING:
        return plan_switch(view)
    if is_being_deleted(view.move):
        raise MoveFailedError("Cancelled", "the VolumeMove was deleted")
    if phase == MovePhase.PENDING:
        return _begin(view)
    _check_unchanged(view)
    steps = {MovePhase.PREPARING: _prepare, MovePhase.STOPPING: _stop, MovePhase.COPYING: _copy}
    return steps[phase](view)


def plan_gates(moves: Sequence[Obj], pods: Sequence[Obj]) -> Plan:
    """Remove the gate of every pod that no move keeps waiting."""
    locked = locked_claims(moves)
    writes = []
    for pod in pods:
        if is_gated(pod) and claim_names(pod).isdisjoint(locked):
            gates = [gate for gate in pod["spec"]["schedulingGates"] if gate["name"] != GATE]
            writes.append(Write("update", PODS, {**pod, "spec": {**pod["spec"], "schedulingGates": gates}}))
    return writes


def _begin(view: View) -> Plan:
    inventory = view.inventory
    spec = view.move["spec"]
    # Admission adds the finalizer. Without admission, nothing would keep new pods from the claim.
    if FINALIZER not in finalizers_of(view.move):
        raise MoveFailedError("NoAdmission", "a move needs the admission plugin VolumeMove, which is disabled")
    name = spec["claimName"]
    claim = inventory.claims.get(name)
    if claim is None or not is_bound(claim) or not inventory.is_movable(name):
        raise MoveFailedError("ClaimNotMovable", f"claim {name} must exist, be bound, and not belong to a pod")
    source = inventory.node_of(name)
    if not (source or spec.get("backupName") or spec.get("storageClassName")):
        raise MoveFailedError(
            "ClaimNotMovable", f"the volume of claim {name} is not tied to one node, so it needs no move"
        )
    check_class(view)
    staying = staying_node(view)
    if is_live(view.move) and spec.get("nodeName") == source and not staying:
        raise MoveFailedError("SameNode", f"claim {name} is on node {source} already")
    target = staying or objects.required_node(view.move, source)
    if target and not inventory.is_ready(target):
        raise MoveFailedError("TargetNotReady", f"node {target} does not exist or is not Ready")
    group = [name] if staying or spec.get("backupName") else inventory.group_of(name)
    for other in view.moves:
        if phase_of(other) not in FINISHED and any(entry["claimName"] in group for entry in volumes_of(other)):
            raise MoveFailedError("AlreadyMoving", f"VolumeMove {other['metadata']['name']} is moving the claim")
    _check_pods(view, group, target)
    unsent.check_before_start(view, group)
    entries = [_entry(view, name) for name in group]
    # A known target is filled before the scheduler confirms it, which it may not do until the pods have stopped.
    return view.enter(
        MovePhase.PREPARING, sourceNode=source, node=staying if is_live(view.move) else target, volumes=entries
    )


def _check_pods(view: View, group: Sequence[str], target: str) -> None:
    spec = view.move["spec"]
    bare = [pod["metadata"]["name"] for pod in view.inventory.pods_of(group) if get_controller_of(pod) is None]
    if bare and not spec.get("force"):
        text = (
            f"no controller would replace pod {', '.join(bare)}; "
            "use --force to delete it, and create it again afterwards"
        )
        raise MoveFailedError("UnmanagedPod", text)
    for template in view.inventory.templates_of(group):
        node = template["spec"].get("nodeName")
        if node and node != target and not spec.get("backupName"):
            text = f"the pod template of {template['metadata']['name']} has the nodeName {node}; remove that first"
            raise MoveFailedError("PodIsPinned", text)


def _entry(view: View, claim_name: str) -> Obj:
    """Return a claim's entry of `status.volumes`, which names the backup to restore. Raises MoveFailedError."""
    claim = view.inventory.claims[claim_name]
    entry = {"claimName": claim_name, "claimUID": claim["metadata"]["uid"], "oldVolume": claim["spec"]["volumeName"]}
    if is_live(view.move):
        return entry | {"backupName": objects.name_for(view.move, claim_name, "last")}
    name = view.move["spec"].get("backupName")
    if name:
        if not names.is_stored(view.backups.get(name, {})):
            raise MoveFailedError("NoBackup", f"VolumeBackup {name} does not exist or has not succeeded")
        return entry | {"backupName": name}
    chosen = last_good(backups_of(claim_name, view.backups.values()), claim, view.now)
    if chosen is None:
        raise MoveFailedError("NoBackup", f"claim {claim_name} has no good backup")
    if chosen.objection and not view.move["spec"].get("force"):
        advice = "Use --force to move it empty. `windlass volumes restore --backup` then brings the other one back"
        raise MoveFailedError("EmptyBackup", f"{chosen.objection}. {advice}")
    warnings = {"warnings": list(chosen.warnings)} if chosen.warnings else {}
    return entry | {"backupName": chosen.backup["metadata"]["name"], **warnings}


def _check_unchanged(view: View) -> None:
    inventory = view.inventory
    status = view.move["status"]
    for entry in volumes_of(view.move):
        claim = inventory.claims.get(entry["claimName"])
        is_same = claim and claim["metadata"]["uid"] == entry["claimUID"] and not is_being_deleted(claim)
        if not is_same or entry["oldVolume"] not in inventory.volumes:
            raise MoveFailedError("ClaimDeleted", f"claim {entry['claimName']} or its volume was deleted")
    check_class(view)
    if status.get("node") and not inventory.is_ready(status["node"]):
        raise MoveFailedError("TargetNotReady", f"the target, node {status['node']}, is not Ready")
    is_copied = all(
        names.phase_of(view.backups.get(entry["backupName"], {})) == Phase.SUCCEEDED for entry in volumes_of(view.move)
    )
    source = status.get("sourceNode")
    if source and is_live(view.move) and not is_copied and not inventory.is_ready(source):
        text = f"node {source} is not Ready; if it is lost, use --from-backup"
        raise MoveFailedError("NodeNotReady", text)


def _prepare(view: View) -> Plan:
    plan = _prepare_live(view) if is_live(view.move) else _prepare_from_backup(view)
    return view.enter(MovePhase.STOPPING) if plan is None else plan


def _prepare_live(view: View) -> Plan | None:
    """Provide the new volumes, take a first backup that shortens the last one, and check that the data fits."""
    move = view.move
    plan = _provide(view)
    if plan is not None:
        return plan
    if not move["status"].get("sourceNode"):
        return None  # a remote volume gets no first backup, because its writers may be on several nodes
    first = [objects.backup(move, name, objects.name_for(move, name, "first")) for name in view.claim_names]
    checks = [objects.space_check(move, name) for name in view.claim_names]
    for tasks in (first, checks):
        plan = _run_tasks(view, tasks)
        if plan is not None:
            return plan
    _check_total_space(move["status"]["node"], [view.restores[check["metadata"]["name"]] for check in checks])
    return None


def _check_total_space(node: str, checks: Sequence[Obj]) -> None:
    """Fail if volumes that fit one by one do not fit together."""
    needed_bytes: Counter[str] = Counter()
    for check in checks:
        space = check["status"]["space"]
        needed_bytes[space["device"]] += space.get("neededBytes", 0)
        if needed_bytes[space["device"]] > space.get("spareBytes", 0):
            text = (
                f"the volumes need {mebibytes(needed_bytes[space['device']])} or more, which node {node} cannot spare"
            )
            raise MoveFailedError("NodeFull", f"{text}. {FREE_SPACE_ADVICE}")


def _prepare_from_backup(view: View) -> Plan | None:
    # The pod is built first, because it takes its rules from those that are about to be stopped.
    if view.placement is None and (_required_node(view) or not view.move["status"].get("node")):
        return _place(view)
    if not view.move["status"].get("node") and _why_unschedulable(view.placement):
        return None  # the pods themselves may be in the way
    plan = _provide(view)
    if plan is not None:
        return plan
    return _run_tasks(view, [objects.restore(view.move, entry) for entry in volumes_of(view.move)])


def _stop(view: View) -> Plan:
    pods = [pod for pod in view.inventory.pods_of(view.claim_names) if not is_gated(pod)]
    if not pods:
        return view.enter(MovePhase.COPYING)
    plan = unsent.wait_for_pods(view, pods)
    return view.stop(pods) if plan is None else plan


def _copy(view: View) -> Plan:
    move = view.move
    entries = volumes_of(view.move)
    # Files that arrive once the last backup has begun may not be in it, so from then on there is no point in waiting.
    if not is_live(move) or not any(entry["backupName"] in view.backups for entry in entries):
        plan = unsent.wait_for_uploads(view, view.phase_seconds)
        if plan is not None:
            return plan
    # A required target was filled without the scheduler, which must still confirm that the pods fit there.
    is_placed = view.placement and view.placement["spec"].get("nodeName")
    if not is_live(move) and _required_node(view) and not is_placed:
        return _place(view)
    plan = _provide(view)
    if plan is not None:
        return plan
    if is_live(move):
        plan = _take_last_backups(view)
        if plan is not None:
            return plan
    plan = _run_tasks(view, [objects.restore(move, entry) for entry in entries])
    if plan is not None:
        return plan
    unsent.check_uploaded(view)
    holder = _remote_holder(view)
    if holder:
        return view.wait("Releasing", f"waiting for pod {holder} to write the last files and release the new volume")
    return view.enter(MovePhase.SWITCHING, volumes=[_with_new_claim(view, entry) for entry in entries])


def _take_last_backups(view: View) -> Plan | None:
    for pod in view.inventory.pods_of(view.claim_names):
        if not is_gated(pod):
            text = f"pod {pod['metadata']['name']} started during the move, and could write after the last backup"
            raise MoveFailedError("PodStarted", text)
    unsent.check_uploaded(view)
    last = [objects.backup(view.move, entry["claimName"], entry["backupName"]) for entry in volumes_of(view.move)]
    return _run_tasks(view, last)


def _remote_holder(view: View) -> str:
    """Return a pod that has a new remote volume, or ''. Until it is deleted, files may be only in its node's cache."""
    temporary = [objects.name_for(view.move, name, "new") for name in view.claim_names]
    remote = {name for name in temporary if not view.inventory.node_of(name)}
    return next((pod["metadata"]["name"] for pod in view.inventory.pods if claim_names(pod) & remote), "")


def _place(view: View) -> Plan:
    pod = view.placement
    if pod is None:
        return [Write("create", PODS, objects.placement_pod(view.move, view.inventory))]
    node = pod["spec"].get("nodeName")
    if node:
        return view.set_status(node=node, reason="", message="")
    message = _why_unschedulable(pod) or "choosing a node"
    if view.phase_seconds > PLACEMENT_SECONDS:
        raise MoveFailedError("Unschedulable", message)
    return view.wait("Placing", message)


def _required_node(view: View) -> str:
    return objects.required_node(view.move, view.move["status"].get("sourceNode", ""))


def _why_unschedulable(pod: Obj | None) -> str:
    condition = condition_of(pod or {}, "PodScheduled")
    return f"no node suits the pods: {condition.get('message')}" if condition.get("status") == "False" else ""


def _provide(view: View) -> Plan | None:
    """Plan the target and its empty volumes. Return None once they exist."""
    node = view.move["status"].get("node")
    if not node:
        return _place(view)
    for entry in volumes_of(view.move):
        wanted = objects.temporary_claim(view.move, wanted_claim(view, entry["claimName"]))
        claim = view.inventory.claims.get(wanted["metadata"]["name"])
        # A restore that has run must never be taken for that of a second, empty volume.
        if entry.get("newVolume") and (claim is None or claim["spec"].get("volumeName") != entry["newVolume"]):
            raise MoveFailedError("ClaimDeleted", f"the temporary claim {wanted['metadata']['name']} was deleted")
        if claim is None:
            return [Write("create", PERSISTENTVOLUMECLAIMS, wanted)]
        if requested(claim) != requested(wanted):
            raise MoveFailedError("ClaimResized", f"claim {entry['claimName']} was resized during the move")
        if not is_bound(claim):
            # A provisioner that gives up removes the selected node.
            if annotations_of(claim).get(SELECTED_NODE) != node or view.phase_seconds > PROVISIONING_SECONDS:
                text = f"node {node} did not provision a volume for claim {entry['claimName']}"
                advice = f"See the namespace's events. Use --to-node, or free space: {DISCARD_ADVICE}"
                raise MoveFailedError("ProvisioningFailed", f"{text}. {advice}")
            return view.wait("Provisioning", f"creating a volume for claim {entry['claimName']}")
        if not entry.get("newVolume"):
            provided = entry | {"newVolume": claim["spec"]["volumeName"]}
            return view.set_status(volumes=[provided if other is entry else other for other in volumes_of(view.move)])
    return None


def _run_tasks(view: View, wanted: Sequence[Obj]) -> Plan | None:
    """Plan backups or restores. Return None once all have succeeded."""
    kind = wanted[0]["kind"]
    resource = BACKUPS if kind == "VolumeBackup" else RESTORES
    existing = view.backups if kind == "VolumeBackup" else view.restores
    missing = [task for task in wanted if task["metadata"]["name"] not in existing]
    if missing:
        return [Write("create", resource, task) for task in missing]
    tasks = [existing[task["metadata"]["name"]] for task in wanted]
    unfinished = [task for task in tasks if names.phase_of(task) != Phase.SUCCEEDED]
    failed = [task for task in tasks if names.phase_of(task) == Phase.FAILED]
    if not unfinished:
        return None
    task = (failed or unfinished)[0]
    message = f"{kind} {task['metadata']['name']}: {describe_task(task)}"
    if failed:
        raise MoveFailedError(f"{kind}Failed", message)
    return view.wait(f"WaitingFor{kind}", message)


def _with_new_claim(view: View, entry: Obj) -> Obj:
    claim = objects.new_claim(wanted_claim(view, entry["claimName"]), entry["newVolume"], view.move["status"]["node"])
    entry = entry | {"newClaim": json.dumps(claim)}
    restored = view.restores[objects.name_for(view.move, entry["claimName"], "new")]["status"]
    if restored.get("reason") == names.METADATA_LOST:
        entry["warnings"] = [*entry.get("warnings", ()), restored["message"]]
    return entry


def _clean_up(view: View) -> Plan:
    """Delete the temporary objects of a finished move, and then its finalizer."""
    if FINALIZER not in finalizers_of(view.move):
        return []
    writes = [Write("force delete", PODS, view.placement)] if view.placement else []
    for entry in volumes_of(view.move):
        name = objects.name_for(view.move, entry["claimName"], "new")
        tasks = (name, objects.name_for(view.move, entry["claimName"], "check"))
        writes += [Write("delete", RESTORES, view.restores[task]) for task in tasks if task in view.restores]
        claim = view.inventory.claims.get(name)
        if claim:
            writes.append(Write("delete", PERSISTENTVOLUMECLAIMS, claim))
        volume = view.inventory.volumes.get(entry.get("newVolume", ""))
        if volume and phase_of(view.move) == MovePhase.FAILED and not claim_ref(volume).get("uid"):
            # It is reserved for the claim's name, and a later claim would get its outdated data.
            writes.append(Write("delete", PERSISTENTVOLUMES, volume))
    others = [finalizer for finalizer in finalizers_of(view.move) if finalizer != FINALIZER]
    return [*writes, with_finalizers(MOVES, view.move, others)]
