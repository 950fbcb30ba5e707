"""Decide which workloads must restart because their ConfigMaps or Secrets change. Pure.

A restart raises an annotation of the pod template. A hash of the settings would let everyone who can read the
workload guess a Secret, and adding one to running workloads would restart them.
"""

import base64
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from windlass.apimachinery.types import Obj
from windlass.objects import annotations_of
from windlass_api.manifests.applyset import SETTINGS_REVISION, Identity
from windlass_api.manifests.creation import applies_to

RESTART = "windlass.dev/restart-on-change"
"""On a workload. `false`: never restart it. `true`: also for files that a running container sees change."""
SETTINGS = ("ConfigMap", "Secret")
ROLLING_KINDS = ("DaemonSet.apps", "Deployment.apps", "StatefulSet.apps")
_REFERENCES = (
    ("ConfigMap", "configMapKeyRef", "configMapRef", "configMap"),
    ("Secret", "secretKeyRef", "secretRef", "secret"),
)


class Read(NamedTuple):
    """What a pod reads. An empty `key` stands for all keys."""

    kind: str
    name: str
    key: str = ""


def changed_keys(old: Obj, new: Obj) -> set[str]:
    """Return the keys that differ between two valid ConfigMaps or Secrets, or their manifests."""
    old_values = _values(old)
    new_values = _values(new)
    return {key for key in old_values.keys() | new_values.keys() if old_values.get(key) != new_values.get(key)}


def _values(obj: Obj) -> dict[str, str | None]:
    texts = obj.get("stringData") or {}
    encoded = {key: base64.b64encode((text or "").encode()).decode() for key, text in texts.items()}
    return {**(obj.get("binaryData") or {}), **(obj.get("data") or {}), **encoded}


def outdated_settings(before: Obj, applied: Obj, changes: Mapping[Identity, set[str]]) -> list[str]:
    """Return the changed objects that a workload's running pods have read, and that its new pods read too."""
    choice = annotations_of(applied).get(RESTART)
    if choice == "false":
        return []
    namespace = applied["metadata"]["namespace"]
    old, new = (set(_reads(obj["spec"]["template"]["spec"], all_files=choice == "true")) for obj in (before, applied))
    outdated = set()
    for read in old & new:
        keys = changes.get(Identity("", read.kind, namespace, read.name), set())
        if read.key in keys or (keys and not read.key):
            outdated.add(f"{read.kind.lower()}/{read.name}")
    return sorted(outdated)


def _reads(spec: Obj, *, all_files: bool) -> Iterator[Read]:
    """Yield what a pod reads only at its start: variables, `subPath` mounts, and the volumes of init containers."""
    volumes = {volume["name"]: volume for volume in spec.get("volumes") or ()}
    init_containers = spec.get("initContainers") or []
    for container in (*init_containers, *spec["containers"]):
        yield from _variables(container)
        exits = container in init_containers and container.get("restartPolicy") != "Always"
        for mount in container.get("volumeMounts") or ():
            if all_files or exits or mount.get("subPath") or mount.get("subPathExpr"):
                yield from _files(volumes.get(mount["name"], {}), mount.get("subPath", ""))


def _variables(container: Obj) -> Iterator[Read]:
    for kind, of_key, of_object, _ in _REFERENCES:
        for variable in container.get("env") or ():
            if reference := (variable.get("valueFrom") or {}).get(of_key):
                yield Read(kind, reference.get("name", ""), reference["key"])
        for source in container.get("envFrom") or ():
            if reference := source.get(of_object):
                yield Read(kind, reference.get("name", ""))


def _files(volume: Obj, sub_path: str) -> Iterator[Read]:
    for source in (volume, *((volume.get("projected") or {}).get("sources") or ())):
        for kind, _, _, field in _REFERENCES:
            reference = source.get(field)
            if not reference:
                continue
            name = reference.get("secretName") or reference.get("name", "")
            items = reference.get("items") or [{"key": sub_path, "path": sub_path}]
            yield from (Read(kind, name, item["key"]) for item in items if item["path"].startswith(sub_path))


def kept_revision(stored: Obj, field_manager: str) -> str:
    """Return the annotation that an apply must repeat, because leaving it out would restart the pods."""
    for entry in applies_to(stored):
        template = entry.get("fieldsV1", {}).get("f:spec", {}).get("f:template", {})
        owned = template.get("f:metadata", {}).get("f:annotations", ())
        if entry["manager"] == field_manager and f"f:{SETTINGS_REVISION}" in owned:
            return _revision(stored)
    return ""


def next_revision(stored: Obj) -> str:
    """Return the annotation that restarts a workload's pods.

    It follows the generation, so that it never repeats that of an undone release, whose pods may still run.
    """
    current = _revision(stored)
    following = int(current) + 1 if current.isdecimal() and len(current) < 10 else 1
    return str(max(following, stored["metadata"]["generation"]))


def _revision(stored: Obj) -> str:
    return annotations_of(stored["spec"]["template"]).get(SETTINGS_REVISION, "")
