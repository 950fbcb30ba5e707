"""`windlass join`: make this machine a node of a cluster that runs elsewhere."""

import json
import math
import re
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace
from datetime import timedelta
from functools import partial
from pathlib import Path
from typing import Any

import click
from click.core import ParameterSource

from windlass.certificates import write_private
from windlass.cli.local.api import fetch
from windlass.cli.local.api_access import ApiAccess
from windlass.cli.local.cluster import SERVICE_CIDRS, changed_options
from windlass.cli.local.config_changes import note_config_changes
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.options import check_address, with_file_choices
from windlass.cli.local.plugins import load_checked_plugins
from windlass.cli.local.preflight import AUTO, check_node_ip, is_local_address
from windlass.cli.local.processes.location import check_not_live_copy, check_not_moved_live
from windlass.cli.local.recall import recall_plugins
from windlass.cli.local.rollout_default import note_new_machine
from windlass.cli.options import config_option, data_dir_option
from windlass.config import PluginsConfig, load_config
from windlass.errors import ConfigError, PluginError, WindlassError
from windlass.logs import silenced
from windlass.plugin.loading.manager import PluginManager
from windlass.tls import client_context
from windlass_auth.authenticators.bootstrap_tokens import KEYS_PREFIX, NETWORK_PREFIX, PATTERN
from windlass_cluster.api_address.setting import wait_for_address
from windlass_cluster.cluster import Cluster
from windlass_cluster.commands.options import Duration, check_cidrs, node_name_option, runtime_option
from windlass_cluster.commands.secret_files import read_secret_file
from windlass_cluster.commands.starting import describe_readiness, supervised, supervision_options, take_over_option
from windlass_cluster.commands.up import start
from windlass_cluster.doctor.degradations import note_auto_warning, report_degradations
from windlass_cluster.expiry import describe_expiry
from windlass_cluster.growth.demotion import as_worker
from windlass_cluster.growth.preflight import check_api_port
from windlass_cluster.growth.returning import has_lost_its_role, is_registered, return_as_worker
from windlass_cluster.joining import control_plane_keys
from windlass_cluster.joining.bootstrap import (
    FIXES,
    RANGES,
    JoinError,
    Joining,
    NotYetError,
    known_authorities,
    server_url,
)
from windlass_cluster.joining.claiming import note_machine
from windlass_cluster.joining.network_choice import (
    DRIVER,
    HAS_PLUGINS,
    SECTION,
    Sections,
    check_network_host,
    choose_network,
    read_settings,
)
from windlass_cluster.joining.node_address import with_node_address
from windlass_cluster.joining.resuming import WAIT_SECONDS, Resumption, has_lost_address
from windlass_cluster.joining.waiting import keep_trying
from windlass_cluster.lifecycle.members import run_joined
from windlass_cluster.lifecycle.mount_caches import reject_mount_caches
from windlass_cluster.lifecycle.sequence import end_node_processes, sync_ingress
from windlass_cluster.lifecycle.zookeeper import check_member
from windlass_cluster.planning.drivers import Drivers
from windlass_cluster.planning.plugins import check_drivers
from windlass_cluster.processes import ProcessTable
from windlass_cluster.rollouts.starting import caught_up
from windlass_cluster.store.preflight import check_store
from windlass_cluster.version_skew import require_recent
from windlass_cluster.volumes import purge_command
from windlass_cluster.zookeeper.membership import enroll

CHANGEABLE = frozenset({"joined", "node_ip", "config", "plugins_dirs", "max_pods"})
"""The options that may change when a machine joins again."""
FROM_CLUSTER = frozenset({"store", "port", "cluster_cidrs"})
"""The options that a worker gets from the cluster when it is promoted."""
OTHERWISE_RECORDED = frozenset({"cluster_cidrs", "pod_cidr"})
"""`up` and `join` record the default pod range differently."""


