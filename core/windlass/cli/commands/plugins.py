"""`windlass plugins`: list, check, trace, create, install and uninstall plugins."""

import json
import shlex
import sys
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

import click
from packaging.utils import canonicalize_name

from windlass.cli import cluster_plugins, installing, running_plugins
from windlass.cli.alignment import align_rows
from windlass.cli.driver_lacks import find_lacks
from windlass.cli.install_review import Review
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import warn
from windlass.cli.local.recall import plugins_dirs_now, recall_plugins, recorded_options
from windlass.cli.machine_checks import (
    find_hidden_copies,
    find_library_problems,
    find_unreadable_directories,
    selected_drivers,
)
from windlass.cli.machine_plugins import MachinePlugins, describe_unread
from windlass.cli.options import DIRECTORY, FILE, config_option, data_dir_option
from windlass.cli.process_commands import process_commands
from windlass.cli.scaffold import LICENSES, SUMMARIES, WORKFLOW, Scaffold, git_user_name, missing_extension_hint
from windlass.cli.uninstalling import distribution_of, find_dependents, find_leftovers, find_obstacles
from windlass.config import load_config
from windlass.config.interpreter import OWN_PYTHON
from windlass.config.option_files import read_options
from windlass.errors import ConfigError, PluginError
from windlass.gc_tuning import seldom_collecting
from windlass.logs import silenced
from windlass.plugin import hookspecs
from windlass.plugin.isolation.startup import HungError, call_with_deadline
from windlass.plugin.loading.dependencies import NOT_LISTED
from windlass.plugin.loading.in_use import read_in_use
from windlass.plugin.loading.manager import PluginManager
from windlass.plugin.loading.records import PluginState
from windlass.plugin.loading.trials import find_driver_mistakes, find_route_mistakes, with_option_checks
from windlass.store.interface import Store
from windlass.version import OWN_DISTRIBUTION, is_core_alone, needs_full_install
from windlass.wording import shortened

kubeconfig_option = click.option(
    "--kubeconfig", type=FILE, help="Kubeconfig of the cluster.  [default: $KUBECONFIG, then the local cluster]"
)


@click.group()
@click.pass_context
def plugins(context: click.Context) -> None:
    """List, check, create, install and uninstall plugins."""
    context.with_resource(silenced())  # plugin errors are part of the output, so they are not logged as well
    context.with_resource(seldom_collecting())  # these commands mostly import


def _loaded(config_path: Path | None) -> PluginManager:
    """Load plugins for inspection, continuing after contract errors."""
    manager = PluginManager(replace(load_config(config_path).plugins, on_contract_error="skip"))
    manager.load()
    return manager


def _show(rows: Sequence[Sequence[str]]) -> None:
    """Print columns; the last one is not padded."""
    for line in align_rows(rows, gap=2):
        click.echo(line)


@plugins.command("list")
@data_dir_option
@config_option
@kubeconfig_option
@click.option(
    "-o",
    "--output",
    type=click.Choice(["table", "wide", "json"]),
    default="table",
    help="Output format. `wide` lists every registration.",
)
def list_plugins(data_dir: DataDir, config_path: Path | None, kubeconfig: Path | None, output: str) -> None:
    """List the plugins installed here, then what each process of the cluster runs. Warns about differences."""
    inventory = _loaded(recall_plugins(data_dir, config_path)).inventory()
    in_use = _in_use(data_dir)
    reports = running_plugins.read_reports(data_dir, kubeconfig)
    lines, warnings = cluster_plugins.add_to_inventory(inventory, data_dir, kubeconfig)
    if output == "json":
        for plugin in inventory:
            plugin["status"]["inUse"] = in_use.get(plugin["metadata"]["name"], {})
            plugin["status"]["running"] = {
                report["metadata"]["name"]: entry | report.get("status", {})
                for report in reports
                for entry in report["spec"].get("plugins") or ()
                if entry["name"] == plugin["metadata"]["name"]
            }
        click.echo(json.dumps(inventory, indent=2))
        return
    _show_inventory(inventory, wide=output == "wide")
    if in_use:
        used = [(driver, name, ", ".join(nodes)) for name, its in in_use.items() for driver, nodes in its.items()]
        click.echo()
        _show([("IN USE", "PLUGIN", "NODES"), *used])
    if reports:
        click.echo()
        _show([("PROCESS", "INSTANCES", "RUNS"), *running_plugins.rows(reports, wide=output == "wide")])
    if lines:
        click.echo("\n".join(["", *lines]))
    running_plugins.warn_about_findings(reports)
    for warning in warnings:
        warn(warning)
    for plugin in inventory:
        for warning in plugin["status"]["warnings"]:
            warn(f"{plugin['metadata']['name']}: {warning}")


