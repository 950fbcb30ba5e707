"""SELinux labels in Docker's requests. Pure."""

import posixpath
from collections.abc import Mapping
from typing import Any

from windlass import RuntimeDriverError
from windlass.plugin.interfaces.runtime import ContainerConfig, Mount

MODES = {"private": "Z", "shared": "z"}


def level_of(attrs: Mapping[str, Any]) -> str:
    """Return the level in an inspect result's label `USER:ROLE:TYPE:LEVEL`, or '' without a label."""
    return ":".join(str(attrs.get("ProcessLabel") or "").split(":")[3:])


def label_options(options: Mapping[str, str], pod_level: str = "") -> list[str]:
    """Return entries of `SecurityOpt`.

    Without any, a container inherits the sandbox's label through the IPC namespace. With some but no level, Docker
    would choose a new level, and the pod's other containers would lose access to their volumes.
    """
    if options and pod_level:
        options = {"level": pod_level, **options}
    return [f"label={key}:{value}" for key, value in options.items()]


def with_labelled_mounts(host: Mapping[str, Any], config: ContainerConfig) -> dict[str, Any]:
    """Return a HostConfig that has the mounts to relabel in `Binds`, since `Mounts` has no such option.

    Raises RuntimeDriverError.
    """
    # Docker does not confine these containers, and no other container can read files with their private label.
    uses_host = config.privileged or "host" in (host.get("PidMode"), host.get("IpcMode"))
    modes = {"shared"} if uses_host and not config.selinux_options else set(MODES)
    by_target = {posixpath.normpath(mount.container_path): mount for mount in config.mounts}
    mounts = []
    binds = []
    for entry in host["Mounts"]:
        mount = by_target.get(posixpath.normpath(entry["Target"]))
        if mount and mount.selinux_relabel in modes and entry["Type"] == "bind":  # Docker labels its own volumes
            binds.append(_bind(mount))
        else:
            mounts.append(entry)
    return {**host, "Mounts": mounts, "Binds": binds}


def _bind(mount: Mount) -> str:
    for path in (mount.host_path, mount.container_path):
        if ":" in path:
            message = f"Docker cannot give an SELinux label to the mount {path}; use a path without a colon"
            raise RuntimeDriverError(message, reason="CreateContainerError")
    options = ["ro" if mount.readonly else "rw", MODES[mount.selinux_relabel]]
    if mount.propagation != "private":
        options.append(mount.propagation)
    return f"{mount.host_path}:{mount.container_path}:{','.join(options)}"
