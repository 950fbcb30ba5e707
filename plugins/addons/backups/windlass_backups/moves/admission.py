"""Keeps pods and other claims away from a claim that is being moved."""

from windlass import AdmissionRequest, ForbiddenError, Obj, Resource
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS, PODS
from windlass.plugin.node_workers import is_holder_pod
from windlass_backups.moves.model import FINALIZER, GATE, claim_names, is_gated, locked_claims
from windlass_backups.names import MOVES


class MoveAdmission:
    """Gates new pods, and rejects every claim but the one that the move creates."""

    name = "VolumeMove"
    keeps_schema = True
    admits = ("pods", MOVES.qualified)
    validates = ("persistentvolumeclaims",)

    def admit(self, request: AdmissionRequest) -> None:
        """Gate a pod. Give a move its finalizer, which also shows the controller that this plugin is enabled."""
        if request.obj is None:
            return
        if _creates(request, PODS):
            self._gate(request, request.obj)
        elif _creates(request, MOVES):
            metadata = request.obj["metadata"]
            metadata["finalizers"] = sorted({*(metadata.get("finalizers") or ()), FINALIZER})

    def _gate(self, request: AdmissionRequest, pod: Obj) -> None:
        claims = claim_names(pod)
        if not claims:
            return
        locked = claims.intersection(locked_claims(request.reader.list(MOVES.qualified, request.namespace)))
        if not locked or is_holder_pod(pod) or is_gated(pod):
            return
        if pod["spec"].get("nodeName"):
            # A scheduling gate cannot stop a pod that bypasses the scheduler.
            raise _deny(request, min(locked))
        pod["spec"]["schedulingGates"] = [*(pod["spec"].get("schedulingGates") or ()), {"name": GATE}]

    def validate(self, request: AdmissionRequest) -> None:
        """Reject a claim that would get an empty volume."""
        claim = request.obj
        if claim is None or not _creates(request, PERSISTENTVOLUMECLAIMS):
            return
        name = claim["metadata"].get("name", "")
        entry = locked_claims(request.reader.list(MOVES.qualified, request.namespace)).get(name)
        if entry and entry.get("newVolume") and (claim.get("spec") or {}).get("volumeName") != entry["newVolume"]:
            raise _deny(request, name)


def _creates(request: AdmissionRequest, resource: Resource) -> bool:
    target = (request.group, request.resource, request.subresource)
    return request.operation == "CREATE" and target == (resource.group, resource.plural, "")


def _deny(request: AdmissionRequest, claim: str) -> ForbiddenError:
    problem = f"claim {claim} is being moved; retry when `windlass get volumemoves` shows that the move has finished"
    return ForbiddenError(f'{request.resource} "{request.name}" is forbidden: {problem}')
