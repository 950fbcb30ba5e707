"""The version of Windlass, the commit that it was built from, and the version of Kubernetes that it implements.

`setup.py` runs this file, so it imports nothing of Windlass.
"""

import sys
from contextlib import suppress
from functools import cache
from importlib.util import find_spec
from pathlib import Path

OWN_DISTRIBUTION = "windlass-orchestrator"
"""The name by which pip knows Windlass."""
FORMER_DISTRIBUTION = "windlass"
"""Its name before 0.7.0. On PyPI, that is an unrelated project."""

__version__ = "0.7.0"
PRECEDING_RELEASE = "0.6.0"
"""The oldest release that may run beside this one, as in a rolling upgrade."""
CORE_VERSION = f"{__version__}+core"
"""The version of the distribution that has only `core/`."""

KUBERNETES_RELEASE = "1.36.2"
"""The release whose API Windlass serves."""
KUBERNETES_LEVEL = KUBERNETES_RELEASE.rpartition(".")[0]
KUBERNETES_MINOR = int(KUBERNETES_LEVEL.partition(".")[2])
KUBERNETES_VERSION = f"v{KUBERNETES_LEVEL}.0+windlass.{__version__}"
"""The version that the API server and the nodes report."""

COMMIT_FILE = "commit.txt"
"""Written beside this module when a distribution is built."""
COMMIT_LENGTH = 12


@cache
def commit() -> str:
    """Return the abbreviated commit of this checkout or build, or '' if it is unknown.

    It is cached, so that a running process keeps reporting its own after a `git pull`.
    """
    package = Path(__file__).resolve().parent
    with suppress(OSError, ValueError):
        if package.parent.name == "core":
            git = package.parents[1] / ".git"
            if git.exists():
                return _head(git)[:COMMIT_LENGTH]
        return (package / COMMIT_FILE).read_text().strip()
    return ""


def is_core_alone() -> bool:
    """Return whether only `core/` is installed. Reading the distribution's metadata would be much slower."""
    return find_spec("windlass_hostagent") is None


def needs_full_install(subject: str) -> str:
    """Return the error for something that core alone cannot do."""
    return (
        f"{subject} needs a full installation of Windlass, but only its core is installed. "
        f"Run `{sys.executable} -m pip install SOURCE` (or `uv pip install`) with the root of the repository, "
        "or its git URL without `#subdirectory=core`"
    )


def missing_kind_hint() -> str:
    """Return the advice for a kind that the server does not have, if only the core is installed."""
    return needs_full_install("a server with Kubernetes' kinds, such as Pod,") if is_core_alone() else ""


def describe(version: str, built_from: str) -> str:
    """Return a version with its commit, such as `0.7.0 (commit 0123456789ab)`."""
    return f"{version} (commit {built_from})" if built_from else version


def _head(git: Path) -> str:
    """Read Git's files: its command is slow to start, and rejects another user's checkout under sudo."""
    if git.is_file():  # a worktree or a submodule
        git = git.parent / git.read_text().removeprefix("gitdir:").strip()
    head = (git / "HEAD").read_text().strip()
    if not head.startswith("ref: "):
        return head
    reference = head.removeprefix("ref: ")
    if (git / "commondir").exists():
        git /= (git / "commondir").read_text().strip()
    if (git / reference).exists():
        return (git / reference).read_text().strip()
    packed = (line.partition(" ") for line in (git / "packed-refs").read_text().splitlines())
    return next((found for found, _, name in packed if name == reference), "")
