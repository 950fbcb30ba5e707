"""The `__main__.py` of a bundle. It must also run on the Python 3.6 of an old distribution.

A machine's `python3` is seldom the version that the bundle is for, so the launcher looks for that version.
"""

import json
import os
import shutil
import subprocess
import sys
import zipfile

OLDEST_PYTHON = (3, 14)
MANIFEST = "windlass-bundle.json"
START_SECONDS = 60
PRINT_VERSION = 'import sys; print("%d.%d" % sys.version_info[:2], end="")'


def _bundled_versions() -> "list[str]":
    try:
        with zipfile.ZipFile(sys.argv[0]) as bundle:
            return [target["python"] for target in json.loads(bundle.read(MANIFEST))["targets"]]
    except Exception:  # noqa: BLE001 - the program reports a damaged bundle
        return []


def _is_version(python: str, version: str) -> bool:
    """Return whether the command runs that version. pyenv has a command also for a version that is not active."""
    command = [python, "-c", PRINT_VERSION]
    try:
        printed = subprocess.check_output(command, stderr=subprocess.DEVNULL, timeout=START_SECONDS)  # noqa: S603 - no shell
    except (OSError, subprocess.SubprocessError):
        return False
    return printed == version.encode()


def _switch_python() -> None:
    """Replace this process with a Python that the bundle is for, if this is none and the machine has one."""
    versions = _bundled_versions()
    if f"{sys.version_info.major}.{sys.version_info.minor}" in versions:
        return
    for version in versions:
        python = shutil.which(f"python{version}") or shutil.which(f"/usr/local/bin/python{version}")
        if python and _is_version(python, version):
            os.execv(python, [python, *sys.argv])  # noqa: S606 - no shell


if __name__ == "__main__":
    # `windlass upgrade` runs a bundle in its own environment, and the program finds that Windlass by the interpreter.
    is_in_environment = sys.prefix != sys.base_prefix
    if not is_in_environment:
        _switch_python()
    if sys.version_info[:2] < OLDEST_PYTHON:
        found = sys.version.split()[0]
        sys.exit(
            f"windlass: {sys.executable} is Python {found}, but this release needs Python 3.14; install that, and run "
            "the bundle with it. To move a cluster to another Python, see Upgrading in the manual"
        )

    from windlass_machines.embedded.main import main

    main()