@click.command()
@click.argument("server")
@click.option("--token", default="", help="Bootstrap token, as printed by `windlass token create`.")
@click.option(
    "--token-file",
    type=click.Path(path_type=Path),
    metavar="FILE",
    callback=read_secret_file,
    help="File that contains the token. Use it instead of --token, which other users can see in the list of processes.",
)
@click.option(
    "--ca-cert-hash",
    required=True,
    help="Hash from `windlass token create` or `windlass token prepare`, with which the API server is verified.",
)
@node_name_option
@click.option(
    "--node-ip",
    default="",
    callback=check_address,
    help="Address of the Node.  [default: the source address of its connection to SERVER; behind a NAT, a private one]",
)
@runtime_option
@click.option(
    "--cluster-cidr",
    multiple=True,
    callback=check_cidrs,
    help="The cluster's pod CIDR range, if not the default. Repeat for dual stack.",
)
@click.option(
    "--service-cidr",
    multiple=True,
    default=SERVICE_CIDRS,
    callback=check_cidrs,
    help="The cluster's Service CIDR range, if not the default. Repeat for dual stack.",
)
@click.option(
    "--control-plane",
    is_flag=True,
    help="Also run an API server, a manager and, with `--store zookeeper`, a ZooKeeper member.",
)
@click.option(
    "--certificate-key",
    default="",
    envvar="WINDLASS_CERTIFICATE_KEY",
    show_envvar=True,
    help="For --control-plane: the key that `windlass token create --control-plane` printed.",
)
@click.option(
    "--certificate-key-file",
    type=click.Path(path_type=Path),
    metavar="FILE",
    callback=read_secret_file,
    help="File that contains that key. Use it instead of --certificate-key.",
)
@click.option(
    "--wait",
    type=Duration(),
    help="Keep trying for this long, such as 10m, while the network or the control plane is not up.  "
    "[default: not at all, or without a limit with --foreground]",
)
@take_over_option
@data_dir_option
@config_option
@supervision_options
@click.pass_context
def join(context: click.Context, /, data_dir: DataDir, *, foreground: bool, no_restart: bool, **given: Any) -> None:
    """Join this machine as a node to the cluster whose API server is at SERVER.

    The processes run in the background. Stop them with `windlass down` and start them again with `windlass up`. Joining
    again gives a node a new certificate and its current address, and keeps its pods and volumes. That includes a
    control plane that was removed. On a worker, --control-plane promotes it.

    A machine in another network joins only after `windlass up --encrypt` or `--no-encrypt` on a control plane.
    """
    token = _choose_secret(context, "token")
    if not token:
        raise click.UsageError("Missing option '--token' or '--token-file'.")
    certificate_key = _choose_secret(context, "certificate_key")
    joining = Joining(_choose_server(server_url(given["server"]), data_dir), token, given["ca_cert_hash"])
    if given["control_plane"] != bool(certificate_key):
        raise click.UsageError(
            "--control-plane and --certificate-key go together; see `windlass token create --control-plane`"
        )
    check_not_live_copy(data_dir)
    check_not_moved_live(data_dir)
    reject_mount_caches(data_dir)
    with supervised(data_dir, foreground=foreground, no_restart=no_restart) as processes:
        wait_seconds = _choose_wait(given["wait"], foreground=foreground)
        if wait_seconds and not data_dir.cluster_file.exists():
            _check_before_waiting(context, joining)
        keep_trying(partial(_join, context, joining, certificate_key, processes, wait_seconds), wait_seconds)


def _choose_wait(wait: timedelta | None, *, foreground: bool) -> float:
    if wait is not None:
        return wait.total_seconds()
    return math.inf if foreground else 0.0


def _check_before_waiting(context: click.Context, joining: Joining) -> None:
    """Reject what no cluster would accept. Raises WindlassError."""
    if not PATTERN.fullmatch(joining.token):
        raise ConfigError("the token is not of the form abcdef.0123456789abcdef; copy all of it")
    if not re.fullmatch(r"sha256:[0-9a-f]{64}", joining.ca_hash):
        raise ConfigError("--ca-cert-hash must be sha256: and 64 hexadecimal digits; copy all of it")
    options = with_file_choices(context)
    plugins = PluginManager(load_config(options["config_path"], {}).plugins)
    with silenced():
        plugins.load()
    check_drivers(plugins, {"runtime": options["runtime"]})


