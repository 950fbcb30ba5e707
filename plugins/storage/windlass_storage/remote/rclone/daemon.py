"""The process that serves one volume's mount, and outlives the agent. Blocks, and raises ShareError or OSError.

The process inherits a file lock. That shows any later agent whether it runs, even after its process ID was reused.
"""

import fcntl
import hashlib
import json
import os
import signal
import subprocess
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path

from windlass.backoff import Backoff
from windlass.plugin.hostfs.cgroup_files import CGROUPS
from windlass.plugin.hostfs.daemons import starting_daemon
from windlass.plugin.hostfs.files import read_or_empty, write_atomically
from windlass_storage.remote.filesystem.spool import Spool
from windlass_storage.remote.filesystem.webdav import ACCESS
from windlass_storage.remote.programs import environment, python_command, require
from windlass_storage.remote.rclone.direct_access import direct_access
from windlass_storage.remote.rclone.files import remote_environment, remote_path, require_rclone
from windlass_storage.remote.share import Address
from windlass_storage.remote.worker.layout import ShareError

START_SECONDS = 60.0
STOP_SECONDS = 2.0
CGROUP = "windlass-mounts"
SYSTEMD_HIERARCHIES = (CGROUPS, CGROUPS / "systemd", CGROUPS / "unified")
OWN_CGROUPS = Path("/proc/self/cgroup")
FILE_SYSTEM = python_command("windlass_storage.remote.filesystem.main")


def wait_until(is_done: Callable[[], object], seconds: float) -> bool:
    """Poll a condition, and return whether it was met in time."""
    deadline = time.monotonic() + seconds
    pauses = Backoff(0.01, 1.0, factor=1.5)
    while not is_done():
        if time.monotonic() > deadline:
            return False
        time.sleep(pauses.next_seconds())
    return True


class Daemon:
    """The process and its files, which are all in `directory`."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.settings = directory / "settings.json"
        self._exclusive_marker = directory / "exclusive"
        self.source = f"windlass-{hashlib.sha256(bytes(directory)).hexdigest()[:24]}"
        """Its mounts' name in the mount table."""

    def spool(self, aside: Path) -> Spool:
        """Return its spool, which sets files aside in the directory `aside`."""
        return Spool(str(self.directory / "spool"), str(aside))

    def is_running(self) -> bool:
        """Return whether the process runs."""
        try:
            with (self.directory / "lock").open("rb") as lock:
                fcntl.flock(lock, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:
            return True
        except FileNotFoundError:
            return False
        return False

    def pid(self) -> int:
        """Return the ID of the process that was last started."""
        return int((self.directory / "pid").read_text())

    def secret(self) -> dict[str, str]:
        """Return the credentials with which it was last configured."""
        return dict(json.loads(read_or_empty(self.directory / "secret") or "{}"))

    def configure(self, address: Address, secret: Mapping[str, str], path: str) -> None:
        """Set the volume's directory on a share, and the credentials. A running process follows."""
        self.directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        revision = os.urandom(8).hex()
        settings = {
            "program": require_rclone(),
            "environment": environment() | remote_environment(self.directory, address, secret),
            "root": remote_path(address, path),
            "scheme": address.scheme,
            "revision": revision,
        }
        # Not among the settings, where the process of an earlier release accepts no other key.
        access = direct_access(address, secret, path, revision)
        if access is None:
            (self.directory / ACCESS).unlink(missing_ok=True)
        else:
            write_atomically(self.directory / ACCESS, json.dumps(access._asdict()))
        write_atomically(self.settings, json.dumps(settings))
        write_atomically(self.directory / "secret", json.dumps(dict(secret)), sync=True)

    def set_exclusive(self, *, is_exclusive: bool) -> None:
        """Declare whether no other node may mount the volume. A running process follows."""
        if is_exclusive:
            self._exclusive_marker.touch()
        else:
            self._exclusive_marker.unlink(missing_ok=True)

    def start(self, target: str, node_name: str, aside: Path) -> None:
        """Mount the volume. The process also takes over what an earlier one left in the spool."""
        spool = self.spool(aside)
        description = {
            "source": self.source,
            "owner": hashlib.sha256(f"{node_name}/{self.directory.name}".encode()).hexdigest()[:24],
            "target": target,
            "fusermount": require("fusermount3"),
            "settings": str(self.settings),
            "spool": spool.directory,
            "aside": spool.aside,
            "pid_file": str(self.directory / "pid"),
            "exclusive_marker": str(self._exclusive_marker),
        }
        self.directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        Path(spool.directory).mkdir(exist_ok=True)
        Path(target).mkdir(mode=0o750, parents=True, exist_ok=True)
        (self.directory / "pid").unlink(missing_ok=True)
        (self.directory / "log").unlink(missing_ok=True)
        with (self.directory / "lock").open("ab") as lock, (self.directory / "log").open("ab") as log:
            fcntl.flock(lock, fcntl.LOCK_EX)
            with starting_daemon():
                process = subprocess.Popen(  # noqa: S603 - the command is constant
                    FILE_SYSTEM,
                    stdin=subprocess.PIPE,
                    stdout=lock,
                    stderr=log,
                    env=environment(),
                    cwd="/",
                    start_new_session=True,
                )
        with process:
            leave_unit(process.pid)  # it waits for its input, so it has no child yet
            try:
                process.communicate(json.dumps(description).encode(), timeout=START_SECONDS)
            except subprocess.TimeoutExpired:
                process.kill()
        if process.returncode:
            reason = read_or_empty(self.directory / "log").strip().rpartition("\n")[2]
            raise ShareError(f"the node cannot mount it: {reason or 'timed out'}")

    def stop(self) -> None:
        """End the process. It uploads nothing more, and the spool stays."""
        for number in (signal.SIGTERM, signal.SIGKILL):
            if self.is_running():
                with suppress(ProcessLookupError):
                    os.kill(self.pid(), number)
                wait_until(lambda: not self.is_running(), STOP_SECONDS)
        if self.is_running():
            raise ShareError(f"the process {self.pid()} of its mount does not exit")
        for hierarchy in SYSTEMD_HIERARCHIES:
            with suppress(OSError):  # another mount still uses it
                (hierarchy / CGROUP).rmdir()


def leave_unit(pid: int) -> None:
    """Move a process out of the agent's systemd unit, whose stop may kill all of its cgroup."""
    own = read_or_empty(OWN_CGROUPS)
    if ".service" not in own and ".scope" not in own:
        return
    for hierarchy in SYSTEMD_HIERARCHIES:
        if (hierarchy / "cgroup.procs").exists():
            with suppress(OSError):  # with read-only cgroups, the next agent starts it again
                (hierarchy / CGROUP).mkdir(exist_ok=True)
                (hierarchy / CGROUP / "cgroup.procs").write_text(str(pid))
