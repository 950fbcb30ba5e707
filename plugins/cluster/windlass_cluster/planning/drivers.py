"""Query the installed drivers for their `Prerequisites`, so that the cluster manager need not know any of them."""

from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Any, TypeVar

from windlass.aio import escapes
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import warn
from windlass.cli.local.preflight import AUTO
from windlass.cli.local.recall import recall_plugins
from windlass.config import load_config
from windlass.errors import ConfigError, PluginError, WindlassError
from windlass.logs import silenced
from windlass.plugin import hookspecs
from windlass.plugin.hostfs.privileges import Ability, lacking, remedy
from windlass.plugin.interfaces.prerequisites import Finding, Level, Prerequisites
from windlass.plugin.isolation.startup import call_with_deadline
from windlass.plugin.loading.in_use import read_extra_runtimes
from windlass.plugin.loading.manager import PluginManager
from windlass_cluster.cluster import Cluster
from windlass_cluster.hosts.simulated import runtime_dir

T = TypeVar("T")
AGENT = "windlass-hostagent"
CDI = "windlass-devices-cdi"


class Drivers:
    """The prerequisites that the plugins have registered, by names such as `runtimes/process`.

    A plugin that raises or hangs gets a FAILED finding. That stops an `up` that needs it, but neither `down` nor
    `doctor`.
    """

    def __init__(self, plugins: PluginManager, data_dir: DataDir, *, thorough: bool = False) -> None:
        self.plugins = plugins
        self._data_dir = data_dir
        self._thorough = thorough
        with silenced():
            registered = plugins.drivers(hookspecs.register_prerequisites)
            runtimes = plugins.drivers(hookspecs.register_runtimes)
        self._installed_runtimes = set(runtimes)
        owners = {f"runtimes/{name}": owned.owner for name, owned in runtimes.items()}
        # A runtime that is disabled, or replaced under the same name, takes its prerequisites with it.
        self._registered = {
            name: owned
            for name, owned in registered.items()
            if not name.startswith("runtimes/") or owners.get(name) == owned.owner
        }

    @property
    def runtimes(self) -> list[str]:
        """The runtimes that have prerequisites."""
        return [name for name in self._registered if name.startswith("runtimes/")]

    @classmethod
    def recall(cls, data_dir: DataDir, *, thorough: bool = False) -> Drivers:
        """Load the plugins of the cluster in a data directory, whatever is wrong with them or their configuration."""
        try:
            config = load_config(recall_plugins(data_dir)).plugins
        except ConfigError as error:
            warn(f"{error}; continuing with the default configuration")
            config = load_config(None, {}).plugins
        plugins = PluginManager(replace(config, on_contract_error="skip"))
        with silenced():
            plugins.load()
        return cls(plugins, data_dir, thorough=thorough)

    def of(self, name: str, cluster: Cluster | None, node: str = "", **overrides: Any) -> Prerequisites:
        """Return a driver's prerequisites for a node, by default the first. Empty ones if it has registered none.

        `overrides` replace values of the driver's context.
        """
        if name not in self._registered:
            return Prerequisites()
        owned = self._registered[name]

        def build() -> Prerequisites:
            services = self._services(name, cluster, node) | overrides
            built = self.plugins.build(hookspecs.register_prerequisites, owned, services)
            if not isinstance(built, Prerequisites):
                raise TypeError(f"expected Prerequisites, found {type(built).__name__}")
            return built

        try:
            return self._call(name, build)
        except (ConfigError, PluginError) as error:
            return Prerequisites(partial(_failure, name, error))

    def of_runtime(self, cluster: Cluster, node: str = "") -> Prerequisites:
        """Return the prerequisites of a cluster's runtime."""
        return self.of(f"runtimes/{cluster.runtime}", cluster, node)

    def check(self, name: str, cluster: Cluster | None) -> list[Finding]:
        """Run a driver's checks. A ConfigError that they raise is passed on, except in a thorough check."""
        if name not in self._registered:
            return []
        check = self.of(name, cluster).check
        try:
            return self._call(name, lambda: [replace(finding, level=Level(finding.level)) for finding in check()])
        except (ConfigError, PluginError) as error:
            if isinstance(error, ConfigError) and not self._thorough:
                raise
            return _failure(name, error)

    def require(self, name: str, cluster: Cluster) -> None:
        """Run a driver's checks and print their warnings. Raises ConfigError if one fails."""
        problem = report_findings(self.check(name, cluster))
        if problem:
            raise ConfigError(problem)

    def require_extra_runtimes(self, node: str) -> None:
        """Raise ConfigError if a node's agent would not start, because it lacks a runtime that may have pods."""
        for runtime, plugin in read_extra_runtimes(self._data_dir.agent(node)).items():
            if runtime not in self._installed_runtimes:
                raise ConfigError(
                    f"node {node} needs the extra runtime {runtime} until `windlass down`, because it may still have "
                    f"pods; reinstall or enable the plugin {plugin}"
                )

    def choose_runtime(self, requested: str, *, has_pod_network: bool = True, allow_unisolated: bool = False) -> str:
        """Resolve `auto` to the runtime with the highest priority on this machine. Raises ConfigError.

        With `allow_unisolated`, plain processes are the last resort.
        """
        if requested != AUTO:
            return requested
        best = ""
        highest = 0
        for name in self.runtimes:
            prerequisites = self.of(name, None, has_pod_network=has_pod_network)
            try:
                priority = self._call(name, partial(_priority_of, prerequisites))
            except PluginError as error:
                warn(str(error))
                continue
            if priority > highest:
                best = name.removeprefix("runtimes/")
                highest = priority
        if best:
            return best
        has_processes = "runtimes/process" in self.runtimes
        if allow_unisolated and has_processes:
            return "process"
        raise ConfigError(_without_runtime(has_processes=has_processes))

    def auto_warning(self, cluster: Cluster) -> str:
        """Return the warning about a runtime that `auto` chose, or ''.

        A cluster keeps its runtime when a better one becomes usable, so the warning then explains how to switch.
        """
        warning = self.of_runtime(cluster).auto_warning if cluster.auto_runtime else ""
        if not warning:
            return warning
        better = self._better_runtime(cluster)
        if not better:
            return warning
        effect = ", so its containers are only simulated" if cluster.runtime == "hollow" else ""
        return (
            f"the {better} runtime is usable now, but this cluster still uses the {cluster.runtime} runtime{effect}. "
            f"Run `windlass down` and `windlass up --runtime {better}`"
        )

    def _better_runtime(self, cluster: Cluster) -> str:
        try:
            best = self.choose_runtime(AUTO, has_pod_network=cluster.network != "none")
            findings = self.check(f"runtimes/{best}", replace(cluster, runtime=best))
        except ConfigError:
            return ""  # no runtime is usable, so the cluster's own warning applies
        return "" if best == cluster.runtime or any(finding.level is Level.FAILED for finding in findings) else best

    def _services(self, name: str, cluster: Cluster | None, node: str) -> dict[str, Any]:
        if not node:
            node = cluster.identities()[0][0] if cluster and cluster.has_agents else "node"
        return {
            **self._setting("image_registries", AGENT, "registries"),
            **self._setting("cdi_directories", CDI, "directories"),
            "node_name": node,
            "simulated": bool(cluster and cluster.nodes),
            "state_dir": str(self._data_dir.root / name.partition("/")[2] / node),
            "run_dir": str(runtime_dir(self._data_dir) / node),
            "has_pod_network": cluster is None or cluster.has_pod_network,
            "thorough": self._thorough,
            "url": cluster.store if cluster else "",
            "data_dir": str(self._data_dir.root),
        }

    def _setting(self, service: str, plugin: str, key: str) -> dict[str, Any]:
        with suppress(ConfigError):  # `up` has rejected an invalid section, and `down` must work despite it
            value = self.plugins.section(plugin).get(key)
            if value:
                return {service: value}
        return {}

    def _call(self, name: str, function: Callable[[], T]) -> T:
        record = self.plugins.records[self._registered[name].owner]
        try:
            with escapes.contained():
                return call_with_deadline(function, record.deadline(self.plugins.config.deadline_seconds))
        except ConfigError:
            raise
        except Exception as error:
            raise PluginError(f"{record.title}: the prerequisites of {name}: {escapes.describe(error)}") from error


