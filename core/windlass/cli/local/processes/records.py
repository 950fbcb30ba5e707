"""Start a detached process, record it in a file, find it again, and stop exactly that process.

A record has the process id, its start time and the boot id, so a process that has reused the id is never signalled.
"""

import json
import os
import select
import signal
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field, replace
from pathlib import Path

from windlass.plugin.hostfs.descriptors import pidfd_open, pidfd_send_signal
from windlass.plugin.hostfs.sessions import spawn_in_session

SYSTEMD_VARIABLES = ("NOTIFY_SOCKET", "LISTEN_FDS", "WATCHDOG_USEC", "WATCHDOG_PID")
DROPPED_VARIABLES = ("LANGUAGE", "PYTHONINSPECT", "PYTHONIOENCODING", "PYTHONOPTIMIZE", *SYSTEMD_VARIABLES)
SERVERS = ("apiserver", "manager", "hostagent", "ingress")
SINGLE_PROCESS_MODULE = "windlass.cli.single_process"
ZOOKEEPER = "zookeeper"
KEEPER_MODULE = "windlass_cluster.zookeeper.keeper"
OPTIONAL_KEYS = {
    "bootId": "boot_id",
    "command": "command",
    "variables": "variables",
    "restarts": "restarts",
    "lastExit": "last_exit",
    "lastExitTime": "last_exit_time",
}
"""The keys of a record's file, with their fields."""
SYSTEM_PATH = ("/usr/local/sbin", "/usr/sbin", "/sbin", "/usr/bin", "/bin")


def clean_environment(extra: Mapping[str, str]) -> dict[str, str]:
    """Return the environment of a cluster's process: the shell's, with a fixed locale and the system's PATH."""
    kept = {name: value for name, value in os.environ.items() if name not in DROPPED_VARIABLES}
    # A service keeps the variable, but a login's directory is deleted at boot. Go programs have no fallback.
    if not os.access(kept.get("TMPDIR", ""), os.W_OK):
        kept.pop("TMPDIR", None)
    return {**kept, "LC_ALL": "C.UTF-8", "PYTHONUTF8": "1", "PATH": search_path(), **extra}


@contextmanager
def _default_umask() -> Iterator[None]:
    """Give children the usual umask. They create private files with an explicit mode."""
    previous = os.umask(0o022)
    try:
        yield
    finally:
        os.umask(previous)


def _inherited_descriptors() -> list[int]:
    """Return the descriptors that the shell passed in. A daemon that kept them would hold its locks and pipes open."""
    found = []
    for path in Path("/proc/self/fd").iterdir():
        with suppress(OSError):  # the listing's own descriptor is closed by now
            if int(path.name) > 2 and os.get_inheritable(int(path.name)):
                found.append(int(path.name))
    return found


def current_boot_id() -> str:
    """Return the kernel's ID of this boot, or '' if it has none."""
    with suppress(OSError):
        return Path("/proc/sys/kernel/random/boot_id").read_text().strip()
    return ""


def _start_ticks(pid: int) -> int:
    """Return a process's start time in clock ticks since boot; 0 when there is no such process or it is a zombie."""
    try:
        after_name = Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
    except OSError, IndexError:
        return 0
    return 0 if after_name[0] in ("Z", "X") else int(after_name[19])


@dataclass(frozen=True, slots=True)
class ProcessRecord:
    """A process that Windlass started. `variables` are set in its environment in addition to the caller's.

    `restarts` counts the supervisor's restarts since the last `down`. `last_exit` describes the last unexpected exit.
    """

    name: str
    pid: int
    start_ticks: int
    boot_id: str = ""
    command: Sequence[str] = ()
    variables: Mapping[str, str] = field(default_factory=dict)
    restarts: int = 0
    last_exit: str = ""
    last_exit_time: str = ""

    @property
    def running(self) -> bool:
        """Whether the recorded process still runs. A record may have no boot id."""
        return (
            self.start_ticks != 0
            and self.boot_id in ("", current_boot_id())
            and _start_ticks(self.pid) == self.start_ticks
        )

    def stop(self, grace_seconds: float) -> bool:
        """Send SIGTERM, then SIGKILL after the grace period. Return whether the process exited without SIGKILL."""
        if not self.running:
            return True
        try:
            handle = pidfd_open(self.pid)
        except ProcessLookupError:
            return True
        try:
            return _terminate(handle, grace_seconds)
        finally:
            os.close(handle)


def _terminate(handle: int, grace_seconds: float) -> bool:
    for number, seconds in ((signal.SIGTERM, grace_seconds), (signal.SIGKILL, 10.0)):
        try:
            pidfd_send_signal(handle, number)
        except ProcessLookupError:
            return True
        if select.select([handle], [], [], seconds)[0]:
            return number == signal.SIGTERM
    return False


def spawn(command: Sequence[str], environment: Mapping[str, str], log_path: Path) -> int:
    """Start a command in its own session, with its output appended to a private log.

    Returns its pid. Raises OSError.
    """
    descriptor = os.open(log_path, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)
    with os.fdopen(descriptor, "ab") as log, Path(os.devnull).open("rb") as nothing, _default_umask():
        # Not subprocess, whose objects expect to be waited for: these children can outlive their parent.
        streams = {0: nothing.fileno(), 1: log.fileno(), 2: log.fileno()}
        return spawn_in_session(command, environment, streams, _inherited_descriptors())


