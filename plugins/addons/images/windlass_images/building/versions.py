"""The Python versions that a project accepts."""

import re

from packaging.specifiers import InvalidSpecifier, SpecifierSet

from windlass_images.building.declarations import Declaration, Format
from windlass_images.building.errors import BuildError
from windlass_images.building.interpreter import Interpreter
from windlass_images.building.packages import Document, Package
from windlass_images.building.sources import read_text

DEFAULT_FIRST = (13, 12, 11, 10, 9, *range(14, 30))
OLDEST_FIRST = (*range(11, 15), 10, 9, 8, *range(15, 30))
"""A project's pinned packages most likely have wheels for its oldest version. Those before 3.11 get no more fixes."""
MAX_CHOICES = 6
LAST_PATCH = 99


def python_versions(declaration: Declaration) -> list[str]:
    """Return the versions for the default base image, the preferred one first. Raises BuildError."""
    project = declaration.project
    is_exported = declaration.format is Format.EXPORTED
    pinned = _pinned_version(project) or (is_exported and _pipfile_version(project))
    if pinned:
        return [pinned]
    required = _specifiers(project.pyproject, "project.requires-python")
    accepted = required or _poetry_specifiers(project.pyproject)
    exact = re.fullmatch(r"==(3\.\d+\.\d+)", str(accepted))
    if exact:
        return [exact[1]]
    minors = OLDEST_FIRST if required or is_exported else DEFAULT_FIRST
    versions = [f"3.{minor}" for minor in minors if _accepts_minor(accepted, minor)]
    if versions:
        return versions[:MAX_CHOICES]
    raise BuildError(f"{project.pyproject.path}: no default base image has Python {accepted}; choose a base image")


def _pinned_version(project: Package) -> str:
    text = "\n".join(read_text(directory / ".python-version") for directory in (project.directory, project.workspace))
    found = re.search(r"^(?:c?python[@-]?)?(3\.\d+(?:\.\d+)?)\b", text, re.MULTILINE)
    return found[1] if found else ""


def _pipfile_version(project: Package) -> str:
    pipfile = Document.read(project.directory / "Pipfile")
    found = re.match(
        r"3\.\d+", pipfile.get("requires.python_version", "") or pipfile.get("requires.python_full_version", "")
    )
    return found[0] if found else ""


def _poetry_specifiers(pyproject: Document) -> SpecifierSet:
    """Return the versions in Poetry's own notation, or all if that has a form without an equivalent."""
    text = str(pyproject.find("tool.poetry.dependencies.python") or "").strip()
    text = re.sub(r"^~?(3\.\d+)(\.[\d*]+)?$", r"==\1.*", text)  # `~3.12` and `3.12.1` become `==3.12.*`
    text = re.sub(r"^\^", ">=", text)
    try:
        return SpecifierSet(text)
    except InvalidSpecifier:
        return SpecifierSet()


def check_version(document: Document, key: str, interpreter: Interpreter) -> None:
    """Raise BuildError if the specifiers at a key, or else Poetry's, exclude the base image's Python."""
    accepted = _specifiers(document, key) or _poetry_specifiers(document)
    is_accepted = (
        _accepts_minor(accepted, interpreter.minor) if interpreter.patch is None else interpreter.version in accepted
    )
    if not is_accepted:
        raise BuildError(
            f"{document.path} requires Python {accepted}, but the base image has {interpreter.version}; "
            "choose another base image"
        )


def _accepts_minor(accepted: SpecifierSet, minor: int) -> bool:
    return any(f"3.{minor}.{patch}" in accepted for patch in range(LAST_PATCH + 1))


def _specifiers(document: Document, key: str) -> SpecifierSet:
    try:
        return SpecifierSet(document.get(key, ""))
    except InvalidSpecifier as error:
        raise BuildError(f"{document.path}: {key} is invalid: {error}") from error
