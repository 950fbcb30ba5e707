"""A container's view of the file system, built inside its own mount namespace. Standard library only."""

import contextlib
import errno
import os
import re
import stat
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

from windlass_runtime.linux import cgroups, defaults, filling, mount_template, user_namespaces
from windlass_runtime.linux import syscalls as sys_

DEVICES = ("null", "zero", "full", "random", "urandom", "tty")
LINKS = (
    ("fd", "/proc/self/fd"),
    ("stdin", "/proc/self/fd/0"),
    ("stdout", "/proc/self/fd/1"),
    ("stderr", "/proc/self/fd/2"),
    ("ptmx", "pts/ptmx"),
    ("core", "/proc/kcore"),
)
SCRATCH_SIZE = "size=512m"
MASKED = (
    "/proc/acpi",
    "/proc/asound",
    "/proc/interrupts",
    "/proc/kcore",
    "/proc/keys",
    "/proc/latency_stats",
    "/proc/timer_list",
    "/proc/timer_stats",
    "/proc/sched_debug",
    "/proc/scsi",
    "/sys/firmware",
    "/sys/devices/virtual/powercap",
    *sorted(map(str, Path("/sys/devices/system/cpu").glob("cpu[0-9]*/thermal_throttle"))),
)
READONLY = ("/proc/bus", "/proc/fs", "/proc/irq", "/proc/sys", "/proc/sysrq-trigger")
RESTRICTIONS = {"nosuid": sys_.MS_NOSUID, "nodev": sys_.MS_NODEV, "noexec": sys_.MS_NOEXEC}
TTY_GROUP = 5
VISIBLE_CONTROLLERS = frozenset({*cgroups.V1_CONTROLLERS, "cpuset"}) - {"freezer"}
"""Java ignores all of a container's limits unless `cpuset` is mounted too."""
Volumes = list[tuple[Mapping[str, Any], int]]
"""The records of mounts, each with the descriptor of its cloned source."""


def enter(
    directory: Path,
    config: Mapping[str, Any],
    user_namespace: int | None = None,
    before_pivot: Callable[[], None] | None = None,
    template: int | None = None,
) -> None:
    """Build the container's root file system and pivot into it. Raises OSError that names the mount that failed.

    With a `user_namespace`, the files have the owners in that namespace that they would have on the host without it.
    `template` is the descriptor from `mount_template.create`.
    """
    mounts = _copies_of_volumes(config, user_namespace)
    directory, config = mount_template.unshare(template, directory, config)
    root = _assemble(directory, config, mounts, user_namespace)
    os.chdir(root)
    if before_pivot is not None:
        before_pivot()
    sys_.pivot_root()
    if config.get("readonly_rootfs"):
        sys_.mount("none", "/", flags=sys_.MS_REMOUNT | sys_.MS_BIND | sys_.MS_RDONLY)


def mount_beside_host(directory: Path, config: Mapping[str, Any]) -> None:
    """Build the root file system as `enter` does, but keep the host's root, for an executor's command."""
    mounts = _copies_of_volumes(config, None)
    copy_host_mounts()
    root = _assemble(directory, config, mounts, None)
    if config["readonly_rootfs"]:
        sys_.mount("none", str(root), flags=sys_.MS_REMOUNT | sys_.MS_BIND | sys_.MS_RDONLY)


def stage(directory: Path, config: Mapping[str, Any]) -> None:
    """Mount the image, and each volume at its `staged_path`, for an OCI runtime that puts them together."""
    mounts = _copies_of_volumes(config, None)
    copy_host_mounts()
    top = _mount_image(directory, config, mounts, None)
    for mount, copy in mounts:
        # crun cannot create a mount point behind a dangling symlink. It reports any other obstacle itself.
        with contextlib.suppress(OSError):
            os.close(open_or_create(top, mount["container_path"], directory=stat.S_ISDIR(os.fstat(copy).st_mode)))
    _create_working_directory(top, config)
    os.close(top)
    place = os.open(directory, os.O_PATH | os.O_DIRECTORY | os.O_CLOEXEC)
    for number, (mount, copy) in enumerate(mounts):
        with sys_.describing(f"cannot mount {mount['container_path']}"):
            _bind(place, {**mount, "container_path": staged_path(number)}, copy)
    os.close(place)


