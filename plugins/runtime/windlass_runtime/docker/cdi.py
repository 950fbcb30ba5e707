"""The hooks and mount options of CDI devices on Docker, whose API has no field for them.

The daemon can inject devices by name: by default since 28.2, and with its feature `cdi` since 25.
"""

import os
import stat
from collections.abc import Iterator, Mapping, Sequence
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


def check_cdi(info: Mapping[str, Any], files: Sequence[Path]) -> Iterator[Finding]:
    """Warn if a daemon cannot inject the devices of `files_with_hooks`."""
    if files:
        problem = _why_unread(files, info)
        if problem:
            detail, _, fix = problem.rpartition("; ")
            yield Finding(Level.WARNING, "docker", f"{detail}, so pods cannot use this machine's GPUs on it", fix)


def files_with_hooks(directories: Sequence[str], root: Path = Path("/")) -> list[Path]:
    """Return the specifications that only a daemon with CDI can apply. `root` contains /proc."""
    files = [path for folder in directories for kind in ("json", "yaml") for path in Path(folder).glob(f"*.{kind}")]
    found = [path for path in files if path.is_file() and "hookname" in read_or_empty(path).lower()]
    # NVIDIA's device plugin and DRA driver write theirs only once they run.
    return found or ([Path("/var/run/cdi/nvidia.yaml")] if (root / "proc/driver/nvidia").exists() else [])


def _why_unread(files: Sequence[str | Path], info: Mapping[str, Any]) -> str:
    """Return why a daemon does not read all of the files, and what to do, or ''."""
    directories = spec_directories(info)
    if not directories:
        return f"CDI is not enabled in Docker {info.get('ServerVersion')}; {ENABLE}"
    known = {os.path.realpath(directory) for directory in directories}
    unread = [file for file in files if os.path.realpath(Path(file).parent) not in known]
    return f"Docker does not read {unread[0]}; move it to {' or '.join(directories)}" if unread else ""


def for_daemon(config: ContainerConfig, edits: CdiEdits, info: Mapping[str, Any]) -> ContainerConfig:
    """Return a configuration that has `cdi.names` only if the daemon must inject the devices. Blocks.

    Raises RuntimeDriverError if it must and cannot.
    """
    problem = _why_unread(edits.files, info) or edits.outdated
    if not problem:
        # Docker prefers a request's own mount to the injected one, which has the options.
        mounts = [mount for mount in config.mounts if mount.container_path not in edits.mount_options]
        return replace(config, mounts=mounts)
    needed = _inexpressible(config, edits)
    if not needed:
        return replace(config, cdi=CdiEdits(names=(), tmpfs=edits.tmpfs))
    message = f"the CDI devices {', '.join(edits.names)} need {needed}, but {problem}"
    raise RuntimeDriverError(message, reason="CreateContainerConfigError")


def host_fields(edits: CdiEdits) -> dict[str, Any]:
    """Return the fields of a HostConfig for the edits that `for_daemon` has left. Pure."""
    if edits.names:
        return {"DeviceRequests": [{"Driver": "cdi", "DeviceIDs": list(edits.names)}]}
    # Docker's defaults are the opposite of runc's, and a later option wins.
    return {"Tmpfs": {path: ",".join(["exec", "suid", "dev", *options]) for path, options in edits.tmpfs.items()}}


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
