"""What a node may do: report on its own tasks, and read a repository's credential while it has a task there."""

from windlass import AdmissionRequest, Attributes, Decision, ForbiddenError, ObjectReader, UserInfo
from windlass.plugin.interfaces.authn import NODE_GROUP, NODE_PREFIX
from windlass_backups.names import (
    BACKUPS,
    GROUP,
    ON_NODE,
    RESTORES,
    SECRET_NAMESPACE,
    Phase,
    node_secret_name,
    phase_of,
)

NO_OPINION = Decision(None)
ALLOWED = Decision(True)
REPORTED = frozenset({"phase", "reason", "message", "progress", "heartbeatTime", "completionTime"})
WRITABLE = {
    BACKUPS.plural: REPORTED | {"snapshotID", "sizeBytes", "pointInTime", "pauseMilliseconds"},
    RESTORES.plural: REPORTED | {"space"},
}


def _node_of(user: UserInfo) -> str:
    is_node = user.name.startswith(NODE_PREFIX) and NODE_GROUP in user.groups
    return user.name.removeprefix(NODE_PREFIX) if is_node else ""


class TaskAuthorizer:
    """Adds to a node's permissions. It runs before the node authorizer, which denies the Secrets of no pod."""

    def authorize(self, attributes: Attributes, reader: ObjectReader) -> Decision:
        """Allow what a task needs. Has no opinion on anything else."""
        if attributes.group == GROUP and attributes.resource in WRITABLE:
            is_allowed = _may_use_task
        elif attributes.resource == "secrets" and not attributes.group:
            is_allowed = _may_read_secret
        else:
            return NO_OPINION
        node = _node_of(attributes.user)
        return ALLOWED if node and is_allowed(attributes, node, reader) else NO_OPINION


def _may_use_task(attributes: Attributes, node: str, reader: ObjectReader) -> bool:
    if attributes.verb == "list":
        return attributes.field_selector == f"status.node={node}"
    if (attributes.verb, attributes.subresource) != ("patch", "status"):
        return False
    task = reader.get(f"{attributes.resource}.{GROUP}", attributes.namespace, attributes.name)
    # The 404 tells the node that its task was cancelled.
    return task is None or (task.get("status") or {}).get("node") == node


def _may_read_secret(attributes: Attributes, node: str, reader: ObjectReader) -> bool:
    is_credential = attributes.namespace == SECRET_NAMESPACE and attributes.name.startswith(node_secret_name(""))
    if attributes.verb != "get" or not is_credential:
        return False
    for plural in WRITABLE:
        for task in reader.list(f"{plural}.{GROUP}", "", f"status.node={node}"):
            is_own = phase_of(task) in ON_NODE and task["status"].get("node") == node
            if is_own and node_secret_name(task["status"].get("repository", "")) == attributes.name:
                return True
    return False


class TaskRestriction:
    """Limits a node to reporting. It could otherwise give itself a task in any repository, or keep one forever."""

    name = "VolumeTaskRestriction"
    admits = ()
    validates = tuple(f"{plural}.{GROUP}/status" for plural in WRITABLE)

    def admit(self, request: AdmissionRequest) -> None:
        """Change nothing."""

    def validate(self, request: AdmissionRequest) -> None:
        """Reject a node's change of another's task, of a finished one, and of what the manager has written."""
        node = _node_of(request.user)
        if not node or request.group != GROUP or request.resource not in WRITABLE:
            return
        old = (request.old or {}).get("status") or {}
        new = (request.obj or {}).get("status") or {}
        if old.get("node") != node or old.get("phase") not in ON_NODE:
            raise ForbiddenError(f"{request.kind} {request.name} is not an unfinished task of node {node}")
        changed = {field for field in (*old, *new) if old.get(field) != new.get(field)}
        forbidden = changed - WRITABLE[request.resource]
        if forbidden:
            raise ForbiddenError(f"node {node} may not change status.{min(forbidden)}")
        if new.get("phase") not in (Phase.RUNNING, Phase.SUCCEEDED, Phase.FAILED, old["phase"]):
            raise ForbiddenError(f"node {node} may not set status.phase to {new.get('phase')}")
