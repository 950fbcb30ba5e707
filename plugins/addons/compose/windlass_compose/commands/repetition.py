"""Recognizes an `up` that only starts the deployed services again. That is no release, as `start` is none. Pure."""

from collections.abc import Sequence

from windlass import Obj
from windlass.objects import annotations_of, has_condition
from windlass_compose.markers import GATE, GATE_FAILED, REVISION, services_of
from windlass_compose.status import WORKLOADS, Service
from windlass_compose.switches import is_created, stopped_replicas
from windlass_compose.translation.succession import revision_of

ROLLOUT_FIELDS = ("strategy", "updateStrategy", "minReadySeconds")
"""What a file decides besides the revision and the replicas."""


def only_starts_again(objects: Sequence[Obj], deployed: Sequence[Service]) -> bool:
    """Return whether all workloads are deployed in these versions, and one of them is started again."""
    by_key = {service.key: service for service in deployed}
    starts_any = False
    for workload in (obj for obj in objects if obj["kind"] in WORKLOADS):
        service = by_key.get(services_of(workload)[0])
        if service is None or not _is_same(service, workload) or not _has_gone_out(service.workload):
            return False
        has_other_gate = annotations_of(workload).get(GATE) != annotations_of(service.workload).get(GATE)
        starts_any = starts_any or service.is_stopped or service.has_exited or has_other_gate
    return starts_any


def _is_same(service: Service, manifest: Obj) -> bool:
    stored = service.workload
    spec = manifest["spec"]
    replicas = stopped_replicas(stored) if service.is_stopped else stored["spec"].get("replicas", 1)
    return (
        revision_of(stored) == annotations_of(manifest)[REVISION]
        and spec.get("replicas", 1) == replicas
        and all(spec.get(field) == stored["spec"].get(field) for field in ROLLOUT_FIELDS)
    )


def _has_gone_out(workload: Obj) -> bool:
    """Return False if its release has failed or started nothing, so that the history lacks a successful one."""
    return not (is_created(workload) or has_condition(workload, "Failed") or GATE_FAILED in annotations_of(workload))
