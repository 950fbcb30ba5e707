"""The format of a bundle: a tar with the wheels and the images, followed by a ZIP with the program and the manifest.

tar reads a file from its start and Python from its end, so `tar -tf` lists a bundle and `python3` runs it. One ZIP
would not do, because the launcher also runs on Python before 3.13, which cannot start one of more than 2 GiB.
"""

import hashlib
import io
import json
import os
import re
import shutil
import tarfile
import tempfile
import zipfile
from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from typing import IO, Any, Self, cast

from windlass_machines.embedded.programs import BundleError

FORMAT = 1
MANIFEST = "windlass-bundle.json"
PACKAGES = "packages.txt"
MEMBER = re.compile(r"(?:(?:wheels|images)/)?\w[\w.+!-]*")
KEPT_NAME = "windlass.bundle"
"""The file in a virtual environment from which `windlass machines add` installs the same release elsewhere."""
SCRATCH = "/var/tmp"  # noqa: S108 - /tmp may be in memory


@dataclass(frozen=True, slots=True)
class Target:
    """A kind of machine, and the wheels that Windlass needs there. `machine` is its `uname -m`."""

    machine: str
    python: str
    libraries: list[str]

    def __str__(self) -> str:
        return f"Python {self.python} on {self.machine}"


@dataclass(frozen=True, slots=True)
class Plugin:
    """A plugin. `own` has one wheel for all targets, or one for each."""

    name: str
    version: str
    extras: list[str]
    own: list[str]
    libraries: list[str]


@dataclass(frozen=True, slots=True)
class Image:
    """An archive that `windlass images import` takes."""

    file: str
    names: list[str]
    platforms: list[str]

    def __str__(self) -> str:
        return f"{', '.join(self.names)} ({', '.join(self.platforms)})"


@dataclass(frozen=True, slots=True)
class Manifest:
    """What a bundle has. Files are named by their member in the tar, and `sha256` has the hash of each."""

    release: str
    glibc: str
    windlass: str
    targets: list[Target]
    plugins: list[Plugin] = field(default_factory=list)
    images: list[Image] = field(default_factory=list)
    sha256: dict[str, str] = field(default_factory=dict)

    @classmethod
    def of(cls, document: dict[str, Any]) -> Self:
        """Return the manifest for its JSON. Raises KeyError and TypeError."""
        return cls(
            document["release"],
            document["glibc"],
            document["windlass"],
            [Target(**target) for target in document["targets"]],
            [Plugin(**plugin) for plugin in document["plugins"]],
            [Image(**image) for image in document["images"]],
            document["sha256"],
        )

    def target_for(self, machine: str, python: str) -> Target | None:
        """Return the target for a machine's architecture and version of Python."""
        return next((one for one in self.targets if (one.machine, one.python) == (machine, python)), None)

    def find_glibc_problem(self, glibc: str) -> str:
        """Return why the wheels do not work with a version of glibc, or ''. An empty version is another C library."""
        if not glibc:
            return "the libraries of Windlass need glibc, which this machine lacks; use a supported distribution"
        if _numbers(glibc) < _numbers(self.glibc):
            return f"the bundle is for glibc {self.glibc} or later, not {glibc}; write one with `--glibc {glibc}`"
        return ""


def _numbers(version: str) -> list[int]:
    return [int(number) for number in re.findall(r"\d+", version)[:2]]


