"""The step that changes a machine's plugins. One file lists them, so switching in either direction is one rename."""

import json
import shutil
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from packaging.utils import parse_wheel_filename

from windlass.apimachinery.selectors import parse_label_selector
from windlass.config import load_config
from windlass.config.cluster_plugins import Entry, read_entries
from windlass.config.interpreter import OWN_PYTHON
from windlass.errors import ConfigError
from windlass.files import make_directories, sync_directory, write_atomically
from windlass.plugin.reports.publishing import CONTROL_PLANE
from windlass.version import OWN_DISTRIBUTION
from windlass_cluster.lifecycle.members import members
from windlass_cluster.lifecycle.single_process import shareable_processes
from windlass_cluster.resolving.environments import Environment, describe_environment, find_mismatch
from windlass_cluster.rollouts.directory import RolloutDir
from windlass_cluster.rollouts.machine.children import run_child
from windlass_cluster.rollouts.machine.libraries import check_change, own_path
from windlass_cluster.rollouts.machine.step import Host, Plan
from windlass_cluster.rollouts.machine.wheels import install_wheel, unpack_wheel
from windlass_cluster.rollouts.model import File, Plugin, Rollout, RolloutError, files_of

AGENT = "hostagent"
AGENT_HOOKS = frozenset(
    {
        "runtimes",
        "network_drivers",
        "service_proxies",
        "policy_drivers",
        "volume_drivers",
        "dns_drivers",
        "device_drivers",
        "container_listeners",
        "image_providers",
        "node_workers",
    }
)
HOOKS = {**CONTROL_PLANE, AGENT: AGENT_HOOKS, "": {"commands", "config_schema", "prerequisites"}}
"""The process that calls each hook `register_*`. Any other hook, such as `on_startup`, concerns every process."""
CHECK_SECONDS = 180.0


class PluginSets:
    """Installs `Rollout.plugins`."""

    def describe(self, host: Host) -> Mapping[str, Any]:
        """Report which plugins the machine's configuration lets load."""
        try:
            config = load_config(Path(host.cluster.config) if host.cluster.config else None).plugins
        except ConfigError:  # `prepare` reports it
            return {}
        facts = {"blocked": list(config.blocked)}
        if config.allowed is not None:
            facts["allowed"] = list(config.allowed)
        return facts

    def prepare(self, host: Host, rollout: Rollout) -> Plan:
        """Unpack and check the machine's plugins, unless it has them. The plan is empty then."""
        directory = RolloutDir(host.data_dir)
        current = read_entries(host.data_dir.cluster_plugins)
        wanted, wheels = _wanted(host, rollout.plugins)
        missing = [wheel for wheel in wheels if not (directory.wheels / wheel.sha256).is_dir()]
        if not missing and wanted == [{**entry, "hooks": []} for entry in current]:
            return Plan()
        make_directories(directory.wheels)
        for wheel in missing:
            install_wheel(host.fetch(wheel), directory.wheels / wheel.sha256)
        _check_libraries(host, wanted)
        wanted = _checked(host, wanted)
        write_atomically(_file(host, "next"), json.dumps(wanted), sync=True)
        write_atomically(_file(host, "previous"), json.dumps(current), sync=True)
        changed = [name for entry in wanted if entry not in current for name in entry["entry_points"]]
        return Plan(concerned_processes(host, current, wanted), {"switches": True}, tuple(changed))

    def apply(self, host: Host, plan: Plan) -> None:
        """Switch to the new plugins."""
        if plan.notes:
            _switch(host, "next")

    def confirm(self, host: Host, plan: Plan) -> None:
        """Do nothing, because the switch is durable."""

    def undo(self, host: Host, plan: Plan) -> None:
        """Switch to the previous plugins, which needs no free space."""
        if plan.notes:
            with suppress(FileNotFoundError):  # it was done before a crash
                _switch(host, "previous")

    def finish(self, host: Host, plan: Plan) -> None:  # noqa: ARG002 - Protocol
        """Delete the wheels that neither the current nor the previous plugins have."""
        _file(host, "next").unlink(missing_ok=True)
        entries = [*read_entries(host.data_dir.cluster_plugins), *read_entries(_file(host, "previous"))]
        needed = {Path(path).name for entry in entries for path in entry["paths"]}
        for path in RolloutDir(host.data_dir).wheels.glob("*"):
            if path.name not in needed:
                shutil.rmtree(path)


def unpack_plugins(host: Host, plugins: Sequence[Plugin]) -> None:
    """Make plugins loadable from a new, temporary data directory, without checking them."""
    directory = RolloutDir(host.data_dir)
    entries, wheels = _wanted(host, plugins)
    for wheel in wheels:
        unpack_wheel(host.fetch(wheel), directory.wheels / wheel.sha256)
    write_atomically(host.data_dir.cluster_plugins, json.dumps(entries))


def own_environment(directory: RolloutDir) -> dict[str, Any]:
    """Describe Windlass's environment without the cluster's plugins, which a command has on its path."""
    return describe_environment(own_path(directory))


def prepared_plugins(host: Host) -> Path:
    """Return the file with the plugins that `PluginSets.prepare` has unpacked."""
    return _file(host, "next")


def _file(host: Host, name: str) -> Path:
    return host.data_dir.cluster_plugins.with_stem(name)