def staged_path(number: int) -> str:
    """Return a volume's place in the container's directory. The image's volumes are counted after the pod's."""
    return f"volumes/{number}"


def copy_host_mounts() -> None:
    """Enter a mount namespace whose changes do not reach the host."""
    sys_.unshare(sys_.CLONE_NEWNS)
    sys_.mount("none", "/", flags=sys_.MS_REC | sys_.MS_SLAVE)


def _copies_of_volumes(config: Mapping[str, Any], user_namespace: int | None) -> Volumes:
    """Clone the volumes. This must happen in the host's namespace, where their mounts still propagate."""
    return [(mount, _copy_of_host_path(mount, user_namespace)) for mount in config.get("mounts") or ()]


def _mount_image(directory: Path, config: Mapping[str, Any], mounts: Volumes, user_namespace: int | None) -> int:
    """Mount the image and return a descriptor of its root. Fill the volumes from it, and add its own to `mounts`."""
    root = directory / "root"
    root.mkdir(exist_ok=True)
    lower = config["lower"]
    layers = Path(config.get("layers_dir") or "/")
    if user_namespace is not None:
        user_namespaces.create_files_as(config["first_host_id"])
        lower = _map_layers(lower, layers, directory / "layers", user_namespace)
        layers = directory / "layers"
    _overlay(directory, root, lower, layers, in_memory=config["lower"] == "/", is_kept=bool(config.get("keeps_layer")))
    top = os.open(root, os.O_PATH | os.O_DIRECTORY | os.O_CLOEXEC)
    for mount, copy in mounts:
        if mount.get("fill_from_image") and config["lower"] != "/" and user_namespace is None:
            with sys_.describing(f"cannot fill the volume at {mount['container_path']} from the image"):
                filling.fill(top, mount["container_path"], copy)
    mounts += [({"container_path": path}, _copy_of_image_path(top, path)) for path in config.get("image_volumes") or ()]
    return top


def _assemble(directory: Path, config: Mapping[str, Any], mounts: Volumes, user_namespace: int | None) -> Path:
    """Mount the image, the kernel's file systems and the volumes, and return their root."""
    root = directory / "root"
    top = _mount_image(directory, config, mounts, user_namespace)
    _kernel_file_systems(root, config)
    if not (config.get("privileged") or config.get("unmasked_proc")):
        _mask(root)  # before the volumes, whose symlinks could redirect it
    options, tmpfs = ((config.get("cdi") or {}).get(key) or {} for key in ("mount_options", "tmpfs"))
    for number, (path, own) in enumerate(tmpfs.items()):
        with sys_.describing(f"cannot create the tmpfs {path}"):
            mounts.append(({"container_path": path, "readonly": "ro" in own}, _tmpfs(directory / f"tmp{number}", own)))
    # Parents first, so that a nested mount is not hidden by the one above it.
    for mount, copy in sorted(mounts, key=lambda pair: len(_parts(pair[0]["container_path"]))):
        with sys_.describing(f"cannot mount {mount['container_path']}"):
            for option in options.get(mount["container_path"], ()):
                sys_.restrict_mount(copy, option)
            _bind(top, mount, copy)
    _create_working_directory(top, config)
    os.close(top)
    return root


def _create_working_directory(top: int, config: Mapping[str, Any]) -> None:
    with sys_.describing(f"cannot create the working directory {config['working_dir']}"):
        os.close(open_or_create(top, config["working_dir"], directory=True))


def _copy_of_host_path(mount: Mapping[str, Any], user_namespace: int | None) -> int:
    if mount.get("propagation") == "rshared" and "shared" not in propagation_of(mount["host_path"]):
        raise OSError(f"path {mount['host_path']} is mounted on a file system that is not shared")
    with sys_.describing(f"cannot mount {mount['host_path']} at {mount['container_path']}"):
        copy = sys_.clone_mount(mount["host_path"])
        if user_namespace is not None:
            user_namespaces.map_mount(copy, user_namespace)
        return copy