@dataclass(frozen=True, slots=True)
class Bundle:
    """A bundle's file. The methods block, and raise BundleError if it is damaged."""

    path: Path
    manifest: Manifest

    @classmethod
    def read(cls, path: Path) -> Self:
        """Read the manifest."""
        try:
            with zipfile.ZipFile(path) as program:
                document = json.loads(program.read(MANIFEST))
            if document["format"] > FORMAT:
                raise BundleError(f"{path} was written by a later release of Windlass; use that release")
            return cls(path, Manifest.of(document))
        except OSError as error:
            raise BundleError(f"cannot read {path}: {error.strerror}") from None
        except zipfile.BadZipFile, KeyError, TypeError, ValueError:
            raise BundleError(f"{path} is incomplete, or is not a bundle; copy it again") from None

    def verify(self) -> None:
        """Check the hash of every file."""
        for name in self.manifest.sha256:
            with self._opened(name) as file:
                self._check(name, file)

    def extract(self, name: str, directory: Path) -> Path:
        """Write one file into a directory, check its hash, and return its path. Raises OSError if the disk is full."""
        with self._opened(name) as file:
            path = directory / name
            path.parent.mkdir(exist_ok=True)
            with path.open("w+b") as copy:
                shutil.copyfileobj(file, copy)
                copy.seek(0)
                self._check(name, copy)
        return path

    def read_text(self, name: str) -> str:
        """Return a small file."""
        with self._opened(name) as file:
            return file.read().decode(errors="replace")

    def write_installer(self, targets: Collection[Target], output: IO[bytes]) -> None:
        """Write a bundle that has only what `install` needs for some of the targets."""
        manifest = replace(self.manifest, targets=list(targets), plugins=[], images=[])
        names = {PACKAGES, manifest.windlass, *(name for target in targets for name in target.libraries)}
        with zipfile.ZipFile(self.path) as program:
            modules = {name: program.read(name) for name in program.namelist()}
        with scratch_directory() as directory:
            files = {name: self.extract(name, directory) for name in sorted(names)}
            write_bundle(manifest, files, modules, output)

    def keep_installer(self, prefix: Path) -> None:
        """Put the installer for all targets into a virtual environment. Raises OSError."""
        unfinished = prefix / f".{KEPT_NAME}.new"
        try:
            with unfinished.open("wb") as output:
                self.write_installer(self.manifest.targets, output)
                output.flush()
                os.fsync(output.fileno())
            unfinished.replace(prefix / KEPT_NAME)
        finally:
            unfinished.unlink(missing_ok=True)

    @contextmanager
    def _opened(self, name: str) -> Iterator[IO[bytes]]:
        if not MEMBER.fullmatch(name):
            raise BundleError(f"{self.path} has the invalid file name {name!r}; write the bundle again")
        try:
            with tarfile.open(self.path, "r:") as tar:
                file = tar.extractfile(name)
                if file is None:
                    raise self._damaged(name)
                yield file
        except tarfile.TarError, KeyError:
            raise self._damaged(name) from None

    def _check(self, name: str, file: IO[bytes]) -> None:
        if sha256_of(file) != self.manifest.sha256.get(name):
            raise self._damaged(name)

    def _damaged(self, name: str) -> BundleError:
        return BundleError(f"{self.path} is damaged at {name}; copy it again")


def write_bundle(
    manifest: Manifest, files: Mapping[str, Path], modules: Mapping[str, bytes], output: IO[bytes]
) -> None:
    """Write a bundle with `files`, whose hashes are added to the manifest, and with the `modules` of its program."""
    hashes = {}
    with tarfile.open(fileobj=output, mode="w") as tar:
        for name, path in files.items():
            header = tarfile.TarInfo(name)
            header.size = path.stat().st_size
            with path.open("rb") as file:
                hashes[name] = sha256_of(file)
                file.seek(0)
                tar.addfile(header, file)
    document = {"format": FORMAT, **asdict(replace(manifest, sha256=hashes))}
    # It is written apart, so that its offsets start at zero and stay small.
    program = io.BytesIO()
    with zipfile.ZipFile(program, "w") as archive:
        for name, content in {**modules, MANIFEST: json.dumps(document, indent=2).encode()}.items():
            archive.writestr(zipfile.ZipInfo(name), content)
    output.write(program.getvalue())


def sha256_of(file: IO[bytes]) -> str:
    """Return the hash of the rest of a file."""
    return hashlib.file_digest(cast("io.BufferedReader", file), "sha256").hexdigest()


@contextmanager
def scratch_directory() -> Iterator[Path]:
    """Yield a private directory for large files, and delete it afterwards."""
    parent = SCRATCH if "TMPDIR" not in os.environ and os.access(SCRATCH, os.W_OK) else None
    with tempfile.TemporaryDirectory(prefix="windlass-bundle-", dir=parent) as directory:
        yield Path(directory).absolute()
