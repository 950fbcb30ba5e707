"""Runs the host's network tools: nft, iptables and modprobe."""

import os
import shutil
import subprocess

from windlass.errors import NetworkDriverError
from windlass.plugin.hostfs.packages import install_hint
from windlass_hostlib.tool_input import whole_input

TIMEOUT_SECONDS = 30
SYSTEM_PATH = "/usr/local/sbin:/usr/sbin:/sbin"
MAX_ERROR_LENGTH = 300
_PACKAGES = {"ip": "iproute2", "modprobe": "kmod"}
"""Without nft, the Node has a condition that names its package."""


def find_tool(name: str) -> str | None:
    """Return the path of a tool, or None. `su` and cron leave the sbin directories out of PATH, so look there too."""
    return shutil.which(name) or shutil.which(name, path=SYSTEM_PATH)


def run_tool(name: str, *arguments: str, stdin: str = "") -> str:
    """Run a tool in the calling thread's network namespace and return its output. Blocks. Raises NetworkDriverError."""
    path = find_tool(name)
    if path is None:
        hint = f"; {install_hint(_PACKAGES[name])}" if name in _PACKAGES else ""
        raise NetworkDriverError(f"{name} is not installed{hint}")
    try:
        with whole_input(stdin) as script:
            done = subprocess.run(  # noqa: S603 - a fixed tool, no shell
                [path, *arguments],
                stdin=script,
                capture_output=True,
                encoding="utf-8",
                errors="replace",
                check=False,
                timeout=TIMEOUT_SECONDS,
                env={**os.environ, "LC_ALL": "C"},
            )
    except subprocess.TimeoutExpired as error:
        raise NetworkDriverError(f"{name} did not finish within {TIMEOUT_SECONDS} s") from error
    except OSError as error:
        raise NetworkDriverError(f"{name} cannot be run: {error}") from error
    if done.returncode:
        raise NetworkDriverError(f"{name} failed: {' '.join(done.stderr.split())[:MAX_ERROR_LENGTH]}")
    return done.stdout
