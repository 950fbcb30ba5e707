"""The operations on a restic repository.

restic saves a snapshot even if it could not read some files, and nothing in the snapshot shows that. Deleting or
tagging it afterwards needs the repository's exclusive lock, and does not happen if the caller dies. So a backup is two
snapshots: the data, and an empty receipt that is written only after restic has succeeded. Data without a receipt is
never listed. An empty directory has only a receipt, because restic rejects a snapshot without files.
"""

import asyncio
import json
import re
import secrets
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime, timedelta
from itertools import batched
from pathlib import Path
from typing import Any
from urllib.parse import quote, unquote

from windlass.backoff import Backoff
from windlass_backups.restic.errors import ResticError, failure
from windlass_backups.restic.process import Command, anonymous_file, run
from windlass_backups.restic.roots import apply_root, describe_root

# Called with the bytes that are done and their total.
Progress = Callable[[int, int], None]

RUN_TAG = "windlass.run"
RECEIPT_TAG = "windlass.receipt"
ROOT_TAG = "windlass.root"
EMPTY = "empty"
LOCK_WAIT_SECONDS = 300.0
QUERY_STALL_SECONDS = 90.0
ABANDONED_AFTER = timedelta(days=1)
FORGET_BATCH = 1000


@dataclass(frozen=True)
class Snapshot:
    """A complete backup of one directory. `id` is what `restic restore` takes, and `time` is when the upload began."""

    id: str
    time: datetime
    tags: Mapping[str, str]
    size_bytes: int = 0
    receipt_id: str = ""
    root: str = ""


@dataclass(frozen=True)
class Parent:
    """A snapshot from which a backup takes the content of the files that have the same path, size and mtime there.

    `unread_files` is how many those are. With any other count, the backup fails.
    """

    id: str
    unread_files: int


@dataclass(frozen=True)
class Listing:
    """The complete backups, oldest first, and the IDs of the snapshots that restic has skipped."""

    snapshots: Sequence[Snapshot]
    unreadable: Sequence[str] = ()

    @property
    def failure(self) -> ResticError | None:
        """Why nothing may be deleted or taken for the latest, if the list is incomplete."""
        if not self.unreadable:
            return None
        return failure("Unreadable", " ".join(f"snapshots/{id_}" for id_ in self.unreadable))