def _show_inventory(inventory: Sequence[dict[str, Any]], *, wide: bool) -> None:
    """Print the plugins. Third parties come last, where they do not scroll away."""
    rows = [("NAME", "DISTRIBUTION", "VERSION", "STATE", "PROVIDES OR REASON")]
    unlisted = 0
    for plugin in sorted(inventory, key=lambda plugin: plugin["spec"]["distribution"] != OWN_DISTRIBUTION):
        spec = plugin["spec"]
        status = plugin["status"]
        if status["reason"] == NOT_LISTED and not wide:
            unlisted += 1
            continue
        limit = 3 if spec["distribution"] == OWN_DISTRIBUTION else 4
        summary = _summary(status, None if wide else limit)
        rows.append((plugin["metadata"]["name"], spec["distribution"], spec["version"], status["state"], summary))
    _show(rows)
    if unlisted:
        click.echo(f"{unlisted} more plugins are {NOT_LISTED}; `-o wide` shows them")


def _in_use(data_dir: DataDir) -> dict[str, dict[str, list[str]]]:
    """Return, by plugin and driver, the nodes of this machine that use it. `windlass down` deletes these records."""
    found: dict[str, dict[str, list[str]]] = {}
    try:
        for agent in sorted(data_dir.agent("").iterdir()):
            for driver, plugin in read_in_use(agent).items():
                found.setdefault(plugin, {}).setdefault(driver, []).append(agent.name)
    except FileNotFoundError:
        return {}
    except OSError as error:
        warn(f"cannot read which drivers are in use: {error}")
    return found


def _summary(status: dict[str, Any], limit: int | None) -> str:
    if status["reason"]:
        return str(status["reason"]).splitlines()[0]
    names = [*_disabled(status), *status["drivers"]]
    shown = names[:limit]
    more = f" and {len(names) - len(shown)} more" if shown != names else ""
    return ", ".join(shown) + more + (" (isolated)" if status["isolated"] else "")


def _disabled(status: dict[str, Any]) -> list[str]:
    return [f"{name} ({reason})" for name, reason in status["disabled"].items()]


@plugins.command("info")
@data_dir_option
@config_option
@kubeconfig_option
@click.argument("name")
def info(data_dir: DataDir, config_path: Path | None, kubeconfig: Path | None, name: str) -> None:
    """Show the details of one plugin, its recent failures in the cluster, and the traceback if it cannot be loaded."""
    inventory = _loaded(recall_plugins(data_dir, config_path)).inventory()
    cluster_plugins.add_to_inventory(inventory, data_dir, kubeconfig)
    found = next((p for p in inventory if p["metadata"]["name"] == name), None)
    if found is None:
        raise PluginError(f"no plugin named {name!r}; `windlass plugins list` shows them all")
    spec = found["spec"]
    status = found["status"]
    for key, value in (
        ("Name", name),
        ("State", status["state"]),
        ("Reason", status["reason"] or "-"),
        ("Module", spec["module"]),
        ("Distribution", f"{spec['distribution']} {spec['version']}"),
        ("Hook-spec versions", ", ".join(map(str, spec["hookspecVersions"]))),
        ("Hooks", ", ".join(status["hooks"]) or "-"),
        ("Drivers", ", ".join(status["drivers"]) or "-"),
        ("Disabled", ", ".join(_disabled(status)) or "-"),
        ("Own process", "yes" if status["isolated"] else "no"),
        ("Warnings", "; ".join(status["warnings"]) or "-"),
        ("On the cluster", status.get("cluster", {}).get("summary", "-")),
    ):
        click.echo(f"{key + ':':<20}{value}")
    reports = running_plugins.read_reports(data_dir, kubeconfig)
    failed = running_plugins.failed_in(reports, name)
    if failed:
        click.echo(f"{'Failed in:':<20}{shortened(failed)}")
    failures = list(running_plugins.failure_rows(reports, name))
    if failures:
        click.echo()
        _show([("PROCESS", "SINCE", "FAILURE"), *failures])
    if status["traceback"]:
        click.echo(f"\n{status['traceback']}")


