"""`windlass plugins install --cluster` and `uninstall --cluster`. They need only a kubeconfig."""

import json
import tomllib
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial
from itertools import product
from pathlib import Path
from typing import Any

import click

from windlass.apimachinery.selectors import parse_label_selector
from windlass.cli.connection import Connection
from windlass.cli.local import output
from windlass.cli.options import FILE
from windlass.cli.plugin_uses import find_unhandled_finalizers
from windlass.config.text import read_text
from windlass.errors import ApiError, BadRequestError, ConfigError, PluginError
from windlass.wording import shortened
from windlass_cluster.commands.cluster_wide.session import call, follow, is_resumed
from windlass_cluster.commands.options import connection_options
from windlass_cluster.resolving.platforms import OLDEST_GLIBC, Platform
from windlass_cluster.resolving.resolver import Resolver
from windlass_cluster.rollouts.client import Machine, Rollouts
from windlass_cluster.rollouts.machine.wheels import download
from windlass_cluster.rollouts.model import LEFT, SETTLE_SECONDS, Change, File, Plugin, Rollout, RolloutError, files_of
from windlass_cluster.rollouts.plugins import effects, removal, transfer
from windlass_cluster.rollouts.plugins.overview import OPT_IN
from windlass_cluster.rollouts.plugins.planning import Choices, Planner, build_for, is_for, later_machines
from windlass_cluster.rollouts.progress import SKIPPED, describe_progress


def _rollout_options(command: Callable[..., None]) -> Callable[..., None]:
    dry_run = click.option("--dry-run", is_flag=True, help="Show what would change, and change nothing.")
    settle = click.option(
        "--settle-seconds",
        type=click.IntRange(0, 3600),
        default=SETTLE_SECONDS,
        show_default=True,
        help="How long a machine's restarted processes must stay healthy before the next machine's turn.",
    )
    return dry_run(settle(connection_options(command)))


def _check_selector(_context: click.Context, _option: click.Parameter, text: str | None) -> str | None:
    try:
        parse_label_selector(text or "")
    except BadRequestError as error:
        raise click.BadParameter(str(error)) from None
    return text


@click.command()
@click.option(
    "--node-selector",
    callback=_check_selector,
    help="Label selector of the nodes that load it. API servers and managers always do.  [default: unchanged, or all]",
)
@click.option("--config", "config_path", type=FILE, help="TOML file with the plugin's [plugins.config.NAME].")
@click.option("-U", "--upgrade", is_flag=True, help="Take the latest versions, even if the installed ones suffice.")
@click.option(
    "--platform",
    "architectures",
    multiple=True,
    metavar="PLATFORM",
    help="Also store the wheels for machines of this platform that join later, such as linux/arm64. Repeatable.",
)
@click.option("--python", "pythons", multiple=True, metavar="VERSION", help="Like --platform, for a version of Python.")
@click.option("--glibc", default=OLDEST_GLIBC, show_default=True, help="Oldest C library of those machines.")
@click.option("-i", "--index-url", help="Package index.  [default: from pip's configuration]")
@click.option("--extra-index-url", multiple=True, help="Additional package index. Repeatable.")
@click.option("-f", "--find-links", multiple=True, help="Folder or page with wheels. Repeatable.")
@click.option("--no-index", is_flag=True, help="Use only --find-links.")
@click.option("--pre", is_flag=True, help="Include pre-releases.")
@click.option("--no-build-isolation", is_flag=True, help="Build with the tools in this environment.")
@_rollout_options
@click.argument("requirements", nargs=-1, required=True)
def install(connection: Connection, requirements: Sequence[str], **options: Any) -> None:
    """Install plugins on every machine of the cluster. REQUIREMENTS are names, wheels, sdists, folders or git URLs.

    The machines restart one at a time. If one does not come back healthy, all return to the previous plugins. The
    rollout continues if this command is interrupted; run it again to follow the rollout.

    A plugin runs as root on every machine. Install only code that you trust with the whole cluster.
    """
    choices = Choices(options["node_selector"], _read_sections(options["config_path"]), options["upgrade"])
    call(connection, Rollouts.read)  # fails before the slow builds
    with Resolver(_pip_options(options)) as resolver:
        requests = [resolver.request(text) for text in requirements]
        description = f"install {' '.join(request.source for request in requests)}"
        latest = call(connection, Rollouts.read)
        before = follow(connection, latest) if is_resumed(latest, description) else latest
        machines = _check_machines(connection)
        targets = [machine for machine in machines if machine.report.accepts and machine.report.environment]
        groups = [targets, _later_machines(targets, options)]
        targets = [machine for group in groups for machine in group]
        download_installed = partial(download, resolver.directory, partial(_read_stored, connection))
        planner = Planner(resolver, before.installed, download_installed)
        plan = planner.plan(requests, targets, choices)
        plugins = transfer.with_urls(list(plan.plugins.values()), before.installed, resolver.url_of)
        changed = [
            plugin for plugin in plugins if _without_source(plugin) not in map(_without_source, before.installed)
        ]
        for plugin in changed:
            _show_plugin(plugin, groups)
        _warn_about_dropped(connection, before, changed)
        for request in requests:
            for warning in effects.find_unloaded(plan.plugins[request.name], targets):
                output.warn(warning)
        titles = ", ".join(f"{request.name} {plan.plugins[request.name].version}" for request in requests)
        if not changed:
            output.report(f"Already installed on the cluster: {titles}")
            return
        if options["dry_run"]:
            output.report("Dry run: nothing was changed")
            return
        for file in transfer.all_files(changed):
            if not file.url and file not in transfer.all_files(before.installed):
                call(connection, partial(Rollouts.upload, path=plan.wheels[file.sha256].path))
    change = Change(description=description, settle_seconds=options["settle_seconds"])
    try:
        _roll_out(connection, change, machines, before, plugins)
    except RolloutError:
        _warn_about_finalizers(connection)  # the plugin has run until the rollback
        raise
    if any(removal.find_plugin(before.installed, plugin.name) for plugin in changed):
        _warn_about_finalizers(connection)  # the new version may lack an operator
    output.report(f"Installed on the cluster: {titles}")


