"""Resolve requirements into wheels for one environment at a time."""

import re
import shutil
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory, mkdtemp
from typing import Self

from packaging.requirements import InvalidRequirement, Requirement
from packaging.tags import platform_tags
from packaging.utils import canonicalize_name

from windlass.cli.local.output import warn
from windlass.errors import ConfigError, PluginError
from windlass.plugin.hostfs.files import staging_directory
from windlass.plugin.loading.requirements import NEEDS_FORMER_NAME
from windlass.version import FORMER_DISTRIBUTION, OWN_DISTRIBUTION, __version__
from windlass_cluster.resolving.environments import Environment, describe_platform, supports
from windlass_cluster.resolving.pip_process import Pip, PipError, without_credentials
from windlass_cluster.resolving.problem import Problem, Request
from windlass_cluster.resolving.resolution import Resolution
from windlass_cluster.resolving.wheels import Wheel, write_placeholder

ARCHIVES = (".whl", ".zip", ".tar.gz", ".tgz", ".tar.bz2", ".tar.xz", ".tar")


class Resolver:
    """A context manager that keeps the wheels it returns in a temporary directory. Its methods block."""

    def __init__(self, pip_options: Sequence[str] = ()) -> None:
        # A build may outlive an interrupted pip, and still write there.
        self._temporary = TemporaryDirectory(
            prefix="windlass-wheels-", dir=staging_directory(), ignore_cleanup_errors=True
        )
        self.directory = Path(self._temporary.name)
        try:
            self._pip = Pip(self.directory, pip_options)
        except BaseException:
            self._temporary.cleanup()
            raise
        self._built: dict[str, Wheel] = {}
        """The wheels built here for dependencies that an index has only as source."""
        self._from_source: set[str] = set()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._temporary.cleanup()

    def request(self, text: str) -> Request:
        """Parse an argument as pip does, and build the wheel of a file, folder or URL. Raises PluginError."""
        requirement = _parse(text)
        if requirement and not requirement.url:
            _reject_windlass(requirement)
            return Request(str(requirement), requirement)
        location = re.sub(r"\[[\w,. -]*\]$", "", text)
        extras = text.removeprefix(location)
        if requirement:
            extras = f"[{','.join(sorted(requirement.extras))}]"
        wheel = self.build(location)
        source = without_credentials(text) if "://" in text else Path(location).resolve().name + extras
        requirement = _parse(wheel.name + extras)
        if requirement is None:
            raise PluginError(f"{source}: {extras} is not a list of extras")
        return Request(source, requirement, wheel)

    def build(self, source: str) -> Wheel:
        """Return the wheel of a wheel, sdist, folder or URL. Raises PluginError."""
        destination = Path(mkdtemp(dir=self.directory))
        requirement = _parse(source)
        if requirement and not requirement.url:
            _reject_windlass(requirement)
        elif "://" not in source:
            path = Path(source).expanduser().resolve()
            if not path.exists():
                raise PluginError(f"{source} is neither a file, a folder, a URL nor a valid requirement")
            if path.suffix == ".whl":  # pip would reject a wheel for another platform
                return Wheel.read(Path(shutil.copy(path, destination)))
            source = str(path)
        try:
            self._pip.build(source, destination)
        except PipError as error:
            raise PluginError(f"cannot build {without_credentials(source)}:\n{error.last_lines()}") from None
        wheel = Wheel.read(next(destination.glob("*.whl")))
        self._from_source.add(wheel.sha256)
        return wheel

    def build_release(self, source: str) -> Wheel:
        """Like `build`, but a bare word such as `windlass` is a folder, never a name in a package index."""
        if "://" in source:
            return self.build(source)
        path = Path(source).expanduser().resolve()
        if not path.exists():
            raise ConfigError(f"{source} does not exist; give Windlass's wheel, a clone's folder, or git+URL@TAG")
        return self.build(str(path))

    def url_of(self, filename: str) -> str:
        """Return the URL from which PyPI or its mirror serves a resolved wheel, or ''."""
        return self._pip.url_of(filename)

    def resolve(self, wheel: Wheel, environment: Environment, *, replaceable: bool = False) -> Resolution:
        """Return what one wheel needs in an environment. See `resolve_all`.

        The versions of the wheel's own lock are preferred. A mirror or a folder of wheels may have only others.
        """
        request = Request(wheel.path.name, Requirement(wheel.name), wheel)
        problem = Problem([request], environment, {}, (), replaceable=replaceable)
        problem.locked = wheel.locked_libraries()
        if problem.locked:
            try:
                return self._resolve(problem)[0]
            except PluginError as error:
                warn(f"the tested library versions cannot be installed, so the newest allowed ones are tried: {error}")
        return self.resolve_all([request], environment, replaceable=replaceable)[0]

    def resolve_all(
        self,
        requests: Sequence[Request],
        environment: Environment,
        *,
        pinned: Mapping[str, Sequence[Wheel]] | None = None,
        preferred: Sequence[Wheel] = (),
        replaceable: bool = False,
    ) -> list[Resolution]:
        """Return what each request needs in an environment. Raises PluginError with the reason if there is no solution.

        `pinned` has, by the name of their plugin, the wheels that must not change. The versions of `preferred` are kept
        if that is possible. A distribution that the environment has is a fixed version too, unless `replaceable`.
        """
        if preferred:
            with suppress(PluginError):
                return self._resolve(Problem(requests, environment, pinned or {}, preferred, replaceable=replaceable))
        return self._resolve(Problem(requests, environment, pinned or {}, (), replaceable=replaceable))

    def _resolve(self, problem: Problem) -> list[Resolution]:
        """Run pip, and again after each obstacle that can be removed."""
        self._check_platforms(problem.wheels.values(), problem.environment)
        while True:
            try:
                wheels = self._download(problem)
            except PipError as error:
                if problem.release_conflicting(error) or self._build_missing(error, problem):
                    continue
                raise PluginError(problem.explain(error)) from None
            resolutions = problem.split(wheels)
            while needed := _first_missing(resolutions):
                if canonicalize_name(needed.name) == FORMER_DISTRIBUTION:
                    raise PluginError(NEEDS_FORMER_NAME)
                # pip does not build a dependency that names a repository or a folder.
                if not needed.url:
                    raise PluginError(f"pip returned no wheel for {needed.name}; check its configuration")
                wheels[canonicalize_name(needed.name)] = self.build(needed.url)
                resolutions = problem.split(wheels)
            if not problem.open_extras(resolutions):
                needed_wheels = [wheel for resolution in resolutions for wheel in resolution.wheels]
                self._check_platforms(needed_wheels, problem.environment)
                return resolutions

    def _download(self, problem: Problem) -> dict[str, Wheel]:
        directory = Path(mkdtemp(dir=self.directory))
        # With a placeholder for Windlass's former name, pip cannot fetch the unrelated project.
        versions = {FORMER_DISTRIBUTION: __version__, **problem.placeholders}
        placeholders = [write_placeholder(directory, name, version) for name, version in versions.items()]
        files = [*placeholders, *(wheel.path for wheel in problem.wheels.values())]
        lines = [*(file.as_uri() for file in files), *(str(request.requirement) for request in problem.requests)]
        (directory / "requirements.txt").write_text("\n".join(lines))
        (directory / "constraints.txt").write_text("\n".join(problem.all_constraints()))
        arguments = [f"--requirement={directory / 'requirements.txt'}", f"--constraint={directory / 'constraints.txt'}"]
        arguments += [f"--find-links={wheel.path.parent}" for wheel in (*self._built.values(), *problem.preferred)]
        self._pip.download(list(dict.fromkeys(arguments)), problem.environment, directory / "wheels")
        for placeholder in placeholders:  # pip has copied them, and later resolutions look for wheels here
            (directory / "wheels" / placeholder.name).unlink(missing_ok=True)
        wheels = [Wheel.read(path) for path in (directory / "wheels").glob("*.whl")]
        return {wheel.name: wheel for wheel in wheels}

    def _build_missing(self, error: PipError, problem: Problem) -> bool:
        """Build the distribution that pip found no wheel for. Return whether pip should try again."""
        missing = error.missing_requirement()
        if not missing or missing in self._built:
            return False
        try:
            wheel = self.build(missing)
        except PluginError:
            return False
        self._built[missing] = wheel
        return self._runs_in(wheel, problem.environment)

    def _check_platforms(self, wheels: Iterable[Wheel], environment: Environment) -> None:
        for wheel in wheels:
            if not self._runs_in(wheel, environment):
                raise PluginError(
                    f"{wheel.path.name} does not support {describe_platform(environment)}; "
                    "put a wheel for each platform into a folder, and install by name with --find-links"
                )

    def _runs_in(self, wheel: Wheel, environment: Environment) -> bool:
        # A wheel that was compiled here is tagged for any Linux, but may need this machine's version of the C library.
        is_compiled_here = wheel.sha256 in self._from_source and "-linux_" in wheel.path.name
        if is_compiled_here and not set(platform_tags()).issubset(environment["platforms"]):
            return False
        return supports(environment, wheel.path.name)


def _first_missing(resolutions: Sequence[Resolution]) -> Requirement | None:
    for resolution in resolutions:
        if resolution.missing:
            return resolution.missing[0]
    return None


def _parse(text: str) -> Requirement | None:
    """Return the requirement, or None if the text is a path or a URL without a name."""
    if "@" not in text and text.partition("[")[0].endswith(ARCHIVES):
        return None
    try:
        return Requirement(text)
    except InvalidRequirement:
        return None


def _reject_windlass(requirement: Requirement) -> None:
    if canonicalize_name(requirement.name) in (OWN_DISTRIBUTION, FORMER_DISTRIBUTION):
        raise PluginError(
            f"{requirement.name} is not a plugin; to upgrade Windlass, give `windlass upgrade` its wheel, folder or "
            "git URL"
        )