def _recall_unless_chosen(data_dir: DataDir, config_path: Path | None) -> Path | None:
    """Use the local cluster's plugins, unless the user has chosen directories, which its configuration may not fit."""
    return config_path if plugins_dirs_now() else recall_plugins(data_dir, config_path)


@plugins.command("check")
@data_dir_option
@config_option
def check(data_dir: DataDir, config_path: Path | None) -> None:
    """Load all plugins, call every hook and validate the configuration. Exits with 1 on any error.

    Third-party drivers, controllers and scheduler plugins are built and checked against their Protocols.
    None is started.

    Also checks that the installed libraries suit Windlass and every plugin, and that third-party runtimes have their
    programs.

    Without --plugins-dir, the local cluster's plugin directories and configuration file are checked too.
    """
    warned: set[str] = set()
    limitation = _describe_defaults(data_dir) if config_path is None else ""
    options = {} if plugins_dirs_now() else recorded_options(data_dir)
    if config_path is None and options.get("config"):
        _check_with(None, warned, options)  # the cluster's file may leave out plugins that are installed
    manager = _check_with(_recall_unless_chosen(data_dir, config_path), warned, options)
    if limitation:
        click.echo(limitation, err=True)
    click.echo(f"{len(manager.records)} plugins, nothing wrong")


def _describe_defaults(data_dir: DataDir) -> str:
    """Return a line about why no cluster's configuration is checked, or ''."""
    defaults = "only the default configuration was checked"
    if plugins_dirs_now():
        return f"note: {defaults}, because a plugins directory is given; pass --config for another"
    if unread := describe_unread(data_dir):
        return f"warning: {defaults}: {unread}"
    if recorded_options(data_dir):
        return ""
    advice = "pass --config or --data-dir, or run this command as the cluster's user"
    return f"note: {defaults}, because {data_dir.root} has no cluster; {advice}"


def _check_with(config_path: Path | None, warned: set[str], options: Mapping[str, Any]) -> PluginManager:
    """Return a configuration's plugins, or raise PluginError.

    `warned` collects the warnings, to print each once. `options` are those of the local cluster.
    """
    manager = _loaded(config_path)
    problems = [*find_library_problems(manager), *find_problems(manager)]
    warnings = [*find_unreadable_directories(manager.config.directories), *find_hidden_copies(manager.config)]
    selected = selected_drivers(manager.config, options)
    for lack in find_lacks(manager):
        is_error = lack.is_fatal and lack.driver in selected
        (problems if is_error else warnings).append(lack.description)
    for command in process_commands(manager).values():
        read_options(command, config_path)
    warnings += [f"{record.title}: {warning}" for record in manager.records.values() for warning in record.warnings]
    for warning in warnings:
        if warning not in warned:
            warn(warning)
            warned.add(warning)
    for problem in problems:
        click.echo(problem, err=True)
    if problems:
        raise PluginError(
            f"found {len(problems)} error{'s' * (len(problems) > 1)} in the plugins or their configuration"
        )
    return manager


