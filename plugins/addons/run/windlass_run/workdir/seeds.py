"""What a working directory starts with besides the code: earlier results, and what an image does not keep. Blocks."""

import math
import os
import stat
import tarfile
import time
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from windlass import ConfigError
from windlass_images.public import NEVER_SENT
from windlass_run.workdir.places import Place, is_below, is_shared_with_user, place_of
from windlass_run.workdir.records import EarlierResults, signature_of

FOR_ALL = "all"
END_BYTES = 2 * tarfile.BLOCKSIZE
"""The zeros that end an archive."""
SETTLED_SECONDS = 2
"""BusyBox may report whole seconds, so it would miss a quick change to a file that is younger than this."""


class Seed(NamedTuple):
    """A local file, link or directory for the archive `part`, which is FOR_ALL or a pod's index."""

    part: str
    remote: str
    local: Path
    status: os.stat_result

    @property
    def size(self) -> int:
        """About what it adds to an archive."""
        return END_BYTES + (self.status.st_size if stat.S_ISREG(self.status.st_mode) else 0)

    def is_readable(self) -> bool:
        """Return whether this user can read it."""
        return self.local.is_symlink() or os.access(self.local, os.R_OK)


def _walk(part: str, remote: str, local: Path) -> Iterator[Seed]:
    """Yield what is in a directory, without following the links in it."""
    if not (local.is_dir() and os.access(local, os.R_OK | os.X_OK)):
        return
    for path in sorted(local.iterdir()):
        if not NEVER_SENT.fullmatch(path.name):
            seed = Seed(part, f"{remote}/{path.name}", path, path.lstat())
            yield seed
            if stat.S_ISDIR(seed.status.st_mode):
                yield from _walk(part, seed.remote, path)


def _remembered(place: Place) -> Iterator[Seed]:
    top = place.local.resolve()
    for name in sorted(EarlierResults(place.local).names):
        path = place.local / name
        # A later run may have replaced a directory with a link to files that were never results.
        is_there = os.path.lexists(path) and path.parent.resolve() == (top / name).parent
        if is_there and not any(map(NEVER_SENT.fullmatch, name.split("/"))):
            yield Seed(FOR_ALL, f"{place.remote}/{name}", path, path.lstat())


def earlier_results(places: Sequence[Place], trials: Sequence[int]) -> Iterator[Seed]:
    """Yield the content of the outputs, and what runs have delivered beside them. `trials` are an array's numbers."""
    for place in places:
        if trials and place is not places[0]:
            parts = [_walk(str(at), place.remote, place.local / str(number)) for at, number in enumerate(trials)]
        elif is_shared_with_user(places, place):
            parts = [_remembered(place)]
        else:
            parts = [_walk(FOR_ALL, place.remote, place.local)]
        yield from (seed for part in parts for seed in part if place_of(places, seed.remote) is place)


def empty_directories(remote: str, local: Path) -> Iterator[Seed]:
    """Yield the empty subdirectories, such as an ignored `logs`. Others would look complete without their files."""
    for path in sorted(local.glob("[!._]*")):
        with suppress(OSError), os.scandir(path) as entries:  # most are files
            if not path.is_symlink() and all(entry.name.startswith(".git") and entry.is_file() for entry in entries):
                yield Seed(FOR_ALL, f"{remote}/{path.name}", path, path.lstat())


def included(places: Sequence[Place], names: Sequence[str]) -> Iterator[Seed]:
    """Yield the files of `--include` for an existing image. Raises ConfigError."""
    root = places[0]
    for name in names:
        path = Path(os.path.normpath(root.local / name))
        if not path.exists():
            raise ConfigError(f"cannot include {name}: it does not exist")
        if not path.is_relative_to(root.local):
            raise ConfigError(f"cannot include {name}: it is outside {root.local}; copy it there, or link to it there")
        remote = str(root.remote / path.relative_to(root.local))
        seeds = [Seed(FOR_ALL, remote, path.resolve(), path.stat()), *_walk(FOR_ALL, remote, path)]
        yield from (seed for seed in seeds if place_of(places, seed.remote) is root)


def newest_within(seeds: Sequence[Seed], limit_bytes: int) -> tuple[list[Seed], list[Seed]]:
    """Return the seeds that can be read and fit, the newest first, and the others."""
    chosen = []
    others = []
    for seed in sorted(seeds, key=lambda seed: -seed.status.st_mtime_ns):
        if seed.size <= limit_bytes and seed.is_readable():
            chosen.append(seed)
            limit_bytes -= seed.size
        else:
            others.append(seed)
    return chosen, others


