"""Translates a container's `volumeMounts` and `volumeDevices` for the runtime. Pure."""

import posixpath
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from windlass import Obj, RuntimeDriverError
from windlass.apimachinery.meta import annotations_of
from windlass.plugin.interfaces.runtime import Device, Mount
from windlass.plugin.interfaces.volume import Published
from windlass_hostagent.pods.config.env import EnvError, expand

CONFIG_ERROR = "CreateContainerConfigError"
FILL_VOLUMES = "windlass.dev/fill-volumes"
MAX_PATH = 4096
PROPAGATIONS = {"HostToContainer": "rslave", "Bidirectional": "rshared"}
PROJECTED = frozenset({"configMap", "secret", "downwardAPI", "projected"})
_REFERENCE = re.compile(r"(?<!\$)(?:\$\$)*\$\(([^)]*)\)")


@dataclass(frozen=True, slots=True)
class PlannedMount:
    """One mount. `subpath` is relative to the volume at `mount.host_path`, or '' for the whole volume."""

    volume: str
    subpath: str
    mount: Mount


def plan_mounts(container: Obj, published: Mapping[str, Published], env: Mapping[str, str]) -> list[PlannedMount]:
    """Plan a container's mounts. Raises RuntimeDriverError(CreateContainerConfigError)."""
    return [_plan_mount(mount, container, published, env) for mount in container.get("volumeMounts") or ()]


def nested_mount_points(pod: Obj, planned: Sequence[PlannedMount]) -> list[tuple[str, str]]:
    """Return (volume's path, relative path) of the mounts inside projected volumes.

    The runtime cannot create them there.
    """
    projected = {volume["name"] for volume in pod["spec"].get("volumes") or () if not PROJECTED.isdisjoint(volume)}
    relative = (
        (outer.mount.host_path, posixpath.relpath(inner.mount.container_path, outer.mount.container_path))
        for outer in planned
        if outer.volume in projected and not outer.subpath
        for inner in planned
    )
    return [(volume, path) for volume, path in relative if path.split("/")[0] not in (".", "..")]


def is_filled_from_image(pod: Obj, planned: PlannedMount, volume: Published) -> bool:
    """Return whether a mount is that of a whole, writable claim which the pod's annotation names."""
    if planned.volume not in annotations_of(pod).get(FILL_VOLUMES, "").split():
        return False
    claims = [source["name"] for source in pod["spec"]["volumes"] if "persistentVolumeClaim" in source]
    return planned.volume in claims and not (planned.subpath or volume.readonly)


def plan_devices(container: Obj, published: Mapping[str, Published]) -> list[Device]:
    """Plan a container's block devices. Raises RuntimeDriverError(CreateContainerConfigError)."""
    found = []
    for wanted in container.get("volumeDevices") or ():
        volume = published.get(wanted["name"])
        if volume is None or not volume.is_device:
            raise _config_error(f'cannot get volume path for volume "{wanted["name"]}": it is not a block volume')
        found.append(Device(volume.path, wanted["devicePath"], "r" if volume.readonly else "rwm"))
    return found


def _plan_mount(mount: Obj, container: Obj, published: Mapping[str, Published], env: Mapping[str, str]) -> PlannedMount:
    name = mount["name"]
    volume = published.get(name)
    if volume is None:
        raise _config_error(f'cannot find volume "{name}" to mount into container "{container["name"]}"')
    privileged = bool((container.get("securityContext") or {}).get("privileged"))
    propagation = PROPAGATIONS.get(mount.get("mountPropagation") or "", "private")
    if propagation == "rshared" and not privileged:
        raise _config_error("Bidirectional mount propagation is available only to privileged containers")
    readonly = bool(mount.get("readOnly")) or volume.readonly
    recursive = mount.get("recursiveReadOnly") in ("Enabled", "IfPossible") and bool(mount.get("readOnly"))
    translated = Mount(volume.path, posixpath.join("/", mount["mountPath"]), readonly, propagation, recursive)
    return PlannedMount(name, subpath_of(mount, env), translated)


def subpath_of(mount: Obj, env: Mapping[str, str]) -> str:
    """Return a mount's `subPath`, or its expanded `subPathExpr`. Raises RuntimeDriverError."""
    expression = mount.get("subPathExpr") or ""
    if not expression:
        return _checked(mount.get("subPath") or "")
    for name in _REFERENCE.findall(expression):
        if not env.get(name):  # an empty value would mount the parent directory
            raise _config_error(f'missing value for "{name}"')
    try:
        subpath = expand(expression, env)
    except EnvError as error:
        raise _config_error(f"subPathExpr: {error}") from error
    if len(subpath) > MAX_PATH:
        raise _config_error(f"subPathExpr expands to more than {MAX_PATH} characters, which no path can have")
    if "`" in subpath:
        raise _config_error(f"unable to provision SubPath {subpath!r}: must not contain backticks")
    return _checked(subpath)


def _checked(subpath: str) -> str:
    if subpath.startswith("/"):
        raise _config_error(f"error SubPath `{subpath}` must not be an absolute path")
    if ".." in subpath.split("/"):
        raise _config_error(f"unable to provision SubPath `{subpath}`: must not contain '..'")
    return subpath


def _config_error(message: str) -> RuntimeDriverError:
    return RuntimeDriverError(message, reason=CONFIG_ERROR)
