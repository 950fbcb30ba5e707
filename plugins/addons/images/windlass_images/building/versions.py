"""The Python versions that a project accepts."""

import re

from packaging.specifiers import InvalidSpecifier, SpecifierSet

from windlass_images.building.errors import BuildError
from windlass_images.building.interpreter import Interpreter
from windlass_images.building.packages import Document, Package
from windlass_images.building.sources import read_text

DEFAULT_VERSION = "3.13"
PREFERRED_MINORS = (*range(11, 30), 10, 9, 8)
"""A project's pinned packages most likely have wheels for its oldest version. Those before 3.11 get no more fixes."""
LAST_PATCH = 99


def default_base(project: Package) -> str:
    """Return the official slim image for the project's Python version. Raises BuildError."""
    return f"python:{_pinned_version(project) or _accepted_version(project.pyproject)}-slim"


def _pinned_version(project: Package) -> str:
    path = project.directory / ".python-version"
    found = re.search(r"^(?:c?python[@-]?)?(3\.\d+(?:\.\d+)?)\b", read_text(path), re.MULTILINE)
    return found[1] if found else ""


def _accepted_version(pyproject: Document) -> str:
    accepted = _specifiers(pyproject, "project.requires-python")
    if not accepted:
        return DEFAULT_VERSION
    if exact := re.fullmatch(r"==(3\.\d+\.\d+)", str(accepted)):
        return exact[1]
    for minor in PREFERRED_MINORS:
        if _accepts_minor(accepted, minor):
            return f"3.{minor}"
    raise BuildError(f"{pyproject.path}: no default base image has Python {accepted}; choose a base image")


def check_version(document: Document, key: str, interpreter: Interpreter) -> None:
    """Raise BuildError if the specifiers at a key exclude the base image's Python."""
    accepted = _specifiers(document, key)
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
