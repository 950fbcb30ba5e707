"""The `rclone mount` of one volume, which outlives the agent. Blocks, and raises ShareError or OSError.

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
from typing import Any

from windlass.plugin.hostfs import mounts
from windlass.plugin.hostfs.cgroup_files import CGROUPS
from windlass.plugin.hostfs.files import read_or_empty, write_atomically
from windlass_storage.remote.programs import environment, require
from windlass_storage.remote.rclone.files import explain, remote_path, write_config
from windlass_storage.remote.share import Address
from windlass_storage.remote.worker.layout import ShareError

FLAGS = (
    "--allow-other",
    "--umask=0",  # the services store no owners, so every user and fsGroup may write
    "--vfs-cache-mode=writes",  # without a cache, a file cannot be appended to, and a failed upload is lost
    "--vfs-write-back=1s",
    "--vfs-cache-max-age=1m",
    "--dir-cache-time=2s",  # how long another node's changes stay unseen
    "--poll-interval=0",
)
START_SECONDS = 60.0
STOP_SECONDS = 2.0
OVERDUE_SECONDS = 120.0
MAX_LOG_BYTES = 1 << 20
CGROUP = "windlass-mounts"
SYSTEMD_HIERARCHIES = (CGROUPS, CGROUPS / "systemd", CGROUPS / "unified")
OWN_CGROUPS = Path("/proc/self/cgroup")
# The shell exits, so that rclone is not the agent's child. Its standard output is the lock.
_LAUNCH = 'pid_file=$1; shift; "$@" & echo $! >"$pid_file"'


def wait_until(is_done: Callable[[], object], seconds: float) -> bool:
    """Poll a condition, and return whether it was met in time."""
    deadline = time.monotonic() + seconds
    pause = 0.01
    while not is_done():
        if time.monotonic() > deadline:
            return False
        time.sleep(pause)
        pause = min(pause * 1.5, 1.0)
    return True


class Daemon:
    """The process and its files, which are all in `directory`."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.cache = directory / "cache"
        self.source = f"windlass-{hashlib.sha256(bytes(directory)).hexdigest()[:24]}"
        """Its mounts' name in the mount table."""
        self._log = directory / "log"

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

    def secret(self) -> dict[str, str]:
        """Return the credentials with which it was last started."""
        return dict(json.loads(read_or_empty(self.directory / "secret") or "{}"))

    def start(self, address: Address, secret: Mapping[str, str], path: str, target: str) -> None:
        """Mount a directory of a share. rclone also uploads what an earlier process left in the cache."""
        program = require("rclone", "fusermount3")
        self.directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        write_atomically(self.directory / "secret", json.dumps(dict(secret)), sync=True)
        config = write_config(self.directory, address, secret)
        Path(target).mkdir(mode=0o750, parents=True, exist_ok=True)
        own = (f"--config={config}", f"--cache-dir={self.cache}", f"--devname={self.source}")
        command = (program, "mount", remote_path(address, path), target, *own, *FLAGS)
        self._log.write_text("")
        (self.directory / "pid").unlink(missing_ok=True)
        with (self.directory / "lock").open("ab") as lock, self._log.open("ab") as log:
            fcntl.flock(lock, fcntl.LOCK_EX)
            subprocess.run(  # noqa: S603 - the script is constant
                ["/bin/sh", "-c", _LAUNCH, "sh", str(self.directory / "pid"), *command],
                check=False,
                stdin=subprocess.DEVNULL,
                stdout=lock,
                stderr=log,
                env=environment(),
                cwd="/",
                start_new_session=True,
            )
        leave_unit(self._pid())
        wait_until(lambda: mounts.mounted_kind(target) or not self.is_running(), START_SECONDS)
        if not mounts.mounted_kind(target):
            self.stop()
            raise ShareError(f"rclone did not mount it: {explain(read_or_empty(self._log), secret) or 'timed out'}")

    def stop(self) -> None:
        """End the process. The cache stays."""
        for number in (signal.SIGTERM, signal.SIGKILL):
            if self.is_running():
                with suppress(ProcessLookupError):
                    os.kill(self._pid(), number)
                wait_until(lambda: not self.is_running(), STOP_SECONDS)
        if self.is_running():
            raise ShareError(f"rclone (process {self._pid()}) does not exit")
        for hierarchy in SYSTEMD_HIERARCHIES:
            with suppress(OSError):  # another mount still uses it
                (hierarchy / CGROUP).rmdir()

    def unsent(self) -> int:
        """Return the number of files whose changes the service does not have yet."""
        return len(self._unsent_files())

    def overdue(self) -> list[str]:
        """Return the files that every call for `OVERDUE_SECONDS` has found unsent, with no upload in between."""
        path = self.directory / "waiting"
        try:
            known = json.loads(read_or_empty(path))
        except ValueError:
            known = {}
        now = time.time()
        waiting: dict[str, dict[str, Any]] = {}
        for name, version in self._unsent_files().items():
            is_same = name in known and version in (None, known[name]["version"])
            waiting[name] = known[name] if is_same else {"version": version, "since": now}
        if waiting != known:
            write_atomically(path, json.dumps(waiting))
        return sorted(name for name, seen in waiting.items() if now - seen["since"] >= OVERDUE_SECONDS)

    def _unsent_files(self) -> dict[str, str | None]:
        """Map the record of each changed file to the fingerprint of its last upload, or to None if that is unknown."""
        is_running = self.is_running()
        found: dict[str, str | None] = {}
        for parent, _, names in os.walk(self.cache / "vfsMeta"):
            for name in names:
                path = Path(parent, name)
                try:
                    record = json.loads(path.read_bytes())
                except (FileNotFoundError, ValueError):
                    record = {"Dirty": is_running}  # rclone is rewriting the record
                if record["Dirty"]:
                    found[str(path)] = record.get("Fingerprint")
        return found

    def upload_error(self) -> str:
        """Return why files wait in the cache, or '' if no upload has failed. Also keeps the log short."""
        log = read_or_empty(self._log)
        failures = [line for line in log.splitlines() if "failed to upload" in line]
        is_resolved = bool(failures) and not self.unsent()
        if is_resolved or len(log) > MAX_LOG_BYTES:
            write_atomically(self._log.with_suffix(".1"), log)
            self._log.write_text("")
        return explain(failures[-1], self.secret()) if failures and not is_resolved else ""

    def _pid(self) -> int:
        return int((self.directory / "pid").read_text())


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