@dataclass(frozen=True)
class Repository:
    """A repository and the decoded data of its Secret. Every method raises ResticError, and can be cancelled."""

    url: str
    secret: Mapping[str, str] = field(repr=False)
    cache: Path | None = None
    lock_wait_seconds: float = LOCK_WAIT_SECONDS
    key_hint: str = ""
    """The key that restic tries first. Each key that it tries costs a run of scrypt. A wrong hint is no error."""

    async def exists(self) -> bool:
        """Return whether there is a repository at the URL. One that the password does not open is an error."""
        try:
            await self._run(Command(["cat", "config", "--no-lock"], stall_seconds=QUERY_STALL_SECONDS))
        except ResticError as error:
            if error.reason == "NotARepository":
                return False
            raise
        return True

    async def initialize(self) -> None:
        """Create the repository, unless it exists."""
        if not await self.exists():
            await self._run(Command(["init"], stall_seconds=QUERY_STALL_SECONDS))

    async def add_key(self, password: str) -> None:
        """Let a second password open the repository."""
        with ExitStack() as files:
            await self._run(Command(["key", "add", f"--new-password-file={anonymous_file(files, password)}"]))

    async def current_key(self) -> str:
        """Return the ID of the key that the password opens, for `key_hint`. It does not wait for locks."""
        lines: list[bytes] = []
        command = Command(["key", "list", "--json"], on_line=lines.append, stall_seconds=QUERY_STALL_SECONDS)
        await replace(self, lock_wait_seconds=0)._run(command)  # noqa: SLF001 - the same class
        try:
            (key_id,) = (key["id"] for key in json.loads(lines[-1]) if key["current"])
        except (ValueError, LookupError) as error:
            raise failure("Failed", f"cannot read its list of keys: {error}") from error
        return str(key_id)

    async def backup(
        self,
        directory: Path,
        *,
        series: str,
        tags: Mapping[str, str],
        progress: Progress | None = None,
        parent: Parent | None = None,
    ) -> Snapshot:
        """Upload a directory. Files that are unchanged since the last backup of the same `series` are not read."""
        run_tag = {RUN_TAG: secrets.token_hex(8)}
        arguments = _backup_arguments(series, {**tags, **run_tag})
        try:
            root = await asyncio.to_thread(describe_root, directory)
            has_files = await asyncio.to_thread(_has_files, directory)
        except OSError as error:
            raise failure("Incomplete", str(error)) from error
        size = EMPTY
        if has_files:
            summary = await self._upload(arguments, directory, progress, parent)
            size = str(summary.get("total_bytes_processed", 0))
        receipt = _tag_option({RECEIPT_TAG: size, ROOT_TAG: root})
        await self._run(Command([*arguments, receipt, "/dev/null"]))
        stored = await self.snapshots(run_tag)
        if not stored:
            raise failure("Failed", "the new snapshot is not in the repository")
        return stored[0]

    async def draft(
        self, directory: Path, parent: Parent, *, series: str, tags: Mapping[str, str], progress: Progress
    ) -> str:
        """Upload a snapshot to serve as a parent, and return its ID. It has no receipt, so `prune` deletes it."""
        summary = await self._upload(_backup_arguments(series, tags), directory, progress, parent)
        return str(summary["snapshot_id"])

    async def restore(self, snapshot: Snapshot, directory: Path, *, progress: Progress | None = None) -> None:
        """Write a snapshot into an existing directory, and verify the contents of its files."""
        if snapshot.id != snapshot.receipt_id:  # otherwise the directory was empty
            # The lock of a lost machine must not delay a restore. A concurrent prune can only make it fail.
            sparse = ["--sparse"] if await self.keeps_holes() else []
            arguments = ["restore", "--no-lock", "--verify", *sparse, f"--target={directory}", "--", snapshot.id]
            await self._run(Command(arguments, on_written=_reporter(snapshot, progress)))
        try:
            await asyncio.to_thread(apply_root, directory, snapshot.root)
        except (OSError, ValueError, TypeError) as error:
            raise failure("Failed", f"cannot set the metadata of the top directory: {error}") from error

    async def dump(self, snapshot: Snapshot, name: str, descriptor: int, progress: Progress) -> None:
        """Write one file of a snapshot to an open file, or nothing if the snapshot is empty."""
        arguments = ["dump", "--no-lock", "--", snapshot.id, f"/{name}"]
        if snapshot.id != snapshot.receipt_id:  # otherwise the directory was empty
            await self._run(Command(arguments, on_written=_reporter(snapshot, progress), stdout=descriptor))

    async def keeps_holes(self) -> bool:
        """Return whether this machine's restic can restore sparse files, as it can since 0.15."""
        lines: list[bytes] = []
        await self._run(Command(["restore", "--help"], on_line=lines.append))
        return any(b"--sparse" in line for line in lines)

    async def restored_size(self, snapshot: Snapshot) -> tuple[int, int]:
        """Return the total size and the number of a snapshot's files. Holes count, and hard links count once."""
        lines: list[bytes] = []
        await self._run(Command(["stats", "--json", "--no-lock", "--", snapshot.id], on_line=lines.append))
        try:
            stats = json.loads(lines[-1])
            return stats["total_size"], stats.get("total_file_count", 0)
        except (ValueError, LookupError) as error:
            raise failure("Failed", f"cannot read the size of snapshot {snapshot.id[:8]}: {error}") from error

    async def special_files(self, snapshot: Snapshot) -> list[str]:
        """Return the paths of a snapshot's symbolic links, devices and pipes."""
        paths: list[str] = []

        def read(line: bytes) -> None:
            with suppress(ValueError):  # not an entry
                entry = json.loads(line)
                if entry.get("type") not in (None, "file", "dir"):
                    paths.append(entry["path"].removeprefix("/"))

        if snapshot.id != snapshot.receipt_id:  # otherwise the directory was empty
            await self._run(Command(["ls", "--json", "--no-lock", "--", snapshot.id], on_line=read))
        return paths

    async def snapshots(self, tags: Mapping[str, str] | None = None) -> list[Snapshot]:
        """Return the complete backups that have all these tags, oldest first. Unreadable ones are left out."""
        return _complete(await self._list(tags or {}))

    async def listing(self) -> Listing:
        """Return all backups. A decision that depends on the absence of one needs this instead of `snapshots`."""
        parts, unreadable = await self._list_all()
        return Listing(_complete(parts), unreadable)

    async def forget(self, snapshots: Iterable[Snapshot]) -> None:
        """Delete backups. Their space is freed by `prune`."""
        await self._forget({part for snapshot in snapshots for part in (snapshot.id, snapshot.receipt_id)})

    async def prune(self, is_own: Callable[[Snapshot], bool]) -> None:
        """Delete what the caller's failed backups left, and free the space that no snapshot uses."""
        parts, unreadable = await self._list_all()
        listing = Listing(_complete(parts), unreadable)
        if listing.failure:  # data whose receipt is unreadable would look abandoned
            raise listing.failure
        used = {part for snapshot in listing.snapshots for part in (snapshot.id, snapshot.receipt_id)}
        abandoned = datetime.now(UTC) - ABANDONED_AFTER
        await self._forget({part.id for part in parts if is_own(part) and part.time < abandoned} - used)
        await self._run(Command(["prune"]))

    async def check(self) -> None:
        """Verify the repository's structure, and the contents of a random part of its data."""
        await self._run(Command(["check", "--read-data-subset=2%"]))

    async def _upload(
        self, arguments: list[str], directory: Path, progress: Progress | None, parent: Parent | None
    ) -> dict[str, Any]:
        summary: dict[str, Any] = {}

        def read(line: bytes) -> None:
            with suppress(ValueError):
                message = json.loads(line)
                if message.get("message_type") == "summary":
                    summary.update(message)
                elif progress is not None and "total_bytes" in message:
                    progress(message.get("bytes_done", 0), message["total_bytes"])

        options = [f"--parent={parent.id}", "--ignore-inode"] if parent else []  # which ignores the ctime too
        await self._run(Command([*arguments, *options, "."], directory, on_line=read))
        unread_files = summary.get("files_unmodified")
        if parent and unread_files != parent.unread_files:
            raise failure("Failed", f"it has skipped {unread_files} files instead of {parent.unread_files}")
        return summary

    async def _list(self, tags: Mapping[str, str]) -> list[Snapshot]:
        lines: list[bytes] = []
        arguments = ["snapshots", "--json", "--no-lock"]
        if tags:
            arguments.append(_tag_option(tags))
        await self._run(Command(arguments, on_line=lines.append, stall_seconds=QUERY_STALL_SECONDS))
        try:
            listed = [_parse(entry) for entry in json.loads(lines[-1]) or ()]
        except (ValueError, LookupError) as error:
            raise failure("Failed", f"cannot read its list of snapshots: {error}") from error
        return listed

    async def _list_all(self) -> tuple[list[Snapshot], list[str]]:
        """Return all snapshots, and the files for which `restic snapshots` has none, although it exits with 0."""
        files = await self._snapshot_files()
        parts = await self._list({})
        skipped = files - {part.id for part in parts}
        if skipped:
            skipped &= await self._snapshot_files()  # another cluster may have deleted them meanwhile
        return parts, sorted(skipped)

    async def _snapshot_files(self) -> set[str]:
        lines: list[bytes] = []
        arguments = ["list", "snapshots", "--no-lock"]
        await self._run(Command(arguments, on_line=lines.append, stall_seconds=QUERY_STALL_SECONDS))
        return set(re.findall(r"^[0-9a-f]{64}$", b"".join(lines).decode(errors="replace"), re.MULTILINE))

    async def _forget(self, ids: set[str]) -> None:
        ordered = sorted(ids)
        for some in batched(ordered, FORGET_BATCH, strict=False):
            await self._run(Command(["forget", "--", *some]))

    async def _run(self, command: Command) -> None:
        """Run a command. While the repository is locked, remove the stale locks and try again."""
        cache = "--no-cache" if self.cache is None else f"--cache-dir={self.cache}"
        options = [cache, f"--key-hint={self.key_hint}"]
        deadline = time.monotonic() + self.lock_wait_seconds
        backoff = Backoff(1, 31)
        while True:
            try:
                return await run(self.url, self.secret, replace(command, arguments=[*options, *command.arguments]))
            except ResticError as error:
                # The lock may be stale, so the first failure is retried even with no time to wait.
                has_timed_out = backoff.attempts > 0 and time.monotonic() > deadline
                if error.reason != "Locked" or has_timed_out:
                    raise
            await asyncio.sleep(backoff.next_seconds() - 1)  # the first retry is immediate
            await run(self.url, self.secret, Command([*options, "unlock"]))


