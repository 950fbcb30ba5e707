"""Runs a package's PEP 517 build backend in a container, unless the cache has a result that still applies.

The program `frontend` calls the backend there, and reports its inputs: the files that the backend has used other than
by copying them. A cached result applies while those have the same content, and the relevant paths are the same.
"""

import asyncio
import json
import posixpath
import re
from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

from windlass_images.building.backends.needs import backend_of, build_requirements
from windlass_images.building.backends.results import OUTPUT, built_package, read_output
from windlass_images.building.backends.scm import version_variables
from windlass_images.building.cache import Entry
from windlass_images.building.declarations import Declaration
from windlass_images.building.errors import BuildError
from windlass_images.building.indexes import RESOLVER_VARIABLES, index_variables
from windlass_images.building.interpreter import ENVIRONMENT
from windlass_images.building.layers import MTIME, Directory, Generated, Member, write_layer
from windlass_images.building.packages import Document, Package
from windlass_images.building.requirements import INDEX_LINE
from windlass_images.building.running import OWN_DIRECTORY, Step
from windlass_images.building.running.steps import APT, Steps, member_digest, names_digest
from windlass_images.building.stack import Stack
from windlass_images.image import Layer

PROGRAM = f"{OWN_DIRECTORY}/frontend.py"
PROGRAM_FILES = ("frontend.py", "readings.py")
PROGRAM_VERSION = "sha256:387dc707a1e70f137a1840df9db502a279f7f3c01a5b10247afee07f735eef00"
"""Part of the cache key. Change it when those files would give another result, and only then: every user's backends run
again, and may give new image digests. Any new text will do."""
CONFIGURATION = ("pyproject.toml", "setup.py", "setup.cfg")
DESCRIPTIONS = re.compile(r"(README|LICEN[CS]E|CHANGE(S|LOG))(\.(md|rst|txt))?")
"""Backends read these, and a `.dockerignore` often lists them."""
COMPILED = (".c", ".cc", ".cpp", ".cxx", ".pyx", ".rs")
COMPILING_TOOLS = re.compile(r"cython|cffi|mypy|meson|scikit.build", re.IGNORECASE)
MAX_ROUNDS = 3


