"""Runs a chain of CNI plugins for each sandbox. All methods block.

The complete input of the plugins is recorded before ADD. DEL uses only that record, so it undoes the right thing after
the agent has restarted or the configuration has changed. A record without a result belongs to an ADD that did not
finish.
"""

import fcntl
import hashlib
import ipaddress
import json
import os
import subprocess
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any
from weakref import WeakValueDictionary

from windlass import NetworkDriverError
from windlass.logs import get_logger
from windlass.plugin.hostfs.files import write_atomically
from windlass_hostlib.hostnet.tools import SYSTEM_PATH
from windlass_network.bridge.plan import SANDBOX_INTERFACE
from windlass_network.cni.conflist import find_program

TIMEOUT_SECONDS = 60
ORPHAN_SECONDS = TIMEOUT_SECONDS
LOCK_POLL_SECONDS = 0.05
MAX_ERROR_LENGTH = 500
log = get_logger(__name__)


@dataclass(slots=True)
class Record:
    """One sandbox's attachment. `arguments` is CNI_ARGS, and `result` is the last plugin's output."""

    sandbox_id: str
    netns_path: str
    netns_identity: str
    plugins: Sequence[dict[str, Any]]
    bin_dirs: Sequence[str]
    arguments: str
    supports_check: bool
    result: dict[str, Any] | None = None

    @property
    def has_namespace(self) -> bool:
        """Whether the path still leads to the sandbox.

        /proc/PID/ns/net may now be the host, whose eth0 DEL would delete.
        """
        return bool(self.netns_identity) and namespace_identity(self.netns_path) == self.netns_identity

    @property
    def ips(self) -> tuple[str, ...]:
        """The addresses of the pod's main interface. Raises NetworkDriverError if there are none."""
        result = self.result or {}
        try:
            ips = tuple(
                str(ipaddress.ip_interface(entry["address"]).ip)
                for entry in result.get("ips") or ()
                if entry.get("interface") is None
                or result["interfaces"][entry["interface"]]["name"] == SANDBOX_INTERFACE
            )
        except (LookupError, TypeError, ValueError, AttributeError) as error:
            raise NetworkDriverError(f"the CNI plugins returned an invalid result: {error!r}") from error
        if not ips:
            raise NetworkDriverError(f'the CNI plugins gave {SANDBOX_INTERFACE} no address; configure an "ipam" plugin')
        return ips


def namespace_identity(path: str) -> str:
    """Return what distinguishes a network namespace from the others, also across reboots; '' if it does not exist."""
    try:
        inode = Path(path).stat().st_ino if path else 0
    except OSError:
        return ""
    return f"{Path('/proc/sys/kernel/random/boot_id').read_text().strip()} {inode}" if inode else ""


