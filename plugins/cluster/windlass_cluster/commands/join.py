"""`windlass join`: make this machine a node of a cluster that runs elsewhere."""

import base64
import json
import socket
import ssl
import urllib.error
import urllib.request
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Any
from urllib.parse import quote, urlsplit

import click
import yaml

from windlass.auth.authn.bootstrap_tokens import KEYS_PREFIX, NAMESPACE, NETWORK_PREFIX
from windlass.auth.kubeconfig import write_kubeconfig
from windlass.auth.pki import certificate_key_hash, signing_request
from windlass.certificates import write_private
from windlass.cli.local.datadir import DataDir
from windlass.cli.options import config_option, data_dir_option
from windlass.config import PluginsConfig, load_config
from windlass.errors import ConfigError, WindlassError
from windlass.logs import silenced
from windlass.plugin.loading.manager import PluginManager
from windlass_cluster.api import open_url
from windlass_cluster.cluster import SERVICE_CIDRS, Cluster
from windlass_cluster.commands.options import check_address, check_node_name
from windlass_cluster.commands.starting import (
    supervised,
    supervision_options,
    with_file_choices,
)
from windlass_cluster.commands.token import INFO_NAME, INFO_NAMESPACE
from windlass_cluster.commands.up import changed_options, start
from windlass_cluster.doctor.degradations import report_degradations
from windlass_cluster.expiry import describe_expiry
from windlass_cluster.joining import control_plane_keys
from windlass_cluster.joining.network_choice import (
    DRIVER,
    SECTION,
    Sections,
    check_network_host,
    choose_network,
    read_settings,
)
from windlass_cluster.lifecycle.members import GRACE_SECONDS, run_joined
from windlass_cluster.lifecycle.sequence import sync_ingress
from windlass_cluster.planning.plugins import check_drivers, load_checked_plugins
from windlass_cluster.planning.preflight import (
    AUTO,
    check_docker,
    choose_runtime,
    default_node_name,
)
from windlass_cluster.planning.ranges import check_node_ip
from windlass_cluster.processes import ProcessTable

TIMEOUT_SECONDS = 15.0
INFO_PATH = f"/api/v1/namespaces/{INFO_NAMESPACE}/configmaps/{INFO_NAME}"
FIXES = {
    404: "; create the token with --control-plane",
    409: "; choose another name with --node-name, or delete that Node",
}
CHANGEABLE = frozenset({"joined", "node_ip", "config", "plugins_dirs", "max_pods"})
"""The options that may change when a machine joins again."""
JOIN_PATH = "/apis/windlass.dev/v1/nodejoins"


class JoinError(WindlassError):
    """The cluster rejected this machine, or is not the expected cluster."""


@dataclass(frozen=True, slots=True)
class Joining:
    """The arguments that `windlass token create` printed."""

    server: str
    token: str
    ca_hash: str

    def secret_path(self, prefix: str) -> str:
        """Return the path of a Secret that belongs to the token."""
        return f"/api/v1/namespaces/{NAMESPACE}/secrets/{prefix}{quote(self.token.partition('.')[0], safe='')}"


