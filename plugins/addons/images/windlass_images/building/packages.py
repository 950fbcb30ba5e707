"""The packages whose source is in the project: what their pyproject.toml declares, and how they are installed.

They are installed in place, as with `pip install -e`. That keeps a change of code out of the dependency layer, and
takes no time. `backends` completes a package for which pyproject.toml is not enough.
"""

import glob
import posixpath
import re
import tomllib
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any, Self

from windlass_images.building.errors import BuildError
from windlass_images.building.interpreter import ENVIRONMENT
from windlass_images.building.layers import Generated
from windlass_images.building.sources import read_bytes, read_text

PYPROJECT = "pyproject.toml"
MAIN_MODULES = ("main.py", "app.py")
SHEBANG = f"#!{ENVIRONMENT}/bin/python\n"
NAME = re.compile(r"\w[\w.+-]*")
ENTRY_POINT = re.compile(r"\s*(?P<module>[\w.]+)\s*:\s*(?P<function>(?P<first>\w+)[\w.]*)\s*(\[.*\]\s*)?")


@dataclass(frozen=True, slots=True)
class Document:
    """A TOML file. One that does not exist is empty."""

    path: Path
    content: Mapping[str, Any]

    @classmethod
    def read(cls, path: Path) -> Self:
        """Parse a file. Raises BuildError and OSError."""
        return cls.parse(path, read_text(path))

    @classmethod
    def parse(cls, path: Path, text: str) -> Self:
        """Parse a text from a file. Raises BuildError."""
        try:
            return cls(path, tomllib.loads(text))
        except tomllib.TOMLDecodeError as error:
            raise BuildError(f"{path} is invalid: {error}") from error

    def get[T](self, key: str, default: T) -> T:
        """Return the value of a dotted key. Raises BuildError unless it has the type of `default`."""
        value = self.find(key)
        if value is None:
            return default
        if not isinstance(value, type(default)):
            raise BuildError(f"{self.path}: {key} must be of type {type(default).__name__}")
        return value

    def find(self, key: str) -> Any:
        """Return the value of a dotted key, or None."""
        value: Any = self.content
        for name in key.split("."):
            value = value.get(name) if isinstance(value, dict) else None
        return value


def normalized(name: str) -> str:
    """Return a package's name as PyPI compares it."""
    return re.sub(r"[-_.]+", "-", name).lower()


def requirement_name(text: str) -> str:
    """Return the normalized name in a requirement."""
    return normalized(re.split(r"[^\w.-]", text.strip())[0])


def extras_in(text: str) -> frozenset[str]:
    """Return the normalized extras in a requirement, or in only its brackets."""
    found = re.match(r"[\w.\s-]*\[(.*?)]", text)
    return frozenset(map(normalized, re.findall(r"[\w.-]+", found[1] if found else "")))


def _located(source: Any, directory: Path) -> Any:
    """Return an entry of `tool.uv.sources` with absolute paths."""
    if isinstance(source, list):
        return [_located(alternative, directory) for alternative in source]
    if isinstance(source, dict) and "path" in source:
        return source | {"path": str((directory / str(source["path"])).resolve())}
    return source


def _listed(root: Document, key: str) -> list[Path]:
    """Return the directories that a uv workspace's `members` or `exclude` match."""
    patterns = root.get(f"tool.uv.workspace.{key}", list[Any]())
    found = (glob.glob(str(pattern), root_dir=root.path.parent, recursive=True) for pattern in patterns)  # noqa: PTH207
    return [(root.path.parent / name).resolve() for names in found for name in names]


