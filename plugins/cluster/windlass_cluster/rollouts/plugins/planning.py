"""Plan the cluster's plugins after an installation. Every reason to reject it is found before anything changes."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from packaging.requirements import Requirement
from packaging.utils import parse_wheel_filename

from windlass.apimachinery.selectors import parse_label_selector
from windlass.cli.local import output
from windlass.errors import PluginError
from windlass.plugin.loading.installation import check_packages
from windlass.version import FORMER_DISTRIBUTION, OWN_DISTRIBUTION
from windlass_cluster.resolving.environments import Build, describe_platform, find_mismatch, supports
from windlass_cluster.resolving.platforms import Platform, environment_of
from windlass_cluster.resolving.problem import Request
from windlass_cluster.resolving.resolution import Resolution
from windlass_cluster.resolving.resolver import Resolver
from windlass_cluster.resolving.wheels import Wheel
from windlass_cluster.rollouts.client import Machine
from windlass_cluster.rollouts.model import File, Plugin, files_of


@dataclass(frozen=True, slots=True)
class Choices:
    """The options of an installation. With None, a plugin that is installed keeps its selector or its configuration."""

    node_selector: str | None = None
    config: Mapping[str, Any] | None = None
    upgrade: bool = False


@dataclass(slots=True)
class Plan:
    """The whole new set by name, and the local copies of its wheels by SHA-256."""

    plugins: dict[str, Plugin]
    wheels: dict[str, Wheel] = field(default_factory=dict)


def is_for(plugin: Plugin, machine: Machine) -> bool:
    """Return whether a machine installs a plugin."""
    selector = parse_label_selector(plugin.node_selector)
    return machine.report.is_control_plane or selector.empty or any(map(selector.matches, machine.labels.values()))


def build_for(plugin: Plugin, machine: Machine) -> Build | None:
    """Return the build that a machine takes."""
    return next((build for build in plugin.builds if not find_mismatch(build, machine.report.environment)), None)


def check_requests(requests: Sequence[Request]) -> None:
    """Raise PluginError for a request that names Windlass, or the same plugin as another."""
    names = [request.name for request in requests]
    for request in requests:
        if request.name in (OWN_DISTRIBUTION, FORMER_DISTRIBUTION):
            raise PluginError(f"{request.source} is Windlass itself; install it with `windlass upgrade`")
        if names.count(request.name) > 1:
            raise PluginError(f"{request.name} is named twice; for several platforms, use its name and --find-links")


def check_is_plugin(wheel: Wheel) -> None:
    """Raise PluginError unless Windlass would load a plugin from the wheel."""
    if not wheel.entry_points:
        raise PluginError(
            f"{wheel.name} {wheel.version} is not a plugin: it has no entry point in the group `windlass`"
        )
    # Windlass's own packages come first on the path, so the plugin's code would never run.
    check_packages(module.partition(".")[0] for module in wheel.entry_points.values())


def later_machines(platforms: Sequence[Platform], model: Machine) -> list[Machine]:
    """Return a placeholder for the machines of each platform that will join. They have the libraries of `model`."""
    machines = []
    for platform in platforms:
        environment = environment_of(platform, model.report.environment["distributions"])
        # As a control plane, it gets every plugin, whatever labels its node will have.
        report = replace(model.report, name=str(platform), is_control_plane=True, environment=environment)
        machines.append(Machine(report, is_live=True, labels={}))
    return machines


class Planner:
    """Resolves the requests for one machine after another. A machine that can run an earlier result gets that one.

    Only the requested plugins change. `download` returns a local copy of a file of the cluster.
    """

    def __init__(self, resolver: Resolver, installed: Sequence[Plugin], download: Callable[[File], Path]) -> None:
        self._resolver = resolver
        self._download = download
        self._installed = {plugin.name: plugin for plugin in installed}
        self._plan = Plan(dict(self._installed))
        self._chosen: dict[str, Wheel] = {}
        """By name, the wheels that earlier machines got."""

    def plan(self, requests: Sequence[Request], machines: Sequence[Machine], choices: Choices) -> Plan:
        """Return the plan for the machines that accept rollouts. Blocks. Raises PluginError, naming the machines."""
        names = [request.name for request in requests]
        check_requests(requests)
        for request in requests:
            self._plan.plugins[request.name] = self._draft(request, choices)
        failures: dict[str, list[str]] = {}
        for machine in machines:
            try:
                self._add_builds(requests, machine, upgrade=choices.upgrade)
            except PluginError as error:
                if machine.is_live:
                    failures.setdefault(str(error), []).append(machine.name)
                else:
                    output.warn(f"{machine.name} is off, and will not be able to catch up: {error}")
        if failures:
            reasons = [f"{', '.join(where)}: {reason}" for reason, where in failures.items()]
            raise PluginError("\n".join(["nothing was changed", *reasons]))
        unused = [name for name in names if not self._plan.plugins[name].builds]
        if unused:
            raise PluginError(f"nothing was changed: no machine that accepts rollouts would install {unused[0]}")
        if choices.config is not None:
            self._configure(names, choices.config)
        return self._plan

    def _draft(self, request: Request, choices: Choices) -> Plugin:
        """Return the plugin without builds, or with those that it has if they satisfy the request."""
        plugin = self._installed.get(request.name, Plugin(request.name, ""))
        if choices.node_selector is not None:
            plugin = replace(plugin, node_selector=choices.node_selector)
        if not choices.upgrade and _satisfies(plugin, request):
            return plugin
        return replace(plugin, version="", requirement=request.source, builds=())

    def _add_builds(self, requests: Sequence[Request], machine: Machine, *, upgrade: bool) -> None:
        plugins = [plugin for plugin in self._plan.plugins.values() if is_for(plugin, machine)]
        for request in requests:
            if request.name in machine.report.environment["distributions"]:
                raise PluginError(
                    f"{request.name} is installed in Windlass's own environment; "
                    "remove it there with `windlass plugins uninstall --force`"
                )
        lacking = {plugin.name for plugin in plugins if build_for(plugin, machine) is None}
        wanted = [self._narrowed(request, machine) for request in requests if request.name in lacking]
        if wanted:
            output.progress(f"Resolving for {machine.name}: {describe_platform(machine.report.environment)}")
            pinned = {plugin.name: self._wheels_on(plugin, machine) for plugin in plugins}
            preferred = self._preferred(wanted, machine, upgrade=upgrade)
            resolutions = self._resolver.resolve_all(
                wanted, machine.report.environment, pinned=pinned, preferred=preferred
            )
            for resolution in resolutions:
                self._record(resolution)
        _check_versions([self._plan.plugins[plugin.name] for plugin in plugins], machine)

    def _narrowed(self, request: Request, machine: Machine) -> Request:
        """Return the request for the version, and if possible the file, that the other machines have."""
        plugin = self._plan.plugins[request.name]
        if not plugin.builds:
            return request
        extras = ",".join(plugin.builds[0].get("extras", ()))
        roots = [files_of(build)[0] for build in plugin.builds]
        usable = [self._wheel(root) for root in roots if supports(machine.report.environment, root.name)]
        requirement = Requirement(f"{plugin.name}[{extras}]=={plugin.version}")
        return replace(request, requirement=requirement, wheel=next(iter(usable), request.wheel))

    def _preferred(self, requests: Sequence[Request], machine: Machine, *, upgrade: bool) -> list[Wheel]:
        """Return the dependencies that the requested plugins have already, here or on other machines."""
        found: dict[str, Wheel] = {}
        for request in requests:
            if request.name in self._installed and not upgrade:
                installed = self._installed[request.name]
                build = build_for(installed, machine) or installed.builds[0]
                found |= {wheel.name: wheel for wheel in map(self._wheel, files_of(build))}
        requested = {request.name for request in requests}
        return [wheel for name, wheel in (found | self._chosen).items() if name not in requested]

    def _record(self, resolution: Resolution) -> None:
        root = resolution.wheels[0]
        check_is_plugin(root)
        self._plan.wheels |= {wheel.sha256: wheel for wheel in resolution.wheels}
        self._chosen |= {wheel.name: wheel for wheel in resolution.wheels}
        plugin = self._plan.plugins[root.name]
        builds = (*plugin.builds, resolution.as_build())
        self._plan.plugins[root.name] = replace(
            plugin, version=root.version, entry_points=tuple(root.entry_points), builds=builds
        )

    def _configure(self, names: Sequence[str], sections: Mapping[str, Any]) -> None:
        known = [name for plugin in names for name in self._plan.plugins[plugin].entry_points]
        if not sections.keys() & known:
            expected = " or ".join(f"[plugins.config.{name}]" for name in known)
            raise PluginError(f"nothing was changed: the file of --config has no section {expected}")
        for name in sorted(sections.keys() - set(known)):
            output.warn(f"[plugins.config.{name}] of --config is ignored, because it is not a section of these plugins")
        for plugin in (self._plan.plugins[name] for name in names):
            own = {name: sections[name] for name in plugin.entry_points if name in sections}
            if own:
                self._plan.plugins[plugin.name] = replace(plugin, config=own)

    def _wheels_on(self, plugin: Plugin, machine: Machine) -> list[Wheel]:
        build = build_for(plugin, machine)
        return [self._wheel(file) for file in files_of(build)] if build else []

    def _wheel(self, file: File) -> Wheel:
        if file.sha256 not in self._plan.wheels:
            self._plan.wheels[file.sha256] = Wheel.read(self._download(file))
        return self._plan.wheels[file.sha256]


def _satisfies(plugin: Plugin, request: Request) -> bool:
    if not plugin.builds or not request.requirement.extras.issubset(plugin.builds[0].get("extras", ())):
        return False
    if request.wheel is not None:
        return any(files_of(build)[0].sha256 == request.wheel.sha256 for build in plugin.builds)
    return request.requirement.specifier.contains(plugin.version, prereleases=True)


def _check_versions(plugins: Iterable[Plugin], machine: Machine) -> None:
    """Raise PluginError if two plugins would bring different versions of one library to a machine."""
    seen: dict[str, tuple[str, str]] = {}
    for plugin in plugins:
        build = build_for(plugin, machine)
        if not build:
            continue
        for file in files_of(build):
            library, version, *_ = parse_wheel_filename(file.name)
            first_user, first_version = seen.setdefault(library, (plugin.name, str(version)))
            if first_version != str(version):
                raise PluginError(
                    f"{first_user} uses {library} {first_version}, but {plugin.name} uses {version}; "
                    "name both in one command, with --upgrade"
                )