@click.command()
@click.option("--force", is_flag=True, help="Uninstall even if the cluster may still need the plugin.")
@_rollout_options
@click.argument("names", nargs=-1, required=True)
def uninstall(connection: Connection, names: Sequence[str], settle_seconds: int, *, force: bool, dry_run: bool) -> None:
    """Remove plugins, with their configuration sections, from every machine of the cluster.

    Fails while objects of their kinds exist, other objects have their finalizers or need them, or a node uses one of
    their drivers. Remaining objects return after a reinstall, unless their namespace is deleted.
    """
    description = f"uninstall {' '.join(names)}"
    before = call(connection, Rollouts.read)
    if is_resumed(before, description):
        follow(connection, before)
    else:
        removed = [_installed_plugin(before, name) for name in names]
        remaining = [plugin for plugin in before.installed if plugin not in removed]
        removal.check_unneeded(removed, remaining)
        for plugin in removed:
            _check_unused(connection, plugin, force=force)
        if dry_run:
            output.report(f"Dry run: nothing was changed. {', '.join(names)} can be uninstalled")
            return
        change = Change(description=description, settle_seconds=settle_seconds)
        _roll_out(connection, change, _check_machines(connection), before, remaining)
    output.report(f"Uninstalled from the cluster: {', '.join(names)}")


def _later_machines(targets: Sequence[Machine], options: dict[str, Any]) -> list[Machine]:
    """Return placeholders for --platform and --python. Each option defaults to the values that the cluster has."""
    if not (options["architectures"] or options["pythons"]):
        return []
    markers = [machine.report.environment["markers"] for machine in targets]
    architectures = options["architectures"] or [one["platform_machine"] for one in markers]
    pythons = options["pythons"] or [one["python_version"] for one in markers]
    platforms = [Platform.parse(*pair, options["glibc"]) for pair in product(architectures, pythons)]
    return later_machines(list(dict.fromkeys(platforms)), next(machine for machine in targets if machine.is_live))


def _pip_options(options: dict[str, Any]) -> list[str]:
    arguments = [f"--{flag.replace('_', '-')}" for flag in ("no_index", "pre", "no_build_isolation") if options[flag]]
    if options["index_url"]:
        arguments += ["--index-url", options["index_url"]]
    arguments += [f"--extra-index-url={url}" for url in options["extra_index_url"]]
    return arguments + [f"--find-links={location}" for location in options["find_links"]]


def _read_sections(path: Path | None) -> dict[str, Any] | None:
    if path is None:
        return None
    try:
        sections = tomllib.loads(read_text(path, "configuration file")).get("plugins", {}).get("config", {})
        tables = {name: section for name, section in sections.items() if isinstance(section, dict)}
        json.dumps(tables, allow_nan=False)  # rejects the TOML values that JSON lacks
    except (ValueError, AttributeError) as error:
        raise ConfigError(f"{path}: cannot read [plugins.config]: {error}") from None
    except TypeError:
        raise ConfigError(f"{path}: the cluster cannot store a date or a time; write it as a string") from None
    return tables


