"""The project and the packages beside it that it depends on, each completed by its build backend if it needs that."""

import asyncio
import os
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path

from windlass_images.building.backends.needs import FILES, METADATA, as_declared, needs_of
from windlass_images.building.declarations import Declaration, Format
from windlass_images.building.errors import BuildError, NoContainerError
from windlass_images.building.layers import Member
from windlass_images.building.packages import PYPROJECT, Package, extras_in, requirement_name
from windlass_images.building.running.steps import Steps
from windlass_images.building.settings import Settings
from windlass_images.building.setup_files import has_setup
from windlass_images.building.stack import Stack

WITHOUT = "To build without it, use --no-backend, or `backend = false` in [tool.windlass.build]"


@dataclass(frozen=True, slots=True)
class LocalPackages:
    """The packages for one base image. `code_of` returns a directory's place in the image, and the code it sees."""

    declaration: Declaration
    settings: Settings
    base: Stack
    steps: Steps
    code_of: Callable[[Path], tuple[str, Mapping[str, Member]]]
    _packages: dict[Path, Package] = field(default_factory=dict)

    async def get(self, directory: Path) -> Package:
        """Return the package in a directory. Raises BuildError."""
        if directory not in self._packages:
            project = self.declaration.project
            package = project if directory == project.directory else Package(directory)
            self._packages[directory] = await self._complete(package) if self._is_packaged(package) else package
        return self._packages[directory]

    async def complete_declaration(self) -> Declaration:
        """Return the declaration with the local packages whose dependencies no lock file lists. Raises BuildError."""
        declaration = self.declaration
        project = await self.get(declaration.project.directory)
        if declaration.format not in (Format.UNLOCKED, Format.REQUIREMENTS):
            return replace(declaration, project=project)
        pending = [(project.directory, frozenset[str]()), *declaration.requested_packages().items()]
        local: dict[Package, frozenset[str]] = {}
        for directory, extras in pending:  # it grows by the local packages that these need
            if not directory.is_relative_to(project.workspace):
                continue  # the installer rejects it
            package = await self.get(directory)
            local[package] = local.get(package, frozenset()) | extras
            for name in sorted(extras - package.extras.keys()):
                self.steps.report(f"warning: {directory} has no extra {name}")
            for text in package.requirements(extras):
                other = package.local_source(requirement_name(text))
                if other and (other, extras_in(text)) not in pending:
                    pending.append((other, extras_in(text)))
        return replace(declaration, project=project, local=local)

    def _is_packaged(self, package: Package) -> bool:
        """Return whether pip would run the backend. `pip install -r` does only if the file lists the project."""
        if self.settings.backend is False or package.pyproject.path.name != PYPROJECT:
            return False
        declaration = self.declaration
        if package.name or package.pyproject.find("build-system.build-backend"):
            return True
        if not has_setup(package.directory):
            return False
        if self.settings.backend or package is not declaration.project or declaration.lists_project():
            return True
        name = os.path.relpath(declaration.path, package.directory)
        self.steps.report(
            f"warning: {name} does not list the project, so its setup.py or setup.cfg is not used; "
            "to install it, add `-e .` or use --backend"
        )
        return False

    async def _complete(self, package: Package) -> Package:
        needs = needs_of(package, self.declaration)
        if self.settings.backend and FILES not in needs:
            needs.append(FILES)
        if not needs:
            return package
        from windlass_images.building.backends.runner import Backend  # noqa: PLC0415 - most projects need none

        essential = " and ".join(need for need in needs if need != METADATA)
        location, code = await asyncio.to_thread(self.code_of, package.directory)
        backend = Backend(
            package,
            location,
            code,
            self.declaration,
            self.base,
            self.steps,
            self.settings.debian_packages,
            FILES in needs,
        )
        try:
            return await backend.build(retries=bool(essential))
        except BuildError as error:
            is_skipped = self.steps.is_preview and isinstance(error, NoContainerError)
            if essential and not is_skipped:
                raise BuildError(
                    f"{package.directory} needs its build backend for its {essential}: {error}\n{WITHOUT}"
                ) from error
            lacking = essential or "version or other metadata"
            self.steps.report(
                f"warning: {package.directory} is installed without its build backend, "
                f"so it may lack its {lacking}: {error}. {WITHOUT}"
            )
            return as_declared(package)
