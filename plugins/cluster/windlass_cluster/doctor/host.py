"""Checks of the machine: kernel, cgroups and disk. They change nothing, and need no running cluster."""

import os
import platform
import re
import shutil
import subprocess
from pathlib import Path

from windlass.plugin.hostfs.packages import package_manager
from windlass.plugin.hostfs.privileges import Ability, lacking, remedy
from windlass.plugin.interfaces.prerequisites import Finding, Level
from windlass_cluster.hosts.host_network import find_program

MIN_KERNEL = (5, 3)
"""The first release with pidfd_open, by which Windlass tracks its processes."""
MODULES = ("bridge", "veth", "overlay", "br_netfilter", "nf_tables", "vxlan")
MODULE_PACKAGES = {
    "apt": " (on Ubuntu, `apt install linux-modules-extra-{release}`)",
    "dnf": " (`dnf install kernel-modules-extra-{release}`)",
    "zypper": " (`zypper install kernel-default`)",
}
"""Other distributions have all modules in the kernel's own package."""
CONTROLLERS = ("cpu", "memory", "pids")
CGROUP_ROOT = Path("/sys/fs/cgroup")
PI_COMMAND_LINE = Path("/boot/firmware/cmdline.txt")
"""Raspberry Pi OS turns the memory controller off by default."""
EVICTION_FREE_PERCENT = 10
IMAGE_GC_FREE_PERCENT = 15
COMMAND_SECONDS = 30


def run_program(name: str, *arguments: str) -> str | None:
    """Return a program's output, or None if it is not installed or fails."""
    path = find_program(name)
    if path is None:
        return None
    try:
        return subprocess.check_output(  # noqa: S603 - no shell, and the arguments are ours
            [path, *arguments],
            stderr=subprocess.DEVNULL,
            text=True,
            errors="replace",
            timeout=COMMAND_SECONDS,
            env={**os.environ, "LC_ALL": "C"},
        )
    except OSError, subprocess.SubprocessError:
        return None


def check_kernel() -> Finding:
    """Check the kernel's release, and that it has the modules for pods and Services."""
    release = platform.release()
    if tuple(map(int, re.findall(r"\d+", release)[:2])) < MIN_KERNEL:
        return Finding(Level.FAILED, "kernel", f"Linux {release} is too old", "install Linux 5.3 or later")
    index = Path("/lib/modules", release)
    if not (index / "modules.dep").exists():
        if Path("/proc/modules").exists() and any(Path("/lib/modules").glob("*/modules.dep")):
            detail = f"the modules of the running kernel {release} are no longer installed"
            return Finding(Level.WARNING, "kernel", detail, "reboot into the installed kernel")
        return Finding(Level.OK, "kernel", f"Linux {release} (no module index to check)")
    known = "".join(path.read_text() for path in (index / "modules.dep", index / "modules.builtin") if path.exists())
    missing = [name for name in MODULES if f"/{name}.ko" not in known]
    if missing:
        example = MODULE_PACKAGES.get(package_manager(), "").format(release=release)
        fix = f"install the kernel's full set of modules{example}"
        return Finding(Level.WARNING, "kernel", f"Linux {release} lacks the modules {', '.join(missing)}", fix)
    return Finding(Level.OK, "kernel", f"Linux {release}")


def check_privileges() -> list[Finding]:
    """Report the privileges of a node that this process lacks, if any."""
    missing = lacking(Ability.NODE)
    if not missing:
        return []
    return [Finding(Level.WARNING, "privileges", f"a node with all features needs {missing}", remedy())]


def check_cgroups(root: Path = CGROUP_ROOT) -> Finding:
    """Check that the controllers behind resource limits are enabled."""
    unified = root / "cgroup.controllers"
    version = 2 if unified.exists() else 1
    present = unified.read_text().split() if version == 2 else [name for name in CONTROLLERS if (root / name).is_dir()]
    missing = [name for name in CONTROLLERS if name not in present]
    if missing:
        detail = f"cgroup v{version} lacks the controllers {', '.join(missing)}: pods cannot set such limits"
        options = " ".join(f"cgroup_enable={name}" for name in missing)
        place = f" in {PI_COMMAND_LINE}" if PI_COMMAND_LINE.exists() else ""
        fix = f"add `{options}` to the kernel command line{place} and reboot"
        return Finding(Level.WARNING, "cgroups", detail, fix)
    return Finding(Level.OK, "cgroups", f"cgroup v{version} with {', '.join(CONTROLLERS)}")


def check_mount(data_dir: Path) -> Finding | None:
    """Return what is wrong with the mount options of the data directory's file system, if anything."""
    path = _existing(data_dir)
    flags = os.statvfs(path).f_flag
    if flags & os.ST_RDONLY:
        return Finding(Level.FAILED, "disk", f"{path} is read-only", "mount it writable, or use --data-dir")
    if flags & os.ST_NOEXEC:
        detail = f"{path} is mounted noexec: pods cannot run programs from their volumes"
        return Finding(Level.WARNING, "disk", detail, "mount it with `exec`, or use --data-dir")
    return None


def _existing(path: Path) -> Path:
    return next(ancestor for ancestor in (path, *path.parents) if os.access(ancestor, os.F_OK))


def check_disk(data_dir: Path) -> Finding:
    """Check the free space of the data directory's file system against the host agent's default thresholds."""
    path = _existing(data_dir)
    usage = shutil.disk_usage(path)
    percent = 100 * usage.free / usage.total if usage.total else 100  # ramfs has no size
    detail = f"{usage.free / 1e9:.1f} GB ({percent:.0f}%) free at {path}"
    fix = "free some space, or use --data-dir"
    if percent < EVICTION_FREE_PERCENT:
        return Finding(Level.FAILED, "disk", f"{detail}: pods are evicted below {EVICTION_FREE_PERCENT}%", fix)
    if percent < IMAGE_GC_FREE_PERCENT:
        return Finding(Level.WARNING, "disk", f"{detail}: unused images that Windlass pulled are removed", fix)
    return Finding(Level.OK, "disk", detail)
