"""Converts the lock files of Poetry, PDM and Pipenv to requirements, with each tool's own exporter. The calls block.

`uv tool run` fetches a tool from the user's index when a project first needs it, so Windlass depends on none of them.
Without an index that has it, the user's own installation is used.
"""

import os
import re
import shutil
import subprocess
import sys
from dataclasses import replace
from pathlib import Path
from typing import Any

import tomli_w

from windlass_images.building.declarations import PDM_LOCK, PIPENV_LOCK, POETRY_LOCK, REQUIREMENTS, Declaration
from windlass_images.building.errors import BuildError
from windlass_images.building.installing.uv import UV_SECONDS, Uv, UvError
from windlass_images.building.packages import PYPROJECT, Document, normalized

EXPORTERS = {
    POETRY_LOCK: ("--from=poetry>=2.1,<3 --with=poetry-plugin-export", "poetry export --with-credentials"),
    PDM_LOCK: ("--from=pdm>=2.22,<3", "pdm export --no-hashes"),
    PIPENV_LOCK: ("--from=pipenv>=2024", "pipenv requirements --hash"),
}
"""For each lock file: what uv installs, and the command that prints the requirements."""
VARIABLES = {"PDM_PYTHON": sys.executable, "PDM_CHECK_UPDATE": "false", "PIPENV_DONT_LOAD_ENV": "1"}
PINNED = re.compile(r"^([\w.-]+)(?:\[.*?\])?==([^\s;]+).*", re.MULTILINE)


def export_lock(declaration: Declaration, uv: Uv, scratch: Path) -> str:
    """Return the pinned requirements with only the chosen groups. They may have credentials. Raises BuildError."""
    lock = declaration.path
    tool, command = EXPORTERS[lock.name]
    if lock.name == PDM_LOCK:  # it rejects --prod beside a development group, and adds the others only without one
        options = declaration.selection("--group")
        if not declaration.groups:
            options.append("--prod")
    else:
        options = declaration.selection("--extras", "--with")
    words = [*command.split(), *options]
    directory = _copy_for_pdm(lock, scratch) if lock.name == PDM_LOCK else lock.parent
    uv = replace(uv.without_constraints(), directory=directory)
    try:
        try:
            exported = uv.run("tool run", *tool.split(), *words, variables=VARIABLES)
        except UvError:
            if not shutil.which(words[0]):
                raise
            exported = _export_with_own_tool(words, directory)
    except (UvError, OSError, subprocess.SubprocessError) as error:
        raise BuildError(
            f"cannot read {lock} with `{command}`; correct that, or export it to {REQUIREMENTS} yourself:\n"
            f"{os.fsdecode(getattr(error, 'stderr', None) or str(error)).strip()}"
        ) from error
    return _complete_for_pdm(exported, lock, scratch) if lock.name == PDM_LOCK else exported


def _export_with_own_tool(command: list[str], directory: Path) -> str:
    done = subprocess.run(  # noqa: S603 - no shell
        command, cwd=directory, env=os.environ | VARIABLES, capture_output=True, check=True, timeout=UV_SECONDS
    )
    return os.fsdecode(done.stdout)


def _copy_for_pdm(lock: Path, scratch: Path) -> Path:
    """Return a project that accepts this machine's Python. PDM would otherwise download one, and create a `.venv`."""
    pyproject = Document.read(lock.with_name(PYPROJECT))
    project = pyproject.get("project", dict[str, object]()) | {"requires-python": ">=3"}
    (scratch / PYPROJECT).write_text(tomli_w.dumps({**pyproject.content, "project": project}), encoding="utf-8")
    shutil.copy(lock, scratch)
    return scratch


def _complete_for_pdm(exported: str, lock: Path, copy: Path) -> str:
    """Restore the project's paths, and add the hashes. PDM exports none if a git or local dependency lacks one."""
    hashes = {
        (normalized(package["name"]), package.get("version")): [file["hash"] for file in package.get("files", ())]
        for package in Document.read(lock).get("package", list[Any]())
    }
    exported = exported.replace("file:///${PROJECT_ROOT}", ".").replace(copy.as_uri(), ".")
    return PINNED.sub(lambda pin: " --hash=".join([pin[0], *hashes.get((normalized(pin[1]), pin[2]), ())]), exported)
