"""Install and uninstall distributions in Windlass's own environment, with pip or uv.

Package indexes have an unrelated project named `windlass`, and older plugins depend on that name. A version constraint
still lets an installer query the index, and reinstall from it. So dependencies are first resolved against a placeholder
wheel, without installing anything, and then installed without Windlass. The same dry run shows whether a library
would change to a version that an installed plugin rejects.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import zipfile
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from importlib import metadata
from importlib.util import find_spec
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from packaging.utils import canonicalize_name

from windlass.cli.disconnects import relayed
from windlass.cli.install_conflicts import Changes, Conflict, find_conflicts, find_overwrites, find_side_effects
from windlass.cli.local.output import progress, warn
from windlass.cli.machine_plugins import MachinePlugins
from windlass.config.interpreter import OWN_PYTHON
from windlass.errors import PluginError
from windlass.files import staging_directory
from windlass.plugin.loading.installation import check_packages
from windlass.plugin.loading.requirements import Packages, read_packages
from windlass.version import OWN_DISTRIBUTION, __version__

_UV_CHANGE = re.compile(
    r"^ \+ (?P<name>[\w.-]+)(==(?P<version>\S+)| @ (\S*/[\w.]+-(?P<wheel_version>[^-/]+)-[^/]*\.whl$)?)", re.MULTILINE
)


class UnresolvedError(Exception):
    """A dry run has failed. The message is the installer's."""


@dataclass(frozen=True, slots=True)
class Plan:
    """What an installer would do. Only pip needs the `dependencies` named, and the `unpinned` ones have a URL."""

    changes: Changes
    dependencies: Sequence[str] = ()
    unpinned: Collection[str] = ()


def install(requirements: Sequence[str]) -> None:
    """Install distributions. Exits if the installer fails.

    Raises PluginError if there is no installer, they cannot be resolved, or they would break Windlass or a plugin.
    """
    command = installer("install")
    machine = MachinePlugins.of_local_cluster()
    packages = machine.packages()
    with TemporaryDirectory(dir=staging_directory()) as temporary:
        directory = Path(temporary)
        # Without these, a plugin could replace a library with a version that Windlass does not support.
        libraries = [line for line in metadata.requires(OWN_DISTRIBUTION) or () if "extra ==" not in line]
        # The local version label makes pip report the wheel even if Windlass is installed.
        wheel = write_placeholder(directory, OWN_DISTRIBUTION, f"{__version__}+installed")
        placeholder = f"{OWN_DISTRIBUTION} @ {wheel.as_uri()}"
        constraints = directory / "constraints.txt"
        _add_lines(constraints, [placeholder, *libraries])
        constrained = [*command, "--constraint", str(constraints)]
        requested = _check_contents([*constrained, *requirements], directory / "trial", packages)
        if command[0] == OWN_PYTHON:
            resolve = partial(_resolve_with_pip, [*constrained, *requirements], directory / "report.json")
        else:
            resolve = partial(_resolve_with_uv, [*constrained, "--dry-run", *requirements], requested)
        plan = _plan_without_conflicts(resolve, constraints, packages, machine.from_cluster())
        for effect in find_side_effects(packages, plan.changes):
            warn(effect)
        if command[0] == OWN_PYTHON:
            # Without dependencies, pip would take the latest version even where it has just resolved an earlier one.
            versions = {name: packages[name].version for name in requested if name in packages} | dict(plan.changes)
            pins = directory / "pins.txt"
            _add_lines(pins, [f"{name}=={version}" for name, version in versions.items() if name not in plan.unpinned])
            run(*command, "--constraint", str(pins), "--no-deps", *requirements, *plan.dependencies)
        else:
            (directory / "overrides.txt").write_text(f"{OWN_DISTRIBUTION}; sys_platform == 'never'")
            run(*constrained, "--override", str(directory / "overrides.txt"), *requirements)


def _add_lines(path: Path, lines: Iterable[str]) -> None:
    with path.open("a") as file:
        file.writelines(f"{line}\n" for line in lines)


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


def _check_contents(command: Sequence[str], target: Path, packages: Packages) -> Packages:
    """Return the requested distributions. Raises PluginError if they would overwrite another's modules.

    They are installed into an empty directory, because no dry run lists files. The next step reports why that may fail.
    """
    target.mkdir()
    trial = [*command, "--no-deps", "--no-compile", "--target", str(target)]
    subprocess.run(trial, env=_environment(), capture_output=True, check=False)  # noqa: S603 - the user requested it
    check_packages(path.name for path in target.iterdir())
    requested = read_packages([str(target)])
    if overwrites := find_overwrites(packages, requested):
        raise PluginError(
            f"nothing was installed: {'; '.join(overwrites)}. Uninstall the one that is replaced, or rename the module"
        )
    return requested


