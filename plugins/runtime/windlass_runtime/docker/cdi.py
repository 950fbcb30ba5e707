"""The hooks and mount options of CDI devices on Docker, whose API has no field for them.

The daemon can inject devices by name: by default since 28.2, and with its feature `cdi` since 25.
"""

import os
import stat
from collections.abc import Iterator, Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

from windlass import RuntimeDriverError
from windlass.plugin.hostfs.cdi import CdiEdits
from windlass.plugin.hostfs.files import read_or_empty
from windlass.plugin.interfaces.prerequisites import Finding, Level
from windlass.plugin.interfaces.runtime import ContainerConfig, Mount

ENABLE = (
    'upgrade to Docker 28.2, or since Docker 25 set "features": {"cdi": true} in daemon.json, '
    "or use --runtime containerd or process"
)
_SUBJECTS = {"nosuid": stat.S_ISUID | stat.S_ISGID, "noexec": 0o111}
"""The mode bits of a file that an option overrides."""


def spec_directories(info: Mapping[str, Any]) -> list[str]:
    """Return the directories that a daemon reads, from its `GET /info`. Without CDI there are none."""
    return list(info.get("CDISpecDirs") or ())


def check_cdi(info: Mapping[str, Any], root: Path = Path("/")) -> Iterator[Finding]:
    """Warn if a daemon has no CDI, and the machine has NVIDIA's driver or a specification with hooks."""
    files = (path for pattern in ("etc/cdi/*", "var/run/cdi/*") for path in root.glob(pattern) if path.is_file())
    has_hooks = (root / "proc/driver/nvidia").exists() or any("hookName" in read_or_empty(path) for path in files)
    if has_hooks and not spec_directories(info):
        detail = f"CDI is not enabled in Docker {info.get('ServerVersion')}, so pods cannot use this machine's GPUs"
        yield Finding(Level.WARNING, "docker", detail, ENABLE)


def for_daemon(config: ContainerConfig, edits: CdiEdits, info: Mapping[str, Any]) -> ContainerConfig:
    """Return a configuration that has `cdi` only if the daemon must inject the devices. Blocks.

    Raises RuntimeDriverError if it must and cannot.
    """
    directories = spec_directories(info)
    known = {os.path.realpath(directory) for directory in directories}
    unread = [file for file in edits.files if os.path.realpath(Path(file).parent) not in known]
    if directories and not unread:
        # Docker prefers a request's own mount to the injected one, which has the options.
        mounts = [mount for mount in config.mounts if mount.container_path not in edits.mount_options]
        return replace(config, mounts=mounts)
    needed = _inexpressible(config, edits)
    if not needed:
        return replace(config, cdi=None)
    if directories:
        problem = f"Docker does not read {unread[0]}; move it to {' or '.join(directories)}"
    else:
        problem = f"CDI is not enabled in Docker {info.get('ServerVersion')}; {ENABLE}"
    message = f"the CDI devices {', '.join(edits.names)} need {needed}, but {problem}"
    raise RuntimeDriverError(message, reason="CreateContainerConfigError")


def _inexpressible(config: ContainerConfig, edits: CdiEdits) -> str:
    """Return an edit that only the daemon's own CDI can apply, or ''."""
    if edits.hooks:
        return f"the hook {edits.hooks[0].path}"
    for mount in config.mounts:
        for option in edits.mount_options.get(mount.container_path, ()):
            if _has_effect(option, mount):
                return f"the option {option} on {mount.container_path}"
    return ""


def _has_effect(option: str, mount: Mount) -> bool:
    if option == "nodev":
        return False  # the cgroup admits only the container's own devices, wherever their nodes are
    try:
        mode = Path(mount.host_path).stat().st_mode
    except OSError:
        return False  # the creation reports the missing path
    if stat.S_ISREG(mode):
        return not mount.readonly or bool(mode & _SUBJECTS[option])
    return stat.S_ISDIR(mode)
