"""Finds the node's rclone, and rejects one that cannot work. Blocks, and raises ShareError or OSError."""

import re
from functools import lru_cache
from pathlib import Path
from typing import NamedTuple

from windlass_storage.remote.programs import require, run
from windlass_storage.remote.worker.layout import ShareError

OLDEST = (1, 60)
"""Debian 12's. The 1.53 of Ubuntu 22.04 ignores an SFTP server's known keys, and would trust any server."""
NEWER = "install the package from https://rclone.org/downloads/ there"
_VERSION = re.compile(r"^rclone:? +(?:version +)?v?(\d+)\.(\d+)", re.MULTILINE)


class Rclone(NamedTuple):
    """A program, with its major and minor version."""

    path: str
    version: tuple[int, int]


def find_rclone() -> Rclone:
    """Return the first rclone on the PATH."""
    path = require("rclone")
    program = Path(path).resolve()
    if program.name == "snap":  # the commands of all snaps are links to this launcher
        raise ShareError(
            f"{path} is a snap, whose confinement hides the node's keys and cached files from it: "
            f"run `snap remove rclone`, and {NEWER}"
        )
    version = _version_of(path, program, program.stat().st_mtime_ns)
    if version < OLDEST:
        raise ShareError(f"{path} is rclone {_dotted(version)}, but {_dotted(OLDEST)} or later is needed: {NEWER}")
    return Rclone(path, version)


@lru_cache(maxsize=8)
def _version_of(path: str, _program: Path, _modified_ns: int) -> tuple[int, int]:
    """Run the program. The other arguments are part of the cache's key, so that an upgrade needs no restart."""
    done = run(path, "version", "--config=/dev/null")
    if done.returncode:
        raise ShareError(f"`{path} version` exited with {done.returncode} ({done.stderr.strip()[-200:]}): {NEWER}")
    found = _VERSION.search(done.stdout)
    if found is None:
        return OLDEST  # a build with a version text of its own gets every workaround
    return int(found[1]), int(found[2])


def _dotted(version: tuple[int, int]) -> str:
    return f"{version[0]}.{version[1]}"