def _tmpfs(place: Path, options: Sequence[str]) -> int:
    """Return a new tmpfs that is ready for `_bind`."""
    place.mkdir(exist_ok=True)
    flags = sum(flag for option, flag in RESTRICTIONS.items() if option in options)
    sys_.mount("tmpfs", str(place), "tmpfs", flags, ",".join(option for option in options if "=" in option))
    return sys_.clone_mount(str(place))


def _map_layers(lower: str, layers: Path, target: Path, user_namespace: int) -> str:
    """Mount each layer in `target` with mapped IDs, which an overlay itself cannot have. Return their `lowerdir`."""
    sources = {str(number): layers / layer for number, layer in enumerate(lower.split(":"))}
    for name, source in sources.items():
        with sys_.describing(f"cannot mount the image's layer {source}"):
            (target / name).mkdir(parents=True, exist_ok=True)
            copy = sys_.clone_mount(str(source), recursive=False)
            user_namespaces.map_mount(copy, user_namespace)
            place = os.open(target / name, os.O_PATH | os.O_CLOEXEC)
            sys_.attach_mount(copy, place, name)
        os.close(copy)
        os.close(place)
    return ":".join(sources)


def _copy_of_image_path(root: int, path: str) -> int:
    """Return a mount for an image's VOLUME. It has the image's files, and stays writable under a read-only root."""
    with sys_.describing(f"cannot create the image's volume {path}"):
        place = open_or_create(root, path, directory=True)
        with sys_.closing(place):
            return sys_.clone_mount(f"/proc/self/fd/{place}")


def propagation_of(path: str, table: Path = Path("/proc/self/mountinfo")) -> set[str]:
    """Return the tags of the mount that contains a path: `shared`, `master` for a slave, or none if it is private."""
    real = os.path.realpath(path)
    best = ""
    tags = set()
    for line in table.read_text().splitlines():
        fields = line.split(" ")
        place = re.sub(r"\\([0-7]{3})", lambda octal: chr(int(octal[1], 8)), fields[4])
        if (real == place or real.startswith(place.rstrip("/") + "/")) and len(place) >= len(best):
            best = place
            tags = {option.partition(":")[0] for option in fields[6 : fields.index("-")]}
    return tags


def _overlay(directory: Path, root: Path, lower: str, layers: Path, *, in_memory: bool, is_kept: bool) -> None:
    """Mount a writable layer over the image.

    Over the host's root it must be `in_memory`, because layers must not overlap.

    Layers are named relative to their directory, because the kernel accepts only one page of options.
    """
    scratch = directory / "scratch"
    scratch.mkdir(exist_ok=True)
    if in_memory:
        sys_.mount("tmpfs", str(scratch), "tmpfs", data=SCRATCH_SIZE)
    for name in ("upper", "work"):
        (scratch / name).mkdir(exist_ok=True)
    os.chdir(layers)
    options = overlay_options(lower, scratch)
    if is_kept and not in_memory:
        # With an index, the layer would depend on the work directory, and on the inodes of the image.
        sys_.mount("overlay", str(root), "overlay", data=f"{options},index=off")
    else:
        mount_overlay(root, options)  # its writes need not survive a machine crash


def mount_overlay(target: Path, options: str) -> None:
    """Mount an overlay that is `volatile` if the kernel can.

    Unmounting any other syncs the whole file system below it.
    """
    try:
        sys_.mount("overlay", str(target), "overlay", data=f"{options},volatile")
    except OSError as error:
        if error.errno != errno.EINVAL:
            raise
        sys_.mount("overlay", str(target), "overlay", data=options)


