"""Applies the changes in a run's volumes to the user's directories."""

import asyncio
import os
import posixpath
import stat
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import NamedTuple

from windlass import WindlassError
from windlass_run.volume_link import VolumeLink, escaped
from windlass_run.workdir.listings import Changes, Entry
from windlass_run.workdir.local_files import Target, are_equal, is_directory, set_aside, temporary_path
from windlass_run.workdir.places import Place, counted_files, is_below, is_shared_with_user, place_of, shown
from windlass_run.workdir.records import Delivered, EarlierResults, Record, signature_of

TOOL_DIRECTORIES = (".git", ".hg", ".svn", ".venv")
"""Directories that are never sent, so what a run writes there does not belong to the local ones."""
REQUEST_BYTES = 16 << 10
"""How much is requested ahead. It must fit into a pipe, since the server does not read while it writes."""


class Origin(NamedTuple):
    """A volume, and the number of its rank or trial. `kind` is `rank`, `trial`, or '' for a run with one pod."""

    volume: str
    number: int = 0
    kind: str = ""
    is_abandoned: bool = False
    """A later attempt has started without this volume, so its files are set aside."""


class _File(NamedTuple):
    origin: Origin
    remote: str
    entry: Entry
    before: Entry | None
    place: Place
    target: Target

    @property
    def version(self) -> str:
        return " ".join(map(str, self.entry))

    @property
    def request(self) -> str:
        return f"{'link' if stat.S_ISLNK(self.entry.mode) else 'get'} files{escaped(self.remote)}"


