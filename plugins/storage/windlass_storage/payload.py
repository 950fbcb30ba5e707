"""Converts ConfigMaps, Secrets and pod fields to the files of a volume. Pure."""

import base64
import binascii
from collections.abc import Collection
from dataclasses import dataclass
from typing import Any

from windlass import ObjView, VolumeDriverError
from windlass.plugin.interfaces.volume import PublishRequest
from windlass_kinds.objects.pods import field_value, resource_value
from windlass_storage.atomic_writer import FileContent

DEFAULT_MODE = 0o644
MAX_BYTES = 64 << 20
"""Of one volume.

Its `items` may name a key of 1 MiB many thousand times, and the agent's memory would hold each copy.
"""
FILE_BYTES = 1024
"""What a file costs besides its content."""
ABSENT_KEY = {
    "ConfigMap": "configmap references non-existent config key: {}",
    "Secret": "references non-existent secret key: {}",
}


@dataclass(slots=True)
class Budget:
    """How much more one volume may contain."""

    size_bytes: int = MAX_BYTES

    def file(self, data: bytes, mode: int) -> FileContent:
        """Count a file and return it. Raises VolumeDriverError above the limit."""
        self.size_bytes -= len(data) + FILE_BYTES
        if self.size_bytes < 0:
            raise VolumeDriverError(f"the volume's files exceed {MAX_BYTES >> 20} MiB; list fewer items or sources")
        return FileContent(data, mode)


def content_of(kind: str, obj: ObjView, keys: Collection[str] = ()) -> dict[str, bytes]:
    """Return some keys of a ConfigMap or Secret as bytes, or all of them."""

    def wanted(field: str) -> dict[str, str]:
        values = obj.get(field) or {}
        return {key: values[key] for key in keys or values if key in values}

    encoded = wanted("binaryData" if kind == "ConfigMap" else "data")
    try:
        found = {key: base64.b64decode(value, validate=True) for key, value in encoded.items()}
    except binascii.Error as error:
        raise VolumeDriverError(f"{kind.lower()} contains invalid base64 data: {error}") from error
    if kind == "ConfigMap":
        found.update({key: value.encode("utf-8", "surrogatepass") for key, value in wanted("data").items()})
    return found


def keyed_files(
    kind: str, obj: ObjView | None, source: ObjView, default_mode: int, budget: Budget
) -> dict[str, FileContent]:
    """Return the files of a ConfigMap or Secret source; an absent object or key is fine only if optional."""
    name = source.get("secretName") or source.get("name") or ""
    optional = bool(source.get("optional"))
    if obj is None:
        if optional:
            return {}
        raise VolumeDriverError(f'{kind.lower()} "{name}" not found')
    content = content_of(kind, obj, {item["key"] for item in source.get("items") or ()})
    if not source.get("items"):
        return {key: budget.file(data, default_mode) for key, data in content.items()}
    files = {}
    for item in source["items"]:
        if item["key"] not in content:
            if optional:
                continue
            raise VolumeDriverError(ABSENT_KEY[kind].format(item["key"]))
        files[item["path"]] = budget.file(content[item["key"]], mode_of(item, default_mode))
    return files


def pod_files(items: Any, request: PublishRequest, default_mode: int, budget: Budget) -> dict[str, FileContent]:
    """Return the files of a downwardAPI source."""
    files = {}
    for item in items or ():
        try:
            if item.get("fieldRef"):
                path = item["fieldRef"]["fieldPath"]
                text = field_value(path, request.pod, request.ips, request.host_ips)
            else:
                text = resource_value(item.get("resourceFieldRef") or {}, request.pod, None, request.allocatable)
        except KeyError as error:
            raise VolumeDriverError(f"unsupported field reference for file {item.get('path')!r}: {error}") from error
        files[item["path"]] = budget.file(text.encode(), mode_of(item, default_mode))
    return files


def common_user(pod: ObjView) -> int | None:
    """Return the `runAsUser` that all containers of a pod have, or None. Ephemeral containers do not count."""
    spec = pod["spec"]
    inherited = (spec.get("securityContext") or {}).get("runAsUser")
    containers = (*(spec.get("initContainers") or ()), *(spec.get("containers") or ()))
    own = ((container.get("securityContext") or {}).get("runAsUser") for container in containers)
    users = {inherited if user is None else user for user in own}
    return users.pop() if len(users) == 1 else None


def mode_of(item: ObjView, default: int) -> int:
    """Return an item's mode."""
    mode = item.get("mode")
    return default if mode is None else int(mode)


def default_mode_of(source: ObjView) -> int:
    """Return the mode of files that set none."""
    mode = source.get("defaultMode")
    return DEFAULT_MODE if mode is None else int(mode)
