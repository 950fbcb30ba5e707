"""The local records of runs. If one is lost, files are set aside instead of replaced. The calls block."""

import hashlib
import json
import os
import time
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from pathlib import Path
from typing import Any, NamedTuple

from windlass import Obj
from windlass_run.retention import DAY_SECONDS
from windlass_run.workdir.places import Place

KEEP_RECORD_SECONDS = 140 * DAY_SECONDS


def signature_of(path: Path) -> str:
    """Return a text that changes with a local file, or '' if there is none."""
    try:
        status = path.lstat()
    except FileNotFoundError, NotADirectoryError:
        return ""
    return f"{status.st_size} {status.st_mtime_ns} {status.st_ino}"


def record_path(job: Obj, suffix: str = "") -> Path:
    """Return the path of one of a run's records."""
    return records_directory() / (Path(job["metadata"]["uid"]).name + suffix)


def records_directory() -> Path:
    """Return the directory of all records."""
    return Path(os.environ.get("XDG_STATE_HOME") or Path.home() / ".local/state", "windlass", "runs")


def unfetched_uids() -> set[str]:
    """Return the runs from this machine whose changes have not been applied. Some may no longer exist."""
    with suppress(OSError):
        return {path.stem for path in records_directory().glob("*.sent")}
    return set()


def remove_old_records() -> None:
    """Remove the records of runs that have long expired. An unfetched run does not expire."""
    unfetched = unfetched_uids()
    with suppress(OSError):
        for path in records_directory().iterdir():
            if path.stem not in unfetched and time.time() - path.lstat().st_mtime > KEEP_RECORD_SECONDS:
                path.unlink()


class _Journal:
    """Lines of JSON, to which several commands may append."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self._offset = 0

    def append(self, values: Iterable[object]) -> None:
        text = "".join(f"{json.dumps(value)}\n" for value in values)
        if not text:
            return
        with suppress(OSError):
            self.path.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
            with self.path.open("a") as file:
                file.write(text)

    def read_new(self) -> list[Any]:
        values = []
        with suppress(OSError), self.path.open("rb") as file:
            file.seek(self._offset)
            for line in file:
                self._offset += len(line)
                with suppress(ValueError):  # its writer was killed
                    values.append(json.loads(line))
        return values


class Delivered(NamedTuple):
    """A local file that came from the path `remote` in a volume of a rank or trial, when it had `version` there."""

    signature: str
    number: int
    volume: str
    remote: str
    version: str


class Record:
    """What was sent to a run and delivered from it.

    `places` is empty for a run from another machine. `delivered` has local paths as keys.
    """

    def __init__(self, job: Obj) -> None:
        self._places = _Journal(record_path(job, ".places"))
        self._sent = _Journal(record_path(job, ".sent"))
        self._delivered = _Journal(record_path(job, ".delivered"))
        self.places = [Place(remote, Path(local)) for remote, local in self._places.read_new()]
        self.delivered: dict[str, Delivered] = {}

    @cached_property
    def sent(self) -> dict[str, str]:
        """The signatures of the files that the run has started with, by their local paths."""
        return next(iter(self._sent.read_new()), {})

    def begin(self, places: Sequence[Place], sent: Mapping[str, str]) -> None:
        """Record a new run."""
        self.places = list(places)
        self.sent = dict(sent)
        self._places.append((place.remote, str(place.local)) for place in places)
        self._sent.append([self.sent])

    def is_stored(self) -> bool:
        """Return whether another command can read what `begin` has recorded."""
        return bool(_Journal(self._sent.path).read_new())

    def refresh(self) -> None:
        """Read what has been delivered, also by other commands."""
        self.delivered |= {path: Delivered(*fields) for path, fields in self._delivered.read_new()}

    def add(self, path: Path, delivered: Delivered) -> None:
        """Record a delivered file."""
        self.delivered[str(path)] = delivered
        self._delivered.append([(str(path), delivered)])

    def end(self) -> None:
        """Free the space of `sent`, once all changes have been applied."""
        with suppress(OSError):
            self._sent.path.unlink()
        remove_old_records()


class EarlierResults:
    """The `names` of the files that runs have delivered to a directory. The next run gets even ignored ones."""

    def __init__(self, directory: Path) -> None:
        self._journal = _Journal(
            records_directory().with_name("results") / hashlib.sha256(bytes(directory)).hexdigest()
        )
        self.names: set[str] = set(self._journal.read_new())

    def add(self, name: str) -> None:
        """Remember a path in the directory."""
        if name not in self.names:
            self.names.add(name)
            self._journal.append([name])