def _join(
    context: click.Context, joining: Joining, certificate_key: str, processes: ProcessTable, wait_seconds: float
) -> None:
    """Make one attempt, which can be repeated. Raises WindlassError."""
    given = context.params
    data_dir: DataDir = given["data_dir"]
    known = Cluster.load(data_dir)
    joining = _verify_cluster(joining, data_dir, is_new=known is None)
    with suppress(JoinError):  # the requests that need the server report that
        require_recent({joining.server: joining.server_release()})
    if known is not None:
        _recall_node(context, known, data_dir)
    else:
        _inherit_ranges(context, joining)
    options = with_file_choices(context)
    network, sections = _inherit_network(joining, options, known, data_dir)
    drivers = Drivers(_load_plugins(joining, options["config_path"], sections), data_dir)
    inherited = str(data_dir.inherited.absolute()) if sections else ""
    cluster = replace(
        _plan(options, joining, drivers),
        network=network,
        inherited=inherited,
        ingress=known.ingress if known else "",
    )
    check_drivers(drivers.plugins, {"runtime": cluster.runtime, "network": cluster.network})
    check_network_host(cluster, drivers)
    check_node_ip(cluster.node_ip)
    drivers.require(f"runtimes/{cluster.runtime}", cluster)
    may_hide = options["node_ip"] in ("", AUTO) and not given["control_plane"]
    cluster = with_node_address(cluster, known, joining, may_hide=may_hide)
    if known is not None:
        resumption = Resumption(known, data_dir, processes, max(wait_seconds, WAIT_SECONDS), given["take_over"])
        _claim_node(resumption, cluster, joining, as_control_plane=given["control_plane"])
        known = Cluster.load(data_dir) or known
        _prepare_return(joining, known, cluster, data_dir, processes, as_control_plane=given["control_plane"])
    if given["control_plane"]:
        known, cluster = _prepare_control_plane(joining, certificate_key, cluster, data_dir, drivers)
        _keep_inherited(data_dir, sections)
        start(known, cluster, data_dir, processes, drivers, joining.server)
        wait_for_address(cluster, data_dir)
    else:
        _join_as_node(joining, cluster, data_dir, processes, drivers, sections, follows_address=may_hide)
    role = " as a control plane" if given["control_plane"] else ""
    state = describe_readiness(cluster, data_dir)
    click.echo(f"{cluster.node_name} has joined {joining.server}{role} and is {state}, runtime {cluster.runtime}")
    report_degradations(cluster, data_dir)


def _verify_cluster(joining: Joining, data_dir: DataDir, *, is_new: bool) -> Joining:
    """Return the arguments with the hash of the cluster's CA, if that is also the data directory's."""
    if is_new:
        return joining.with_endorsed_ca()
    failure: type[WindlassError] = ConfigError
    try:
        joining = joining.with_endorsed_ca(known_authorities(data_dir))
        if joining.is_trusted_by(data_dir):
            return joining
    except JoinError as error:
        failure = type(error)  # a control plane that is not up yet is waited for
    raise failure(
        f"{data_dir.root} belongs to another cluster, or {joining.server} cannot be verified; "
        f"check the command, choose another --data-dir, or remove it with {purge_command(data_dir)}"
    )


def _inherit_ranges(context: click.Context, joining: Joining) -> None:
    """Default the ranges to those that a prepared cluster publishes. Other clusters print them in the command."""
    info = joining.read_info()
    for param in context.command.params:
        published = info.get(RANGES.get(param.name or "", ""), "").split()
        if param.name and published and context.get_parameter_source(param.name) is ParameterSource.DEFAULT:
            context.params[param.name] = check_cidrs(context, param, tuple(published))


def _claim_node(resumption: Resumption, node: Cluster, joining: Joining, *, as_control_plane: bool) -> None:
    """Make sure that the data directory is not a copy of a machine that still has the Node."""
    known = resumption.known
    if known.joined:
        _check_same_node(
            known, node, resumption.data_dir, CHANGEABLE | FROM_CLUSTER if as_control_plane else CHANGEABLE
        )
    if known.joined or has_lost_address(known):
        resumption.before_join(node, joining.server)


def _choose_secret(context: click.Context, name: str) -> str:
    """Return the value of an option, or the contents of its `-file` variant, which overrides the environment."""
    from_file: str = context.params[f"{name}_file"]
    if from_file and context.get_parameter_source(name) is ParameterSource.COMMANDLINE:
        option = "--" + name.replace("_", "-")
        raise click.UsageError(f"{option} cannot be combined with {option}-file")
    return from_file or str(context.params[name])


def _choose_server(server: str, data_dir: DataDir) -> str:
    """Avoid the shared address on a former control plane, whose rules may still forward it to the machine itself."""
    known = Cluster.load(data_dir)
    access = ApiAccess.load(data_dir)
    if known is None or known.joined or not access.address or server != known.server_at(access.address):
        return server
    context = client_context(ca_file=data_dir.pki / "ca.crt")
    for other in access.servers:
        if other != known.server:
            code, _ = fetch(other, "/readyz", context)
            if code == 200:
                return other
    return server