@click.command()
@click.argument("server")
@click.option("--token", required=True, help="Bootstrap token, as printed by `windlass token create`.")
@click.option(
    "--ca-cert-hash",
    required=True,
    help="Hash of the cluster CA's public key, as printed by `windlass token create`. Used to verify the API server.",
)
@click.option(
    "--node-name", default=default_node_name, callback=check_node_name, help="Name of the Node.  [default: host name]"
)
@click.option(
    "--node-ip",
    default="",
    callback=check_address,
    help="Address of the Node.  [default: the source address of its connection to SERVER]",
)
@click.option(
    "--runtime",
    default="auto",
    show_default=True,
    help="auto, or the name of an installed runtime: docker, process, ...",
)
@click.option(
    "--cluster-cidr", multiple=True, help="The cluster's pod CIDR range, if not the default. Repeat for dual stack."
)
@click.option(
    "--service-cidr",
    multiple=True,
    default=SERVICE_CIDRS,
    help="The cluster's Service CIDR range, if not the default. Repeat for dual stack.",
)
@click.option("--control-plane", is_flag=True, help="Also run an API server and a manager, over the cluster's store.")
@click.option(
    "--certificate-key",
    default="",
    envvar="WINDLASS_CERTIFICATE_KEY",
    show_envvar=True,
    help="For --control-plane: the key that `windlass token create --control-plane` printed.",
)
@data_dir_option
@config_option
@supervision_options
@click.pass_context
def join(context: click.Context, /, data_dir: DataDir, *, foreground: bool, no_restart: bool, **given: Any) -> None:
    """Join this machine as a node to the cluster whose API server is at SERVER.

    The processes run in the background. Stop them with `windlass down` and start them again with `windlass up`. Joining
    again gives a node a new certificate and its current address, and keeps its pods and volumes.
    """
    joining = Joining(_checked(given["server"]), given["token"], given["ca_cert_hash"])
    if given["control_plane"] != bool(given["certificate_key"]):
        raise click.UsageError(
            "--control-plane and --certificate-key go together; see `windlass token create --control-plane`"
        )
    with supervised(data_dir, foreground=foreground, no_restart=no_restart) as processes:
        known = Cluster.load(data_dir)
        if known is not None and not _has_authority(data_dir, joining):
            raise ConfigError(
                f"{data_dir.root} belongs to another cluster or node; remove it with `windlass down --purge`"
            )
        options = with_file_choices(context)
        network, sections = _take_network(joining, options, known, data_dir)
        plugins = load_checked_plugins(given["config_path"], sections)
        inherited = str(data_dir.inherited.absolute()) if sections else ""
        cluster = replace(
            _plan(options, joining), network=network, inherited=inherited, ingress=known.ingress if known else ""
        )
        check_drivers(plugins, {"runtime": cluster.runtime, "network": cluster.network})
        check_network_host(cluster, plugins)
        check_node_ip(cluster.node_ip)
        if cluster.runtime == "docker":
            check_docker()
        if given["control_plane"]:
            cluster = _join_control_plane(
                joining, given["certificate_key"], cluster, data_dir, processes, sections=sections
            )
        else:
            _join_as_node(joining, cluster, data_dir, processes, sections)
        role = " as a control plane" * given["control_plane"]
        click.echo(f"{cluster.node_name} has joined {joining.server}{role} and is Ready, runtime {cluster.runtime}")
        report_degradations(cluster, data_dir)


def _take_network(
    joining: Joining, options: dict[str, Any], known: Cluster | None, data_dir: DataDir
) -> tuple[str, Sections]:
    """Return this machine's network driver, and the sections that it inherits. Changes nothing."""
    own = load_config(options["config_path"], {}).plugins
    if known is not None:
        network = options.get("network", known.network)
        with suppress(JoinError):  # a node can join again with an expired token, while its certificate is valid
            return network, _fetch_sections(joining, _cluster_info(joining), network, own)
        return network, json.loads(data_dir.inherited.read_bytes()) if data_dir.inherited.exists() else {}
    info, plugins = _cluster_info(joining), PluginManager(own)
    with silenced():
        plugins.load()  # without `check`: a required key may be among the inherited ones
    network = choose_network(info, options.get("network", ""), plugins)
    try:
        return network, _fetch_sections(joining, info, network, own)
    except JoinError as error:
        if info[SECTION] in own.config:
            return network, {}
        raise JoinError(
            f"cannot get the cluster's network settings: {error}; use a new token from `windlass token create`, or pass "
            f"a --config file with [plugins.config.{info[SECTION]}]"
        ) from error


def _cluster_info(joining: Joining) -> dict[str, str]:
    return dict(_request(joining, INFO_PATH, _verified(joining))["data"])


def _verified(joining: Joining) -> ssl.SSLContext:
    return ssl.create_default_context(cadata=_authority(joining).decode("ascii"))


