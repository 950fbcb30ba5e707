"""Applies the edits of CDI devices to a container's configuration. The functions block."""

import os
import posixpath
import re
import stat
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path

from windlass import Obj, RuntimeDriverError
from windlass.plugin.hostfs.cdi import CdiEdits, CdiHook
from windlass.plugin.interfaces.runtime import ContainerConfig, Device, Mount
from windlass_devices.cdi.catalog import Catalog

REGENERATE = "generate the specification again"
UNSUPPORTED = ("intelRdt", "netDevices", "deviceCgroupRules")
RESTRICTIONS = ("nosuid", "nodev", "noexec")
PROPAGATIONS = {"slave": "rslave", "rslave": "rslave", "shared": "rshared", "rshared": "rshared"}
OPPOSITES = {"ro": "rw", "rro": "rrw", "nosuid": "suid", "nodev": "dev", "noexec": "exec"}
_NEUTRAL = re.compile(r"r?(bind|private|unbindable|(no)?(dir|rel|strict)?atime)|a?sync|dirsync|defaults|[zZ]")
"""Options that are the default or do not change what a container may do. They are not passed on."""
_FILE_TYPES = {"c": stat.S_IFCHR, "u": stat.S_IFCHR, "b": stat.S_IFBLK}


@dataclass(frozen=True, slots=True)
class _Node:
    """The attributes that a runtime copies from a device node of the host."""

    mode: int
    number: int
    uid: int = 0
    gid: int = 0


def check_device(catalog: Catalog, name: str) -> str:
    """Raise RuntimeDriverError unless a device is defined, its edits are supported, and their files exist.

    Return how its specification is outdated in a way that `with_devices` corrects, or ''.
    """
    specification, own = catalog.find(name)
    subject = f"the CDI device {name} in {specification.path}"
    try:
        _check(specification.edits)
        _check(own)
    except RuntimeDriverError as error:
        raise RuntimeDriverError(f"{subject}: {error}") from error
    nodes = [*specification.edits.get("deviceNodes", ()), *own.get("deviceNodes", ())]
    return next((f"{subject}: {change}" for change in map(_changed_number, nodes) if change), "")


def _check(edits: Obj) -> None:
    for field in UNSUPPORTED:
        if edits.get(field) not in (None, []):
            raise RuntimeDriverError(f"{field} is not supported")
    for node in edits.get("deviceNodes", ()):
        _described_node(node)  # called for its errors
    for mount in edits.get("mounts", ()):
        _check_mount(mount)
    for hook in edits.get("hooks", ()):
        if hook["hookName"] != "startContainer":  # whose program is in the image
            _require(hook["path"])


def _check_mount(mount: Obj) -> None:
    is_tmpfs = _is_tmpfs(mount)
    if mount.get("type", "") not in ("", "bind", "none", "tmpfs") and not _is_bind(mount):
        raise RuntimeDriverError(f"{mount['containerPath']}: a mount of type {mount['type']} is not supported")
    for option in _options(mount):
        if option not in (*OPPOSITES, *PROPAGATIONS) and not (is_tmpfs and "=" in option):
            raise RuntimeDriverError(f"{mount['containerPath']}: the mount option {option} is not supported")
    if not is_tmpfs:
        _require(mount["hostPath"])


def _is_bind(mount: Obj) -> bool:
    """Return whether an option makes a mount a bind mount. runc then ignores its type."""
    return not {"bind", "rbind"}.isdisjoint(mount.get("options", ()))


def _is_tmpfs(mount: Obj) -> bool:
    return mount.get("type") == "tmpfs" and not _is_bind(mount)


def _options(mount: Obj) -> list[str]:
    """Return the options that have an effect. As in runc, a later one overrides its opposite."""
    found: list[str] = []
    for option in mount.get("options", ()):
        found = [earlier for earlier in found if OPPOSITES.get(earlier) != option]
        if option not in OPPOSITES.values() and not _NEUTRAL.fullmatch(option):
            found.append(option)
    return found


def _require(path: str) -> None:
    if not (path.startswith("/") and os.path.exists(path)):  # noqa: PTH110 - this one raises no PermissionError
        raise RuntimeDriverError(f"{path} is missing; {REGENERATE}")


def with_devices(
    config: ContainerConfig, catalog: Catalog, names: Sequence[str], user: str, nodes_dir: Path
) -> ContainerConfig:
    """Return a configuration with the devices' edits, which replace its own variables and mounts, as on containerd.

    `user` is the container's. Raises RuntimeDriverError and OSError.
    """
    files: list[str] = []
    edits: list[Obj] = []
    outdated = max([check_device(catalog, name) for name in names], default="")
    for name in names:
        specification, own = catalog.find(name)
        if specification.path not in files:
            files.append(specification.path)
            edits.append(specification.edits)
        edits.append(own)

    def gathered(field: str) -> list[Obj]:
        return [entry for part in edits for entry in part.get(field, ())]

    devices = [*config.devices, *(_device(node, user, nodes_dir) for node in gathered("deviceNodes"))]
    mounts = {posixpath.normpath("/" + mount["containerPath"].lstrip("/")): mount for mount in gathered("mounts")}
    kept = [mount for mount in config.mounts if posixpath.normpath(mount.container_path) not in mounts]
    variables = [entry.partition("=") for part in edits for entry in part.get("env", ())]
    groups = [group for part in edits for group in part.get("additionalGids", ()) if group]
    hooks = [_hook(hook) for hook in gathered("hooks")]
    tmpfs = {path: _options(mount) for path, mount in mounts.items() if _is_tmpfs(mount)}
    binds = {path: mount for path, mount in mounts.items() if path not in tmpfs}
    options = {path: _restrictions(mount) for path, mount in binds.items() if _restrictions(mount)}
    return replace(
        config,
        devices=list({device.container_path: device for device in devices}.values()),
        mounts=[*kept, *(_mount(path, mount) for path, mount in binds.items())],
        env={**config.env, **{name: value for name, _, value in variables}},
        supplemental_groups=list(dict.fromkeys([*config.supplemental_groups, *groups])),
        cdi=CdiEdits(list(names), files, hooks, options, tmpfs, outdated) if hooks or options or tmpfs else None,
    )


