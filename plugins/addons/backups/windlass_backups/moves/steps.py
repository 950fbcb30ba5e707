"""What the planner sees and returns. Pure."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Literal, NamedTuple

from windlass import Obj, ObjView, Resource
from windlass.apis.resources import PODS
from windlass.clock import Gap, parse_rfc3339, rfc3339
from windlass.objects import is_being_deleted
from windlass_backups.moves.groups import Inventory
from windlass_backups.moves.model import MovePhase, volumes_of
from windlass_backups.moves.objects import placement_name
from windlass_backups.names import MOVES
from windlass_backups.ordering import distance


class Write(NamedTuple):
    """One request. An update has the resourceVersion that was read as its precondition, and a deletion the UID."""

    verb: Literal["create", "update", "update status", "delete", "force delete", "evict"]
    resource: Resource
    obj: Obj


Plan = list[Write]
"""Carried out in order, up to the first failure."""


class MoveFailedError(Exception):
    """A move cannot continue. The arguments are its reason and message."""


@dataclass(frozen=True, slots=True)
class View:
    """A move, and the state of its namespace. Only the backups, restores, workloads and nodes may be out of date."""

    move: Obj
    moves: Sequence[Obj]
    inventory: Inventory
    backups: Mapping[str, Obj]
    restores: Mapping[str, Obj]
    now: datetime
    gaps: Sequence[Gap] = ()

    @property
    def claim_names(self) -> list[str]:
        """The claims that move."""
        return [entry["claimName"] for entry in volumes_of(self.move)]

    @property
    def placement(self) -> Obj | None:
        """The pod that finds the target."""
        return next((pod for pod in self.inventory.pods if pod["metadata"]["name"] == placement_name(self.move)), None)

    @property
    def phase_seconds(self) -> float:
        """How long the move has been in its phase."""
        return distance(parse_rfc3339(self.move["status"]["phaseTime"]), self.now, self.gaps).total_seconds()

    def set_status(self, **fields: Any) -> Plan:
        """Change fields of the status."""
        before = self.move.get("status") or {}
        status = {key: value for key, value in (before | fields).items() if value}
        return [] if status == before else [Write("update status", MOVES, {**self.move, "status": status})]

    def enter(self, phase: MovePhase, reason: str = "", message: str = "", **fields: Any) -> Plan:
        """Begin a phase."""
        return self.set_status(phase=str(phase), phaseTime=rfc3339(self.now), reason=reason, message=message, **fields)

    def wait(self, reason: str, message: str) -> Plan:
        """Report what the move waits for."""
        return self.set_status(reason=reason, message=message)

    def stop(self, pods: Sequence[Obj]) -> Plan:
        """Remove pods. A lost node cannot confirm that, and stops them when it returns."""
        spec = self.move["spec"]
        if spec.get("fromBackup"):
            writes = [
                Write("force delete", PODS, pod)
                for pod in pods
                if pod["metadata"].get("deletionGracePeriodSeconds") != 0
            ]
        else:
            writes = [
                Write("delete" if spec.get("force") else "evict", PODS, pod)
                for pod in pods
                if not is_being_deleted(pod)
            ]
        return writes or self.wait("Stopping", f"waiting for pod {pods[0]['metadata']['name']} to terminate")


def with_finalizers(resource: Resource, obj: Obj, finalizers: Sequence[str]) -> Write:
    """Replace an object's finalizers."""
    return Write("update", resource, {**obj, "metadata": {**obj["metadata"], "finalizers": list(finalizers)}})


def finalizers_of(obj: ObjView) -> list[str]:
    """Return an object's finalizers."""
    return list(obj["metadata"].get("finalizers") or ())
