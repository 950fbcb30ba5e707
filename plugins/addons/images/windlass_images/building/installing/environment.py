"""The dependency layers: a virtual environment on the base image's Python, with no trace of this machine. Blocks."""

import base64
import csv
import hashlib
import io
import posixpath
import re
import sys
from collections.abc import Collection, Iterator, Mapping
from importlib.metadata import Distribution
from pathlib import Path
from typing import Any

from packaging.requirements import InvalidRequirement, Requirement

from windlass_images.building.cache import Cache, Entry
from windlass_images.building.declarations import PIPENV_LOCK, POETRY_LOCK, UV_LOCK, Declaration
from windlass_images.building.errors import BuildError
from windlass_images.building.installing.installer import Installer
from windlass_images.building.interpreter import ENVIRONMENT, Interpreter
from windlass_images.building.layers import Generated, Link, Member, diff_id_of, write_layer
from windlass_images.building.packages import SHEBANG, Document, Package, normalized
from windlass_images.image import Layer

LARGE_BYTES = 20 << 20
MAX_LARGE_PACKAGES = 40
"""An image may have 127 layers, and each costs a little at every start."""
LOCAL_SITE_PACKAGES = re.compile(r"^lib(64)?/[^/]+/site-packages")
LOCAL_SHEBANG = re.compile(rb"#!/bin/sh\n'''exec' .*\n' '''\n|#!" + re.escape(sys.executable.encode()) + rb".*\n")
"""uv writes the first form if the interpreter's path is long or has a space."""
LOCAL_METADATA = ("direct_url.json", "uv_cache.json", "REQUESTED")
"""The first two have local paths and times."""


def write_environment(installer: Installer, local: Collection[Package], cache: Cache) -> dict[str, Layer]:
    """Check what was installed, and return its layers by name.

    Each large package has its own, which no other package affects. The others come last, since they change most often.
    """
    installed = installer.installed()
    interpreter = installer.interpreter
    _check_wheels(installed.values(), installer.declaration.path)
    if installer.declaration.path.name != POETRY_LOCK:  # Poetry has checked it, by rules of its own
        _check_complete([installer.declaration.project, *local], installed, installer.declaration, interpreter)
    members = dict(_installed_files(installer.prefix, interpreter))
    files = {record: _recorded_rows(record, members) for record in members if record.endswith(".dist-info/RECORD")}
    members |= {record: _record(rows, members) for record, rows in files.items()}
    sizes = {record: sum(_size(members[name]) for name in rows) for record, rows in files.items()}
    large = [record for record in files if sizes[record] >= LARGE_BYTES]
    large.sort(key=lambda record: (-sizes[record], record))
    layers = {}
    rest = members | _environment(interpreter)
    for record in large[:MAX_LARGE_PACKAGES]:
        own = {name: members[name] for name in (record, *files[record])}
        layers[posixpath.basename(posixpath.dirname(record)).removesuffix(".dist-info")] = _cached_layer(own, cache)
        rest = {name: member for name, member in rest.items() if name not in own}
    return layers | {"dependencies": write_layer(rest, cache.directory)}


def _size(member: Member) -> int:
    return member.stat().st_size if isinstance(member, Path) else 0


def _cached_layer(members: Mapping[str, Member], cache: Cache) -> Layer:
    diff_id = diff_id_of(members)
    key = ["layer", diff_id]
    entry = cache.load(key)
    if entry is None:
        layer = write_layer(members, cache.directory)
        entry = cache.save(key, Entry([layer.blob]))
    return Layer(entry.blobs[0], diff_id)


def _check_wheels(installed: Collection[Distribution], declaration: Path) -> None:
    """Reject editable packages. uv builds them in spite of `--only-binary`, and they refer to this machine's files."""
    for package in installed:
        if '"dir_info"' in (package.read_text("direct_url.json") or ""):
            raise BuildError(
                f"{declaration}: the dependency {package.name} is a local directory; "
                f"list it in {declaration.name} itself as `./DIRECTORY`, or depend on a wheel"
            )


