"""The dependency layer: a virtual environment on the base image's Python, with no trace of this machine. Blocks."""

import base64
import csv
import hashlib
import io
import posixpath
import re
import sys
import tempfile
from collections.abc import Collection, Iterator, Mapping
from importlib.metadata import Distribution, distributions
from pathlib import Path

from packaging.requirements import InvalidRequirement, Requirement

from windlass_images.building.cache import Entry
from windlass_images.building.declarations import UV_LOCK
from windlass_images.building.errors import BuildError
from windlass_images.building.installing import Installer
from windlass_images.building.interpreter import ENVIRONMENT, Interpreter
from windlass_images.building.layers import Generated, Link, Member, write_layer
from windlass_images.building.packages import SHEBANG, Package, normalized

LOCAL_SITE_PACKAGES = re.compile(r"^lib(64)?/[^/]+/site-packages")
LOCAL_SHEBANG = re.compile(rb"#!/bin/sh\n'''exec' .*\n' '''\n|#!" + re.escape(sys.executable.encode()) + rb".*\n")
"""uv writes the first form if the interpreter's path is long or has a space."""
LOCAL_METADATA = ("direct_url.json", "uv_cache.json", "REQUESTED")
"""The first two have local paths and times."""


def build_dependencies(project: Package, declaration: Path, interpreter: Interpreter, directory: Path) -> Entry:
    """Write the layer to a directory of blobs. Its facts are its `diff_id`, and the `local_packages` that it lacks."""
    with tempfile.TemporaryDirectory(prefix=".", dir=directory) as scratch:
        installer = Installer(project, declaration, interpreter, Path(scratch))
        local_packages = [Package(path) for path in installer.install() if path != project.directory]
        site_packages = [str(path) for path in installer.prefix.glob("lib*/*/site-packages")]
        installed = {normalized(package.name): package for package in distributions(path=site_packages)}
        _check_wheels(installed.values(), declaration)
        _check_complete([project, *local_packages], installed, declaration, interpreter)
        members = dict(_installed_files(installer.prefix, interpreter))
        members |= _records(members)
        layer = write_layer(members | _environment(interpreter), directory)
    relative_paths = [package.directory.relative_to(project.directory).as_posix() for package in local_packages]
    return Entry([layer.blob], {"diff_id": layer.diff_id, "local_packages": relative_paths})


def _check_wheels(installed: Collection[Distribution], declaration: Path) -> None:
    """Reject editable packages. uv builds them in spite of `--only-binary`, and they refer to this machine's files."""
    for package in installed:
        if '"dir_info"' in (package.read_text("direct_url.json") or ""):
            raise BuildError(
                f"{declaration}: the dependency {package.name} is a local directory; "
                f"list it in {declaration.name} itself as `./DIRECTORY`, or depend on a wheel"
            )


def _check_complete(
    local: Collection[Package], installed: Mapping[str, Distribution], declaration: Path, interpreter: Interpreter
) -> None:
    """Reject a lock file that does not satisfy pyproject.toml."""
    local_names = {normalized(package.name) for package in local}
    for package in local:
        pending = [(str(text), "") for text in package.pyproject.get("project.dependencies", list[object]())]
        for text, extra in pending:  # it grows by the requirements of extras
            requirement = _parse(text, package)
            is_needed = not requirement.marker or requirement.marker.evaluate(_markers(interpreter, extra))
            if not is_needed or normalized(requirement.name) in local_names:
                continue
            found = installed.get(normalized(requirement.name))
            is_overridden = package.pyproject.find("tool.uv.override-dependencies")
            if not is_overridden and not (found and requirement.specifier.contains(found.version, prereleases=True)):
                advice = "run `uv lock`" if declaration.name == UV_LOCK else "generate it again"
                raise BuildError(f"{declaration} is out of date: {package.pyproject.path} needs {text}; {advice}")
            implied = [(line, name) for name in requirement.extras for line in (found and found.requires) or ()]
            pending += [item for item in implied if item not in pending]


def _parse(text: str, package: Package) -> Requirement:
    try:
        return Requirement(text)
    except InvalidRequirement as error:
        raise BuildError(f"{package.pyproject.path}: invalid dependency: {error}") from error


def _markers(interpreter: Interpreter, extra: str) -> dict[str, str]:
    full_version = f"3.{interpreter.minor}.{interpreter.patch or 0}"
    return {
        "extra": extra,
        "implementation_name": "cpython",
        "implementation_version": full_version,
        "os_name": "posix",
        "platform_machine": interpreter.machine,
        "platform_python_implementation": "CPython",
        "platform_system": "Linux",
        "python_full_version": full_version,
        "python_version": f"3.{interpreter.minor}",
        "sys_platform": "linux",
    }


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


def _records(members: Mapping[str, Member]) -> dict[str, Member]:
    """Return each package's list of files, corrected for those that were changed or left out."""
    records: dict[str, Member] = {}
    for name, record in members.items():
        if not name.endswith(".dist-info/RECORD") or not isinstance(record, Path):
            continue
        site_packages = posixpath.dirname(posixpath.dirname(name))
        text = io.StringIO()
        writer = csv.writer(text, lineterminator="\n")
        for row in sorted(filter(None, csv.reader(record.read_text(encoding="utf-8").splitlines()))):
            member = members.get(posixpath.normpath(posixpath.join(site_packages, row[0])))
            if isinstance(member, Generated):
                digest = base64.urlsafe_b64encode(hashlib.sha256(member.content).digest()).decode().rstrip("=")
                writer.writerow([row[0], f"sha256={digest}", len(member.content)])
            elif member is not None:
                writer.writerow(row)
        records[name] = Generated(text.getvalue().encode())
    return records


def _environment(interpreter: Interpreter) -> dict[str, Member]:
    """Return the files that make the directory a virtual environment, in which the base image's packages stay visible."""
    settings = f"home = {posixpath.dirname(interpreter.path)}\ninclude-system-site-packages = true\n"
    members: dict[str, Member] = {f"{ENVIRONMENT}/pyvenv.cfg": Generated(settings.encode())}
    for name in ("python", "python3", f"python3.{interpreter.minor}"):
        members[f"{ENVIRONMENT}/bin/{name}"] = Link(interpreter.path)
    if interpreter.outer_environment not in ("", ENVIRONMENT):
        line = f"import site; site.addsitedir({interpreter.site_packages(interpreter.outer_environment)!r})\n"
        members[f"{interpreter.site_packages()}/base-image.pth"] = Generated(line.encode())
    return members
