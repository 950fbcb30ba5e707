"""The `pods/resize` subresource: the cpu and memory of a pod and its containers can change, and nothing else."""

from collections.abc import Iterator

from windlass.apimachinery.field_errors import forbidden, invalid
from windlass.apimachinery.meta import annotations_of, is_sidecar
from windlass.apimachinery.names import MIRROR_ANNOTATION
from windlass.apimachinery.quantity import parse_quantity
from windlass.apimachinery.types import Obj
from windlass.errors import FieldError
from windlass_kinds.core.v1.pods.qos import pod_qos_class, qos_class

GROUPS = ("containers", "initContainers")
RESIZABLE = ("cpu", "memory")
WRITTEN = ("resources", "resizePolicy")


def copy_resources(requested: Obj, spec: Obj) -> None:
    """Copy the resources from the spec of a request. Other containers are copied whole, to be rejected."""
    spec.pop("resources", None)
    if "resources" in requested:
        spec["resources"] = requested["resources"]
    for group in GROUPS:
        if _names(requested, group) != _names(spec, group):
            spec[group] = requested.get(group) or []
            continue
        for wanted, container in zip(requested.get(group) or (), spec.get(group) or (), strict=True):
            container.pop("resizePolicy", None)
            container.update({field: wanted[field] for field in WRITTEN if field in wanted})


def validate_resize(new: Obj, old: Obj) -> Iterator[FieldError]:
    """Reject a resize of a pod that cannot be resized, and any change but those of cpu and memory."""
    if reason := _why_not_resizable(old):
        yield forbidden("spec", reason)
        return
    after = new["spec"]
    before = old["spec"]
    if qos_class(after) != pod_qos_class(old):
        yield invalid("spec", pod_qos_class(old), "Pod QOS Class may not change as a result of resizing")
    for group in GROUPS:
        if _names(after, group) != _names(before, group):
            yield forbidden(f"spec.{group}", "containers may not be added, removed, renamed or reordered on resize")
            continue
        for index, (container, former) in enumerate(zip(after.get(group) or (), before.get(group) or (), strict=True)):
            path = f"spec.{group}[{index}]"
            yield from _validate_resources(container, former, path)
            if group == "initContainers" and not is_sidecar(former):
                yield from _validate_init_container(container, former, path)
    yield from _validate_resources(_without_containers(after), _without_containers(before), "spec")


def _without_containers(spec: Obj) -> Obj:
    return {field: value for field, value in spec.items() if field not in GROUPS}


def _why_not_resizable(pod: Obj) -> str:
    if MIRROR_ANNOTATION in annotations_of(pod):
        return "static pods cannot be resized"
    if (pod["spec"].get("os") or {}).get("name") == "windows":
        return "windows pods cannot be resized"
    # A node that can resize reports the resources of each running container.
    statuses = (pod.get("status") or {}).get("containerStatuses") or ()
    running = next((status for status in statuses if "running" in (status.get("state") or {})), None)
    if running is not None and "resources" not in running:
        return "Pod running on node without support for resize"
    return ""


def _validate_resources(new: Obj, old: Obj, path: str) -> Iterator[FieldError]:
    after = new.get("resources") or {}
    before = old.get("resources") or {}
    for part in ("requests", "limits"):
        if (before.get(part) or {}).keys() - (after.get(part) or {}).keys():
            yield forbidden(f"{path}.resources.{part}", f"resource {part} cannot be removed")
    if _without(new, RESIZABLE) != _without(old, RESIZABLE):
        yield forbidden(path, "only cpu and memory resources are mutable")


def _validate_init_container(new: Obj, old: Obj, path: str) -> Iterator[FieldError]:
    restarts = any(policy.get("restartPolicy") == "RestartContainer" for policy in new.get("resizePolicy") or ())
    if restarts and _without(new, ()) != _without(old, ()):
        yield forbidden(path, "non-sidecar init containers with a resize policy of RestartContainer cannot be resized")


def _without(container: Obj, names: tuple[str, ...]) -> Obj:
    """Return a container without some resources, in a form in which `1Ki` equals `1024`."""
    resources = container.get("resources") or {}
    amounts = {
        part: {name: parse_quantity(text) for name, text in (resources.get(part) or {}).items() if name not in names}
        for part in ("requests", "limits")
    }
    return {**container, "resources": resources | amounts}


def _names(spec: Obj, group: str) -> list[str | None]:
    return [container.get("name") for container in spec.get(group) or ()]