def _plan_without_conflicts(
    resolve: Callable[[], Plan], constraints: Path, packages: Packages, from_cluster: Packages
) -> Plan:
    """Resolve, and again under each requirement that the result would break. Raises PluginError.

    Constraining everything at once would keep a plugin from being upgraded together with its libraries.
    """
    try:
        plan = resolve()
    except UnresolvedError as error:
        progress(str(error).rstrip())
        raise PluginError(
            "nothing was installed; see the installer's error above. If the plugin does not support Windlass "
            f"{__version__}, install another version of the plugin, or upgrade Windlass from its repository"
        ) from None
    avoided: list[Conflict] = []
    while conflicts := find_conflicts(packages, from_cluster, plan.changes):
        lines = {conflict.constraint for conflict in conflicts} - {conflict.constraint for conflict in avoided}
        avoided += conflicts
        if not lines:
            raise _conflict_error(avoided)
        _add_lines(constraints, sorted(lines))
        try:
            plan = resolve()
        except UnresolvedError:
            raise _conflict_error(avoided) from None
    for conflict in avoided:
        warn(f"other versions than the latest were chosen, because {conflict.reason}")
    return plan


def _conflict_error(conflicts: Iterable[Conflict]) -> PluginError:
    descriptions = dict.fromkeys(conflict.description for conflict in conflicts)
    return PluginError(
        f"nothing was installed: {'; '.join(descriptions)}. "
        "Install versions that agree in one command, with --upgrade, or uninstall one of the plugins"
    )


def _resolve_with_pip(command: Sequence[str], report_path: Path) -> Plan:
    messages = _resolve([*command, "--dry-run", "--report", str(report_path)])
    if messages:  # such as an extra that does not exist, which the installation itself no longer sees
        progress(messages.rstrip())
    report = json.loads(report_path.read_text())
    items = {canonicalize_name(item["metadata"]["name"]): item for item in report["install"]}
    changes = {str(name): item["metadata"]["version"] for name, item in items.items() if name != OWN_DISTRIBUTION}
    return Plan(changes, _dependencies(report), [name for name, item in items.items() if item["is_direct"]])


def _resolve_with_uv(command: Sequence[str], requested: Packages) -> Plan:
    """Read the changes from uv's messages, which name no version for a URL or a path."""
    output = _resolve([word for word in command if word not in ("--quiet", "-q", "-qq")])
    changes = {}
    for found in _UV_CHANGE.finditer(output):
        name = str(canonicalize_name(found["name"]))
        version = found["version"] or found["wheel_version"]
        if not version and name in requested:
            version = requested[name].version
        if version and name != OWN_DISTRIBUTION:
            changes[name] = version
    return Plan(changes)


def _resolve(command: Sequence[str]) -> str:
    """Run a dry run, and return its messages. Raises UnresolvedError."""
    environment = {**_environment(), "NO_COLOR": "1"}
    # pip asks for an index's credentials on standard output.
    done = subprocess.run(  # noqa: S603 - the user requested it
        command, env=environment, stderr=subprocess.PIPE, text=True, errors="replace", check=False
    )
    output = done.stderr or ""
    if done.returncode:
        raise UnresolvedError(output)
    return output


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
    """Uninstall a distribution. Exits if the installer fails. Raises PluginError if there is none, or a copy stays."""
    run(*installer("uninstall", "--yes"), distribution)
    # An installer skips what is outside its environment, and still succeeds.
    left = MachinePlugins.of_local_cluster().in_environment().get(canonicalize_name(distribution))
    if left and left.distribution:
        raise PluginError(
            f"{left.title} is still installed in {left.distribution.locate_file('')}, which the installer of "
            f"{sys.prefix} does not manage; remove it there, or add its plugins to `blocked` in [plugins]"
        )


def installer(command: str, *pip_options: str) -> list[str]:
    """Return the command line of pip or uv for this environment. Raises PluginError if there is neither."""
    if find_spec("pip") is None:
        if uv := _find_uv():
            return [uv, "pip", command, "--quiet", "--python", OWN_PYTHON]
        bootstrap = [OWN_PYTHON, "-P", "-m", "ensurepip"]
        if subprocess.run(bootstrap, capture_output=True, check=False).returncode:  # noqa: S603 - a constant command
            raise PluginError(
                f"{sys.prefix} has no pip; put uv on the PATH, or run `uv pip {command} --python {OWN_PYTHON} ...`"
            )
    return [OWN_PYTHON, "-P", "-m", "pip", command, "--quiet", "--disable-pip-version-check", *pip_options]


def _environment() -> dict[str, str]:
    """Return an installer's variables. pip downloads and unpacks wheels in its temporary directory."""
    return {**os.environ, "TMPDIR": staging_directory()}


def _find_uv() -> str | None:
    return shutil.which("uv") or shutil.which("uv", path=Path.home() / ".local/bin")  # its installer's default


def run(*command: str, variables: Mapping[str, str] | None = None) -> None:
    """Run a command with additional environment variables, and exit with its code if it fails."""
    environment = {**_environment(), **(variables or {})}
    with relayed(sys.stdout) as stdout, relayed(sys.stderr) as stderr:
        done = subprocess.run(  # noqa: S603 - the user requested it
            command, env=environment, stdout=stdout, stderr=stderr, check=False
        )
    if done.returncode:
        sys.exit(done.returncode)