def is_server(command: Sequence[str]) -> bool:
    """Return whether a command runs one or several of Windlass's servers."""
    return "windlass.cli" in command or SINGLE_PROCESS_MODULE in command


def _is_named_process(name: str, command: Sequence[str], known: ProcessRecord | None) -> bool:
    """Return whether a command is the process of that name, and not a child that has inherited its log."""
    if name.partition("-")[0] in SERVERS:
        return is_server(command)
    if name == ZOOKEEPER:
        return KEEPER_MODULE in command
    if known is not None:  # a daemon. On a simulated host, its recorded command starts with nsenter.
        return list(known.command[-len(command) :]) == list(command)
    return name.startswith(f"{Path(command[0]).name}-")


class Records:
    """The records and logs of one data directory. `unsaved` names the records that this object could not write."""

    def __init__(self, run_dir: Path, log_dir: Path) -> None:
        self.run_dir = run_dir
        self.log_dir = log_dir
        self.unsaved: set[str] = set()

    def get(self, name: str) -> ProcessRecord | None:
        """Return the record of that name, running or not."""
        record = self._read(name)
        if record is not None and record.running:
            return record
        return self._find_running().get(name, record)

    def all(self) -> list[ProcessRecord]:
        """Return every record, by name."""
        found = self._find_running()
        for path in self.run_dir.glob("*.json"):
            record = self._read(path.stem)
            if record and (record.running or record.name not in found):
                found[record.name] = record
        return [found[name] for name in sorted(found)]

    def running(self) -> set[str]:
        """Return the names of the processes that run."""
        return {record.name for record in self.all() if record.running}

    def kept(self) -> list[str]:
        """Return the names of the processes that are to be restarted, for a supervisor that replaces a killed one."""
        return sorted(path.stem for path in self.run_dir.glob("*.kept"))

    def mark_kept(self, name: str) -> None:
        """Add a name to `kept`."""
        (self.run_dir / f"{name}.kept").touch(0o600)

    def save(self, record: ProcessRecord) -> None:
        """Replace a record atomically, or add its name to `unsaved`."""
        optional = {key: getattr(record, field_name) for key, field_name in OPTIONAL_KEYS.items()}
        temporary = self.run_dir / f"{record.name}.new"
        try:
            temporary.touch(0o600)
            temporary.write_text(json.dumps({"pid": record.pid, "startTicks": record.start_ticks, **optional}))
            temporary.replace(self.run_dir / f"{record.name}.json")
        except OSError:
            self.unsaved.add(record.name)
        else:
            self.unsaved.discard(record.name)

    def launch(
        self, template: ProcessRecord, environment: Mapping[str, str], start: Callable[..., int] = spawn
    ) -> ProcessRecord:
        """Start a record's command as a child of this process, and record it. Raises OSError, and then nothing runs."""
        pid = start(template.command, {**environment, **template.variables}, self.log_path(template.name))
        record = replace(template, pid=pid, start_ticks=_start_ticks(pid), boot_id=current_boot_id())
        self.save(record)
        return record

    def _read(self, name: str) -> ProcessRecord | None:
        try:
            raw = json.loads((self.run_dir / f"{name}.json").read_text())
            optional = {field_name: raw[key] for key, field_name in OPTIONAL_KEYS.items() if key in raw}
            return ProcessRecord(name, int(raw["pid"]), int(raw["startTicks"]), **optional)
        except FileNotFoundError, ValueError, KeyError:
            return None

    def _find_running(self) -> dict[str, ProcessRecord]:
        """Find processes whose records were deleted, or are outdated because the disk is full.

        Such a process leads a session, runs one of our commands and writes to one of our logs, which may be deleted.
        """
        found = {}
        log_dir = self.log_dir.resolve()
        for directory in Path("/proc").glob("[0-9]*"):
            with suppress(OSError):
                pid = int(directory.name)
                if os.getsid(pid) != pid:
                    continue
                log = (directory / "fd/1").readlink()
                if log.parent != log_dir:
                    continue
                command = [os.fsdecode(part) for part in (directory / "cmdline").read_bytes().split(b"\0")[:-1]]
                known = self._read(log.stem)
                if command and _is_named_process(log.stem, command, known):
                    known = known or ProcessRecord(log.stem, 0, 0, command=command)
                    found[log.stem] = replace(known, pid=pid, start_ticks=_start_ticks(pid), boot_id=current_boot_id())
        return found

    def log_path(self, name: str) -> Path:
        """Return the file that gets a process's output."""
        return self.log_dir / f"{name}.log"


def search_path() -> str:
    """Return PATH with the system's directories, which `su` without `-` and cron leave out."""
    known = os.environ.get("PATH", "").split(os.pathsep)
    return os.pathsep.join(dict.fromkeys(filter(None, (*known, *SYSTEM_PATH))))