def find_problems(manager: PluginManager) -> list[str]:
    """Call every hook of the loaded plugins, build what they register, and return the errors."""
    problems = manager.problems() or [*_scheduler_problems(manager), *_runtime_problems(manager)]
    return [*problems, *manager.mistakes(), *find_driver_mistakes(manager, Store), *find_route_mistakes(manager)]


def _runtime_problems(manager: PluginManager) -> list[str]:
    """Return an error for each extra runtime that no plugin registers. The agent's schema cannot see other plugins."""
    listed = manager.config.config.get("windlass-hostagent", {}).get("extra_runtimes")
    if not isinstance(listed, list):
        return []
    installed = sorted(manager.drivers(hookspecs.register_runtimes))
    return [
        f"extra_runtimes: no runtime named {name!r}; installed: {', '.join(installed)}"
        for name in listed
        if name not in installed
    ]


def _scheduler_problems(manager: PluginManager) -> list[str]:
    """Build every scheduler profile as a manager would, and return the mistakes in their options."""
    mistakes: list[str] = []
    config = {"scheduler_plugins": with_option_checks(manager), "report": mistakes.append}
    try:
        build = partial(manager.build_all, hookspecs.register_schedulers, config)
        call_with_deadline(build, manager.config.deadline_seconds)
    except (ConfigError, PluginError, HungError) as error:
        return [f"the scheduler would not start: {error}"]
    return mistakes


@plugins.command("trace")
@data_dir_option
@config_option
def trace(data_dir: DataDir, config_path: Path | None) -> None:
    """Show each hook call with its plugin, duration and result.

    A running process logs the same calls with --log-level debug.
    """
    manager = _loaded(_recall_unless_chosen(data_dir, config_path))
    manager.inventory()
    rows = [(call.hook, call.plugin, f"{call.seconds * 1000:.1f} ms", call.outcome) for call in manager.calls]
    _show([("HOOK", "PLUGIN", "TOOK", "RETURNED"), *rows])
    for record in manager.records.values():
        if record.state is PluginState.FAILED:
            warn(record.describe())


@plugins.command("new")
@click.option("--type", "kind", type=click.Choice(list(SUMMARIES)), required=True, help="Type of plugin to create.")
@click.option("--directory", type=DIRECTORY, default=Path(), help="Parent directory of the new project.")
@click.option("--author", metavar="NAME", help="Author and copyright holder. Defaults to Git's user.name.")
@click.option(
    "--license",
    "license_name",
    type=click.Choice(LICENSES),
    default=LICENSES[0],
    show_default=True,
    help="License of the project.",
)
@click.option(
    "--windlass-repository",
    "repository",
    metavar="URL",
    default="",
    help="Git repository from which the project's workflow installs Windlass.",
)
@click.argument("name")
def new(kind: str, directory: Path, author: str | None, license_name: str, repository: str, name: str) -> None:
    """Create a plugin project with passing tests.

    It has a README, a license, and a GitHub workflow that runs the tests and publishes each release.
    """
    if author is None:
        author = git_user_name(directory)
    for path in Scaffold(kind, name, author, license_name, repository).write(directory):
        click.echo(path)
    if not repository:
        click.echo(f"note: before you push, set WINDLASS_REPOSITORY in {directory / name / WORKFLOW}", err=True)
    if hint := missing_extension_hint(kind):
        warn(hint)
    if is_core_alone() and kind != "store":
        warn(needs_full_install(f"a project of type {kind}"))
    project = shlex.quote(str(directory / name))
    # Most installations put only `windlass` on the PATH, so a plain `pytest` is missing or cannot import Windlass.
    python = shlex.quote(OWN_PYTHON)
    click.echo(f"\ncd {project} && windlass plugins install --editable '.[test]' && {python} -m pytest")


