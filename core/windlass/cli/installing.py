"""Install and uninstall distributions in Windlass's own environment, with pip or uv.

Constraints keep Windlass and its libraries at versions that it supports. A dry run shows whether a library would change
to a version that an installed plugin rejects.
"""

import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from importlib import metadata
from importlib.util import find_spec
from pathlib import Path
from tempfile import TemporaryDirectory

from packaging.utils import canonicalize_name

from windlass.cli.disconnects import relayed
from windlass.cli.install_conflicts import Changes, Conflict, find_conflicts, find_overwrites, find_side_effects
from windlass.cli.local.output import progress, warn
from windlass.cli.machine_plugins import MachinePlugins
from windlass.config.interpreter import OWN_PYTHON
from windlass.errors import PluginError
from windlass.files import staging_directory
from windlass.plugin.loading.installation import check_packages
from windlass.plugin.loading.requirements import NEEDS_FORMER_NAME, Packages, find_needs, read_packages
from windlass.version import FORMER_DISTRIBUTION, OWN_DISTRIBUTION, __version__

REINSTALLING = frozenset({"--force-reinstall", "--reinstall", "--ignore-installed", "-I"})
"""These options would also replace Windlass, so they are applied in a second step."""
UPGRADING = frozenset({"--upgrade", "-U"})
NO_FORMER_NAME = f"{FORMER_DISTRIBUTION}<0"
"""No version meets this constraint, so nothing can bring in the unrelated project."""
_UV_CHANGE = re.compile(
    r"^ \+ (?P<name>[\w.-]+)(==(?P<version>\S+)| @ (\S*/[\w.]+-(?P<wheel_version>[^-/]+)-[^/]*\.whl$)?)", re.MULTILINE
)


class UnresolvedError(Exception):
    """A dry run has failed. The message is the installer's."""


def install(requirements: Sequence[str]) -> None:
    """Install distributions. Exits if the installer fails.

    Raises PluginError if there is no installer, they cannot be resolved, or they would break Windlass or a plugin.
    """
    command = installer("install")
    machine = MachinePlugins.of_local_cluster()
    packages = machine.packages()
    with TemporaryDirectory(dir=staging_directory()) as temporary:
        directory = Path(temporary)
        own = metadata.distribution(OWN_DISTRIBUTION)
        libraries = [line for line in own.requires or () if "extra ==" not in line]
        constraints = directory / "constraints.txt"
        _add_lines(constraints, [f"{OWN_DISTRIBUTION}=={own.version}", NO_FORMER_NAME, *libraries])
        constrained = [*command, "--constraint", str(constraints)]
        arguments = [word for word in requirements if word not in REINSTALLING]
        requested = _check_contents([*constrained, *arguments], directory / "trial", packages)
        if command[0] == OWN_PYTHON:
            resolve = partial(_resolve_with_pip, [*constrained, *arguments], directory / "report.json")
        else:
            if not UPGRADING.isdisjoint(arguments):  # unlike pip, uv would also upgrade all of Windlass's libraries
                arguments = [word for word in arguments if word not in UPGRADING]
                arguments += [f"--upgrade-package={name}" for name in requested]
            resolve = partial(_resolve_with_uv, [*constrained, "--dry-run", *arguments], requested)
        changes = _plan_without_conflicts(resolve, constraints, packages, machine.from_cluster())
        if OWN_DISTRIBUTION in changes:
            raise PluginError("nothing was installed: this would replace Windlass itself; use `windlass upgrade`")
        for effect in find_side_effects(packages, changes):
            warn(effect)
        run(*constrained, *arguments)
        if not REINSTALLING.isdisjoint(requirements):
            _reinstall([*constrained, *requirements], constraints, requested, machine.in_environment())


def _reinstall(command: Sequence[str], constraints: Path, requested: Packages, installed: Packages) -> None:
    """Install the requested distributions and their libraries again, but not Windlass and what only it needs."""
    needs = [need for need in find_needs(installed) if need.root.name in requested and need.name != OWN_DISTRIBUTION]
    libraries = {need.name: need.requirement.url for need in needs if need.name not in requested}
    if "--no-deps" in command:
        libraries = {}
    # Without dependencies, an installer would take the latest version instead of the one that it has resolved.
    names = installed.keys() & {*requested, *libraries}
    _add_lines(constraints, [f"{name}=={installed[name].version}" for name in names])
    run(*command, "--no-deps", *(f"{name} @ {url}" if url else name for name, url in libraries.items()))


def _add_lines(path: Path, lines: Iterable[str]) -> None:
    with path.open("a") as file:
        file.writelines(f"{line}\n" for line in lines)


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
    resolve: Callable[[], Changes], constraints: Path, packages: Packages, from_cluster: Packages
) -> Changes:
    """Resolve, and again under each requirement that the result would break. Raises PluginError.

    Constraining everything at once would keep a plugin from being upgraded together with its libraries.
    """
    try:
        changes = resolve()
    except UnresolvedError as error:
        progress(str(error).rstrip())
        if NO_FORMER_NAME in str(error):
            raise PluginError(f"nothing was installed: {NEEDS_FORMER_NAME}") from None
        raise PluginError(
            "nothing was installed; see the installer's error above. If the plugin does not support Windlass "
            f"{__version__}, install another version of the plugin, or run `windlass upgrade`"
        ) from None
    avoided: list[Conflict] = []
    while conflicts := find_conflicts(packages, from_cluster, changes):
        lines = {conflict.constraint for conflict in conflicts} - {conflict.constraint for conflict in avoided}
        avoided += conflicts
        if not lines:
            raise _conflict_error(avoided)
        _add_lines(constraints, sorted(lines))
        try:
            changes = resolve()
        except UnresolvedError:
            raise _conflict_error(avoided) from None
    for conflict in avoided:
        warn(f"other versions than the latest were chosen, because {conflict.reason}")
    return changes


def _conflict_error(conflicts: Iterable[Conflict]) -> PluginError:
    descriptions = dict.fromkeys(f"{one.reason}, but this would install {one.change}" for one in conflicts)
    return PluginError(
        f"nothing was installed: {'; '.join(descriptions)}. "
        "Install versions that agree in one command, with --upgrade, or uninstall one of the plugins"
    )


def _resolve_with_pip(command: Sequence[str], report_path: Path) -> Changes:
    log = report_path.with_suffix(".log")
    try:
        _resolve([*command, "--dry-run", "--report", str(report_path), "--log", str(log)])
    except UnresolvedError as error:
        # With --quiet, only the log has the requirements that conflict.
        logged = log.read_text(errors="replace") if log.exists() else ""
        causes = re.findall(r"^\S+( {5}(?:\S+ \S+ depends on|The user requested) .*\n)", logged, re.MULTILINE)
        raise UnresolvedError("".join([str(error), *dict.fromkeys(causes)])) from None
    report = json.loads(report_path.read_text())
    return {canonicalize_name(item["metadata"]["name"]): item["metadata"]["version"] for item in report["install"]}


def _resolve_with_uv(command: Sequence[str], requested: Packages) -> Changes:
    """Read the changes from uv's messages, which name no version for a URL or a path."""
    output = _resolve([word for word in command if word not in ("--quiet", "-q", "-qq")])
    changes = {}
    for found in _UV_CHANGE.finditer(output):
        name = str(canonicalize_name(found["name"]))
        version = found["version"] or found["wheel_version"]
        if not version and name in requested:
            version = requested[name].version
        if version:
            changes[name] = version
    return changes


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