class Package:
    """A directory of the project, with or without a pyproject.toml. `script` names a file that the image runs."""

    def __init__(self, directory: Path, pyproject: Document | None = None, script: str = "") -> None:
        self.directory = directory
        self.pyproject = pyproject or Document.read(directory / PYPROJECT)
        self.script = script
        self.name = self._field("name", "")
        if self.name and not NAME.fullmatch(self.name):
            raise BuildError(f"{self.pyproject.path}: {self.name!r} is not a valid project name")
        self.is_completed = False
        self.built_roots: Sequence[str] = ()
        self.built_files: Mapping[str, Generated] = {}

    def completed(
        self,
        fields: Mapping[str, Any],
        *,
        roots: Sequence[str],
        sources: Mapping[str, Any] | None = None,
        files: Mapping[str, Generated] | None = None,
    ) -> Package:
        """Return a copy with more `fields` of `project`, import `roots`, uv's `sources`, and `files` of the image."""
        given = {key: value for key, value in fields.items() if value}
        project = self.pyproject.get("project", dict[str, Any]()) | given
        uv = self.pyproject.get("tool.uv", dict[str, Any]()) | {"sources": {**(sources or {}), **self.sources}}
        tool = self.pyproject.get("tool", dict[str, Any]()) | {"uv": uv}
        content = {**self.pyproject.content, "project": project, "tool": tool}
        package = Package(self.directory, Document(self.pyproject.path, content), self.script)
        package.is_completed = True
        package.built_roots = roots
        package.built_files = files or {}
        return package

    @property
    def is_virtual(self) -> bool:
        """Whether the project states that it is not to be built."""
        return any(self.pyproject.find(key) is False for key in ("tool.uv.package", "tool.poetry.package-mode"))

    @property
    def extras(self) -> dict[str, Any]:
        """The requirements of each extra, by its normalized name."""
        declared = self.pyproject.get("project.optional-dependencies", dict[str, Any]())
        return {normalized(name): texts for name, texts in declared.items() if isinstance(texts, list)}

    def requirements(self, extras: Collection[str]) -> list[str]:
        """Return what the package needs with some extras."""
        optional = [text for name in sorted(extras) for text in self.extras.get(name, ())]
        return [str(text) for text in (*self.pyproject.get("project.dependencies", list[Any]()), *optional)]

    @property
    def uv_documents(self) -> list[Document]:
        """The files whose `tool.uv` applies: that of the workspace around the package, and then its own."""
        if self.workspace == self.directory or self.pyproject.path.name != PYPROJECT:
            return [self.pyproject]
        return [Document.read(self.workspace / PYPROJECT), self.pyproject]

    @cached_property
    def sources(self) -> dict[str, Any]:
        """`tool.uv.sources`, with normalized names and absolute paths."""
        return {
            normalized(name): _located(source, document.path.parent)
            for document in self.uv_documents
            for name, source in document.get("tool.uv.sources", dict[str, Any]()).items()
        }

    def local_source(self, name: str) -> Path | None:
        """Return the directory of a dependency, or None if it is not a local one. An extra may name its own package."""
        if name == normalized(self.name):
            return self.directory
        source = self.sources.get(name)
        if not isinstance(source, dict):
            return None
        if source.get("workspace"):
            members = [self.workspace, *_listed(self.uv_documents[0], "members")]
            return next((path for path in members if normalized(Package(path).name) == name), None)
        return Path(source["path"]) if "path" in source and Path(source["path"]).is_dir() else None

    @cached_property
    def workspace(self) -> Path:
        """The root of the enclosing uv workspace, or else the directory. Local dependencies must be in it."""
        if not (self.directory / PYPROJECT).is_file():
            return self.directory
        for parent in self.directory.parents:
            if b"workspace" in read_bytes(parent / PYPROJECT):  # another project's file need not be valid
                root = Document.read(parent / PYPROJECT)
                if self.directory in _listed(root, "members") and self.directory not in _listed(root, "exclude"):
                    return parent
        return self.directory

    def _field[T](self, key: str, default: T) -> T:
        return self.pyproject.get(f"project.{key}", default) or self.pyproject.get(f"tool.poetry.{key}", default)

    @property
    def scripts(self) -> Mapping[str, Any]:
        """The entry point of each console script."""
        return self._field("scripts", dict[str, Any]())

    def installed_files(self, location: str, site_packages: str) -> dict[str, Generated]:
        """Return the files that install the package, whose directory is `location` in the image."""
        stem = normalized(self.name).replace("-", "_")
        roots = dict.fromkeys(posixpath.normpath(posixpath.join(location, root)) for root in self._import_roots())
        texts = {f"_{stem or 'project'}.pth": "".join(f"{root}\n" for root in roots)}
        if self.name and not self.built_files:
            texts |= self._metadata(stem)
        files = {f"{site_packages}/{name}": Generated(text.encode()) for name, text in texts.items()}
        for name, entry_point in self.scripts.items():
            files |= self.script_file(name, entry_point)
        return {**files, **self.built_files}

    def script_file(self, name: str, entry_point: object) -> dict[str, Generated]:
        """Return the program for an entry point, by its path in the image. Raises BuildError."""
        return {f"{ENVIRONMENT}/bin/{name}": Generated(self._script(name, entry_point), is_executable=True)}

    def _import_roots(self) -> Iterator[str]:
        """Yield the directories that the build backends would take packages from."""
        declared = [
            *self.built_roots,
            self.pyproject.get("tool.setuptools.package-dir", dict[str, Any]()).get(""),
            *self.pyproject.get("tool.setuptools.packages.find.where", list[Any]()),
            self.pyproject.find("tool.uv.build-backend.module-root"),
            self.pyproject.find("tool.pdm.build.package-dir"),
        ]
        for table in ("tool.hatch.build.targets.wheel", "tool.hatch.build"):
            packages = self.pyproject.get(f"{table}.packages", list[Any]())
            declared += [posixpath.dirname(str(package).rstrip("/")) for package in packages]
        included = self.pyproject.get("tool.poetry.packages", list[Any]())
        declared += [package.get("from") for package in included if isinstance(package, dict)]
        yield from (root for root in declared if isinstance(root, str) and root.isprintable())
        if (self.directory / "src").is_dir() and not (self.directory / "src/__init__.py").exists():
            yield "src"
        yield "."

    def _metadata(self, stem: str) -> dict[str, str]:
        """Return what `importlib.metadata` needs for the version and the entry points."""
        version = self._field("version", "") or "0"  # only the build backend knows a dynamic one
        if not re.fullmatch(r"[\w.+!-]+", version):
            raise BuildError(f"{self.pyproject.path}: {version!r} is not a valid version")
        groups = {"console_scripts": self.scripts, **self.pyproject.get("project.entry-points", dict[str, Any]())}
        lines = []
        for group, entry_points in groups.items():
            if not isinstance(entry_points, dict):
                raise BuildError(f"{self.pyproject.path}: the entry point group {group!r} must be a table")
            lines += [f"[{group}]\n", *(f"{name} = {value}\n" for name, value in entry_points.items())]
        directory = f"{stem}-{version.replace('-', '_')}.dist-info"
        return {
            f"{directory}/METADATA": f"Metadata-Version: 2.1\nName: {self.name}\nVersion: {version}\n",
            f"{directory}/entry_points.txt": "".join(lines),
        }

    def _script(self, name: str, entry_point: object) -> bytes:
        found = ENTRY_POINT.fullmatch(str(entry_point))
        if found is None or not NAME.fullmatch(name):
            raise BuildError(f'{self.pyproject.path}: the script {name!r} must have the form NAME = "MODULE:FUNCTION"')
        # multiprocessing imports the script again in its child processes.
        body = 'import sys\nfrom {module} import {first}\nif __name__ == "__main__":\n    sys.exit({function}())\n'
        return (SHEBANG + body.format_map(found.groupdict())).encode()