def _hook(hook: Obj) -> CdiHook:
    return CdiHook(hook["hookName"], hook["path"], hook.get("args", ()), hook.get("env", ()), hook.get("timeout", 0))


def _restrictions(mount: Obj) -> list[str]:
    return [option for option in RESTRICTIONS if option in _options(mount)]


def _mount(container_path: str, mount: Obj) -> Mount:
    options = _options(mount)
    propagation = next((PROPAGATIONS[option] for option in options if option in PROPAGATIONS), "private")
    is_recursive = "rro" in options
    return Mount(mount["hostPath"], container_path, is_recursive or "ro" in options, propagation, is_recursive)


def _host_path(node: Obj) -> str:
    return str(node.get("hostPath") or node["path"])


def _host_node(path: str) -> _Node | None:
    try:
        found = Path(path).stat()
    except OSError:
        return None
    is_device = stat.S_IFMT(found.st_mode) in _FILE_TYPES.values()
    return _Node(found.st_mode, found.st_rdev, found.st_uid, found.st_gid) if is_device else None


def _changed_number(node: Obj) -> str:
    """Return how the numbers of the host's node differ from the specified ones, or ''."""
    host = _host_node(_host_path(node))
    if host is None or not node.get("major"):
        return ""
    specified = f"{node['major']}:{node.get('minor', 0)}"
    actual = f"{os.major(host.number)}:{os.minor(host.number)}"
    return "" if actual == specified else f"{_host_path(node)} is now {actual}, not {specified}; {REGENERATE}"


def _described_node(node: Obj) -> _Node:
    """Return a node's attributes. Those that the specification omits are the host's. Raises RuntimeDriverError.

    A driver such as nvidia-uvm gets any free major number when it is loaded, so the host's counts. Another minor number
    may mean that the path is now another device of the same driver.
    """
    path = _host_path(node)
    kind = node.get("type", "")
    if kind == "p" or set(path) & set("*?[") or not node["path"].startswith("/"):
        raise RuntimeDriverError(f"{path}: FIFOs, relative paths and patterns are not supported as device nodes")
    host = _host_node(path)
    if host is None and not (kind and node.get("major")):
        raise RuntimeDriverError(f"the device node {path} is missing; load its driver")
    host = host or _Node(_FILE_TYPES[kind] | 0o666, os.makedev(node["major"], node.get("minor", 0)))
    file_type = stat.S_IFMT(host.mode)
    if kind and _FILE_TYPES[kind] != file_type:
        raise RuntimeDriverError(f"the device node {path} is not of type {kind}")
    if node.get("major") and node.get("minor", 0) != os.minor(host.number):
        raise RuntimeDriverError(_changed_number(node))
    mode = file_type | node.get("fileMode", host.mode) & 0o777
    return _Node(mode, host.number, node.get("uid", host.uid), node.get("gid", host.gid))


def _for_user(described: _Node, node: Obj, user: str) -> _Node:
    """Give a node without an owner to the container's user, unless that user can open it anyway."""
    name = user.partition(":")[0]
    owner_access = described.mode >> 6 & 0o7
    is_open_to_all = described.mode & owner_access == owner_access
    if "uid" in node or name in ("", "0", "root") or is_open_to_all:
        return described
    if name.isdecimal():
        return replace(described, uid=int(name))
    return replace(described, mode=described.mode | owner_access)  # only the runtime knows the ID of a name


def _device(node: Obj, user: str, nodes_dir: Path) -> Device:
    """Return a device. Runtimes copy a node of the host, so if the host's differs, one is created in `nodes_dir`."""
    wanted = _for_user(_described_node(node), node, user)
    source = _host_path(node)
    if wanted != _host_node(source):
        source = _create_node(wanted, nodes_dir)
    permissions = node.get("permissions") or "rwm"
    # Every container may create nodes, so `m` alone grants nothing.
    return Device(source, node["path"], "m" if permissions == "none" else permissions)


def _create_node(node: _Node, nodes_dir: Path) -> str:
    path = nodes_dir / f"{os.major(node.number)}-{os.minor(node.number)}-{node.mode:o}-{node.uid}-{node.gid}"
    nodes_dir.mkdir(mode=0o700, parents=True, exist_ok=True)  # closed, because the node may have any mode and owner
    with suppress(FileExistsError):
        os.mknod(path, node.mode, node.number)
    os.chown(path, node.uid, node.gid)
    path.chmod(stat.S_IMODE(node.mode))
    return str(path)