def _check_complete(
    local: Collection[Package],
    installed: Mapping[str, Distribution],
    declaration: Declaration,
    interpreter: Interpreter,
) -> None:
    """Reject a lock file that does not satisfy pyproject.toml or the Pipfile."""
    local_names = {normalized(package.name) for package in local}
    for package in local:
        pending = [(str(text), "") for text in package.pyproject.get("project.dependencies", list[object]())]
        if declaration.path.name == PIPENV_LOCK and package is declaration.project:
            pending += [(text, "") for text in _pipfile_requirements(declaration.path.with_suffix(""))]
        for text, extra in pending:  # it grows by the requirements of extras
            requirement = _parse(text, package)
            is_needed = not requirement.marker or requirement.marker.evaluate(interpreter.markers(extra))
            if not is_needed or normalized(requirement.name) in local_names:
                continue
            found = installed.get(normalized(requirement.name))
            is_overridden = package.pyproject.find("tool.uv.override-dependencies")
            if not is_overridden and not (found and requirement.specifier.contains(found.version, prereleases=True)):
                advice = "run `uv lock`" if declaration.path.name == UV_LOCK else "generate it again"
                raise BuildError(f"{declaration.path} is out of date: {package.directory} needs {text}; {advice}")
            implied = [(line, name) for name in requirement.extras for line in (found and found.requires) or ()]
            pending += [item for item in implied if item not in pending]


def _parse(text: str, package: Package) -> Requirement:
    try:
        return Requirement(text)
    except InvalidRequirement as error:
        raise BuildError(f"{package.pyproject.path}: invalid dependency: {error}") from error


def _pipfile_requirements(path: Path) -> list[str]:
    """Return the entries that are only a version. The others may have markers."""
    packages = Document.read(path).get("packages", dict[str, Any]()).items()
    return [name if text == "*" else name + text for name, text in packages if isinstance(text, str)]


def _installed_files(prefix: Path, interpreter: Interpreter) -> Iterator[tuple[str, Member]]:
    """Yield each file with its path in the image. uv has used the layout and the path of this machine's Python."""
    for path in prefix.glob("*/**/*"):
        is_local = path.parent.suffix == ".dist-info" and path.name in LOCAL_METADATA
        if is_local or not path.is_file():
            continue
        name = path.relative_to(prefix).as_posix()
        name = LOCAL_SITE_PACKAGES.sub(interpreter.site_packages().removeprefix(f"{ENVIRONMENT}/"), name)
        name = re.sub(r"^include/site/[^/]+", f"include/site/python3.{interpreter.minor}", name)
        yield f"{ENVIRONMENT}/{name}", _script(path) if path.parent == prefix / "bin" else path


def _script(path: Path) -> Member:
    content = path.read_bytes()
    shebang = LOCAL_SHEBANG.match(content)
    return Generated(SHEBANG.encode() + content[shebang.end() :], is_executable=True) if shebang else path


def _recorded_rows(record: str, members: Mapping[str, Member]) -> dict[str, list[str]]:
    """Return the rows of a package's RECORD by their paths in the image, without the files that were left out."""
    file = members[record]
    site_packages = posixpath.dirname(posixpath.dirname(record))
    assert isinstance(file, Path)
    rows = sorted(filter(None, csv.reader(file.read_text(encoding="utf-8").splitlines())))
    by_path = {posixpath.normpath(posixpath.join(site_packages, row[0])): row for row in rows}
    return {path: row for path, row in by_path.items() if path in members}


def _record(rows: Mapping[str, list[str]], members: Mapping[str, Member]) -> Generated:
    """Return a list of files, corrected for those that were changed."""
    text = io.StringIO()
    writer = csv.writer(text, lineterminator="\n")
    for path, row in rows.items():
        member = members[path]
        if isinstance(member, Generated):
            digest = base64.urlsafe_b64encode(hashlib.sha256(member.content).digest()).decode().rstrip("=")
            writer.writerow([row[0], f"sha256={digest}", len(member.content)])
        else:
            writer.writerow(row)
    return Generated(text.getvalue().encode())


def _environment(interpreter: Interpreter) -> dict[str, Member]:
    """Return the files that make the directory a virtual environment that also sees the base image's packages."""
    settings = f"home = {posixpath.dirname(interpreter.path)}\ninclude-system-site-packages = true\n"
    members: dict[str, Member] = {f"{ENVIRONMENT}/pyvenv.cfg": Generated(settings.encode())}
    for name in ("python", "python3", f"python3.{interpreter.minor}"):
        members[f"{ENVIRONMENT}/bin/{name}"] = Link(interpreter.path)
    if interpreter.outer_environment not in ("", ENVIRONMENT):
        line = f"import site; site.addsitedir({interpreter.site_packages(interpreter.outer_environment)!r})\n"
        members[f"{interpreter.site_packages()}/base-image.pth"] = Generated(line.encode())
    return members
