"""Maintains the desired number of pods for each ReplicationController, exactly as for a ReplicaSet."""

from windlass import Obj
from windlass.apis.resources import REPLICATIONCONTROLLERS
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.replicaset.controller import ReplicaSetController


def as_replica_set(replication_controller: Obj) -> Obj:
    """Convert the label map to a ReplicaSet's selector. An empty map selects nothing. All other fields are the same."""
    spec = replication_controller["spec"]
    labels = spec.get("selector")
    selector = {"matchLabels": labels} if labels else None
    return {**replication_controller, "spec": {**spec, "selector": selector}}


class ReplicationControllerController(ReplicaSetController):
    """A key is one ReplicationController."""

    def __init__(self, context: ControllerContext) -> None:
        super().__init__(context, "ReplicationController", REPLICATIONCONTROLLERS, as_replica_set)
