"""Access modes, volume sources, and the printing and validation that volumes and claims share. Pure."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from windlass.apimachinery import names
from windlass.apimachinery.field_errors import forbidden, invalid, invalid_each, not_supported, required
from windlass.apimachinery.meta import annotations_of
from windlass.apimachinery.quantity import canonical, parse_quantity
from windlass.errors import FieldError

ONCE = "ReadWriteOnce"
ONCE_POD = "ReadWriteOncePod"
SHORT_MODES = {ONCE: "RWO", "ReadOnlyMany": "ROX", "ReadWriteMany": "RWX", ONCE_POD: "RWOP"}
BETA_CLASS = "volume.beta.kubernetes.io/storage-class"
ATTRIBUTES = "volumeAttributesClassName"
UNSET = "<unset>"
SOURCES = (
    "awsElasticBlockStore",
    "azureDisk",
    "azureFile",
    "cephfs",
    "cinder",
    "csi",
    "fc",
    "flexVolume",
    "flocker",
    "gcePersistentDisk",
    "glusterfs",
    "hostPath",
    "iscsi",
    "local",
    "nfs",
    "photonPersistentDisk",
    "portworxVolume",
    "quobyte",
    "rbd",
    "scaleIO",
    "storageos",
    "vsphereVolume",
)
"""The keys of the volume sources in a PersistentVolume's spec."""


def short_modes(modes: Iterable[str] | None) -> str:
    """Return access modes as tables show them, each once and in the usual order."""
    given = set(modes or ())
    return ",".join(short for mode, short in SHORT_MODES.items() if mode in given)


def requested_storage(spec: Mapping[str, Any]) -> str | None:
    """Return the requested size."""
    size = ((spec.get("resources") or {}).get("requests") or {}).get("storage")
    return None if size is None else str(size)


def storage_class_of(obj: Mapping[str, Any]) -> str:
    """Return the class of a volume or claim; empty when it has none."""
    annotations = annotations_of(obj)
    if BETA_CLASS in annotations:
        return str(annotations[BETA_CLASS])
    return str((obj.get("spec") or {}).get("storageClassName") or "")


def shown_storage(amounts: Mapping[str, Any] | None) -> str:
    """Return the storage amount as tables show it, or 0 if there is none."""
    size = (amounts or {}).get("storage")
    return "0" if size is None else canonical(str(size))


def shown_phase(obj: Mapping[str, Any]) -> str:
    """Return the phase, or Terminating if the object is being deleted."""
    return "Terminating" if obj["metadata"].get("deletionTimestamp") else (obj.get("status") or {}).get("phase") or ""


def validate_modes(modes: Sequence[str], path: str, missing: str) -> list[FieldError]:
    """Check access modes. ReadWriteOncePod excludes the others. `missing` is the error's detail if there is no mode."""
    if not modes:
        return [required(path, missing)]
    found = [not_supported(path, mode, SHORT_MODES) for mode in modes if mode not in SHORT_MODES]
    if ONCE_POD in modes and len(set(modes)) > 1:
        found.append(forbidden(path, f"may not use {ONCE_POD} with other access modes"))
    return found


def validate_positive(value: Any, path: str) -> list[FieldError]:
    """Check an amount of storage."""
    return [] if parse_quantity(str(value)) > 0 else [invalid(path, value, "must be greater than zero")]


def validate_class_name(name: str | None, path: str) -> list[FieldError]:
    """Check the name of a storage class; empty means none."""
    return invalid_each(path, name, names.validate_dns1123_subdomain(name)) if name else []
