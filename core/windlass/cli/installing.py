"""Install and uninstall distributions in Windlass's own environment, with pip or uv."""

import shutil
import subprocess
import sys
from collections.abc import Sequence
from importlib import metadata
from importlib.util import find_spec
from pathlib import Path
from tempfile import NamedTemporaryFile

from windlass.errors import PluginError
from windlass.plugin.loading.records import OWN_DISTRIBUTION


def install(requirements: Sequence[str]) -> None:
    """Install distributions. Raises PluginError if there is no installer, and exits if it fails."""
    with NamedTemporaryFile("w", suffix=".txt") as constraints:
        # Otherwise a plugin that requires another version gets whatever the index has under this name.
        constraints.write(f"{OWN_DISTRIBUTION}=={metadata.version(OWN_DISTRIBUTION)}\n")
        constraints.flush()
        run(*_installer("install"), "--constraint", constraints.name, *requirements)


def uninstall(distribution: str) -> None:
    """Uninstall a distribution. Raises PluginError if there is no installer, and exits if it fails."""
    run(*_installer("uninstall", "--yes"), distribution)


def _installer(command: str, *pip_options: str) -> list[str]:
    if find_spec("pip") is None:
        if uv := _find_uv():
            return [uv, "pip", command, "--quiet", "--python", sys.executable]
        bootstrap = [sys.executable, "-P", "-m", "ensurepip"]
        if subprocess.run(bootstrap, capture_output=True, check=False).returncode:  # noqa: S603 - a constant command
            raise PluginError(
                f"{sys.prefix} has no pip; put uv on the PATH, or run `uv pip {command} --python {sys.executable} ...`"
            )
    return [sys.executable, "-P", "-m", "pip", command, "--quiet", "--disable-pip-version-check", *pip_options]


def _find_uv() -> str | None:
    return shutil.which("uv") or shutil.which("uv", path=Path.home() / ".local/bin")  # its installer's default


def run(*command: str) -> None:
    """Run a command, and exit with its code if it fails."""
    done = subprocess.run(command, check=False)  # noqa: S603 - the user requested it
    if done.returncode:
        sys.exit(done.returncode)
