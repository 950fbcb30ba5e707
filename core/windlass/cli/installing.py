"""Install and uninstall distributions in Windlass's own environment, with pip or uv.

Package indexes have an unrelated project named `windlass`, and older plugins depend on that name. A version constraint
still lets an installer query the index, and reinstall from it. So dependencies are first resolved against a placeholder
wheel, without installing anything, and then installed without Windlass.
"""

import json
import os
import shutil
import subprocess
import sys
import zipfile
from collections.abc import Mapping, Sequence
from importlib import metadata
from importlib.util import find_spec
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from windlass.errors import PluginError
from windlass.files import staging_directory
from windlass.plugin.loading.installation import check_packages
from windlass.plugin.loading.records import OWN_DISTRIBUTION
from windlass.version import __version__


def install(requirements: Sequence[str]) -> None:
    """Install distributions. Exits if the installer fails.

    Raises PluginError if there is no installer, they cannot be resolved, or one would overwrite a part of Windlass.
    """
    command = installer("install")
    with TemporaryDirectory(dir=staging_directory()) as temporary:
        directory = Path(temporary)
        # Without these, a plugin could replace a library with a version that Windlass does not support.
        libraries = [line for line in metadata.requires(OWN_DISTRIBUTION) or () if "extra ==" not in line]
        # The local version label makes pip report the wheel even if Windlass is installed.
        wheel = write_placeholder(directory, OWN_DISTRIBUTION, f"{__version__}+installed")
        placeholder = f"{OWN_DISTRIBUTION} @ {wheel.as_uri()}"
        (directory / "constraints.txt").write_text("\n".join([placeholder, *libraries]))
        constrained = [*command, "--constraint", str(directory / "constraints.txt")]
        _check_contents([*constrained, *requirements], directory / "trial")
        if command[0] == sys.executable:
            report = directory / "report.json"
            _resolve(*constrained, *requirements, "--dry-run", "--report", str(report))
            run(*command, "--no-deps", *requirements, *_dependencies(json.loads(report.read_text())))
        else:
            _resolve(*constrained, "--dry-run", *requirements)
            (directory / "overrides.txt").write_text(f"{OWN_DISTRIBUTION}; sys_platform == 'never'")
            run(*constrained, "--override", str(directory / "overrides.txt"), *requirements)


def write_placeholder(directory: Path, name: str, version: str) -> Path:
    """Write a wheel without contents or dependencies, which a resolver takes instead of querying an index."""
    stem = f"{name.replace('-', '_')}-{version}"
    path = directory / f"{stem}-py3-none-any.whl"
    info = f"{stem}.dist-info"
    with zipfile.ZipFile(path, "w") as wheel:
        wheel.writestr(f"{info}/METADATA", f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\n")
        wheel.writestr(f"{info}/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
        wheel.writestr(f"{info}/RECORD", "")
    return path


def _check_contents(command: Sequence[str], target: Path) -> None:
    """Install into an empty directory, because no dry run lists files. The next step reports why that may fail."""
    target.mkdir()
    trial = [*command, "--no-deps", "--no-compile", "--target", str(target)]
    subprocess.run(trial, env=_environment(), capture_output=True, check=False)  # noqa: S603 - the user requested it
    check_packages(path.name for path in target.iterdir())


def _resolve(*command: str) -> None:
    if subprocess.run(command, env=_environment(), check=False).returncode:  # noqa: S603 - the user requested it
        raise PluginError(
            "nothing was installed; see the installer's error above. If the plugin does not support Windlass "
            f"{__version__}, install another version of the plugin, or upgrade Windlass from its repository"
        )


def _dependencies(report: Mapping[str, Any]) -> list[str]:
    """Return what pip's installation report adds to the requested distributions, apart from Windlass."""
    pinned = []
    for item in report["install"]:
        name = item["metadata"]["name"]
        if name.lower() == OWN_DISTRIBUTION:
            if item.get("requested"):
                raise PluginError(f"remove {name} from the requirements; upgrade Windlass from its repository instead")
        elif not item.get("requested"):
            source = f" @ {_url(item['download_info'])}" if item["is_direct"] else f"=={item['metadata']['version']}"
            pinned.append(name + source)
    return pinned


def _url(download: Mapping[str, Any]) -> str:
    url: str = download["url"]
    if repository := download.get("vcs_info"):
        url = f"{repository['vcs']}+{url}@{repository['commit_id']}"
    return f"{url}#subdirectory={download['subdirectory']}" if "subdirectory" in download else url


def uninstall(distribution: str) -> None:
    """Uninstall a distribution. Raises PluginError if there is no installer, and exits if it fails."""
    run(*installer("uninstall", "--yes"), distribution)


def installer(command: str, *pip_options: str) -> list[str]:
    """Return the command line of pip or uv for this environment. Raises PluginError if there is neither."""
    if find_spec("pip") is None:
        if uv := _find_uv():
            return [uv, "pip", command, "--quiet", "--python", sys.executable]
        bootstrap = [sys.executable, "-P", "-m", "ensurepip"]
        if subprocess.run(bootstrap, capture_output=True, check=False).returncode:  # noqa: S603 - a constant command
            raise PluginError(
                f"{sys.prefix} has no pip; put uv on the PATH, or run `uv pip {command} --python {sys.executable} ...`"
            )
    return [sys.executable, "-P", "-m", "pip", command, "--quiet", "--disable-pip-version-check", *pip_options]


def _environment() -> dict[str, str]:
    """Return an installer's variables. pip downloads and unpacks wheels in its temporary directory."""
    return {**os.environ, "TMPDIR": staging_directory()}


def _find_uv() -> str | None:
    return shutil.which("uv") or shutil.which("uv", path=Path.home() / ".local/bin")  # its installer's default


def run(*command: str, variables: Mapping[str, str] | None = None) -> None:
    """Run a command with additional environment variables, and exit with its code if it fails."""
    environment = {**_environment(), **(variables or {})}
    done = subprocess.run(command, env=environment, check=False)  # noqa: S603 - the user requested it
    if done.returncode:
        sys.exit(done.returncode)