def _fetch_sections(joining: Joining, info: Mapping[str, str], network: str, own: PluginsConfig) -> Sections:
    if not info.get(SECTION) or network != info.get(DRIVER):
        return {}
    sections = read_settings(
        _request(joining, joining.secret_path(NETWORK_PREFIX), _verified(joining), with_token=True)
    )
    for name, values in sections.items():
        if changed := [key for key, value in values.items() if own.config.get(name, {}).get(key, value) != value]:
            click.echo(f"warning: [plugins.config.{name}] overrides the cluster's {', '.join(changed)}", err=True)
    return sections


def _keep_inherited(data_dir: DataDir, sections: Sections) -> None:
    if sections:
        write_private(data_dir.inherited, json.dumps(sections).encode())
    else:
        data_dir.inherited.unlink(missing_ok=True)


def _has_authority(data_dir: DataDir, joining: Joining) -> bool:
    """Return whether the data directory trusts the CA of the cluster to join."""
    with suppress(OSError, ValueError):
        return certificate_key_hash((data_dir.pki / "ca.crt").read_bytes()) == joining.ca_hash
    return False


def _check_same_node(cluster: Cluster, data_dir: DataDir) -> Cluster | None:
    """Return the cluster recorded in the data directory. Raises ConfigError if its node or its options differ."""
    known = Cluster.load(data_dir)
    if known is not None and (changed := changed_options(known, cluster) - CHANGEABLE):
        raise ConfigError(
            f"{data_dir.root} belongs to another cluster or node: it has another {', '.join(sorted(changed))}; pass the "
            "options of its first join, or remove it with `windlass down --purge`"
        )
    return known


def _join_as_node(
    joining: Joining, cluster: Cluster, data_dir: DataDir, processes: ProcessTable, sections: Sections
) -> None:
    known = _check_same_node(cluster, data_dir)
    data_dir.prepare()
    try:
        _become_node(joining, cluster, data_dir)
    except JoinError as error:
        if known != cluster or describe_expiry(cluster, data_dir).expired:
            raise
        click.echo(f"warning: keeping the current certificate: {error}", err=True)
    else:
        for name in ("hostagent", "ingress"):  # their connections have the previous certificate
            processes.end(name, GRACE_SECONDS)
    _keep_inherited(data_dir, sections)
    cluster.save(data_dir)
    run_joined(cluster, data_dir, processes)
    sync_ingress(cluster, cluster.ingress, data_dir, processes)


def _join_control_plane(
    joining: Joining, key: str, node: Cluster, data_dir: DataDir, processes: ProcessTable, *, sections: Sections
) -> Cluster:
    """Fetch the keys and start a control plane. From then on the machine is like the one that ran `windlass up`."""
    known = Cluster.load(data_dir)
    if known is not None and known.joined:
        raise ConfigError(f"{data_dir.root} is a node without a control plane; remove it from the cluster first")
    secret = _request(joining, joining.secret_path(KEYS_PREFIX), _verified(joining), with_token=True, fixes=FIXES)
    shared, files = control_plane_keys.unseal(secret, key)
    cluster = replace(node, **shared, joined="")
    _check_same_node(cluster, data_dir)
    data_dir.prepare()
    control_plane_keys.install(data_dir, files)
    if known is None:
        _become_node(joining, cluster, data_dir)  # reserves the name and the address
    _keep_inherited(data_dir, sections)
    start(known, cluster, data_dir, processes)
    return cluster


def _plan(options: dict[str, Any], joining: Joining) -> Cluster:
    config_path = options["config_path"]
    return Cluster(
        store="",
        port=0,
        runtime=choose_runtime(options["runtime"]),
        node_name=options["node_name"],
        node_ip=_own_address(joining.server) if options["node_ip"] in ("", AUTO) else options["node_ip"],
        pod_cidr=options.get("pod_cidr", ""),
        **{name: options[name] for name in ("max_pods",) if name in options},
        config=str(config_path.resolve()) if config_path else "",
        cluster_cidrs=options["cluster_cidr"],
        service_cidrs=options["service_cidr"],
        joined=joining.server,
        auto_runtime=options["runtime"] == AUTO,
    )


