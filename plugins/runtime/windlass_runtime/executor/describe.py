"""Describes a container's record in the public types. Blocks briefly."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from windlass.plugin.interfaces.runtime import ContainerResources, Device, Mount
from windlass_runtime.executor.interface import Container, Process
from windlass_runtime.linux import become, capabilities, identity, rootfs

Record = Mapping[str, Any]
SHM = "/dev/shm"  # noqa: S108 - in the container


def container_of(record: Record, directory: Path, pid: int = 0) -> Container:
    """Describe the container whose record is in `directory`."""
    is_masked = not (record["privileged"] or record["unmasked_proc"])
    limits = {name: value for name, value in record["resources"].items() if name != "oom_group"}
    return Container(
        id=record["id"],
        directory=directory / "executor",
        root=directory / "root",
        pid=pid,
        cgroup=f"/{record['cgroup']}",
        resources=ContainerResources(**limits),
        annotations=record["annotations"],
        privileged=record["privileged"],
        seccomp=record["oci_seccomp"],
        namespaces=_namespaces(record),
        mounts=_mounts(record, directory),
        devices=_devices(record),
        readonly_root=record["readonly_rootfs"],
        masked_paths=rootfs.MASKED if is_masked else (),
        readonly_paths=rootfs.READONLY if is_masked else (),
    )


def _namespaces(record: Record) -> dict[str, str]:
    sandbox = f"/proc/{record['sandbox_pid']}/ns"
    namespaces = {"mount": "", "cgroup": "", "network": f"{sandbox}/net", "ipc": f"{sandbox}/ipc"}
    namespaces["uts"] = f"{sandbox}/uts"
    if record["pid_of"]:
        namespaces["pid"] = f"/proc/{record['pid_of']}/ns/pid"
    elif not record["host_pid"]:
        namespaces["pid"] = ""
    return namespaces


def _mounts(record: Record, directory: Path) -> list[Mount]:
    """Return the pod's shared memory, and the volumes where `rootfs.stage` mounts them."""
    volumes = [*record["mounts"], *({"container_path": path} for path in record["image_volumes"])]
    mounts = [Mount(record["shm"], SHM)]
    for number, volume in enumerate(volumes):
        source = str(directory / rootfs.staged_path(number))
        readonly = bool(volume.get("readonly"))
        mounts.append(Mount(source, volume["container_path"], readonly, volume.get("propagation", "private")))
    # Parents first, so that a nested mount is not hidden by the one above it.
    return sorted(mounts, key=lambda mount: len(Path("/", mount.container_path).parts))


def _devices(record: Record) -> list[Device]:
    devices = {device["container_path"]: Device(**device) for device in record["devices"]}
    if record["privileged"]:
        for path in rootfs.host_devices():
            if path.name not in (*rootfs.DEVICES, "ptmx", "console"):  # every container has its own
                devices.setdefault(str(path), Device(str(path), str(path)))
    return list(devices.values())


def process_of(record: Record, args: Sequence[str], directory: Path, *, terminal: bool) -> Process:
    """Describe a program with the record's user and environment. Raises OSError."""
    user = _user(record, directory)
    kept = set(record["capabilities"]) & capabilities.available()
    return Process(
        args=list(args),
        env=become.environment(record, user, record["hostname"], terminal=terminal),
        working_dir=record["working_dir"],
        uid=user.uid,
        gid=user.gid,
        groups=user.groups,
        capabilities=[f"CAP_{name}" for name in sorted(kept)],
        no_new_privileges=record["no_new_privileges"],
        terminal=terminal,
        directory=directory,
    )


def _user(record: Record, empty_directory: Path) -> identity.Identity:
    """Look the user up in the image. Only a container could follow a symlink at /etc/passwd or /etc/group."""
    user = record["user"]
    passwd_layer, group_layer = record["user_layers"]
    if not (passwd_layer and group_layer):
        uid, _, gid = (user or "0:0").partition(":")
        if not (identity.is_number(uid) and identity.is_number(gid)):
            raise OSError(
                f"cannot look up the user {user}, because the image's /etc/passwd or /etc/group is a symbolic link; "
                "set runAsUser and runAsGroup"
            )
    return identity.resolve(
        user,
        record["supplemental_groups"],
        Path(passwd_layer or empty_directory),
        group_root=Path(group_layer or empty_directory),
        strict=record["strict_groups"],
    )