def _check_machines(connection: Connection) -> list[Machine]:
    """Return the machines, and warn of those that a rollout skips. Raises RolloutError if it would skip all."""
    machines = call(connection, Rollouts.query_machines)
    if not any(machine.is_live and machine.report.accepts for machine in machines):
        if not any(machine.is_live for machine in machines):
            raise RolloutError(
                "no machine responds. Rollouts need machines that `windlass up` or `join` of this release started; "
                "run `windlass status` on a control plane"
            )
        raise RolloutError(f"no machine accepts rollouts. On each machine, {OPT_IN}")
    for machine in machines:
        if not machine.is_live:
            output.warn(f"{machine.name} does not respond; it catches up when it is back and runs this release")
        elif not machine.report.accepts:
            output.warn(f"{machine.name} has opted out and keeps its plugins; to opt in, {OPT_IN}")
    return machines


def _read_stored(connection: Connection, file: File) -> list[bytes]:
    return connection.run(partial(transfer.read_stored, file=file))


def _without_source(plugin: Plugin) -> Plugin:
    return replace(plugin, requirement="")


def _show_plugin(plugin: Plugin, groups: Sequence[Sequence[Machine]]) -> None:
    """Print a plugin's files. Each group is shortened alone, so that no later platform is counted as a machine."""
    for build in plugin.builds:
        users = [
            [machine.name for machine in group if is_for(plugin, machine) and build_for(plugin, machine) is build]
            for group in groups
        ]
        if any(users):
            names = ", ".join(shortened(names) for names in users if names)
            output.report(f"{plugin.name} {plugin.version} for {names}:")
            for file in files_of(build):
                origin = f", from {file.url}" if file.url else ""
                output.report(f"  {file.name} ({file.size // 1024 + 1} KiB, sha256 {file.sha256[:12]}{origin})")
    selector = parse_label_selector(plugin.node_selector)
    nodes = [labels for group in groups for machine in group for labels in machine.labels.values()]
    if plugin.node_selector and not any(map(selector.matches, nodes)):
        output.warn(f"no node matches {plugin.node_selector}, so no host agent will load {plugin.name}")


def _installed_plugin(rollout: Rollout, name: str) -> Plugin:
    plugin = removal.find_plugin(rollout.installed, name)
    if plugin is None:
        names = ", ".join(installed.name for installed in rollout.installed) or "none"
        raise PluginError(f"{name} is not one of the cluster's plugins ({names}); for a local one, omit --cluster")
    return plugin


def _check_unused(connection: Connection, plugin: Plugin, *, force: bool) -> None:
    obstacles = connection.run(partial(removal.find_obstacles, plugin=plugin))
    if obstacles and not force:
        raise PluginError(f"{plugin.name} was not uninstalled: {'; '.join(obstacles)}. Pass --force to ignore this")
    for warning in (*obstacles, *effects.find_settings(plugin, call(connection, Rollouts.query_machines))):
        output.warn(warning)


def _warn_about_dropped(connection: Connection, before: Rollout, changed: Sequence[Plugin]) -> None:
    """Name what needs the plugins that a new version of their distribution no longer has."""
    remaining = {plugin.name: plugin.entry_points for plugin in changed}
    for old in before.installed:
        dropped = tuple(name for name in old.entry_points if name not in remaining.get(old.name, old.entry_points))
        if dropped:
            for obstacle in connection.run(partial(removal.find_obstacles, plugin=replace(old, entry_points=dropped))):
                output.warn(f"the new version of {old.name} lacks the plugin {', '.join(dropped)}: {obstacle}")


def _warn_about_finalizers(connection: Connection) -> None:
    try:
        warnings = connection.run(find_unhandled_finalizers)
    except ApiError as error:
        warnings = [f"cannot check for finalizers that no plugin handles: {error}"]
    for warning in warnings:
        output.warn(warning)


def _roll_out(
    connection: Connection, change: Change, machines: Sequence[Machine], before: Rollout, plugins: Sequence[Plugin]
) -> None:
    started = call(connection, lambda rollouts: rollouts.start(change, machines, after=before, plugins=plugins))
    finished = follow(connection, started)
    kept = {plugin.name for plugin in plugins}
    for plugin in before.installed:
        if plugin.name not in kept:
            for warning in effects.find_local_copies(plugin, machines):
                output.warn(warning)
    for machine in finished.machines:
        if machine.message == LEFT:
            output.report(f"{machine.name} was skipped ({LEFT})")
        elif machine.state in SKIPPED:
            output.warn(f"not changed on {describe_progress(machine)}")
