"""Remembers a pod's containers after the runtime has lost them, so that work that must run once does not run again.

`windlass down`, `docker system prune` and a replaced sandbox all remove containers. Their last two attempts stay in the
observation as exited containers, so the planner and the status need no special case. One that was still running has the
exit code 137 and the reason ContainerStatusUnknown, as in the kubelet.

A new agent reads them from the pod's status and from `pods/UID/history.jsonl`. The status alone is not enough, because
the API server may never have received it. The file has only what forbids a start: under the restart policy Never every
start, recorded before it happens, and under OnFailure every success. Pods that always restart cost no write
unless they are halted.

Each line is a whole history, and the last intact one counts. Only a start waits for the disk. A power failure may undo
a later line, which turns a known exit into an unknown one, but an append cannot damage the record of the start.
"""

import json
import os
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any

from windlass import Obj
from windlass.aio import offload
from windlass.clock import parse_rfc3339
from windlass.files import sync_file
from windlass.logs import get_logger
from windlass.plugin.hostfs.files import write_atomically
from windlass.plugin.interfaces.runtime import ContainerState, ContainerStatus, SandboxStatus
from windlass_hostagent.pods.observation import KILLED, LOST, LOST_MESSAGE, newest_ready
from windlass_hostagent.pods.plan import status_entries
from windlass_hostagent.pods.termination_reason import TerminationReason

KEPT_ATTEMPTS = 2
"""One for `state` and one for `lastState`."""
MAX_FILE_BYTES = 256 * 1024
log = get_logger(__name__)


def history_path(data_dir: Path, uid: str) -> Path:
    """Return the file of a pod's history."""
    return data_dir / "pods" / uid / "history.jsonl"


class PodHistory:
    """The known attempts of one pod's containers. With `path` None, nothing is stored."""

    def __init__(self, path: Path | None) -> None:
        self.forced: set[str] = set()
        """The ids of containers that were stopped for a new image or a resize. They restart under every policy."""
        self.reset: set[str] = set()
        """Those of `forced` that a restart of all containers has superseded."""
        self.interrupted: set[str] = set()
        """The ids of containers that were stopped for a failed probe or a lost sandbox.

        Exit code 0 is no success then.
        """
        self.halted: set[str] = set()
        """Those of `interrupted` that were stopped with their node. They count as lost, whatever their exit code."""
        self.own_exits: set[str] = set()
        """The ids of containers that are known to have exited by themselves. Only restart limits depend on that."""
        self.cause: TerminationReason | None = None
        """Why the node terminates the pod, if it does."""
        self._path = path
        self._attempts: dict[str, ContainerStatus] = {}
        if path is not None:
            self._load(path)
        self._saved = self._fingerprint(self._attempts.values())

    def add_reported(self, pod: Obj) -> None:
        """Add the attempts in a pod's status."""
        for entry in status_entries(pod):
            for reported in _reported_attempts(entry):
                if not self.has_exited(reported.id):
                    known = self._attempts.get(reported.id, reported)
                    self._attempts[reported.id] = replace(reported, sandbox_id=known.sandbox_id)

    def add_start(self, container_id: str, sandbox_id: str, spec: Obj, attempt: int) -> None:
        """Count a container as running from now on. Call `save` and `sync` before it is started."""
        started = running_attempt(container_id, spec["name"], attempt, spec["image"])
        self._attempts[container_id] = replace(started, sandbox_id=sandbox_id)

    def add(self, containers: Iterable[ContainerStatus]) -> None:
        """Add what was observed, and forget older attempts."""
        self._attempts.update(
            (c.id, self._unless_halted(c)) for c in containers if c.state is not ContainerState.CREATED
        )
        by_name: dict[str, list[ContainerStatus]] = {}
        for container in sorted(self._attempts.values(), key=lambda c: (c.attempt, c.created_at)):
            by_name.setdefault(container.name, []).append(container)
        self._attempts = {c.id: c for attempts in by_name.values() for c in attempts[-KEPT_ATTEMPTS:]}
        self.forced.intersection_update(self._attempts)
        self.reset.intersection_update(self._attempts)
        self.interrupted.intersection_update(self._attempts)
        self.halted.intersection_update(self._attempts)
        self.own_exits.intersection_update(self._attempts)

    def add_halt(self, container_ids: Sequence[str]) -> None:
        """Note that containers are about to stop with their node. Call `save` before they do."""
        self.interrupted.update(container_ids)
        self.halted.update(container_ids)

    def _unless_halted(self, container: ContainerStatus) -> ContainerStatus:
        is_halted = container.id in self.halted and container.state is ContainerState.EXITED
        return _as_lost(container) if is_halted else container

    def add_own_exit(self, container: ContainerStatus) -> None:
        """Record a container whose sandbox has outlived it, unless the node stopped it or the runtime lost it."""
        if container.reason != LOST and container.id not in self.interrupted:
            self.own_exits.add(container.id)

    def has_exited(self, container_id: str) -> bool:
        """Return whether a container's exit is known."""
        return container_id in self._attempts and self._attempts[container_id].state is ContainerState.EXITED

    def complete(self, found: Sequence[ContainerStatus], sandboxes: Sequence[SandboxStatus]) -> list[ContainerStatus]:
        """Return the containers that the runtime has, and those that it has lost."""
        sandbox = newest_ready(sandboxes)
        # A created container can start only in the ready sandbox. Elsewhere it counts as lost, because after a power
        # failure the runtime may have forgotten its start.
        usable = [c for c in found if c.state is not ContainerState.CREATED or (sandbox and c.sandbox_id == sandbox.id)]
        lost = [known for known in self._attempts.values() if not any(_replaces(c, known) for c in usable)]
        # A runtime may give the id of a removed sandbox to its successor.
        existing = {s.id for s in sandboxes}
        usable = [self._unless_halted(c) for c in usable]
        return [*usable, *(_as_exited(c if c.sandbox_id in existing else replace(c, sandbox_id="")) for c in lost)]

    def save(self, restart_policy: str) -> None:
        """Store what forbids a start under this policy, if that has changed. Raises OSError."""
        is_always = restart_policy == "Always"
        if self._path is None or (is_always and not self.halted):  # a halted init container has not succeeded
            return
        attempts = [
            c
            for c in (() if is_always else self._attempts.values())
            if restart_policy == "Never" or _has_succeeded(c) or c.id in self.own_exits
        ]
        fingerprint = self._fingerprint(attempts)
        if fingerprint != self._saved:
            _append(self._path, self._encode(attempts))
            self._saved = fingerprint

    async def sync(self) -> None:
        """Make what was saved survive a power failure. Raises OSError."""
        if self._path is not None:
            # On ext4, XFS and Btrfs this also flushes the directory entries that lead to a new file.
            await offload(sync_file, self._path)

    def remove(self) -> None:
        """Remove the file. Safe to repeat."""
        if self._path is not None:
            self._path.unlink(missing_ok=True)

    def _fingerprint(self, attempts: Iterable[ContainerStatus]) -> tuple[Any, ...]:
        ids = set(self.forced), set(self.reset), set(self.interrupted), set(self.halted), set(self.own_exits)
        return {(c.id, c.sandbox_id, c.state) for c in attempts}, ids, self.cause

    def _encode(self, attempts: Iterable[ContainerStatus]) -> str:
        stored = {
            "attempts": [asdict(replace(c, labels={})) for c in attempts],
            "forced": sorted(self.forced),
            "reset": sorted(self.reset),
            "interrupted": sorted(self.interrupted),
            "halted": sorted(self.halted),
            "own_exits": sorted(self.own_exits),
            "cause": self.cause and asdict(self.cause),
        }
        return json.dumps(stored)

    def _load(self, path: Path) -> None:
        try:
            if stored := _last_line(path):
                for entry in stored["attempts"]:
                    self._attempts[entry["id"]] = ContainerStatus(**{**entry, "state": ContainerState(entry["state"])})
                forced = set(stored["forced"])
                self.interrupted = set(stored["interrupted"])
                self.forced = forced
                self.reset = set(stored.get("reset", ()))
                self.halted = set(stored.get("halted", ()))
                self.own_exits = set(stored.get("own_exits", ()))
                self.cause = stored["cause"] and TerminationReason(**stored["cause"])
        except FileNotFoundError:
            return
        except (OSError, ValueError, LookupError, TypeError) as error:
            log.warning("pod_history_unreadable", path=str(path), error=repr(error))