@dataclass(frozen=True, slots=True)
class Backend:
    """The backend of a `package` that is at `location` among the image's `code`.

    `generates` is whether it may generate files, and not only metadata.
    """

    package: Package
    location: str
    code: Mapping[str, Member]
    declaration: Declaration
    base: Stack
    steps: Steps
    debian_packages: Sequence[str]
    generates: bool

    async def build(self, *, retries: bool) -> Package:
        """Return the built package. Without `retries`, a failure is cached too. Raises BuildError."""
        code = await asyncio.to_thread(self._visible_code)
        variables = await asyncio.to_thread(version_variables, self.package.directory)
        configuration = [member_digest(code.get(f"{self.location}/{name}")) for name in CONFIGURATION]
        key = ["backend", PROGRAM_VERSION, self.location, self.base.diff_ids, self.debian_packages, configuration]
        entry = None if self.steps.no_cache else self.steps.cache.load(key)
        is_valid = (
            entry and entry.facts["variables"] == variables and await asyncio.to_thread(self._applies, entry, code)
        )
        if entry is None or not is_valid or (retries and entry.facts["failure"]):
            requires = entry.facts["requires"] if entry else build_requirements(self.package)
            entry = self.steps.cache.save(key, await self._run(code, variables, requires))
        if entry.facts["failure"]:
            raise BuildError(f"{backend_of(self.package)} failed: {entry.facts['failure']}")
        output = await asyncio.to_thread(read_output, entry.blobs[0])
        return built_package(self.package, output, entry.facts["roots"], self.location, self.base.interpreter)

    def _visible_code(self) -> dict[str, Member]:
        paths = [path for path in self.package.directory.iterdir() if path.is_file() and not path.is_symlink()]
        needed = [path for path in paths if path.name in CONFIGURATION or DESCRIPTIONS.fullmatch(path.name)]
        return {**{f"{self.location}/{path.name}": path for path in needed}, **self.code}

    def _applies(self, entry: Entry, code: Mapping[str, Member]) -> bool:
        has_same_names = entry.facts["names"] == self._names(code, has_files=entry.facts["has_files"])
        return has_same_names and all(
            member_digest(code.get(path)) == digest for path, digest in entry.facts["inputs"].items()
        )

    def _names(self, code: Mapping[str, Member], *, has_files: bool) -> str:
        """Return a digest of the paths that matter. For metadata alone, those are the top directory and packages."""
        if has_files:
            return names_digest(code)
        paths = [path for path in code if posixpath.dirname(path) == self.location or path.endswith("/__init__.py")]
        return names_digest({path: code[path] for path in paths})

    async def _run(self, code: Mapping[str, Member], variables: Mapping[str, str], requires: Sequence[str]) -> Entry:
        # They are read first, so that an edit during the step makes its result outdated.
        digests = await asyncio.to_thread(lambda: {path: member_digest(member) for path, member in code.items()})
        system = await self.steps.add_packages(self.base, self.debian_packages)
        system = await self._with_compiler(system)
        # A backend may respond with further build requirements, and then runs again with those.
        for _ in range(MAX_ROUNDS):
            stack = await self._with_requirements(system, requires)
            layer = await self._call(stack, code, variables, requires)
            output = await asyncio.to_thread(read_output, layer.blob)
            result = json.loads(output.pop("result.json").content)
            if "requires" not in result:
                break
            requires = [*build_requirements(self.package), *result["requires"]]
        else:
            raise BuildError(
                f"{backend_of(self.package)} keeps naming other requirements; list them in build-system.requires"
            )
        has_files = self.generates or any(".dist-info/" not in name for name in output)
        facts: dict[str, Any] = {
            "variables": variables,
            "requires": requires,
            "failure": result.get("failure", ""),
            "roots": result.get("roots", ()),
            "has_files": has_files,
            "names": self._names(code, has_files=has_files),
            "inputs": {path: digests[path] for path in self._inputs(result["inputs"], code)},
        }
        return Entry([layer.blob], facts)

    def _inputs(self, used: Sequence[str] | None, code: Mapping[str, Member]) -> Collection[str]:
        if used is None:
            return code.keys()  # it is unknown which files were used
        paths = {posixpath.normpath(f"{self.location}/{path}") for path in used} & code.keys()
        return paths | _possible_sources(code) if self.generates else paths

    async def _call(
        self, stack: Stack, code: Mapping[str, Member], variables: Mapping[str, str], requires: Sequence[str]
    ) -> Layer:
        request = {
            "backend": backend_of(self.package),
            "path": self.package.pyproject.get("build-system.backend-path", list[str]()),
            "requires": requires,
        }
        tops = sorted({"/" + path.split("/")[1] for path in code})
        command = [
            f"{ENVIRONMENT}/bin/python",
            "-I",
            "-B",
            "-u",
            PROGRAM,
            json.dumps(request),
            OUTPUT,
            self.location,
            *tops,
        ]
        title = f"running the build backend of {self.package.name or self.package.directory.name}"
        step = Step(title, [command], {**variables, "SOURCE_DATE_EPOCH": str(MTIME)}, OUTPUT, needs_root=False)
        members: dict[str, Member] = {**code, **_program(), OUTPUT: Directory()}
        outcome = await self.steps.run(
            step, lambda user: stack.with_layers(code=write_layer(members, self.steps.scratch, user))
        )
        if outcome.layer is None:
            raise BuildError(f"{title} failed with status {outcome.status}: {outcome.last_line}")
        return outcome.layer

    async def _with_compiler(self, stack: Stack) -> Stack:
        """Add a compiler if the package may need one. It does not reach the image."""
        own = [path for path in self.code if path.startswith(f"{self.location}/")]
        has_tool = any(map(COMPILING_TOOLS.search, build_requirements(self.package)))
        may_compile = has_tool or any(path.endswith(COMPILED) for path in own)
        if not (self.generates and stack.interpreter.has_apt and may_compile):
            return stack
        packages = ["build-essential", "pkg-config"]
        if stack.interpreter.path.startswith("/usr/bin/"):
            packages.append("python3-dev")
        if any(path.endswith("/Cargo.toml") for path in own):
            packages.append("cargo")
        step = Step("installing a compiler", [["/bin/sh", "-c", APT, "apt", *packages]])
        try:
            return stack.with_layers(compiler=await self.steps.layer_of(step, stack))
        except BuildError as error:
            self.steps.report(f"warning: the build backend has only the base image's compiler, if any: {error}")
            return stack

    async def _with_requirements(self, stack: Stack, requires: Sequence[str]) -> Stack:
        """Add an environment with only these packages. uv fetches them, so the container needs no index or password."""
        text = "\n".join([*INDEX_LINE.findall(self.declaration.requirements()), *requires])
        indexes = {name: value for name, value in index_variables().items() if RESOLVER_VARIABLES.fullmatch(name)}
        project = self.declaration.project
        key = ["build requirements", asdict(stack.interpreter), text, indexes, str(project.pyproject.find("tool.uv"))]
        entry = None if self.steps.no_cache else self.steps.cache.load(key)
        if entry is None:
            # This import is slow.
            from windlass_images.building.installing.dependencies import install_dependencies  # noqa: PLC0415

            path = self.steps.scratch / "build-requirements.txt"
            path.write_text(text, encoding="utf-8")
            declaration = Declaration(Package(project.directory, Document(project.pyproject.path, {})), path)
            installed = await install_dependencies(declaration, self.base, self.steps, self.debian_packages, ())
            entry = self.steps.cache.save(key, installed)
        return stack.with_layers(**entry.layers)


def _program() -> dict[str, Generated]:
    """Return the files of `frontend` by their paths in the container."""
    directory = Path(__file__).parent
    return {f"{OWN_DIRECTORY}/{name}": Generated((directory / name).read_bytes()) for name in PROGRAM_FILES}


def _possible_sources(code: Mapping[str, Member]) -> set[str]:
    """Return files such as `de.po` where there is a `de.mo`. make does not read them while that is newer."""
    files = {path: member for path, member in code.items() if isinstance(member, Path)}
    suffixes = defaultdict(set)
    for file in files.values():
        if file.suffix != ".py" or file.stem.endswith("_pb2"):
            suffixes[file.stem.removesuffix("_pb2")].add(file.suffix)
    return {path for path, file in files.items() if file.suffix != ".py" and len(suffixes[file.stem]) > 1}
