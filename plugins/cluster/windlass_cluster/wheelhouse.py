"""What add-ons may import to collect the wheels of Windlass and of plugins, for machines of any platform."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path

from packaging.requirements import Requirement

from windlass import version
from windlass.cli.local.output import progress
from windlass.errors import PluginError
from windlass_cluster.resolving.installed import own_source
from windlass_cluster.resolving.platforms import OLDEST_GLIBC, Platform, environment_of
from windlass_cluster.resolving.problem import Request
from windlass_cluster.resolving.resolution import Resolution
from windlass_cluster.resolving.resolver import Resolver
from windlass_cluster.resolving.wheels import Wheel
from windlass_cluster.rollouts.client import MAX_FILE_BYTES, MAX_STORED_BYTES
from windlass_cluster.rollouts.plugins.planning import check_is_plugin, check_requests
from windlass_cluster.rollouts.upgrade.checks import Release

__all__ = ["OLDEST_GLIBC", "Platform", "PluginWheels", "Wheelhouse", "collect_wheels", "running_release"]


@dataclass(frozen=True, slots=True)
class PluginWheels:
    """A plugin's `own` wheels, one for all platforms or one for each, and the `libraries` that Windlass lacks."""

    name: str
    version: str
    extras: Sequence[str]
    own: Sequence[Path]
    libraries: Sequence[Path]


@dataclass(frozen=True, slots=True)
class Wheelhouse:
    """The wheels of a release, which is a text such as `0.6.0 (commit 0123456789ab)`.

    `libraries` has all that an empty virtual environment needs besides Windlass's wheel, including pip.
    """

    release: str
    windlass: Path
    libraries: Mapping[Platform, Sequence[Path]]
    plugins: Sequence[PluginWheels]


def running_release() -> str:
    """Return the release of this process, in the form of `Wheelhouse.release`."""
    return version.describe(version.__version__, version.commit())


@contextmanager
def collect_wheels(
    platforms: Sequence[Platform], *, source: str = "", plugins: Sequence[str] = (), pip_options: Sequence[str] = ()
) -> Iterator[Wheelhouse]:
    """Download and build wheels with the user's pip configuration. They are deleted after the block.

    `source` is Windlass's wheel, folder or git URL, by default the release that runs. `plugins` are arguments of
    `windlass plugins install`. Blocks, prints its progress, and raises WindlassError.
    """
    with Resolver(pip_options) as resolver:
        windlass = resolver.build_release(source or str(own_source(resolver.directory)))
        release = Release.of_wheel(windlass)
        requests = [resolver.request(text) for text in plugins]
        check_requests(requests)
        libraries = {}
        resolved: list[list[Resolution]] = []
        pip = None
        for platform in platforms:
            progress(f"Collecting the wheels for {platform}")
            empty = environment_of(platform, {})
            pip = pip or resolver.resolve_all([resolver.request("pip")], empty)[0].wheels[0]
            wheels = [*resolver.resolve(windlass, empty).wheels, pip]
            libraries[platform] = [wheel.path for wheel in wheels[1:]]
            if requests:
                environment = environment_of(platform, {wheel.name: wheel.version for wheel in wheels})
                resolved.append(resolver.resolve_all(requests, environment))
                requests = list(map(_with_version, requests, resolved[0], strict=False))
        by_plugin = [_plugin_wheels(resolutions) for resolutions in zip(*resolved, strict=True)]
        _check_sizes(by_plugin)
        yield Wheelhouse(str(release), windlass.path, libraries, by_plugin)


def _with_version(request: Request, resolution: Resolution) -> Request:
    """Return the request for the version that the first platform got, because a cluster runs one version."""
    extras = ",".join(resolution.extras)
    return replace(request, requirement=Requirement(f"{request.name}[{extras}]=={resolution.wheels[0].version}"))


def _plugin_wheels(resolutions: Sequence[Resolution]) -> PluginWheels:
    """Merge a plugin's resolutions, one for each platform. Raises PluginError if it is no plugin."""
    first = resolutions[0].wheels[0]
    check_is_plugin(first)
    own = _distinct([resolution.wheels[0] for resolution in resolutions])
    libraries = _distinct([wheel for resolution in resolutions for wheel in resolution.wheels[1:]])
    return PluginWheels(first.name, first.version, resolutions[0].extras, own, libraries)


def _distinct(wheels: Sequence[Wheel]) -> list[Path]:
    return list({wheel.path.name: wheel.path for wheel in wheels}.values())


def _check_sizes(plugins: Sequence[PluginWheels]) -> None:
    """Raise PluginError for what a cluster cannot store. Without an index, its machines have no other source."""
    sizes = {path.name: path.stat().st_size for plugin in plugins for path in (*plugin.own, *plugin.libraries)}
    largest = max(sizes, key=sizes.__getitem__, default="")
    total = sum(sizes.values())
    if largest and (sizes[largest] > MAX_FILE_BYTES or total > MAX_STORED_BYTES):
        raise PluginError(
            f"the plugins' wheels have {total >> 20} MiB, of which {largest} has {sizes[largest] >> 20} MiB, but a "
            f"cluster stores at most {MAX_STORED_BYTES >> 20} MiB, and {MAX_FILE_BYTES >> 20} MiB per file; name fewer "
            "platforms, or leave that plugin out and install it into Windlass's environment on each machine"
        )
