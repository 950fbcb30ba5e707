"""Checks of PersistentVolumes. Pure."""

from collections.abc import Mapping
from typing import Any

from windlass.apimachinery import checks, names
from windlass.apimachinery.field_errors import forbidden, immutable, invalid, invalid_each, not_supported, required
from windlass.errors import FieldError
from windlass_kinds.core.v1.placement.validation import validate_node_selector
from windlass_kinds.core.v1.volumes.access_modes import (
    ATTRIBUTES,
    SOURCES,
    validate_class_name,
    validate_modes,
    validate_positive,
)
from windlass_kinds.core.v1.volumes.source_validation import validate_external_source
from windlass_kinds.core.v1.volumes.validation import validate_source

SECRETS = ("controllerPublishSecretRef", "controllerExpandSecretRef", "nodePublishSecretRef", "nodeExpandSecretRef")
MAX_DRIVER_LENGTH = 63
STABLE_LABELS = {
    "beta.kubernetes.io/arch": "kubernetes.io/arch",
    "beta.kubernetes.io/instance-type": "node.kubernetes.io/instance-type",
    "beta.kubernetes.io/os": "kubernetes.io/os",
    "failure-domain.beta.kubernetes.io/region": "topology.kubernetes.io/region",
    "failure-domain.beta.kubernetes.io/zone": "topology.kubernetes.io/zone",
}
Spec = Mapping[str, Any]


def validate_volume_spec(spec: Spec, path: str, *, inline: bool = False) -> list[FieldError]:
    """Check a PersistentVolumeSpec. An inline one in a VolumeAttachment must have a CSI source and no claim."""
    found = validate_modes(spec.get("accessModes") or [], f"{path}.accessModes", "")
    if not inline:
        found += _validate_capacity(spec.get("capacity") or {}, f"{path}.capacity")
        found += _validate_attributes(spec, f"{path}.{ATTRIBUTES}")
    found += _validate_affinity(spec.get("nodeAffinity"), f"{path}.nodeAffinity")
    found += _validate_sources(spec, path)
    host_path = (spec.get("hostPath") or {}).get("path")
    if (
        host_path
        and not host_path.strip("/.")
        and host_path[0] == "/"
        and spec.get("persistentVolumeReclaimPolicy") == "Recycle"
    ):
        found.append(
            forbidden(f"{path}.persistentVolumeReclaimPolicy", "may not be 'recycle' for a hostPath mount of '/'")
        )
    return found + validate_class_name(spec.get("storageClassName"), f"{path}.storageClassName")


def _validate_attributes(spec: Spec, path: str) -> list[FieldError]:
    if ATTRIBUTES not in spec:
        return []
    if spec.get("csi") is None:
        return [forbidden(path, "may only be specified for a CSI volume")]
    return validate_class_name(spec[ATTRIBUTES], path) if spec[ATTRIBUTES] else [required(path, "may not be empty")]


def _validate_capacity(capacity: Spec, path: str) -> list[FieldError]:
    if not capacity:
        return [required(path)]
    if set(capacity) != {"storage"}:
        return [not_supported(path, dict(capacity), ("storage",))]
    return validate_positive(capacity["storage"], f"{path}[storage]")


def _validate_affinity(affinity: Spec | None, path: str) -> list[FieldError]:
    if affinity is None:
        return []
    if affinity.get("required") is None:
        return [required(f"{path}.required", "must specify required node constraints")]
    return validate_node_selector(affinity["required"], f"{path}.required")


def _validate_sources(spec: Spec, path: str) -> list[FieldError]:
    given = [source for source in SOURCES if spec.get(source) is not None]
    if not given:
        return [required(path, "must specify a volume type")]
    found = [forbidden(f"{path}.{source}", "may not specify more than 1 volume type") for source in given[1:]]
    source = spec[given[0]]
    place = f"{path}.{given[0]}"
    if given[0] == "local":
        if spec.get("nodeAffinity") is None:
            found.append(required(f"{path}.nodeAffinity", "Local volume requires node affinity"))
        return found + validate_source("hostPath", source, place)  # its path has the same rules
    if given[0] == "csi":
        return found + _validate_csi(source, place)
    return [
        *found,
        *validate_source(given[0], source, place),
        *validate_external_source(given[0], source, place, persistent=True),
    ]


def validate_driver_name(name: str, path: str) -> list[FieldError]:
    """Check the name of a CSI driver."""
    if not name:
        return [required(path)]
    if len(name) > MAX_DRIVER_LENGTH:
        return [invalid(path, name, names.max_length_message(MAX_DRIVER_LENGTH))]
    return invalid_each(path, name, names.validate_dns1123_subdomain(name.lower()))


def _validate_csi(source: Spec, path: str) -> list[FieldError]:
    found = validate_driver_name(source.get("driver") or "", f"{path}.driver")
    if not source.get("volumeHandle"):
        found.append(required(f"{path}.volumeHandle"))
    for field in SECRETS:
        reference = source.get(field)
        if reference is not None:
            found += [required(f"{path}.{field}.{key}") for key in ("name", "namespace") if not reference.get(key)]
            found += checks.dns_subdomain(reference.get("name"), f"{path}.{field}.name")
            found += checks.dns_label(reference.get("namespace"), f"{path}.{field}.namespace")
    return found


def validate_volume_update(new: Spec, old: Spec, path: str) -> list[FieldError]:
    """Reject changes to the source, the volume mode and a node affinity that is set, and the removal of attributes."""
    found = []
    if any(_comparable_source(source, new, old) != old.get(source) for source in SOURCES):
        found.append(
            forbidden(f"{path}.persistentvolumesource", "spec.persistentvolumesource is immutable after creation")
        )
    found += immutable(f"{path}.volumeMode", new.get("volumeMode"), old.get("volumeMode"))
    if old.get("nodeAffinity") is not None and not _only_renames_labels(new.get("nodeAffinity"), old["nodeAffinity"]):
        found += immutable(f"{path}.nodeAffinity", new.get("nodeAffinity"), old.get("nodeAffinity"))
    if ATTRIBUTES in old and ATTRIBUTES not in new:
        found.append(forbidden(f"{path}.{ATTRIBUTES}", "update from non-nil value to nil is forbidden"))
    return found


def _comparable_source(source: str, new: Spec, old: Spec) -> Any:
    """Return the new source for comparison with the old one. An expansion secret may be added, so it is omitted."""
    value = new.get(source)
    if source != "csi" or value is None or "controllerExpandSecretRef" in (old.get(source) or {}):
        return value
    return {key: part for key, part in value.items() if key != "controllerExpandSecretRef"}


def _only_renames_labels(new: Any, old: Any, field: str = "") -> bool:
    """Return whether two node affinities are equal, apart from beta label keys that became the stable ones."""
    if isinstance(new, dict) and isinstance(old, dict):
        return new.keys() == old.keys() and all(_only_renames_labels(new[key], old[key], key) for key in new)
    if isinstance(new, list) and isinstance(old, list):
        return len(new) == len(old) and all(map(_only_renames_labels, new, old, strict=False))
    return bool(new == old or (field == "key" and new == STABLE_LABELS.get(old)))
