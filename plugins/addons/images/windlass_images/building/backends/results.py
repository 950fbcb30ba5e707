"""Turns what `frontend` has written into an installed package. The calls block."""

import configparser
import posixpath
import re
import tarfile
from collections.abc import Mapping, Sequence
from email.parser import HeaderParser
from typing import Any
from urllib.parse import unquote

from windlass_images.building.errors import BuildError
from windlass_images.building.interpreter import ENVIRONMENT, Interpreter
from windlass_images.building.layers import Generated
from windlass_images.building.packages import SHEBANG, Package, normalized, requirement_name
from windlass_images.building.setup_files import sections
from windlass_images.image import Blob

OUTPUT = "/wheels"
DATA = re.compile(r"[^/]+\.data/(\w+)/(.+)")
EXTRA = re.compile(r"""\bextra\s*==\s*["']([^"']+)["']""")
FILE_URL = re.compile(r"\s*@\s*file:(?://(?:localhost)?)?([^\s;]+)")


def read_output(layer: Blob) -> dict[str, Generated]:
    """Return the regular files by their paths in the output directory."""
    files = {}
    with tarfile.open(layer.path) as tar:
        for member in tar:
            path = posixpath.normpath(f"/{member.name}")
            content = tar.extractfile(member) if member.isfile() else None
            if content and path.startswith(f"{OUTPUT}/"):
                files[path.removeprefix(f"{OUTPUT}/")] = Generated(content.read(), bool(member.mode & 0o100))
    return files


def built_package(
    package: Package, output: Mapping[str, Generated], roots: Sequence[str], location: str, interpreter: Interpreter
) -> Package:
    """Return the package with its backend's metadata and files. It is at `location` in the image. Raises BuildError."""
    found = [name for name in output if re.fullmatch(r"wheel/[^/]+\.dist-info/METADATA", name)]
    if len(found) != 1:
        raise BuildError(f"{package.directory}: its build backend wrote a wheel without metadata")
    info = posixpath.dirname(found[0])
    fields, sources = _fields(output[found[0]].content.decode(errors="replace"), location)
    try:
        groups = sections(output.get(f"{info}/entry_points.txt", Generated(b"")).content.decode(errors="replace"))
    except configparser.Error as error:
        raise BuildError(f"{package.directory}: its build backend wrote invalid entry points: {error}") from error
    files = {}
    for name, file in output.items():
        part, _, path = name.partition("/")
        if part == "source":
            files[f"{location}/{path}"] = file
        elif part == "wheel":
            files |= _installed(path, file, fields["name"], interpreter)
    for name, entry_point in (groups.get("gui_scripts", {}) | groups.get("console_scripts", {})).items():
        files |= package.script_file(name, entry_point)
    # The wheel's own list has the hashes of modules, which change without the backend.
    site_packages = interpreter.site_packages()
    record = "".join(f'"{posixpath.relpath(path, site_packages)}",,\n' for path in sorted(files))
    files[f"{site_packages}/{posixpath.basename(info)}/RECORD"] = Generated(record.encode())
    fields["scripts"] = groups.get("console_scripts", {})
    return package.completed(fields, roots=roots, sources=sources, files=files)


def _installed(path: str, file: Generated, name: str, interpreter: Interpreter) -> dict[str, Generated]:
    """Return a file of a wheel by its path in the image."""
    data = DATA.fullmatch(path)
    scheme = "purelib"
    if data:
        scheme, path = data.groups()
    if scheme == "scripts":
        file = Generated(re.sub(rb"\A#!python.*\n", SHEBANG.encode(), file.content), is_executable=True)
    directories = {
        "scripts": f"{ENVIRONMENT}/bin",
        "data": ENVIRONMENT,
        "headers": f"{ENVIRONMENT}/include/site/python3.{interpreter.minor}/{name}",
    }
    return {f"{directories.get(scheme, interpreter.site_packages())}/{path}": file}


def _fields(text: str, location: str) -> tuple[dict[str, Any], dict[str, Any]]:
    """Return a wheel's metadata as pyproject.toml's `project`, and its path requirements as `tool.uv.sources`."""
    metadata = HeaderParser().parsestr(text)
    dependencies = []
    extras: dict[str, list[str]] = {normalized(name): [] for name in metadata.get_all("Provides-Extra", ())}
    sources = {}
    for line in metadata.get_all("Requires-Dist", ()):
        url = FILE_URL.search(line)
        if url:
            path = posixpath.join(location, unquote(url[1]))
            sources[requirement_name(line)] = {"path": posixpath.relpath(path, location)}
        requirement = FILE_URL.sub("", line)
        names = EXTRA.findall(requirement)
        for name in names:
            extras.setdefault(normalized(name), []).append(_for_extra(requirement, name))
        if not names:
            dependencies.append(requirement)
    fields = {key: metadata.get(key, "") for key in ("name", "version", "requires-python")}
    return fields | {"dependencies": dependencies, "optional-dependencies": extras}, sources


def _for_extra(requirement: str, name: str) -> str:
    """Replace each test for an extra with one that has the same result on Linux."""
    return EXTRA.sub(lambda test: 'os_name == "posix"' if test[1] == name else 'os_name != "posix"', requirement)