class Delivery:
    """Writes a run's changes to the local directories in `places`.

    Of several files for one path, the first stays. Those that cannot go to their places go below `aside`.
    """

    def __init__(self, record: Record, places: Sequence[Place], aside: Path) -> None:
        self._record = record
        self._places = places
        self._aside = aside
        self._lock = asyncio.Lock()
        self._existed = cache(os.path.lexists)
        self._results = {
            place: EarlierResults(place.local) for place in record.places if is_shared_with_user(places, place)
        }
        self._sizes: dict[Path, dict[Path, int]] = defaultdict(dict)
        self._set_aside: dict[Path, Path] = {}
        self._deleted: list[Path] = []
        self._not_deleted: set[Path] = set()
        self._left_out: dict[Path, str] = {}
        self._written_places: set[Place] = set()
        self._inodes: dict[tuple[Origin, Entry], Path] = {}

    def can_collide(self, origin: Origin, changes: Changes) -> bool:
        """Return whether another rank or trial may have changed the same local paths."""
        places = [place_of(self._places, path) for path in (*changes.written(), *changes.deleted())]
        return any(origin.kind != "trial" or place is self._places[0] for place in places)

    async def apply(self, link: VolumeLink, origin: Origin, changes: Changes, *, is_final: bool) -> None:
        """Fetch what was written. If the program has ended, also delete what it has deleted. Raises WindlassError."""
        async with self._lock:
            self._record.refresh()
            try:
                await self._apply(link, origin, changes, is_final=is_final)
            except OSError as error:
                place = Path(error.filename).parent if error.filename else self._places[0].local
                raise WindlassError(f"cannot write to {place}: {error.strerror}") from error

    async def _apply(self, link: VolumeLink, origin: Origin, changes: Changes, *, is_final: bool) -> None:
        deleted = changes.deleted() if is_final else []
        # A file that has become a directory, or the reverse, is deleted first, since its replacement needs the path.
        retyped = [path for path in deleted if path in changes.now]
        self._delete(origin, changes, [path for path in deleted if any(is_below(path, top) for top in retyped)])
        wanted = [file for file in self._files(origin, changes, changes.written()) if self._prepare(file)]
        unreadable = []
        for batch in _batches(wanted):
            await link.send("\n".join(file.request for file in batch))
            for file in batch:
                is_received = await self._receive(link, file)
                if not is_received:
                    unreadable.append(file.target.path)
        if not is_final:  # a program that runs may have renamed them
            self._left_out |= dict.fromkeys(unreadable, "it cannot be read now")
        elif unreadable or not changes.is_complete:
            raise WindlassError(f"the run's user cannot read {shown(*unreadable) or 'one of its directories'}")
        else:
            # Only now, so that an old checkpoint stays until the new one is here.
            self._delete(origin, changes, deleted)
            earlier = [entry.remote for entry in self._record.delivered.values() if entry.volume == origin.volume]
            self._delete(origin, changes, [path for path in earlier if path not in changes.now])
        for file in self._files(origin, changes, changes.touched_directories()):
            self._update_directory(file)

    def _update_directory(self, file: _File) -> None:
        """Copy a directory's time, by which programs find their latest checkpoint, and a change of its mode."""
        path = file.target.path
        if self._is_allowed(file) and is_directory(path):
            with suppress(OverflowError, OSError):
                os.utime(path, ns=(file.entry.modified_ns, file.entry.modified_ns))
                if file.before and (file.before.mode ^ file.entry.mode) & 0o777:
                    path.chmod(file.entry.mode & 0o777 | 0o700)

    def _files(self, origin: Origin, changes: Changes, entries: dict[str, Entry]) -> Iterator[_File]:
        for remote, entry in entries.items():
            place = place_of(self._places, remote)
            if place is None:
                continue
            parts = tuple(remote.removeprefix(place.remote).split("/")[1:])
            if origin.kind == "trial" and place is not self._places[0]:
                parts = (str(origin.number), *parts)
            if parts or not entry.is_directory:
                target = Target(place.local, parts) if parts else Target(place.local.parent, (place.local.name,))
                yield _File(origin, remote, entry, changes.before.get(remote), place, target)

    def _prepare(self, file: _File) -> bool:
        """Handle what needs no transfer, and return whether a file does."""
        path = file.target.path
        if file.entry.is_directory:
            if self._is_allowed(file) and not os.path.lexists(path):
                path.mkdir(file.entry.mode & 0o777 | 0o700, parents=True)
                self._remember(file)
            return False
        if not (stat.S_ISREG(file.entry.mode) or stat.S_ISLNK(file.entry.mode)):
            self._left_out[path] = "it is not a regular file"
            return False
        self._written_places.add(file.place)
        if self._record.delivered.get(str(path)) == _as_delivered(file):
            self._sizes[file.place.local][path] = file.entry.size
            return False
        return True

    def _is_allowed(self, file: _File) -> bool:
        """Return whether the run may write a path. A new git hook or shell profile would run on this machine."""
        if file.origin.is_abandoned or not file.target.is_reachable():
            return False
        if str(file.target.path) in self._record.delivered:
            return True
        hidden = [path for path in (*file.target.parents(), file.target.path) if path.name.startswith(".")]
        for path in hidden:
            if path.parent == Path.home().resolve():
                return False
            if path.name.lower() in TOOL_DIRECTORIES and self._existed(path):
                return False
        return True

    def _is_derived(self, file: _File) -> bool:
        """Return whether the local file is still the one that this rank or trial started with, or has delivered."""
        signature = signature_of(file.target.path)
        delivered = self._record.delivered.get(str(file.target.path))
        if delivered:
            is_own = delivered.number == file.origin.number and delivered.remote == file.remote
            return is_own and delivered.signature == signature
        is_unchanged = self._record.sent.get(str(file.target.path)) == signature
        return file.before is not None and is_unchanged and not is_directory(file.target.path)

    async def _receive(self, link: VolumeLink, file: _File) -> bool:
        """Put the next response in its place, and return False if the pod could not read the file."""
        is_allowed = self._is_allowed(file)
        with temporary_path(file.target.path.parent if is_allowed else file.target.top) as new:
            if stat.S_ISLNK(file.entry.mode):
                text = bytearray()
                if not await link.receive(text.extend):
                    return False
                self._create_link(file, new, os.fsdecode(bytes(text[:-1])))
            elif not await _download(link, file.entry, new):
                return False
            if os.path.lexists(new):  # noqa: ASYNC240 - a command's loop may wait for its disk
                self._put(file, new, is_allowed=is_allowed)
        return True

    def _create_link(self, file: _File, new: Path, text: str) -> None:
        parent = posixpath.dirname(file.remote)
        goal = posixpath.normpath(posixpath.join(parent, text))
        root = self._places[0]
        mirrors_root = os.path.normpath(root.local / posixpath.relpath(file.remote, root.remote)) == str(
            file.target.path
        )
        top = root.remote if mirrors_root else file.place.remote
        if is_below(goal, top) and is_below(parent, top) and "\0" not in text and file.remote != file.place.remote:
            new.symlink_to(posixpath.relpath(goal, parent))  # `..` behind another link could lead anywhere
        else:
            self._left_out[file.target.path] = f"it links to {text}, outside the directory"

    def _put(self, file: _File, new: Path, *, is_allowed: bool) -> None:
        path = file.target.path
        if is_allowed and (not os.path.lexists(path) or self._is_derived(file)):
            self._replace(file, new)
            self._record.add(path, _as_delivered(file))
        elif not (is_allowed and are_equal(new, path)):
            owner = [f"{file.origin.kind}-{file.origin.number}"] if file.origin.kind else []
            parts = file.remote.removeprefix(f"{self._places[0].remote}/").strip("/").split("/")
            self._set_aside[set_aside(new, Target(self._aside, (*owner, *parts)))] = path
            return
        self._sizes[file.place.local][path] = file.entry.size
        self._remember(file)

    def _remember(self, file: _File) -> None:
        if file.place in self._results:
            self._results[file.place].add("/".join(file.target.parts))

    def _replace(self, file: _File, new: Path) -> None:
        path = file.target.path
        if file.before and path.is_file() and not new.is_symlink():
            # Some storage has no modes, so only a change counts.
            mode = path.stat().st_mode if file.before.mode == file.entry.mode else file.entry.mode
            with suppress(OSError):
                new.chmod(mode & 0o777)
        new.replace(path)
        # Equal entries have the same inode in the volume, so they become hard links here too.
        twin = self._inodes.setdefault((file.origin, file.entry), path)
        if twin != path and not path.is_symlink() and are_equal(twin, path):
            with suppress(OSError):  # this file system has no hard links
                new.hardlink_to(twin)
                new.replace(path)

    def _delete(self, origin: Origin, changes: Changes, paths: Sequence[str]) -> None:
        entries = {path: changes.before.get(path, Entry(stat.S_IFREG, 0, 0, "")) for path in paths}
        for file in self._files(origin, changes, entries):
            path = file.target.path
            if not self._is_allowed(file):
                continue
            if file.entry.is_directory:
                with suppress(OSError):  # it has files that the run never had
                    path.rmdir()
            elif self._is_derived(file):
                path.unlink()
                self._deleted.append(path)
                self._sizes[file.place.local].pop(path, None)
            elif path.is_file() and str(path) in self._record.sent and file.remote not in changes.now:
                self._not_deleted.add(path)

    def paths(self) -> list[Path]:
        """Return the local paths of the run's files."""
        return [*(path for sizes in self._sizes.values() for path in sizes), *self._set_aside]

    def summary(self, *, is_complete: bool) -> Iterator[str]:
        """Yield the lines that report what has happened."""
        for path, reason in self._left_out.items():
            yield f"warning: left out of the output: {shown(path)}: {reason}"
        if self._set_aside:
            kept = shown(*dict.fromkeys(self._set_aside.values()))
            reason = "it was not sent, or you or another run, rank or trial has written it"
            yield f"warning: not replaced, because {reason}: {kept}"
            yield f"hint: the run's own files are {shown(*self._set_aside)}"
        if self._not_deleted:
            yield f"warning: deleted in the run, but changed here, and so kept: {shown(*sorted(self._not_deleted))}"
        if self._deleted:
            yield f"deleted {counted_files(len(self._deleted))}, as the run did: {shown(*self._deleted)}"
        outputs = {place.local for place in self._places[1:]}
        for directory, sizes in self._sizes.items():
            total = sum(sizes.values())
            size = f" ({total / 1e6:.0f} MB)" if total > 1e6 else ""
            if sizes and directory in outputs:
                yield f"fetched {counted_files(len(sizes))} into {shown(directory)}{size}"
            elif sizes:
                yield f"fetched {counted_files(len(sizes))}{size}: {shown(*sizes)}"
        for place in self._places[1:]:
            if is_complete and place not in self._written_places:
                yield f"warning: the run has written no files to {shown(place.local)}"


def _as_delivered(file: _File) -> Delivered:
    return Delivered(signature_of(file.target.path), file.origin.number, file.origin.volume, file.remote, file.version)


def _batches(files: Sequence[_File]) -> Iterator[list[_File]]:
    batch = []
    size = 0
    for file in files:
        batch.append(file)
        size += len(file.request)
        if size > REQUEST_BYTES or file is files[-1]:
            yield batch
            batch = []
            size = 0


async def _download(link: VolumeLink, entry: Entry, path: Path) -> bool:
    with os.fdopen(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, entry.mode & 0o777 | 0o400), "wb") as file:
        is_whole = await link.receive(file.write)
    with suppress(OverflowError, OSError):  # programs find their latest checkpoint by it
        os.utime(path, ns=(entry.modified_ns, entry.modified_ns))
    return is_whole