def _backup_arguments(series: str, tags: Mapping[str, str]) -> list[str]:
    return ["backup", "--json", f"--host={series}", _tag_option(tags)]


def _reporter(snapshot: Snapshot, progress: Progress | None) -> Callable[[int], None] | None:
    """Return what reports the bytes that restic has written. It reports a restore's progress only since 0.16."""
    size_bytes = snapshot.size_bytes
    return (lambda written_bytes: progress(min(written_bytes, size_bytes), size_bytes)) if progress else None


def _has_files(directory: Path) -> bool:
    """Return whether restic would store anything. It skips sockets."""
    return any(entry.is_symlink() or not entry.is_socket() for entry in directory.iterdir())


def _tag_option(tags: Mapping[str, str]) -> str:
    # restic splits at commas.
    return "--tag=" + ",".join(f"{quote(name)}={quote(value, safe='/:')}" for name, value in tags.items())


def _parse(entry: Mapping[str, Any]) -> Snapshot:
    pairs = (tag.partition("=") for tag in entry.get("tags") or ())
    tags = {unquote(name): unquote(value) for name, _, value in pairs}
    return Snapshot(entry["id"], datetime.fromisoformat(entry["time"]).astimezone(UTC), tags)


def _complete(listed: list[Snapshot]) -> list[Snapshot]:
    """Pair each receipt with its data. Other programs may use the repository too."""
    listed = [part for part in listed if RUN_TAG in part.tags]
    uploads = {part.tags[RUN_TAG]: part for part in listed if RECEIPT_TAG not in part.tags}
    complete = []
    for receipt in listed:
        size = receipt.tags.get(RECEIPT_TAG, "")
        upload = receipt if size == EMPTY else uploads.get(receipt.tags[RUN_TAG])
        if size and upload is not None:
            tags = {name: value for name, value in upload.tags.items() if name not in (RUN_TAG, RECEIPT_TAG, ROOT_TAG)}
            size_bytes = int(size) if size.isdecimal() else 0
            complete.append(
                Snapshot(upload.id, upload.time, tags, size_bytes, receipt.id, receipt.tags.get(ROOT_TAG, ""))
            )
    return sorted(complete, key=lambda snapshot: snapshot.time)
