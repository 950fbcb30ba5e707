"""Starts the worker and finds the host's programs. The functions block, and raise ShareError or OSError."""

import json
import os
import shutil
import subprocess
import sys
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from windlass.plugin.hostfs import mounts
from windlass.plugin.hostfs.daemons import starting_daemon
from windlass.plugin.hostfs.packages import install_hint
from windlass_storage.remote.worker.layout import ShareError

PACKAGES = {"mount.nfs": "nfs-common", "rclone": "rclone", "fusermount3": "fuse3", "stat": "coreutils"}
INHERITED = ("HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY", "SSL_CERT_FILE", "SSL_CERT_DIR")


def python_command(module: str) -> tuple[str, ...]:
    """Return the command that calls a module's `main`, with only this package and the standard library. Pure."""
    start = f"import sys; sys.path.append(sys.argv[1]); from {module} import main; main()"
    return (sys.executable, "-I", "-S", "-c", start, str(Path(__file__).parents[2]))


WORKER = python_command("windlass_storage.remote.worker.main")


def environment() -> dict[str, str]:
    """Return a child's environment, without the agent's own credentials or settings for rclone."""
    found = {name: value for name, value in os.environ.items() if name.upper() in INHERITED}
    return {**found, "PATH": f"{os.environ.get('PATH') or os.defpath}:/usr/sbin:/sbin", "LC_ALL": "C"}


def require(*programs: str) -> str:
    """Return the path of the first program. The error names the packages of all that are missing."""
    paths = {program: shutil.which(program, path=environment()["PATH"]) for program in programs}
    missing = [program for program, path in paths.items() if path is None]
    if missing:
        advice = install_hint(*(PACKAGES[program] for program in missing))
        raise ShareError(f"the node lacks {' and '.join(missing)}: {advice} there")
    return str(paths[programs[0]])


def run(
    *command: str, given: str = "", variables: Mapping[str, str] | None = None, timeout_seconds: float | None = None
) -> subprocess.CompletedProcess[str]:
    """Run a program with `given` as its input, and `variables` added to its environment."""
    try:
        return subprocess.run(  # noqa: S603 - no shell
            command,
            input=given,
            check=False,
            capture_output=True,
            encoding="utf-8",
            errors="replace",
            env={**environment(), **(variables or {})},
            cwd="/",
            timeout=timeout_seconds,
        )
    except subprocess.TimeoutExpired:
        raise ShareError("the server does not respond", "Unavailable") from None


def in_worker(operation: str, **arguments: Any) -> Any:
    """Call a function of `worker.main` in a new process."""
    with starting_daemon():
        done = run(*WORKER, given=json.dumps([operation, arguments]))
    if done.returncode:
        raise ShareError(f"{operation} exited with {done.returncode}: {done.stderr.strip()[-300:]}", "Internal")
    response = json.loads(done.stdout)
    if "error" in response:
        raise ShareError(response["error"], response["reason"])
    return response["result"]


def detach(path: str, *, force: bool = False) -> None:
    """Unmount a path even if it is in use, and remove the empty directory."""
    while mounts.mounted_kind(path):
        in_worker("detach", target=path, force=force)
    with suppress(FileNotFoundError):
        Path(path).rmdir()
