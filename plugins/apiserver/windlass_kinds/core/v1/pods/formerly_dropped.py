"""Keep manifests working that have the pod fields which Windlass 0.4 dropped.

Such a field now takes effect. Where it would get the manifest rejected instead, it is still dropped with a warning: if
its value is invalid, or if it is added to a stored Pod or Job, whose spec cannot change.
"""

from collections.abc import Iterator

from windlass.apimachinery.field_errors import forbidden, not_supported, required
from windlass.apimachinery.meta import is_sidecar
from windlass.apimachinery.types import Obj
from windlass_kinds.core.v1.containers.restart_validation import RESTART_FIELDS, validate_restart
from windlass_kinds.core.v1.pods.defaults import all_containers, containers_with_paths
from windlass_kinds.core.v1.pods.validation import validate_hostname_override
from windlass_kinds.tolerated import drop_invalid, dropped

PULL_POLICIES = ("Always", "IfNotPresent", "Never")
IMMUTABLE = "cannot be added to an existing object; delete the object and create it again"


def has_formerly_dropped_fields(spec: Obj) -> bool:
    """Return whether a PodSpec sets any of the fields."""
    return any(_used_fields(spec, "spec"))


def drop_invalid_fields(spec: Obj, path: str) -> list[str]:
    """Drop the fields with invalid values from a PodSpec, and return the warnings."""
    warnings = drop_invalid(spec, "hostnameOverride", validate_hostname_override(spec, path))
    for place, container in containers_with_paths(spec, path):
        fields = _restart_fields(container, place)
        errors = list(validate_restart(container, place)) if fields else []
        for field in fields if errors else ():
            del container[field]
            warnings.append(dropped(errors[0], f"{place}.{field}"))
    for place, volume in _image_volumes(spec, path):
        policy = volume["image"].get("pullPolicy")
        if policy and policy not in PULL_POLICIES:
            del volume["image"]["pullPolicy"]
            warnings.append(dropped(not_supported(f"{place}.pullPolicy", policy, PULL_POLICIES)))
    return warnings


def drop_volumes_without_image(spec: Obj, path: str) -> list[str]:
    """Drop the image volumes of a Pod that name no image, and return the warnings."""
    warnings: list[str] = []
    for place, volume in _image_volumes(spec, path):
        if not volume["image"].get("reference"):
            _drop_volume(spec, volume)
            warnings.append(dropped(required(f"{place}.reference"), place))
    return warnings


def drop_added_fields(spec: Obj, stored: Obj, path: str) -> list[str]:
    """Drop the fields from an immutable PodSpec that was stored without any of them, and return the warnings."""
    if spec == stored or has_formerly_dropped_fields(stored):
        return []
    warnings: list[str] = []
    for place, holder, field in list(_used_fields(spec, path)):
        if field == "image":
            _drop_volume(spec, holder)
        else:
            del holder[field]
        warnings.append(dropped(forbidden(place, IMMUTABLE)))
    return warnings


def _used_fields(spec: Obj, path: str) -> Iterator[tuple[str, Obj, str]]:
    """Yield the path, the holder and the name of each field that is set."""
    if "hostnameOverride" in spec:
        yield f"{path}.hostnameOverride", spec, "hostnameOverride"
    for place, container in containers_with_paths(spec, path):
        for field in _restart_fields(container, place):
            yield f"{place}.{field}", container, field
    for place, volume in _image_volumes(spec, path):
        yield place, volume, "image"


def _restart_fields(container: Obj, path: str) -> list[str]:
    fields = [field for field in RESTART_FIELDS if field in container]
    if is_sidecar(container) and ".initContainers[" in path:  # a sidecar's policy was never dropped
        fields.remove("restartPolicy")
    return fields


def _image_volumes(spec: Obj, path: str) -> list[tuple[str, Obj]]:
    volumes = enumerate(spec.get("volumes") or ())
    return [(f"{path}.volumes[{index}].image", volume) for index, volume in volumes if "image" in volume]


def _drop_volume(spec: Obj, volume: Obj) -> None:
    """Remove a volume and its mounts."""
    lists = [(spec, "volumes"), *((container, "volumeMounts") for container in all_containers(spec))]
    for holder, field in lists:
        if kept := [item for item in holder.pop(field, ()) if item.get("name") != volume.get("name")]:
            holder[field] = kept
