"""The version of a package that takes it from git. The repository may have secrets, so no container gets it."""

import os
import re
import subprocess
from pathlib import Path

from windlass_images.building.sources import read_text

VARIABLES = (
    "SETUPTOOLS_SCM_PRETEND_VERSION",
    "PDM_BUILD_SCM_VERSION",
    "POETRY_DYNAMIC_VERSIONING_BYPASS",
    "UV_DYNAMIC_VERSIONING_BYPASS",
    "PBR_VERSION",
)
USES_GIT = re.compile(r"""[-_"']scm|hatch[-_]vcs|dynamic[-_]versioning|\bpbr\b""")
DESCRIPTION = re.compile(
    r"(?:.*?[-/_])??[vV]?(?P<stem>(?:\d+\.)*(?:\d+[.-]?[a-z]+\.?)?)(?P<last>\d+)-(?P<distance>\d+)-(?P<commit>g\w+)"
)
GIT_SECONDS = 30


def version_variables(directory: Path) -> dict[str, str]:
    """Return the variables that give the version to a backend. The user's own take precedence. Blocks."""
    if not any(USES_GIT.search(read_text(directory / name)) for name in ("pyproject.toml", "setup.py")):
        return {}
    own = {name: value for name, value in os.environ.items() if name.startswith(VARIABLES)}
    version = _version(directory)
    return dict.fromkeys(VARIABLES, version) | own if version else own


def _version(directory: Path) -> str:
    """Follow the default scheme of setuptools-scm, without its mark for edits. Return '' outside a repository."""
    found = DESCRIPTION.fullmatch(_git(directory, "describe", "--tags", "--long", "--match=*[0-9]*"))
    if found is None:
        commit = _git(directory, "rev-parse", "--short", "HEAD")
        return f"0.1.dev{_git(directory, 'rev-list', '--count', 'HEAD')}+g{commit}" if commit else ""
    if found["distance"] == "0":
        return found["stem"] + found["last"]
    following = f"{found['stem']}{int(found['last']) + 1}".partition(".dev")[0]
    return f"{following}.dev{found['distance']}+{found['commit']}"


def _git(directory: Path, *arguments: str) -> str:
    command = ["git", *arguments]
    try:
        done = subprocess.run(  # noqa: S603 - no shell
            command, cwd=directory, capture_output=True, check=True, timeout=GIT_SECONDS
        )
    except OSError, subprocess.SubprocessError:
        return ""
    return os.fsdecode(done.stdout).strip()