class Seeds:
    """Writes the files that `prepare` reads into a directory.

    `sent` has the signatures of the local files that a run gets.
    """

    def __init__(self, directory: Path, places: Sequence[Place], mounts: Collection[str], cwd: str) -> None:
        self.directory = directory
        self.sent: dict[str, str] = {}
        self.code_bytes = 0
        self.mounts = mounts
        self._code: set[str] = set()
        # A runtime would create these as root, and they would count as the program's.
        self._fixed = [place.remote for place in places] + [path for path in (cwd, *mounts) if place_of(places, path)]
        self._places = places
        (directory / "directories").write_bytes(os.fsencode("".join(f"{path}\n" for path in self._fixed)))
        (directory / "mounts").write_bytes(os.fsencode("".join(f"{path}\n" for path in mounts)))

    def add_code(self, files: Mapping[str, Path]) -> None:
        """Record the local files that an image gets, by their paths in it. Layers keep neither modes nor times."""
        records = []
        for remote, local in sorted(files.items()):
            status = local.lstat()
            self._code.add(remote)
            self.sent[str(local)] = signature_of(local)
            if stat.S_ISREG(status.st_mode):
                self.code_bytes += status.st_size
                records.append(f"{status.st_mode & 0o777 | 0o400:o} {status.st_mtime_ns} {remote}\0")
            elif stat.S_ISDIR(status.st_mode):
                records.append(f"{status.st_mode & 0o777 | 0o700:o} {status.st_mtime_ns} {remote}\0")
        (self.directory / "attributes").write_bytes(os.fsencode("".join(records)))

    def lacks(self, seed: Seed) -> bool:
        """Return whether the program would see a seed, and does not have it anyway."""
        place = place_of(self._places, seed.remote)
        hiding = [path for path in self.mounts if place and is_below(path, place.remote)]
        return not (
            seed.remote in self._code
            or stat.S_IFMT(seed.status.st_mode) not in (stat.S_IFREG, stat.S_IFDIR, stat.S_IFLNK)
            or any(is_below(seed.remote, path) for path in hiding)
            or any(is_below(path, seed.remote) for path in self._fixed)
        )

    def pack(self, seeds: Sequence[Seed], *, for_python: bool) -> None:
        """Write the archives. Raises OSError."""
        parts: dict[str, dict[str, Seed]] = defaultdict(dict)
        for seed in seeds:
            parts[seed.part][seed.remote] = seed
        newest = max((seed.status.st_mtime for seed in seeds), default=0)
        shift = SETTLED_SECONDS if newest > time.time() - SETTLED_SECONDS else 0  # for all, to keep their order
        for part, members in parts.items():
            path = self.directory / f"{part}.tar"
            with tarfile.open(path, "w", format=tarfile.PAX_FORMAT if for_python else tarfile.GNU_FORMAT) as archive:
                for _, seed in sorted(members.items(), reverse=True):  # a directory gets its time after its files
                    self.sent[str(seed.local)] = signature_of(seed.local)
                    modified = seed.status.st_mtime if for_python else math.floor(seed.status.st_mtime) - shift
                    _add(archive, seed, modified)
                size = archive.offset + END_BYTES
            # `read` joins archives, and expects each to end with END_BYTES instead of tarfile's longer padding.
            os.truncate(path, size)

    def files(self) -> dict[str, Path]:
        """Return what has been written, by name."""
        return {path.name: path for path in sorted(self.directory.iterdir())}

    def bytes_of_a_pod(self) -> int:
        """Return the size of the archives that one pod unpacks, at most."""
        sizes = {path.stem: path.stat().st_size for path in self.directory.glob("*.tar")}
        return sizes.pop(FOR_ALL, 0) + max(sizes.values(), default=0)

    def read(self, index: int, offset: int, size: int) -> bytes:
        """Return some bytes of a pod's archives, joined into one."""
        for path in filter(Path.exists, (self.directory / f"{part}.tar" for part in (FOR_ALL, index))):
            length = path.stat().st_size - END_BYTES
            if offset < length:
                with path.open("rb") as file:
                    return os.pread(file.fileno(), min(size, length - offset), offset)
            offset -= length
        return bytes(END_BYTES)[offset:]


def _add(archive: tarfile.TarFile, seed: Seed, modified: float) -> None:
    member = tarfile.TarInfo(seed.remote.removeprefix("/"))
    member.mode = seed.status.st_mode & 0o777 | 0o400
    member.mtime = modified
    if stat.S_ISREG(seed.status.st_mode):
        with seed.local.open("rb") as file:
            member.size = os.fstat(file.fileno()).st_size
            archive.addfile(member, file)
        return
    if stat.S_ISLNK(seed.status.st_mode):
        member.type = tarfile.SYMTYPE
        member.linkname = str(seed.local.readlink())
    else:
        member.type = tarfile.DIRTYPE
        member.mode |= 0o700
    archive.addfile(member)