def _kernel_file_systems(root: Path, config: Mapping[str, Any]) -> None:
    """Mount proc, sys, and a small dev."""
    for name in ("proc", "sys", "dev"):
        if (root / name).is_symlink():  # a mount would follow it, to where `_mask` does not look
            raise OSError(f"/{name} in the image must not be a symbolic link")
        (root / name).mkdir(exist_ok=True)
    hard = sys_.MS_NOSUID | sys_.MS_NODEV | sys_.MS_NOEXEC
    readonly = 0 if config.get("privileged") else sys_.MS_RDONLY
    sys_.mount("proc", str(root / "proc"), "proc", hard)
    sys_.mount("sysfs", str(root / "sys"), "sysfs", hard | readonly)
    with contextlib.suppress(OSError):  # without cgroup namespaces, programs only cannot see their limits
        _own_cgroups(root / "sys/fs/cgroup", hard | readonly)
    dev = root / "dev"
    sys_.mount("tmpfs", str(dev), "tmpfs", sys_.MS_NOSUID, "mode=755,size=64m")
    (dev / "pts").mkdir()
    sys_.mount(
        "devpts",
        str(dev / "pts"),
        "devpts",
        sys_.MS_NOSUID | sys_.MS_NOEXEC,
        f"newinstance,ptmxmode=0666,mode=0620,gid={config.get('first_host_id', 0) + TTY_GROUP}",
    )
    (dev / "shm").mkdir(mode=0o1777)
    if config.get("shm"):
        sys_.mount(config["shm"], str(dev / "shm"), flags=sys_.MS_BIND)
    else:
        sys_.mount("tmpfs", str(dev / "shm"), "tmpfs", sys_.MS_NOSUID | sys_.MS_NODEV, "mode=1777,size=64m")
    (dev / "mqueue").mkdir()
    sys_.mount("mqueue", str(dev / "mqueue"), "mqueue", hard)
    for name, target in LINKS:
        if name != "core" or (root / "proc/kcore").exists():
            (dev / name).symlink_to(target)
    _devices(dev, config)
    if config.get("tty"):
        (dev / "console").unlink(missing_ok=True)  # the host's, in a privileged container
        (dev / "console").symlink_to("pts/0")


def _own_cgroups(target: Path, flags: int) -> None:
    """Mount the container's view of its cgroups, where programs look for their limits. Raises OSError."""
    sys_.unshare(sys_.CLONE_NEWCGROUP)
    if cgroups.is_unified():
        sys_.mount("cgroup2", str(target), "cgroup2", flags)
        return
    sys_.mount("tmpfs", str(target), "tmpfs", flags & ~sys_.MS_RDONLY, "mode=755,size=16k")
    for hierarchy in visible_hierarchies(Path("/proc/self/cgroup").read_text()):
        (target / hierarchy).mkdir()
        sys_.mount("cgroup", str(target / hierarchy), "cgroup", flags, hierarchy)
        for controller in hierarchy.split(",") if "," in hierarchy else ():
            (target / controller).symlink_to(hierarchy)
    sys_.mount("none", str(target), "", flags | sys_.MS_REMOUNT | sys_.MS_BIND)


def visible_hierarchies(memberships: str) -> list[str]:
    """Return the version 1 hierarchies of /proc/self/cgroup that a container sees, such as `cpu,cpuacct`. Pure."""
    hierarchies = [line.split(":")[1] for line in memberships.splitlines()]
    return [hierarchy for hierarchy in hierarchies if VISIBLE_CONTROLLERS.intersection(hierarchy.split(","))]


def _devices(dev: Path, config: Mapping[str, Any]) -> None:
    """Create the standard device nodes and the requested ones. A privileged container also gets all of the host's."""
    sources = {name: Path("/dev", name) for name in DEVICES}
    if config.get("privileged"):
        sources |= {path.name: path for path in host_devices()}
    for device in config.get("devices") or ():
        name = device["container_path"].removeprefix("/dev/")
        if name.startswith("/") or name == device["container_path"] or ".." in name:
            raise OSError(f"device {device['container_path']} must be under /dev")
        sources[name] = Path(device["host_path"])
        if not _is_device(sources[name]):
            raise OSError(f"{sources[name]} is not a device")
    os.umask(0)
    for name, source in sources.items():
        if name not in dict(LINKS):
            found = source.stat()
            (dev / name).parent.mkdir(parents=True, exist_ok=True, mode=0o755)
            os.mknod(dev / name, found.st_mode | (0o666 if name in DEVICES else 0), found.st_rdev)
            os.chown(dev / name, found.st_uid, found.st_gid)
    os.umask(defaults.UMASK)


def host_devices() -> list[Path]:
    """Return the devices that a privileged container gets."""
    return [path for path in Path("/dev").iterdir() if not path.is_symlink() and _is_device(path)]


def _is_device(path: Path) -> bool:
    return path.is_char_device() or path.is_block_device()