def drivers_of(cluster: Cluster) -> list[str]:
    """Return the names of the drivers that a cluster uses on this machine."""
    names = [f"runtimes/{cluster.runtime}"]
    if cluster.has_pod_network:
        names.append(f"network_drivers/{cluster.network}")
    if cluster.store:
        names.append(store_driver(cluster))
    return [*names, "commands/ingress"] if cluster.ingress else names


def store_driver(cluster: Cluster) -> str:
    """Return the name of a cluster's store."""
    return f"stores/{cluster.store.partition('://')[0]}"


def describe(finding: Finding) -> str:
    """Return a problem and its fix as one message."""
    return f"{finding.detail}; {finding.fix}" if finding.fix else finding.detail


def report_findings(findings: Iterable[Finding]) -> str:
    """Print the warnings, and return the failures as one message, or ''."""
    failures = []
    for finding in findings:
        if finding.level is Level.WARNING:
            warn(describe(finding))
        elif finding.level is Level.FAILED:
            failures.append(describe(finding))
    return "\n".join(failures)


def _without_runtime(*, has_processes: bool) -> str:
    """Explain why `auto` finds no runtime, and list the choices."""
    missing = lacking(Ability.CONTAINERS)
    if missing:
        lines = [f"containers need {missing}; {remedy()}"]
    else:
        lines = ["no installed runtime can be chosen automatically on this machine; pass --runtime"]
    if missing and has_processes:
        lines.append("To run this machine's programs (`image: host`) without isolation, add `--runtime process`.")
    lines.append("To simulate pods without running anything, add `--runtime hollow`.")
    return "\n".join(lines)


def _priority_of(prerequisites: Prerequisites) -> int:
    return int(prerequisites.auto_priority())


def _failure(name: str, error: WindlassError) -> list[Finding]:
    return [Finding(Level.FAILED, name.partition("/")[2], str(error))]
