"""The process runtime's records: one directory per sandbox and container, with atomically written files.

Blocks briefly.
"""

import contextlib
import os
import threading
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from windlass.plugin.hostfs import trees
from windlass.plugin.interfaces.runtime import ContainerState, ContainerStatus, SandboxStatus
from windlass_runtime.ids import digest
from windlass_runtime.linux import cgroups
from windlass_runtime.linux import syscalls as sys_
from windlass_runtime.process.files import boot_id, read_json, start_time, write_json

LOST_EXIT_CODE = 137
LOST_REASON = "ContainerStatusUnknown"
SUMMARY_KEYS = (
    *("sandbox_id", "name", "attempt", "labels", "created_at", "image", "image_id", "image_ref", "lower"),
    *("user", "supplemental_groups", "is_resolved", "stop_signal"),
    *("namespaces", "cgroups", "cgroup", "log_path", "log_max_files"),
)
"""What is read from a container's record after its start. The rest has seven variables for every Service."""
Record = Mapping[str, Any]


def alive(run: Mapping[str, Any] | None, pid: str, start: str) -> bool:
    """Return whether a record's process is still running. Its pid alone may have been reused."""
    if run is None or run.get(start, 0) == 0 or run.get("boot") != boot_id():
        return False
    return start_time(int(run[pid])) == int(run[start])