def _switch(host: Host, name: str) -> None:
    _file(host, name).replace(host.data_dir.cluster_plugins)
    sync_directory(host.data_dir.cluster_plugins.parent)


def _wanted(host: Host, plugins: Sequence[Plugin]) -> tuple[list[Entry], list[File]]:
    """Return the machine's entries, without their hooks, and their wheels."""
    directory = RolloutDir(host.data_dir)
    environment = own_environment(directory) if plugins else {}
    labels = host.labels() if any(plugin.node_selector for plugin in plugins) else {}
    entries: list[Entry] = []
    wheels: dict[str, File] = {}
    for plugin in plugins:
        selector = parse_label_selector(plugin.node_selector)
        skipped = sorted(node for node in labels if not selector.matches(labels[node]))
        if skipped and host.cluster.joined:
            continue
        paths = []
        for wheel in _choose_wheels(plugin, environment):
            name, version, *_ = parse_wheel_filename(wheel.name)
            shared = wheels.setdefault(name, wheel)
            if parse_wheel_filename(shared.name)[1] != version:
                raise RolloutError(f"{plugin.name} needs {wheel.name}, but another plugin needs {shared.name}")
            paths.append(f"{directory.wheels.name}/{shared.sha256}")
        entries.append(
            Entry(
                name=plugin.name,
                version=plugin.version,
                entry_points=list(plugin.entry_points),
                paths=paths,
                config=dict(plugin.config),
                skipped_nodes=skipped,
                hooks=[],
            )
        )
    return entries, list(wheels.values())


def _choose_wheels(plugin: Plugin, environment: Environment) -> list[File]:
    installed = environment["distributions"]
    # That copy is loaded instead. A machine needs one to join with a runtime or a network driver of the plugin.
    if installed.get(plugin.name, plugin.version) != plugin.version:
        raise RolloutError(
            f"another version of {plugin.name} is also installed in Windlass's own environment; "
            f"run `windlass plugins uninstall {plugin.name}` on this machine"
        )
    reasons = []
    for build in plugin.builds:
        mismatch = find_mismatch(build, environment)
        if mismatch:
            reasons.append(mismatch)
            continue
        wheels = {parse_wheel_filename(wheel.name)[0]: wheel for wheel in files_of(build)}
        return [wheel for name, wheel in wheels.items() if name not in (*installed, OWN_DISTRIBUTION)]
    reason = reasons[0] if reasons else "no wheel was recorded"
    markers = environment["markers"]
    raise RolloutError(
        f"{plugin.name} {plugin.version} was not resolved for this machine: {reason}; install it again with "
        f"`--cluster --platform {markers['platform_machine']} --python {markers['python_version']}`"
    )


def _check_libraries(host: Host, entries: Sequence[Entry]) -> None:
    """Raise RolloutError if the switch to entries would break another plugin of the machine."""
    directory = RolloutDir(host.data_dir)
    paths = [str(directory.root / path) for entry in entries for path in entry["paths"]]
    check_change(host, [*own_path(directory), *paths])


def _checked(host: Host, entries: Sequence[Entry]) -> list[Entry]:
    """Run `plugins check` on entries, and return them with their hooks."""
    candidate = _file(host, "next")
    result = _file(host, "hooks")
    write_atomically(candidate, json.dumps(entries))
    # In a command, `sys.executable` would find the current plugins before these.
    command = [OWN_PYTHON, "-P", "-m", f"{__package__}.inspection", str(result), host.cluster.config]
    result.unlink(missing_ok=True)
    run_child(host, "`plugins check`", command, CHECK_SECONDS, candidate)
    if not result.exists():
        raise RolloutError("`plugins check` failed: a plugin terminated the process")
    hooks = json.loads(result.read_bytes())
    result.unlink()
    return [{**entry, "hooks": sorted(set(hooks.get(entry["name"], ())))} for entry in entries]


def concerned_processes(host: Host, old: Sequence[Entry], new: Sequence[Entry]) -> tuple[str, ...]:
    """Return the processes that use a plugin which differs between two sets, in the order of their start."""
    processes = [] if host.cluster.joined else [(name, name, "") for name in CONTROL_PLANE]
    processes += [(member.process, AGENT, member.name) for member in members(host.cluster, host.data_dir)]
    concerned = {name for name, role, node in processes if _used(old, role, node) != _used(new, role, node)}
    together = shareable_processes(host.cluster) if host.cluster.single_process else []
    if concerned.intersection(together):
        concerned.update(together)
    return tuple(name for name, _, _ in processes if name in concerned)


def _used(entries: Iterable[Entry], role: str, node: str) -> dict[str, object]:
    """Return the files and the configuration of each plugin that a process uses."""
    return {
        entry["name"]: (entry["paths"], entry["config"])
        for entry in entries
        if node not in entry["skipped_nodes"] and _concerns(entry, role)
    }


def _concerns(entry: Entry, role: str) -> bool:
    """Return whether a plugin may affect a kind of process: by a hook, or by the section of a built-in plugin."""
    others = {hook for process, hooks in HOOKS.items() if process != role for hook in hooks}
    may_configure_others = bool(entry["hooks"]) and any(
        section.startswith("windlass-") and section not in (entry["name"], *entry["entry_points"])
        for section in entry["config"]
    )
    return may_configure_others or any(hook.removeprefix("register_") not in others for hook in entry["hooks"])
