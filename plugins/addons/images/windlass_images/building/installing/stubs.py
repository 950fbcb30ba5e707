"""Describes local packages to uv with static metadata, so that it runs none of their code on this machine. Blocks."""

from collections.abc import Collection, Mapping
from pathlib import Path
from typing import Any

import tomli_w

from windlass_images.building.packages import PYPROJECT, Package


def write_stubs(packages: Collection[Package], scratch: Path) -> dict[Path, Path]:
    """Write a directory with only a pyproject.toml for each package, and return it by the package's own."""
    stubs = {package.directory: scratch / f"package-{number}" for number, package in enumerate(packages)}
    for package in packages:
        pyproject = package.pyproject
        sources = {name: _source(package, name, stubs) for name in package.sources}
        indexes = [index for document in package.uv_documents for index in document.get("tool.uv.index", list[Any]())]
        content = {
            "project": {
                "name": package.name or stubs[package.directory].name,
                "version": pyproject.get("project.version", "") or "0",
                "dependencies": package.requirements(()),
                "optional-dependencies": package.extras,
            },
            "dependency-groups": pyproject.get("dependency-groups", dict[str, Any]()),
            "tool": {"uv": {"sources": sources, "index": indexes}},
        }
        stubs[package.directory].mkdir(exist_ok=True)
        (stubs[package.directory] / PYPROJECT).write_text(tomli_w.dumps(content), encoding="utf-8")
    return stubs


def _source(package: Package, name: str, stubs: Mapping[Path, Path]) -> Any:
    directory = package.local_source(name)
    return {"path": str(stubs.get(directory, directory))} if directory else package.sources[name]
