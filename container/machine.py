# ruff: noqa: INP001 - the scripts in this folder import it
"""Make a container look like a machine that has just booted."""

import errno
import subprocess
import uuid
from contextlib import suppress
from pathlib import Path

from windlass.plugin.hostfs.privileges import Ability, lacking

DATA_DIR = Path("/var/lib/windlass")
STATE_DIR = Path("/run/container")
READY = STATE_DIR / "ready"
"""Exists while the cluster accepts pods."""
CGROUP_ROOT = Path("/sys/fs/cgroup")
BOOT_ID = "/proc/sys/kernel/random/boot_id"
MOVE_ATTEMPTS = 100
COMMAND_SECONDS = 60


class StartError(Exception):
    """The container cannot run a cluster. The message says what to do."""


def run(*command: str, text: str = "") -> str:
    """Return the output of a command that reads `text`. Raises StartError."""
    done = subprocess.run(  # noqa: S603 - no shell, and the arguments are ours
        command, input=text, capture_output=True, text=True, check=False, timeout=COMMAND_SECONDS
    )
    if done.returncode != 0:
        raise StartError(f"`{' '.join(command)}` failed: {done.stderr.strip()}")
    return done.stdout


def boot() -> None:
    """Prepare the mounts and the cgroups. Raises StartError, and changes nothing if privileges are missing."""
    missing = lacking(Ability.NODE)
    if missing:
        raise StartError(f"this container lacks {missing}; create it again with `docker run --privileged`, as root")
    nest_cgroups(CGROUP_ROOT)
    run("mount", "--make-rshared", "/")  # for volumes with mountPropagation
    run("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", "/run")  # `docker start` would keep stale sockets
    STATE_DIR.mkdir()
    _renew_boot_id()


def _renew_boot_id() -> None:
    """Windlass concludes from a new ID that the recorded processes, mounts and links no longer exist."""
    boot_id = STATE_DIR / "boot_id"
    boot_id.write_text(f"{uuid.uuid4()}\n")
    run("mount", "--bind", "-o", "ro", str(boot_id), BOOT_ID)


def nest_cgroups(root: Path) -> None:
    """Move all processes into a child group, because version 2 delegates controllers only from an empty group."""
    if not (root / "cgroup.controllers").exists():
        return
    if not (root / "cgroup.type").exists():  # only the host's own root lacks it
        raise StartError("this container shares the host's cgroups; create it again with `--cgroupns private`")
    leaf = root / "init"
    leaf.mkdir(exist_ok=True)
    for _ in range(MOVE_ATTEMPTS):
        for pid in (root / "cgroup.procs").read_text().split():
            with suppress(ProcessLookupError):
                (leaf / "cgroup.procs").write_text(pid)
        if _enable_controllers(root):
            return
    raise StartError(f"cannot move the processes of {root} into a child group; start the container again")


def _enable_controllers(root: Path) -> bool:
    """Return False if the group has a process again. Once this has succeeded, `docker exec` uses the child group."""
    controllers = (root / "cgroup.controllers").read_text().split()
    try:
        (root / "cgroup.subtree_control").write_text(" ".join(f"+{name}" for name in controllers))
    except OSError as error:
        if error.errno == errno.EBUSY:
            return False
        raise StartError(f"cannot enable the cgroup controllers in {root}: {error.strerror}") from error
    return True
