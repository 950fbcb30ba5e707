"""Finds the Python of a base image by reading its layers, which works for any architecture. The calls block."""

import os
import posixpath
import re
import tarfile
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass

from windlass_images.building.errors import BuildError
from windlass_images.image import Blob
from windlass_oci.content import Entry, as_archive_errors, layer_entries

ENVIRONMENT = "/venv"
"""The image's virtual environment. It is outside the code's directory, so that a volume there does not hide it."""
DEFAULT_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
PYTHON = re.compile(r"python(3(\.\d+)?)?")
GLIBC = re.compile(r"libc\.so\.6|libc-2\.\d+\.so")
OTHER_FILES = ("pyvenv.cfg", "bash", "apt-get")
ELF_HEADER_BYTES = 4096
"""The name of a program's dynamic loader is within these."""
MAX_GLIBC_BYTES = 32 << 20
MAX_LINKS = 40
WHITEOUT = ".wh."
OPAQUE = ".wh..wh..opq"
"""In an OCI layer, `.wh.NAME` deletes NAME from the lower layers, and this entry empties its directory."""


@dataclass(frozen=True, slots=True)
class Interpreter:
    """The CPython of an image. `patch` is None if the image does not state it, and `glibc_minor` is None with musl.

    `outer_environment` is the virtual environment that the image has on its PATH, if any. `shell` is bash if it has
    that.
    """

    path: str
    minor: int
    patch: int | None
    machine: str
    glibc_minor: int | None
    outer_environment: str = ""
    shell: str = "/bin/sh"
    has_apt: bool = False

    @property
    def version(self) -> str:
        """`3.12`, or `3.12.4` if that much is known."""
        return f"3.{self.minor}" if self.patch is None else f"3.{self.minor}.{self.patch}"

    def site_packages(self, environment: str = ENVIRONMENT) -> str:
        """Return the directory of a virtual environment's packages."""
        return f"{environment}/lib/python3.{self.minor}/site-packages"

    def markers(self, extra: str = "") -> dict[str, str]:
        """Return the values that the environment markers of requirements are evaluated with."""
        full_version = f"3.{self.minor}.{self.patch or 0}"
        return {
            "extra": extra,
            "implementation_name": "cpython",
            "implementation_version": full_version,
            "os_name": "posix",
            "platform_machine": self.machine,
            "platform_python_implementation": "CPython",
            "platform_system": "Linux",
            "python_full_version": full_version,
            "python_version": f"3.{self.minor}",
            "sys_platform": "linux",
        }


@dataclass(frozen=True, slots=True)
class _File:
    """What is remembered of a symlink, a Python, a C library or one of `OTHER_FILES`."""

    link: str = ""
    uses_musl: bool = False
    glibc_minor: int = 0


def find_interpreter(layers: Sequence[Blob], variables: Mapping[str, str], machine: str) -> Interpreter:
    """Return the Python that `python3` or `python` starts in an image. Raises BuildError and ArchiveError."""
    files: dict[str, _File] = {}
    for layer in layers:
        files = _with_layer(files, layer)
    directories = variables.get("PATH", DEFAULT_PATH).split(":")
    commands = [posixpath.join("/", directory, name) for directory in directories for name in ("python3", "python")]
    command = next((command for command in commands if _resolve(files, command) in files), None)
    if command is None:
        raise BuildError("it has no `python3` on its PATH; choose a base image with Python")
    path = _resolve(files, command)
    minor = _minor_version(files, path)
    stated = re.fullmatch(rf"3\.{minor}\.(\d+)", variables.get("PYTHON_VERSION", ""))
    prefix = posixpath.dirname(posixpath.dirname(command))
    return Interpreter(
        path=path,
        minor=minor,
        patch=int(stated[1]) if stated else None,
        machine=machine,
        glibc_minor=None if files[path].uses_musl else _glibc_minor(files),
        outer_environment=prefix if f"{prefix}/pyvenv.cfg" in files else "",
        shell="/bin/bash" if _resolve(files, "/bin/bash") in files else "/bin/sh",
        has_apt="/usr/bin/apt-get" in files,
    )


def _with_layer(lower: Mapping[str, _File], layer: Blob) -> dict[str, _File]:
    """Return the files of interest after a layer is applied."""
    added: dict[str, _File] = {}
    removed_trees = []
    replaced = set()
    with layer.open() as file, as_archive_errors():
        for entry, read in layer_entries(file, layer.size):
            path = absolute_path(entry.name)
            parent, name = posixpath.split(path)
            if name == OPAQUE:
                removed_trees.append(posixpath.join(parent, ""))
            elif name.startswith(WHITEOUT):
                removed_trees.append(posixpath.join(parent, name.removeprefix(WHITEOUT), ""))
            else:
                described = _describe(entry, name, read, added)
                if described:
                    added[path] = described
                elif path in lower:
                    replaced.add(path)
    removed = tuple(removed_trees)
    kept = {path: found for path, found in lower.items() if path not in replaced and not f"{path}/".startswith(removed)}
    return kept | added


def absolute_path(name: bytes) -> str:
    """Return the path in the image of a name in a layer."""
    return posixpath.normpath("/" + os.fsdecode(name).lstrip("/"))


def _describe(entry: Entry, name: str, read: Callable[[int], bytes], earlier: Mapping[str, _File]) -> _File | None:
    if entry.kind == tarfile.SYMTYPE:
        return _File(link=os.fsdecode(entry.link))
    if entry.kind == tarfile.LNKTYPE:
        return earlier.get(absolute_path(entry.link))
    if entry.kind != tarfile.REGTYPE or entry.extents is not None:
        return None
    if PYTHON.fullmatch(name):
        return _File(uses_musl=b"ld-musl" in read(min(entry.size, ELF_HEADER_BYTES)))
    if GLIBC.fullmatch(name):
        # Wheels need symbol versions, so the newest of those is what counts.
        versions = re.findall(rb"GLIBC_2\.(\d{1,3})\b", read(min(entry.size, MAX_GLIBC_BYTES)))
        return _File(glibc_minor=max(map(int, versions), default=0))
    return _File() if name in OTHER_FILES else None


def _resolve(files: Mapping[str, _File], path: str) -> str:
    """Return a path without symlinks, or '' if they form a loop."""
    resolved = "/"
    pending = path.split("/")
    link_count = 0
    while pending:
        candidate = posixpath.normpath(posixpath.join(resolved, pending.pop(0)))
        link = files.get(candidate, _File()).link
        if not link:
            resolved = candidate
            continue
        link_count += 1
        if link_count > MAX_LINKS:
            return ""
        pending[:0] = link.split("/")
        if link.startswith("/"):
            resolved = "/"
    return resolved


def _minor_version(files: Mapping[str, _File], path: str) -> int:
    """Read the version from the program's name, or else from that of the only `python3.N` beside it."""
    versioned = re.compile(re.escape(posixpath.dirname(path)) + r"/python3\.(\d+)")
    candidates = [path] if versioned.fullmatch(path) else files
    minors = {int(found[1]) for found in map(versioned.fullmatch, candidates) if found}
    if len(minors) != 1:
        raise BuildError(f"the version of {path} is unknown; it must be a link to CPython's `python3.N`")
    return minors.pop()


def _glibc_minor(files: Mapping[str, _File]) -> int:
    minors = [found.glibc_minor for found in files.values() if found.glibc_minor]
    if not minors:
        raise BuildError("it has neither glibc nor musl, so no wheel can be chosen for it")
    return min(minors)
