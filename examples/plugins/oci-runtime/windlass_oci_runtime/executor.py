"""Starts containers with an OCI runtime that has the command line of runc."""

import json
import os
import shutil
import stat
from pathlib import Path
from typing import Any

from windlass import RuntimeDriverError
from windlass.plugin.interfaces.runtime import Device, Mount
from windlass.plugin.interfaces.runtime_features import Restriction
from windlass_runtime.executor import Container, Executor, Launch, Process


class OciExecutor(Executor):
    """Writes the OCI configuration, and returns the runtime's commands."""

    name = "oci"
    enforces = (
        Restriction.USER,
        Restriction.CAPABILITIES,
        Restriction.NO_NEW_PRIVILEGES,
        Restriction.READONLY_ROOT,
        Restriction.SECCOMP,
    )

    def __init__(self, program: str) -> None:
        self._program = program

    def check(self) -> None:
        """Report a missing program."""
        if not shutil.which(self._program):
            raise RuntimeDriverError(f"{self._program} is not installed; install it, or set `program` to its path")

    def start(self, container: Container, process: Process) -> Launch:
        """Run the bundle in the process's directory."""
        (process.directory / "config.json").write_text(json.dumps(_config(container, process)))
        return self._detached(container, process, "run")

    def exec(self, container: Container, process: Process) -> Launch:
        """Run another process in the container."""
        (process.directory / "process.json").write_text(json.dumps(_process(process)))
        return self._detached(container, process, "exec", "--process", "process.json")

    def signal(self, container: Container, number: int) -> list[str]:
        """Signal the first process."""
        return self._command(container, "kill", container.id, str(number))

    def _detached(self, container: Container, process: Process, *arguments: str) -> Launch:
        command = self._command(container, *arguments, "--detach", "--pid-file", "pid")
        if process.terminal:
            command += ["--console-socket", "console"]
        return Launch([*command, container.id], pid_file="pid", console_socket="console")

    def _command(self, container: Container, *arguments: str) -> list[str]:
        # Windlass deletes this directory and the cgroup with the container, so no `delete` is needed.
        return [self._program, "--root", str(container.directory), *arguments]


def _config(container: Container, process: Process) -> dict[str, Any]:
    devices = [_device(device) for device in container.devices]
    has_shared_mounts = any(mount.propagation == "rshared" for mount in container.mounts)
    linux = {
        "namespaces": [_namespace(kind, path) for kind, path in container.namespaces.items()],
        "cgroupsPath": container.cgroup,
        "devices": devices,
        "resources": {"devices": [{"allow": container.privileged, "access": "rwm"}, *devices]},
        "maskedPaths": container.masked_paths,
        "readonlyPaths": container.readonly_paths,
        "rootfsPropagation": "rshared" if has_shared_mounts else "rslave",
    }
    if container.seccomp:
        linux["seccomp"] = container.seccomp
    return {
        "ociVersion": "1.0.2",
        "root": {"path": str(container.root), "readonly": container.readonly_root},
        "process": _process(process),
        "mounts": _kernel_mounts(container) + [_bind_mount(mount) for mount in container.mounts],
        "linux": linux,
    }


def _process(process: Process) -> dict[str, Any]:
    return {
        "args": process.args,
        "env": [f"{name}={value}" for name, value in process.env.items()],
        "cwd": process.working_dir,
        "user": {"uid": process.uid, "gid": process.gid, "additionalGids": process.groups},
        "capabilities": dict.fromkeys(("bounding", "effective", "permitted"), process.capabilities),
        "noNewPrivileges": process.no_new_privileges,
        "terminal": process.terminal,
    }


def _namespace(kind: str, path: str) -> dict[str, str]:
    return {"type": kind, "path": path} if path else {"type": kind}


def _kernel_mounts(container: Container) -> list[dict[str, Any]]:
    access = "rw" if container.privileged else "ro"
    table = [
        ("/proc", "proc", ["nosuid", "noexec", "nodev"]),
        ("/dev", "tmpfs", ["nosuid", "mode=755", "size=64m"]),
        ("/dev/pts", "devpts", ["nosuid", "noexec", "newinstance", "ptmxmode=0666", "mode=0620", "gid=5"]),
        ("/dev/mqueue", "mqueue", ["nosuid", "noexec", "nodev"]),
        ("/sys", "sysfs", ["nosuid", "noexec", "nodev", access]),
        ("/sys/fs/cgroup", "cgroup", ["nosuid", "noexec", "nodev", access]),
    ]
    return [{"destination": path, "type": kind, "source": kind, "options": options} for path, kind, options in table]


def _bind_mount(mount: Mount) -> dict[str, Any]:
    options = ["rbind", mount.propagation, "ro" if mount.readonly else "rw"]
    return {"destination": mount.container_path, "type": "bind", "source": mount.host_path, "options": options}


def _device(device: Device) -> dict[str, Any]:
    """Describe a device both as a node and as the cgroup rule that allows it."""
    found = Path(device.host_path).stat()
    return {
        "path": device.container_path,
        "type": "b" if stat.S_ISBLK(found.st_mode) else "c",
        "major": os.major(found.st_rdev),
        "minor": os.minor(found.st_rdev),
        "fileMode": stat.S_IMODE(found.st_mode),
        "uid": found.st_uid,
        "gid": found.st_gid,
        "allow": True,
        "access": device.permissions,
    }
