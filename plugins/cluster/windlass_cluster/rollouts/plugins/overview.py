"""The cluster's plugins and its latest rollout, as `plugins list`, `status` and `doctor` show them."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from windlass.apimachinery.types import Obj
from windlass.wording import shortened
from windlass_cluster.api import Api
from windlass_cluster.cluster import Cluster
from windlass_cluster.rollouts import wire
from windlass_cluster.rollouts.model import Phase, Plugin, Report, Rollout
from windlass_cluster.rollouts.progress import describe_progress

OPT_IN = "set `accept_rollouts = true` in [plugins.config.windlass-cluster] of its configuration file"


@dataclass(frozen=True, slots=True)
class Overview:
    """The latest rollout, and the reports of the machines that the user may read."""

    rollout: Rollout
    reports: Sequence[Report]

    def machines_with(self, plugin: Plugin) -> list[str]:
        """Return the machines that have the cluster's version of a plugin."""
        return [report.name for report in self.reports if report.plugins.get(plugin.name) == plugin.version]

    def describe_plugin(self, plugin: Plugin) -> Obj:
        """Return a plugin as JSON, without its configuration's values, which may be secrets."""
        return {
            "name": plugin.name,
            "version": plugin.version,
            "requirement": plugin.requirement,
            "plugins": list(plugin.entry_points),
            "nodeSelector": plugin.node_selector,
            "configSections": sorted(plugin.config),
            "machines": self.machines_with(plugin),
            "summary": self._summary(plugin),
        }

    def as_json(self) -> Obj:
        """Return the plugins and the rollout."""
        rollout = self.rollout
        machines = [
            {"name": machine.name, "state": machine.state.value, "message": machine.message}
            for machine in rollout.machines
        ]
        latest = {"description": rollout.change.description, "phase": rollout.phase.value, "message": rollout.message}
        return {
            "plugins": [self.describe_plugin(plugin) for plugin in rollout.installed],
            "rollout": {**latest, "machines": machines},
        }

    def lines(self) -> list[str]:
        """Return a line for each plugin, and the progress of an active rollout."""
        lines = [f"cluster plugin {self._summary(plugin)}" for plugin in self.rollout.installed]
        if self.rollout.is_active:
            phase = ": ".join(filter(None, (self.rollout.phase, self.rollout.message)))
            lines.append(f"rollout in progress: {self.rollout.change.description} ({phase})")
            lines += [f"  {describe_progress(machine)}" for machine in self.rollout.machines]
        return lines

    def _summary(self, plugin: Plugin) -> str:
        selector = f" for nodes with {plugin.node_selector}" if plugin.node_selector else ""
        machines = shortened(self.machines_with(plugin)) or "no machine"
        return f"{plugin.name} {plugin.version}{selector}, from {plugin.requirement}: on {machines}"

    def warnings(self) -> Iterator[str]:
        """Yield a failed rollout, and the machines that do not have the cluster's plugins."""
        if self.rollout.phase is Phase.ROLLED_BACK:
            yield f"the last rollout ({self.rollout.change.description}) was rolled back: {self.rollout.message}"
        if self.rollout.is_active:
            return
        for report in self.reports:
            differences = ", ".join(self._differences(report))
            if not report.accepts and differences:
                yield f"{report.name} has opted out of rollouts, and {differences}; to opt in, {OPT_IN}"
            elif report.accepts and (report.problem or differences):
                reason = report.problem or f"it {differences}"
                yield f"{report.name} has not caught up with the cluster's plugins: {reason}"

    def _differences(self, report: Report) -> Iterator[str]:
        installed = {plugin.name: plugin for plugin in self.rollout.installed}
        for name, version in report.plugins.items():
            if name not in installed or installed[name].version != version:
                yield f"still has {name} {version}"
        for name, plugin in installed.items():
            if name not in report.plugins and (report.is_control_plane or not plugin.node_selector):
                yield f"lacks {name}"


def overview_of(rollout: Obj, reports: Sequence[Obj], nodes: Sequence[Obj]) -> Overview:
    """Return the overview of API objects, without the machines whose Nodes have been deleted."""
    names = {node["metadata"]["name"] for node in nodes}
    known = [report for report in map(wire.report_of, reports) if not report.nodes or names.intersection(report.nodes)]
    return Overview(wire.rollout_of(rollout), known)


def read_overview(api: Api, cluster: Cluster, nodes: Sequence[Obj]) -> Overview | None:
    """Read what this machine may see. None if the cluster has never had a rollout, or does not serve them."""
    prefix = f"/apis/{wire.ROLLOUTS.api_version}"
    rollout = api.get(f"{prefix}/{wire.ROLLOUTS.plural}/{wire.NAME}")
    if not wire.rollout_of(rollout).id:
        return None
    return overview_of(rollout, api.visible(f"{prefix}/{wire.REPORTS.plural}", cluster), nodes)