class Attachments:
    """The records in one directory. Hold `lock` around the calls for a sandbox."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._locks: WeakValueDictionary[str, threading.Lock] = WeakValueDictionary()
        self._creating_lock = threading.Lock()

    def lock(self, sandbox_id: str) -> threading.Lock:
        """Return the lock of a sandbox: CNI forbids concurrent operations on one container."""
        with self._creating_lock:
            return self._locks.setdefault(sandbox_id, threading.Lock())

    def _path(self, sandbox_id: str) -> Path:
        return self._directory / f"{hashlib.sha256(sandbox_id.encode()).hexdigest()[:32]}.json"

    @contextmanager
    def _file_lock(self, sandbox_id: str) -> Iterator[int]:
        """Lock a record's file, and yield the descriptor for the plugins to inherit.

        A plugin whose agent was killed keeps the lock, so the next agent waits for it, unless it hangs.
        """
        deadline = time.monotonic() + ORPHAN_SECONDS
        with self._path(sandbox_id).open("r+b") as file:
            while not _try_lock(file.fileno()):
                if time.monotonic() >= deadline:
                    log.warning("cni_plugin_still_running", sandbox=sandbox_id)
                    break
                time.sleep(LOCK_POLL_SECONDS)
            try:
                yield file.fileno()
            finally:
                fcntl.flock(file, fcntl.LOCK_UN)  # a plugin may have left a daemon that has the descriptor

    def find(self, sandbox_id: str) -> Record | None:
        """Return a sandbox's record, if it has one."""
        return _read(self._path(sandbox_id))

    def records(self) -> list[Record]:
        """Return all records."""
        return [record for record in map(_read, self._directory.glob("[!.]*.json")) if record]

    def save(self, record: Record) -> None:
        """Write a record. It must survive a power failure, because the leases of `host-local` do."""
        write_atomically(self._path(record.sandbox_id), json.dumps(asdict(record)), sync=True)

    def add(self, record: Record) -> None:
        """Run ADD and set the record's result. The caller then calls `save`, or `delete` after an error."""
        self.save(record)
        result = None
        with self._file_lock(record.sandbox_id) as lock:
            for plugin in record.plugins:
                output = _run("ADD", record, plugin, result, lock)
                result = _parse(output)
                if not isinstance(result, dict):
                    shown = output[:MAX_ERROR_LENGTH]
                    raise NetworkDriverError(f"CNI plugin {plugin['type']}: ADD returned no JSON object: {shown!r}")
        record.result = result

    def check(self, record: Record) -> None:
        """Run CHECK, if the configuration supports it. Raises NetworkDriverError."""
        with self._file_lock(record.sandbox_id) as lock:
            for plugin in record.plugins if record.supports_check else ():
                _run("CHECK", record, plugin, record.result, lock)

    def delete(self, sandbox_id: str) -> None:
        """Run DEL for every plugin, last first. After an error the record stays, for the next attempt.

        An unfinished ADD is an exception: a plugin that rejects its configuration would reject DEL forever.
        """
        record = self.find(sandbox_id)
        if record is None:
            return
        errors = []
        with self._file_lock(sandbox_id) as lock:
            for plugin in reversed(record.plugins):
                try:
                    _run("DEL", record, plugin, record.result, lock)
                except NetworkDriverError as error:
                    errors.append(str(error))
        if errors and record.result is not None:
            raise NetworkDriverError("; ".join(errors))
        if errors:
            log.warning("cni_rollback_incomplete", sandbox=sandbox_id, errors=errors)
        self._path(sandbox_id).unlink(missing_ok=True)


def _try_lock(descriptor: int) -> bool:
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


def _read(path: Path) -> Record | None:
    try:
        return Record(**json.loads(path.read_text()))
    except FileNotFoundError:
        return None
    except (ValueError, TypeError) as error:
        log.warning("cni_record_damaged", path=str(path), error=str(error))
        return None


def _parse(output: str) -> Any:
    try:
        return json.loads(output)
    except ValueError:
        return None


def _run(command: str, record: Record, plugin: dict[str, Any], previous: dict[str, Any] | None, lock: int) -> str:
    """Run one plugin and return its output. Raises NetworkDriverError with the plugin's name and message."""
    environment = {
        **os.environ,
        "PATH": f"{os.environ.get('PATH', os.defpath)}:{SYSTEM_PATH}",  # plugins run iptables
        "CNI_COMMAND": command,
        "CNI_CONTAINERID": record.sandbox_id,
        "CNI_NETNS": record.netns_path if record.has_namespace else "",
        "CNI_IFNAME": SANDBOX_INTERFACE,
        "CNI_ARGS": record.arguments,
        "CNI_PATH": ":".join(record.bin_dirs),
    }
    failed = f"CNI plugin {plugin['type']}: {command}"
    try:
        done = subprocess.run(  # noqa: S603 - the administrator's plugin, no shell
            [find_program(plugin["type"], record.bin_dirs)],
            input=json.dumps(plugin | ({"prevResult": previous} if previous else {})),
            capture_output=True,
            encoding="utf-8",
            errors="replace",
            check=False,
            timeout=TIMEOUT_SECONDS,
            env=environment,
            pass_fds=(lock,),
        )
    except subprocess.TimeoutExpired as error:
        raise NetworkDriverError(f"{failed} did not finish within {TIMEOUT_SECONDS} s") from error
    except OSError as error:
        raise NetworkDriverError(f"{failed} cannot be run: {error}") from error
    if done.returncode:
        reported = _parse(done.stdout)
        parts = [reported.get(key) for key in ("msg", "details")] if isinstance(reported, dict) else []
        message = ": ".join(str(part) for part in parts if part) or f"exit code {done.returncode} {done.stderr}"
        raise NetworkDriverError(f"{failed} failed: {' '.join(message.split())[:MAX_ERROR_LENGTH]}")
    return done.stdout