@plugins.command("install", cls=cluster_plugins.Command, context_settings={"ignore_unknown_options": True})
@cluster_plugins.option
@click.argument("requirements", nargs=-1, required=True, type=click.UNPROCESSED)
def install(requirements: Sequence[str]) -> None:
    """Install plugin packages into Windlass's environment and check them. Accepts pip's options.

    Installs nothing if that would break a requirement of Windlass or of another plugin. Uses uv if the environment has
    no pip, as after `uv tool install`.

    A plugin is code that runs with Windlass's privileges. Install only code that you trust with the whole cluster.
    """
    cluster_plugins.check_local("install", requirements)
    click.echo(f"Installing into {sys.prefix}")
    review = Review(MachinePlugins.of_local_cluster())
    installing.install(requirements)
    if "--dry-run" in requirements:
        click.echo("Dry run: nothing was changed")
        return
    has_changed = review.report_changes()
    try:
        review.check()
    except SystemExit:
        click.echo(
            "The packages stay installed. To remove one, run `windlass plugins uninstall NAME` now, "
            "with --force if it does not load",
            err=True,
        )
        raise
    if not has_changed:
        options = "--upgrade or " if installing.UPGRADING.isdisjoint(requirements) else ""
        click.echo(
            f"Nothing has changed there; to replace an installed version, pass {options}--force-reinstall. "
            "A running cluster loads what is installed after `windlass restart`"
        )
        return
    if Path(sys.prefix, "uv-receipt.toml").exists():
        click.echo(
            "`uv tool upgrade` and `uv tool install` remove them, unless the tool is installed with `--with PLUGIN`"
        )
    click.echo("A running cluster loads them after `windlass restart`")


@plugins.command("uninstall", cls=cluster_plugins.Command)
@cluster_plugins.option
@data_dir_option
@config_option
@click.option(
    "--kubeconfig",
    type=FILE,
    help="Kubeconfig of the cluster to check.  [default: $KUBECONFIG, then the local cluster, then ~/.kube/config]",
)
@click.option("--force", is_flag=True, help="Uninstall even if the cluster may still need the plugin.")
@click.argument("name")
def uninstall(data_dir: DataDir, config_path: Path | None, kubeconfig: Path | None, name: str, *, force: bool) -> None:
    """Uninstall the package of a plugin, with all of its plugins.

    NAME is the name of the plugin or of its package.

    Fails while objects of the plugins' kinds exist, other objects have their finalizers or need them, a node on this
    machine uses one of their drivers, or another plugin or the configuration refers to them. Remaining objects return
    after a reinstall, unless their namespace is deleted. The package's libraries stay installed.
    """
    cluster_plugins.check_local("uninstall", [name], data_dir)
    config_path = recall_plugins(data_dir, config_path)
    manager = _loaded(config_path)
    if unread := describe_unread(data_dir):
        warn(f"the cluster's configuration is not considered: {unread}")
    machine = MachinePlugins.of_config(manager.config)
    distribution = distribution_of(manager, name)
    names = [record.name for record in manager.records.values() if record.distribution == distribution]
    obstacles = find_obstacles(manager, load_config(config_path), names, data_dir, kubeconfig)
    obstacles += find_dependents(manager, machine, distribution, names)
    in_use = [
        f"{', '.join(nodes)} uses {driver}"
        for plugin, drivers in _in_use(data_dir).items()
        for driver, nodes in drivers.items()
        if plugin in names
    ]
    obstacles += in_use
    if obstacles and not force:
        raise PluginError(f"{distribution} was not uninstalled: {'; '.join(obstacles)}. Pass --force to ignore this")
    has_cluster_copy = canonicalize_name(distribution) in machine.from_cluster()
    leftovers = [] if has_cluster_copy else find_leftovers(manager, names, data_dir)
    for warning in (*obstacles, *leftovers):
        warn(warning)
    installing.uninstall(distribution)
    if has_cluster_copy:
        click.echo(f"{distribution} is uninstalled. The copy that was installed with --cluster stays, and is loaded")
        return
    click.echo(f"{distribution} is uninstalled. A running cluster unloads it after `windlass restart`")
    if in_use:
        click.echo(
            "But a node that still uses its driver can neither restart nor clean up until you reinstall it", err=True
        )