def _bind(root: int, mount: Mapping[str, Any], copy: int) -> None:
    """Attach a cloned mount at its container path. A missing mount point is created, never outside the root."""
    is_directory = stat.S_ISDIR(os.fstat(copy).st_mode)
    target = open_or_create(root, mount["container_path"], directory=is_directory)
    try:
        if stat.S_ISDIR(os.fstat(target).st_mode) != is_directory:
            raise OSError("only a directory can be mounted on a directory, and only a file on a file")
        if mount.get("readonly"):
            sys_.set_mount(copy, readonly=True, recursive=bool(mount.get("recursive_readonly")))
        if mount.get("propagation") == "rslave":
            sys_.set_mount(copy, propagation=sys_.MS_SLAVE)
        elif mount.get("propagation") != "rshared":
            sys_.set_mount(copy, propagation=sys_.MS_PRIVATE)
        sys_.attach_mount(copy, target, mount["container_path"])
    finally:
        os.close(target)
        os.close(copy)


def _parts(path: str) -> list[str]:
    return [part for part in path.split("/") if part not in ("", ".")]


def open_or_create(root: int, path: str, *, directory: bool) -> int:
    """Return a descriptor of a path below `root`, and create it if it is missing. Symlinks cannot lead outside."""
    parts = _parts(path)
    with contextlib.suppress(FileNotFoundError):
        return sys_.open_in_root(root, "/".join(parts) or "/")
    current = os.dup(root)
    try:
        for count in range(1, len(parts) + 1):
            try:
                found = sys_.open_in_root(root, "/".join(parts[:count]))
            except FileNotFoundError:
                _create(root, current, parts[:count], directory=directory or count < len(parts))
                found = sys_.open_in_root(root, "/".join(parts[:count]))
            os.close(current)
            current = found
        return os.dup(current)
    finally:
        os.close(current)


def _create(root: int, parent: int, parts: Sequence[str], *, directory: bool) -> None:
    """Create the last part of a path in its `parent`. If that is a dangling symlink, create its target."""
    *above, name = parts
    try:
        link = os.readlink(name, dir_fd=parent)
    except FileNotFoundError:
        if directory:
            _make_directory(parent, name)
        else:
            os.close(os.open(name, os.O_CREAT | os.O_EXCL | os.O_WRONLY | os.O_CLOEXEC, 0o644, dir_fd=parent))
    else:
        # The kernel ends a loop of links with ELOOP, which also limits this recursion.
        os.close(open_or_create(root, link if link.startswith("/") else "/".join([*above, link]), directory=directory))


def _make_directory(parent: int, name: str) -> None:
    """Create a directory that every user can enter, whatever the umask."""
    os.mkdir(name, 0o755, dir_fd=parent)
    with sys_.opened(name, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW, parent) as created:
        os.fchmod(created, os.fstat(created).st_mode | 0o755)


def _mask(root: Path) -> None:
    """Hide the paths that reveal the host, and make those that change it read-only."""
    for path in (f"{root}{inside}" for inside in MASKED):
        found = Path(path)
        if found.is_dir():
            sys_.mount("tmpfs", path, "tmpfs", sys_.MS_RDONLY, "size=0k,mode=555")
        elif found.exists():
            sys_.mount(f"{root}/dev/null", path, flags=sys_.MS_BIND)
    for path in (f"{root}{inside}" for inside in READONLY):
        if Path(path).exists():
            sys_.mount(path, path, flags=sys_.MS_BIND | sys_.MS_REC)
            flags = sys_.MS_NOSUID | sys_.MS_NODEV | sys_.MS_NOEXEC
            sys_.mount("none", path, flags=sys_.MS_REMOUNT | sys_.MS_BIND | sys_.MS_RDONLY | flags)


def overlay_options(lower: str, scratch: Path) -> str:
    """Return the mount options of an overlay whose `upper` and `work` are in `scratch`, which a user has named.

    Pure.
    """
    escaped = re.sub(r"[\\,:]", r"\\\g<0>", str(scratch))
    return f"lowerdir={lower},upperdir={escaped}/upper,workdir={escaped}/work"


def lower_of(layers: Sequence[str]) -> str:
    """Return overlayfs' `lowerdir` of layers from the lowest up. Pure."""
    return ":".join(reversed(layers))
