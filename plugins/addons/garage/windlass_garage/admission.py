"""Rejects the deletions after which files would have a single copy, or no store."""

from windlass import AdmissionRequest, ForbiddenError, Obj, ObjView
from windlass.apis.resources import NODES
from windlass.objects import is_being_deleted, is_condition_true
from windlass_garage.copies import State, members_of
from windlass_garage.names import BUCKETS, STORE, STORES

OUT_OF_SERVICE = "node.kubernetes.io/out-of-service"


class KeepCopies:
    """Guards the Nodes of members, and the FileStore."""

    name = "FileStoreCopies"
    validates = (NODES.qualified, STORES.qualified)

    def validate(self, request: AdmissionRequest) -> None:
        """Raise ForbiddenError for a deletion that is not safe."""
        if request.operation != "DELETE" or request.old is None:
            return
        is_node = request.resource == NODES.plural
        problem = _node_problem(request, request.old) if is_node else _store_problem(request)
        if problem:
            raise ForbiddenError(f'{request.resource} "{request.name}" is forbidden: {problem}')


def _node_problem(request: AdmissionRequest, node: Obj) -> str:
    members = members_of(request.reader.get(STORES.qualified, "", STORE) or {})
    others = [member for member in members if member["node"] != request.name]
    if len(others) == len(members) or _is_fenced(node):
        return ""
    behind = []
    for member in others:
        other = request.reader.get(NODES.qualified, "", member["node"])
        if member["state"] != State.COMPLETE:
            behind.append(f"{member['node']} is {member['state']}")
        elif other is None or not _is_ready(other):  # the status may be a few seconds old
            behind.append(f"{member['node']} is {State.DOWN}")
    if not behind:
        return ""
    return (
        f"it may have the second-to-last copy of replicated files, because {' and '.join(behind)}. Wait for that in "
        f"`windlass get filestores`, or add a machine. If it is lost, run `windlass fence {request.name}` first"
    )


def _is_ready(node: ObjView) -> bool:
    return is_condition_true(node.get("status", {}).get("conditions"), "Ready")


def _is_fenced(node: Obj) -> bool:
    taints = node.get("spec", {}).get("taints") or ()
    return not _is_ready(node) and any(taint["key"] == OUT_OF_SERVICE for taint in taints)


def _store_problem(request: AdmissionRequest) -> str:
    buckets = [bucket["metadata"] for bucket in request.reader.list(BUCKETS.qualified) if not is_being_deleted(bucket)]
    names = sorted(f"{bucket['namespace']}/{bucket['name']}" for bucket in buckets)
    return f"it has the Buckets {', '.join(names)}; remove their StorageClasses, and delete the others" if names else ""