@dataclass(frozen=True, slots=True)
class Records:
    """All records under one state directory.

    The agent reads every record several times a minute. So what cannot change while a process lives is kept in memory.
    """

    root: Path
    _members: dict[str, str] = field(default_factory=dict, repr=False, compare=False)
    _has_members: threading.Event = field(default_factory=threading.Event, repr=False, compare=False)
    _ready: dict[str, tuple[Record, SandboxStatus]] = field(default_factory=dict, repr=False, compare=False)
    _running: dict[str, tuple[Record, ContainerStatus]] = field(default_factory=dict, repr=False, compare=False)
    _summaries: dict[str, Record] = field(default_factory=dict, repr=False, compare=False)

    def prepare(self) -> None:
        """Create the directories."""
        for name in ("sandboxes", "containers"):
            (self.root / name).mkdir(parents=True, exist_ok=True, mode=0o700)

    def sandbox_dir(self, sandbox_id: str) -> Path:
        """Return a sandbox's directory. The id is checked before it becomes a path."""
        return self.root / "sandboxes" / _checked(sandbox_id)

    def container_dir(self, container_id: str) -> Path:
        """Return a container's directory."""
        return self.root / "containers" / _checked(container_id)

    def create(self, directory: Path, config: Mapping[str, Any]) -> None:
        """Write the first record; an existing one stays as it is."""
        if read_json(directory / "config.json") is None:
            self._forget(directory.name)
            directory.mkdir(parents=True, exist_ok=True, mode=0o700)
            write_json(directory / "config.json", config)
        if directory.parent.name == "containers":
            self._add_member(directory.name)

    def _read(self, kind: str, identifier: str, name: str) -> dict[str, Any] | None:
        return read_json(f"{self.root}/{kind}/{_checked(identifier)}/{name}.json")  # a Path costs more than the read

    def _ids(self, kind: str) -> list[str]:
        return sorted(os.listdir(f"{self.root}/{kind}"))  # noqa: PTH208 - as above

    def sandbox(self, sandbox_id: str) -> SandboxStatus | None:
        """Describe a sandbox."""
        known_run, known = self._ready.get(sandbox_id, (None, None))
        if alive(known_run, "pid", "start"):
            return known
        config = self._read("sandboxes", sandbox_id, "config")
        if config is None:
            return None
        run = self._read("sandboxes", sandbox_id, "run")
        ready = alive(run, "pid", "start")
        private = config["namespaces"] and not config["host_network"]
        path = f"/proc/{run['pid']}/ns/net" if ready and private and run else ""
        status = SandboxStatus(
            sandbox_id, ready, config["created_at"], config["labels"], netns_path=path, attempt=config["attempt"]
        )
        if run and ready:
            self._ready[sandbox_id] = (run, status)
        return status

    def summary(self, container_id: str) -> Record | None:
        """Return at least the `SUMMARY_KEYS` of a container's record."""
        return self._summaries.get(container_id) or self._read("containers", container_id, "config")

    def container(self, container_id: str) -> ContainerStatus | None:
        """Describe a container."""
        known_run, known = self._running.get(container_id, (None, None))
        if alive(known_run, "shim", "shim_start") and not self._has_file(container_id, "exit"):
            return known
        config = self.summary(container_id) if self._has_file(container_id, "config") else None
        if config is None:
            return None
        run = self._read("containers", container_id, "run")
        # Checked before exit.json is read: a shim that exits in between has written it, and is not taken as lost.
        living = alive(run, "shim", "shim_start")
        ended = self._read("containers", container_id, "exit")
        state, outcome = _state(run, ended, living=living)
        status = ContainerStatus(
            id=container_id,
            sandbox_id=config["sandbox_id"],
            name=config["name"],
            attempt=config["attempt"],
            state=state,
            image=config["image"],
            image_id=config["image_id"],
            image_ref=config.get("image_ref", ""),
            created_at=config["created_at"],
            started_at=run["started_at"] if run else 0.0,
            finished_at=outcome.get("finished_at", 0.0),
            exit_code=outcome.get("exit_code", 0),
            reason=outcome.get("reason", ""),
            message=outcome.get("message", ""),
            labels=config["labels"],
            pid=int(run["pid"]) if run and living else 0,
            user=config["user"] if config.get("is_resolved") else "",
            groups=config["supplemental_groups"] if config.get("is_resolved") else (),
        )
        if run and state is ContainerState.RUNNING:
            self._running[container_id] = (run, status)
        if run:
            self._summaries[container_id] = {key: config[key] for key in SUMMARY_KEYS if key in config}
        return status

    def _has_file(self, container_id: str, name: str) -> bool:
        return os.access(f"{self.root}/containers/{_checked(container_id)}/{name}.json", os.F_OK)

    def sandboxes(self) -> Iterator[SandboxStatus]:
        """Describe all sandboxes."""
        for sandbox_id in self._ids("sandboxes"):
            found = self.sandbox(sandbox_id)
            if found is not None:
                yield found

    def containers(self, sandbox_id: str = "") -> Iterator[ContainerStatus]:
        """Describe all containers, or one sandbox's."""
        for container_id in self._members_of(sandbox_id) if sandbox_id else self._ids("containers"):
            found = self.container(container_id)
            if found is not None:
                yield found

    def _members_of(self, sandbox_id: str) -> list[str]:
        """Return a sandbox's containers.

        Each sync of a pod asks for them. So the directory is listed only once, and `create` adds later containers.
        """
        if not self._has_members.is_set():
            for container_id in self._ids("containers"):
                self._add_member(container_id)
            self._has_members.set()
        members = self._members.copy()  # other threads remove entries
        return sorted([container_id for container_id, owner in members.items() if owner == sandbox_id])

    def _add_member(self, container_id: str) -> None:
        config = self.summary(container_id)
        if config is not None:
            self._members[container_id] = str(config["sandbox_id"])

    def _forget(self, identifier: str) -> None:
        for cache in (self._members, self._ready, self._running, self._summaries):
            cache.pop(identifier, None)

    def remove(self, directory: Path) -> None:
        """Remove a record with its cgroup and mounts.

        `config.json` is deleted first, so a partly removed record is ignored.
        """
        config = read_json(directory / "config.json") or {}
        (directory / "config.json").unlink(missing_ok=True)
        self._forget(directory.name)
        if config.get("cgroup"):
            cgroups.remove(config["cgroup"])
        if config.get("shm") and Path(config["shm"]).parent == directory:
            with contextlib.suppress(OSError):
                sys_.unmount(config["shm"])
        with contextlib.suppress(OSError):
            trees.remove(str(directory))

    def layers_in_use(self) -> set[str]:
        """Return the layers that containers use."""
        configs = (read_json(entry / "config.json") for entry in (self.root / "containers").iterdir())
        return {layer for config in configs if config for layer in config.get("layers") or ()}


def _checked(identifier: str) -> str:
    return identifier if identifier.isalnum() else digest(identifier)


def _state(
    run: Mapping[str, Any] | None, ended: Mapping[str, Any] | None, *, living: bool
) -> tuple[ContainerState, Mapping[str, Any]]:
    """Return the state and the exit status. The status is unknown if the shim died without recording it."""
    if ended is not None:
        return ContainerState.EXITED, ended
    if run is None:
        return ContainerState.CREATED, {}
    if living:
        return ContainerState.RUNNING, {}
    lost = {
        "exit_code": LOST_EXIT_CODE,
        "reason": LOST_REASON,
        "message": "the container's shim exited without recording an exit status",
    }
    return ContainerState.EXITED, {**lost, "finished_at": run["started_at"]}
