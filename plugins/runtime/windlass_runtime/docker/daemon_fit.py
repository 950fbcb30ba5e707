"""Recognizes daemons that respond at a local socket, but do not share the machine's files or kernel with the node.

Every pod mounts files from the data directory, and the agent enters the network namespaces of its containers.
"""

import os
import platform
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from windlass import PrerequisitesContext
from windlass.plugin.hostfs.packages import install_hint
from windlass.plugin.interfaces.prerequisites import Finding, Level
from windlass_runtime.machine_faults import level_of_fault

CHECK = "docker"
SHARED_WITH_SNAPS = ("/home", "/root", "/mnt", "/media", "/run", "/var/snap")
"""Directories that are the machine's own in a snap's mount namespace."""
PROCESSES = Path("/proc")
OR_PROCESS = "or use --runtime process"


def check_fit(info: Mapping[str, Any], pid: int, context: PrerequisitesContext) -> Iterator[Finding]:
    """Check a daemon by its `GET /info`. `pid` is the process that listens on its socket, or 0 if that is unknown."""
    # Without a pod network, the agent needs only the daemon's API, and the user may have shared the files.
    network_level = level_of_fault(context) if context.has_pod_network else Level.WARNING
    use_system_daemon = f"use the system's Docker daemon (unset DOCKER_HOST), {OR_PROCESS}"
    kernel = info.get("KernelVersion")
    if "Docker Desktop" in str(info.get("OperatingSystem")):
        detail = "Docker Desktop runs containers in a virtual machine, away from the data directory and pod network"
        yield Finding(network_level, CHECK, detail, f"install Docker Engine on this system, {OR_PROCESS}")
    elif "name=rootless" in (info.get("SecurityOptions") or ()):
        detail = "the daemon is rootless, so its containers cannot join the pod network"
        yield Finding(network_level, CHECK, detail, use_system_daemon)
    elif "BuildahVersion" in info:
        yield Finding(Level.WARNING, CHECK, "the socket is Podman's, which is not supported", use_system_daemon)
    elif kernel and kernel != platform.release():
        detail = f"the daemon runs on another machine (Linux {kernel}), which cannot see {context.data_dir}"
        yield Finding(network_level, CHECK, detail, use_system_daemon)
    elif _is_snap(info):
        yield _check_snap(pid, context)
    elif _sees(pid, context.data_dir) is False:
        detail = f"the daemon (process {pid}) has another mount namespace, where it cannot see {context.data_dir}"
        fix = f"mount the directory at the same path for the daemon, use another --data-dir, {OR_PROCESS}"
        yield Finding(level_of_fault(context), CHECK, detail, fix)


def _is_snap(info: Mapping[str, Any]) -> bool:
    """Return whether the daemon is a snap, whose root file system is Ubuntu Core on every distribution."""
    has_snap_root = str(info.get("OperatingSystem")).startswith("Ubuntu Core")
    return has_snap_root or str(info.get("DockerRootDir")).startswith("/var/snap/")


def _check_snap(pid: int, context: PrerequisitesContext) -> Finding:
    sees = _sees(pid, context.data_dir)
    if sees is None:
        sees = any(map(context.data_dir.resolve().is_relative_to, SHARED_WITH_SNAPS))
    if sees:
        detail = "Docker is a snap: it sees the data directory, but hostPath volumes only in places such as /home"
        return Finding(Level.NOTE, CHECK, detail)
    detail = f"Docker is a snap, which cannot see the data directory {context.data_dir}, so no pod can start"
    fix = f"replace the snap with a package ({install_hint('docker.io')}), use a --data-dir in /home, {OR_PROCESS}"
    return Finding(level_of_fault(context), CHECK, detail, fix)


def _sees(pid: int, data_dir: Path) -> bool | None:
    """Return whether dockerd has the same directory at this path, or None if that cannot be determined."""
    process = PROCESSES / str(pid)
    resolved = data_dir.resolve()
    existing = next(path for path in (resolved, *resolved.parents) if os.access(path, os.F_OK))
    try:
        # The socket may be that of systemd or of a proxy. A process that has exited has no root.
        if (process / "comm").read_text().strip() != "dockerd" or not (process / "root").exists():
            return None
    except OSError:
        return None
    try:
        return existing.samefile(process / "root" / existing.relative_to("/"))
    except FileNotFoundError, NotADirectoryError:
        return False
    except OSError:
        return None