def _load_plugins(joining: Joining, config_path: Path | None, sections: Sections) -> PluginManager:
    """Load and check this machine's plugins. If the cluster has more, the check is left to their installation."""
    try:
        return load_checked_plugins(config_path, sections)
    except ConfigError, PluginError:
        if not _has_cluster_plugins(joining):
            raise
    plugins = PluginManager(replace(load_config(config_path, sections).plugins, required=()))
    with silenced():
        plugins.load()
    return plugins


def _has_cluster_plugins(joining: Joining) -> bool:
    with suppress(JoinError):  # the error in the configuration comes first
        return bool(joining.read_info().get(HAS_PLUGINS))
    return False


def _recall_node(context: click.Context, known: Cluster, data_dir: DataDir) -> None:
    """Default the options to the node's recorded ones, so that the command from `token create` works unchanged."""
    worker = known if known.joined else as_worker(known, known.server)
    recorded: dict[str, Any] = {
        "node_name": worker.node_name,
        "runtime": worker.runtime,
        "max_pods": worker.max_pods,
        "pod_cidr": worker.pod_cidr,
        "cluster_cidr": worker.cluster_cidrs,
        "service_cidr": worker.service_cidrs,
        "config_path": recall_plugins(data_dir),
    }
    if context.params["control_plane"] and known.joined and known.has_private_address:
        raise ConfigError(f"{known.node_name} is behind a NAT, so it cannot be a control plane")
    if context.params["control_plane"] and is_local_address(known.node_ip):
        recorded["node_ip"] = known.node_ip
    for name, value in recorded.items():
        if context.get_parameter_source(name) is not ParameterSource.COMMANDLINE:
            context.params[name] = value


def _inherit_network(
    joining: Joining, options: dict[str, Any], known: Cluster | None, data_dir: DataDir
) -> tuple[str, Sections]:
    """Return this machine's network driver, and the sections that it inherits. Changes nothing."""
    own = load_config(options["config_path"], {}).plugins
    if known is not None:
        network = options.get("network", known.network)
        with suppress(JoinError):  # a node can join again with an expired token, while its certificate is valid
            return network, _fetch_sections(joining, joining.read_info(), network, own)
        return network, json.loads(data_dir.inherited.read_bytes()) if data_dir.inherited.exists() else {}
    info = joining.read_info()
    plugins = PluginManager(own)
    with silenced():
        plugins.load()  # without `check`: a required key may be among the inherited ones
    network = choose_network(info, options.get("network", ""), plugins)
    try:
        return network, _fetch_sections(joining, info, network, own)
    except JoinError as error:
        if info[SECTION] in own.config:  # this machine has its own settings
            return network, {}
        if isinstance(error, NotYetError):
            raise
        raise JoinError(
            f"cannot get the cluster's network settings: {error}; use a new token from `windlass token create`, or "
            f"pass a --config file with [plugins.config.{info[SECTION]}]"
        ) from error


def _fetch_sections(joining: Joining, info: Mapping[str, str], network: str, own: PluginsConfig) -> Sections:
    if not info.get(SECTION) or network != info.get(DRIVER):
        return {}
    sections = read_settings(joining.read_secret(NETWORK_PREFIX))
    for name, values in sections.items():
        changed = [key for key, value in values.items() if own.config.get(name, {}).get(key, value) != value]
        if changed:
            click.echo(f"warning: [plugins.config.{name}] overrides the cluster's {', '.join(changed)}", err=True)
    return sections


def _keep_inherited(data_dir: DataDir, sections: Sections) -> None:
    if sections:
        write_private(data_dir.inherited, json.dumps(sections).encode())
    else:
        data_dir.inherited.unlink(missing_ok=True)