def _last_line(path: Path) -> Any:
    for line in reversed(path.read_bytes().splitlines()):
        with suppress(ValueError):
            return json.loads(line)
    return None


def _append(path: Path, line: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    with os.fdopen(os.open(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o600), "w") as file:
        file.write(f"\n{line}")  # the newline comes first, in case the previous line is torn
        size = file.tell()
    if size > MAX_FILE_BYTES:
        write_atomically(path, line, sync=True)


def _has_succeeded(container: ContainerStatus) -> bool:
    return container.state is ContainerState.EXITED and container.exit_code == 0


def _replaces(found: ContainerStatus, known: ContainerStatus) -> bool:
    """Return whether a container in the runtime makes a remembered one obsolete.

    One that has not exited is always the newest.
    """
    is_live = found.state is not ContainerState.EXITED
    is_same = found.id == known.id or found.attempt == known.attempt
    return found.name == known.name and (is_same or (is_live and found.attempt < known.attempt))


def _as_exited(lost: ContainerStatus) -> ContainerStatus:
    return lost if lost.state is ContainerState.EXITED else _as_lost(lost)


def _as_lost(lost: ContainerStatus) -> ContainerStatus:
    return replace(lost, state=ContainerState.EXITED, exit_code=KILLED, reason=LOST, message=LOST_MESSAGE, pid=0)


def running_attempt(container_id: str, name: str, attempt: int, image: str) -> ContainerStatus:
    """Return a running container of which nothing else is known."""
    return ContainerStatus(
        id=container_id,
        sandbox_id="",
        name=name,
        attempt=attempt,
        state=ContainerState.RUNNING,
        image=image,
        image_id="",
        created_at=0.0,
        started_at=0.0,
        finished_at=0.0,
        exit_code=0,
        reason="",
        message="",
        labels={},
    )


def _reported_attempts(entry: Obj) -> Iterator[ContainerStatus]:
    """Yield the attempts in one entry of a pod's status, newest first."""
    attempt = int(entry.get("restartCount") or 0)
    newest_url = entry.get("containerID")
    for field in ("state", "lastState"):
        state = entry.get(field) or {}
        details = state.get("running", state.get("terminated"))
        if details is None or attempt < 0:
            continue
        url = details.get("containerID") or newest_url or ""
        container_id = url.rpartition("/")[2] or f"lost-{entry['name']}-{attempt}"
        yield replace(
            running_attempt(container_id, entry["name"], attempt, entry.get("image") or ""),
            state=ContainerState.EXITED if state.get("terminated") else ContainerState.RUNNING,
            image_id=entry.get("imageID") or "",
            started_at=_seconds(details.get("startedAt")),
            finished_at=_seconds(details.get("finishedAt")),
            exit_code=details.get("exitCode") or 0,
            reason=details.get("reason") or "",
            message=details.get("message") or "",
        )
        attempt -= 1
        newest_url = None


def _seconds(timestamp: str | None) -> float:
    return parse_rfc3339(timestamp).timestamp() if timestamp else 0.0
