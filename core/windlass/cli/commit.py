"""The Git commit of the files that a command applies, for the history of releases."""

import shutil
from pathlib import Path


def commit_of(path: str) -> str:
    """Return the commit that is checked out at a path, or ''. Standard input counts as the current directory."""
    absolute = Path(path).absolute()
    root = next((parent for parent in (absolute, *absolute.parents) if (parent / ".git").exists()), None)
    git = root and shutil.which("git")
    if not git:
        return ""
    import subprocess  # noqa: PLC0415 - only files in a repository need it

    command = [git, "-C", str(root), "rev-parse", "--verify", "--quiet", "HEAD"]
    return subprocess.run(command, capture_output=True, text=True, check=False).stdout.strip()  # noqa: S603