def _prepare_return(
    joining: Joining,
    known: Cluster,
    node: Cluster,
    data_dir: DataDir,
    processes: ProcessTable,
    *,
    as_control_plane: bool,
) -> None:
    """Bring a machine that the cluster has dropped into a state from which it can join. Its volumes are kept."""
    if has_lost_its_role(joining, known, data_dir):
        _check_same_node(as_worker(known, joining.server), node, data_dir)
        return_as_worker(joining, known, node, data_dir, processes)
    elif not as_control_plane and not known.joined:
        raise ConfigError(
            f"{known.node_name} is a control plane of this cluster; join with the command from `windlass token create "
            "--control-plane`, or make it a worker with `windlass demote`"
        )
    elif as_control_plane and not is_registered(joining, known, data_dir):
        if known.joined:
            _check_same_node(known, node, data_dir, CHANGEABLE | FROM_CLUSTER)
            joining.become_node(node, data_dir)
        end_node_processes(processes)


def _check_same_node(
    known: Cluster | None, cluster: Cluster, data_dir: DataDir, changeable: frozenset[str] = CHANGEABLE
) -> None:
    """Raise ConfigError if the node or the options differ from those that the data directory has."""
    if known is None:
        return
    changed = changed_options(known, cluster) - changeable
    if changed:
        raise ConfigError(
            f"{data_dir.root} belongs to another cluster or node: it has another {', '.join(sorted(changed))}; "
            f"pass the options of its first join, or remove it with {purge_command(data_dir)}"
        )


def _join_as_node(  # noqa: PLR0913 - the results of planning
    joining: Joining,
    cluster: Cluster,
    data_dir: DataDir,
    processes: ProcessTable,
    drivers: Drivers,
    sections: Sections,
    *,
    follows_address: bool,
) -> None:
    known = Cluster.load(data_dir)
    _check_same_node(known, cluster, data_dir)
    data_dir.prepare()
    try:
        joining.become_node(cluster, data_dir)
    except JoinError as error:
        # The token may have expired. An unchanged node can continue while its certificate is valid.
        if known != cluster or describe_expiry(cluster, data_dir).expired:
            raise
        click.echo(f"warning: keeping the current certificate: {error}", err=True)
    else:
        end_node_processes(processes)
    _keep_inherited(data_dir, sections)
    note_new_machine(data_dir)
    cluster.save(data_dir)
    note_machine(cluster, data_dir, follows_address=follows_address)
    note_config_changes(known, cluster, data_dir)
    note_auto_warning(cluster, data_dir, drivers)
    with caught_up(cluster, data_dir, processes, joining.server):
        run_joined(cluster, data_dir, processes, drivers)
    sync_ingress(cluster, cluster.ingress, data_dir, processes)


def _prepare_control_plane(
    joining: Joining, key: str, node: Cluster, data_dir: DataDir, drivers: Drivers
) -> tuple[Cluster | None, Cluster]:
    """Fetch the cluster's keys, and return this machine's old and new options.

    Afterwards the machine is like the one that ran `windlass up`.
    """
    known = Cluster.load(data_dir)
    secret = joining.read_secret(KEYS_PREFIX, FIXES)
    shared, files = control_plane_keys.unseal(secret, key)
    cluster = replace(node, **shared, joined="")
    is_promotion = known is not None and bool(known.joined)
    _check_same_node(known, cluster, data_dir, CHANGEABLE | (FROM_CLUSTER if is_promotion else OTHERWISE_RECORDED))
    if is_promotion:  # a worker that cannot become a control plane must stay a worker
        check_api_port(cluster)
        check_store(data_dir, cluster, drivers)
    elif cluster.has_member:
        check_member(cluster, data_dir)
    data_dir.prepare()
    control_plane_keys.install(data_dir, files)
    if known is None:
        joining.become_node(cluster, data_dir)  # reserves the name and the address
    if cluster.has_member:
        enroll(cluster, data_dir)
    return known, cluster


def _plan(options: dict[str, Any], joining: Joining, drivers: Drivers) -> Cluster:
    config_path = options["config_path"]
    optional = {"max_pods": options["max_pods"]} if "max_pods" in options else {}
    return Cluster(
        store="",
        port=0,
        # The cluster's network is not known yet. The runtime's check rejects one that it cannot serve.
        runtime=drivers.choose_runtime(options["runtime"], has_pod_network=False),
        node_name=options["node_name"],
        node_ip=joining.own_address() if options["node_ip"] in ("", AUTO) else options["node_ip"],
        pod_cidr=options.get("pod_cidr", ""),
        **optional,
        config=str(config_path.resolve()) if config_path else "",
        cluster_cidrs=options["cluster_cidr"],
        service_cidrs=options["service_cidr"],
        joined=joining.server,
        auto_runtime=options["runtime"] == AUTO,
    )
