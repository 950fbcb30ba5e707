"""The pod annotations that Kubernetes interprets."""

import re
from collections.abc import Iterator, Mapping
from typing import Any

from windlass.apimachinery.field_errors import forbidden, invalid
from windlass.apimachinery.meta import annotations_of
from windlass.apimachinery.names import APPARMOR_PREFIX, MIRROR_ANNOTATION
from windlass.apimachinery.types import Obj
from windlass.errors import FieldError
from windlass_kinds.core.v1.containers.mount_validation import validate_relative_path
from windlass_kinds.core.v1.pods.defaults import all_containers

POD_SECCOMP = "seccomp.security.alpha.kubernetes.io/pod"
SECCOMP = "container.seccomp.security.alpha.kubernetes.io/"
DELETION_COST = "controller.kubernetes.io/pod-deletion-cost"
LOCALHOST = "localhost/"
PROFILE_TYPES = {"runtime/default": "RuntimeDefault", "unconfined": "Unconfined"}
INTEGER = re.compile(r"0|-[0-9]{1,10}|[1-9][0-9]{0,9}")

Spec = Mapping[str, Any]


def _profile(key: str, text: str) -> Obj | None:
    """Return the profile that an AppArmor or seccomp annotation selects, in the form of its field."""
    if text.startswith(LOCALHOST):
        return {"type": "Localhost", "localhostProfile": text.removeprefix(LOCALHOST)}
    name = "runtime/default" if text == "docker/default" and not key.startswith(APPARMOR_PREFIX) else text
    return {"type": PROFILE_TYPES[name]} if name in PROFILE_TYPES else None


def _field(holder: Spec, name: str) -> Any:
    return (holder.get("securityContext") or {}).get(name)


def copy_apparmor_annotations(pod: Obj) -> None:
    """Copy each container's AppArmor profile of a new pod from its annotation to its field."""
    annotations = annotations_of(pod)
    spec = pod.get("spec") or {}
    if not annotations or (spec.get("os") or {}).get("name") == "windows":
        return
    for container in all_containers(spec):
        key = f"{APPARMOR_PREFIX}{container.get('name')}"
        profile = _profile(key, annotations.get(key, ""))
        if profile and _field(container, "appArmorProfile") is None and profile != _field(spec, "appArmorProfile"):
            name = profile.get("localhostProfile", "-")
            if name and name == name.strip():
                container.setdefault("securityContext", {})["appArmorProfile"] = profile


def validate_pod_annotations(pod: Spec, path: str) -> Iterator[FieldError]:
    """Check the annotations of a pod or a template; `path` is that of the annotations."""
    spec = pod.get("spec") or {}
    for key, text in annotations_of(pod).items():
        place = f"{path}[{key}]"
        if key == MIRROR_ANNOTATION and not spec.get("nodeName"):
            yield invalid(place, text, "must set spec.nodeName if mirror pod annotation is set")
        elif key == DELETION_COST and not (INTEGER.fullmatch(text) and -(2**31) <= int(text) < 2**31):
            yield invalid(place, text, "must be a 32bit integer")
        elif key.startswith(APPARMOR_PREFIX):
            if key.removeprefix(APPARMOR_PREFIX) not in {container.get("name") for container in all_containers(spec)}:
                yield invalid(place, key.removeprefix(APPARMOR_PREFIX), "container not found")
            if text and _profile(key, text) is None:
                yield invalid(place, text, "must be runtime/default, unconfined or localhost/NAME")
        elif key == POD_SECCOMP or key.startswith(SECCOMP):
            if _profile(key, text) is None:
                yield invalid(place, text, "must be runtime/default, unconfined or localhost/PATH")
            yield from validate_relative_path(text.removeprefix(LOCALHOST), place)


def validate_profiles_agree(pod: Spec, path: str) -> Iterator[FieldError]:
    """Check that the AppArmor and seccomp annotations of a new pod or of a template do not contradict its fields."""
    annotations = annotations_of(pod)
    spec = pod.get("spec") or {}
    if not annotations:
        return
    fields = {POD_SECCOMP: _field(spec, "seccompProfile")}
    for container in all_containers(spec):
        fields[f"{SECCOMP}{container.get('name')}"] = _field(container, "seccompProfile")
        apparmor = _field(container, "appArmorProfile") or _field(spec, "appArmorProfile")
        fields[f"{APPARMOR_PREFIX}{container.get('name')}"] = apparmor
    for key, profile in fields.items():
        if profile is not None and key in annotations and _profile(key, annotations[key]) != profile:
            yield invalid(f"{path}[{key}]", annotations[key], "must match the profile in `securityContext`")


def validate_annotations_update(new: Spec, old: Spec) -> list[FieldError]:
    """Reject changes to the AppArmor and mirror annotations of a pod."""
    after = annotations_of(new)
    before = annotations_of(old)
    return [
        forbidden(f"metadata.annotations[{key}]", "may not be added, changed or removed")
        for key in sorted({key for key, _ in after.items() ^ before.items()})
        if key == MIRROR_ANNOTATION or key.startswith(APPARMOR_PREFIX)
    ]