def _checked(server: str) -> str:
    with suppress(ValueError):  # raised for an invalid port
        parts = urlsplit(server if "://" in server else f"https://{server}")
        if parts.scheme == "https" and parts.hostname and not parts.path.strip("/"):
            return f"https://{parts.netloc if parts.port else f'{parts.netloc}:6443'}"
    raise ConfigError(f"{server}: expected the API server's address, such as https://192.0.2.1:6443")


def _own_address(server: str) -> str:
    """Return the address from which this machine reaches the API server. Raises JoinError."""
    parts = urlsplit(server)
    try:
        with socket.create_connection((parts.hostname, parts.port), TIMEOUT_SECONDS) as connection:
            return str(connection.getsockname()[0])
    except OSError as error:
        raise JoinError(f"cannot connect to {server}: {error.strerror or error}") from error


def _become_node(joining: Joining, cluster: Cluster, data_dir: DataDir) -> None:
    """Fetch the cluster's CA and this node's certificate. A failed attempt leaves only the key. Raises JoinError."""
    authority = _authority(joining)
    user = f"node-{cluster.node_name}"
    request = base64.b64encode(signing_request(data_dir.pki, user)).decode()
    body = {
        "apiVersion": "windlass.dev/v1",
        "kind": "NodeJoin",
        "metadata": {"name": cluster.node_name},
        "spec": {"request": request, "addresses": [cluster.node_ip]},
    }
    context = ssl.create_default_context(cadata=authority.decode("ascii"))
    answer = _request(joining, JOIN_PATH, context, body, with_token=True, fixes=FIXES)
    write_private(data_dir.pki / "ca.crt", authority)
    write_private(data_dir.pki / f"{user}.crt", base64.b64decode(answer["status"]["certificate"]))
    write_kubeconfig(
        data_dir.kubeconfig(user),
        server=joining.server,
        ca=data_dir.pki / "ca.crt",
        certificate=data_dir.pki / f"{user}.crt",
        key=data_dir.pki / f"{user}.key",
    )


def _authority(joining: Joining) -> bytes:
    """Return the cluster's CA, after checking it against `--ca-cert-hash`. Until then the server is not trusted."""
    anybody = ssl.create_default_context()
    anybody.check_hostname = False
    anybody.verify_mode = ssl.CERT_NONE
    info = _request(joining, INFO_PATH, anybody)
    try:
        (known,) = yaml.safe_load(info["data"]["kubeconfig"])["clusters"]
        authority = base64.b64decode(known["cluster"]["certificate-authority-data"])
        found = certificate_key_hash(authority)
    except (KeyError, TypeError, ValueError, yaml.YAMLError) as error:
        raise JoinError(
            f"{joining.server} returned no valid CA certificate in its cluster-info ConfigMap: {error}"
        ) from error
    if found != joining.ca_hash:
        raise JoinError(f"{joining.server} does not match --ca-cert-hash: its CA has the hash {found}")
    return authority


def _request(
    joining: Joining,
    path: str,
    context: ssl.SSLContext,
    body: dict[str, Any] | None = None,
    *,
    with_token: bool = False,
    fixes: Mapping[int, str] | None = None,
) -> dict[str, Any]:
    """Send a request. Pass `with_token` only once the server is verified. Raises JoinError with the server's message."""
    headers = {"Content-Type": "application/json", "Authorization": f"Bearer {joining.token}"} if with_token else {}
    data = json.dumps(body).encode() if body else None
    request = urllib.request.Request(joining.server + path, data, headers)  # noqa: S310 - https: see _checked
    try:
        with open_url(request, context, TIMEOUT_SECONDS) as answer:
            return dict(json.load(answer))
    except urllib.error.HTTPError as error:
        with error:
            text = error.read().decode(errors="replace")
        try:
            text = json.loads(text)["message"]
        except (ValueError, KeyError, TypeError):
            text = text[:500]
        fix = (fixes or {}).get(error.code, "")
        raise JoinError(f"{joining.server} rejected the request: {text}{fix}") from error
    except (OSError, ValueError) as error:
        raise JoinError(f"{joining.server}{path}: {getattr(error, 'reason', error)}") from error
