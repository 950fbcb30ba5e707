"""Validation of claims, their updates, and their templates in pods and StatefulSets. Pure."""

from collections.abc import Iterator, Mapping
from typing import Any

from windlass.apimachinery import checks
from windlass.apimachinery.field_errors import forbidden, immutable, invalid, not_supported, required
from windlass.apimachinery.meta import annotations_of
from windlass.apimachinery.quantity import compare
from windlass.errors import FieldError
from windlass_kinds.core.v1.volumes.access_modes import (
    ATTRIBUTES,
    BETA_CLASS,
    requested_storage,
    validate_class_name,
    validate_modes,
    validate_positive,
)

RESIZE_STATES = (
    "ControllerResizeInProgress",
    "ControllerResizeInfeasible",
    "NodeResizeInProgress",
    "NodeResizeInfeasible",
    "NodeResizePending",
)
SNAPSHOT_GROUP = "snapshot.storage.k8s.io"
FROZEN = "spec is immutable after creation except resources.requests and volumeAttributesClassName for bound claims"
Spec = Mapping[str, Any]


def validate_claim_spec(spec: Spec, path: str) -> list[FieldError]:
    """Check a PersistentVolumeClaimSpec."""
    found = validate_modes(spec.get("accessModes") or [], f"{path}.accessModes", "at least 1 access mode is required")
    size = requested_storage(spec)
    if size is None:
        found.append(required(f"{path}.resources[storage]"))
    else:
        found += validate_positive(size, f"{path}.resources[storage]")
    found += validate_class_name(spec.get("storageClassName"), f"{path}.storageClassName")
    found += validate_class_name(spec.get(ATTRIBUTES), f"{path}.{ATTRIBUTES}")
    for field in ("dataSource", "dataSourceRef"):
        if spec.get(field) is not None:
            found += _validate_data_source(spec[field], f"{path}.{field}")
    if len({_identity(spec.get(field)) for field in ("dataSource", "dataSourceRef")} - {None}) > 1:
        found.append(invalid(path, f"{path}.dataSource", "must match dataSourceRef"))
    namespace = (spec.get("dataSourceRef") or {}).get("namespace")
    if namespace:
        found += checks.dns_label(namespace, f"{path}.dataSourceRef.namespace")
        if "dataSource" in spec:
            found.append(
                invalid(f"{path}.dataSource", spec["dataSource"], "may not be set with dataSourceRef.namespace")
            )
    return found


def _identity(source: Spec | None) -> tuple[str, str, str] | None:
    if source is None:
        return None
    return source.get("apiGroup") or "", source.get("kind") or "", source.get("name") or ""


def _validate_data_source(source: Spec, path: str) -> list[FieldError]:
    found = [required(f"{path}.{field}") for field in ("name", "kind") if not source.get(field)]
    found += checks.dns_subdomain(source.get("apiGroup"), f"{path}.apiGroup")
    kind = source.get("kind") or ""
    if not source.get("apiGroup") and kind != "PersistentVolumeClaim":
        found.append(invalid(path, kind, "must be 'PersistentVolumeClaim' when referencing the default apiGroup"))
    return found


def normalize_data_sources(spec: dict[str, Any]) -> None:
    """Copy `dataSource` to `dataSourceRef` or the other way round, in place."""
    source = spec.get("dataSource")
    reference = spec.get("dataSourceRef")
    if source is not None and reference is None:
        spec["dataSourceRef"] = dict(source)
    elif source is None and reference is not None:
        spec["dataSource"] = {key: value for key, value in reference.items() if key != "namespace"}


def is_claim_or_snapshot(source: Spec) -> bool:
    """Return whether a data source is of a kind that `dataSource` can name on its own."""
    kind = (source.get("apiGroup") or "", source.get("kind"))
    return kind in (("", "PersistentVolumeClaim"), (SNAPSHOT_GROUP, "VolumeSnapshot"))


def validate_claim_update(new: Mapping[str, Any], old: Mapping[str, Any]) -> list[FieldError]:
    """Return the errors for the immutable fields that an update of a claim changes."""
    after = dict(new.get("spec") or {})
    before = dict(old.get("spec") or {})
    bound = (old.get("status") or {}).get("phase") == "Bound"
    found = _validate_resize(after, before, old) if bound else []
    if not before.get("volumeName"):
        after.pop("volumeName", None)
        before.pop("volumeName", None)
    annotated, former = (annotations_of(obj).get(BETA_CLASS) for obj in (new, old))
    is_classified = before.get("storageClassName") is None and former in (None, after.get("storageClassName"))
    if is_classified:  # by a default class that came later, or by the value of the older annotation
        after.pop("storageClassName", None)
    if not (is_classified and former is not None and annotated is None):
        found += immutable(f"metadata.annotations[{BETA_CLASS}]", annotated or "", former or "")
    applied = (old.get("status") or {}).get("currentVolumeAttributesClassName")
    if applied is not None and not after.get(ATTRIBUTES) and after.get(ATTRIBUTES) != before.get(ATTRIBUTES):
        found.append(forbidden(f"spec.{ATTRIBUTES}", "may not be removed once a class has been applied to the volume"))
    if bound:
        for spec in (after, before):
            spec.pop(ATTRIBUTES, None)
            spec["resources"] = _without_size(spec.get("resources") or {})
    changed = any(after.get(name) != before.get(name) for name in after.keys() | before.keys())
    return [*found, forbidden("spec", FROZEN)] if changed else found


def validate_claim_status(status: Spec) -> Iterator[FieldError]:
    """Check a PersistentVolumeClaimStatus."""
    for field in ("capacity", "allocatedResources"):
        for name, amount in (status.get(field) or {}).items():
            if compare(amount, "0") < 0:
                yield invalid(f"status.{field}[{name}]", amount, "must be greater than or equal to 0")
    for field in ("allocatedResources", "allocatedResourceStatuses"):
        for name in status.get(field) or ():
            if name != "storage" and ("/" not in name or "kubernetes.io/" in name):
                yield not_supported(f"status.{field}", name, ("storage",))
            yield from checks.qualified_name(name, f"status.{field}")
    for name, state in (status.get("allocatedResourceStatuses") or {}).items():
        if state not in RESIZE_STATES:
            yield not_supported(f"status.allocatedResourceStatuses[{name}]", state, RESIZE_STATES)


def _validate_resize(after: Spec, before: Spec, old: Mapping[str, Any]) -> list[FieldError]:
    """Allow growth. After a failed expansion, the request may shrink to a size above the current capacity."""
    wanted = requested_storage(after)
    former = requested_storage(before)
    if wanted is None or former is None or compare(wanted, former) >= 0:
        return []
    capacity = ((old.get("status") or {}).get("capacity") or {}).get("storage")
    if capacity is not None and compare(wanted, str(capacity)) > 0:
        return []
    return [forbidden("spec.resources.requests.storage", "field can not be less than status.capacity")]


def _without_size(resources: Spec) -> dict[str, Any]:
    requests = {name: amount for name, amount in (resources.get("requests") or {}).items() if name != "storage"}
    return {**resources, "requests": requests}
