"""`windlass hostagent`."""

import math
import re
from pathlib import Path
from typing import Any

import click

from windlass import ConfigError
from windlass.cli.options import plugins_dir_option
from windlass.config.option_files import use_as_defaults
from windlass.gc_tuning import importing_for_life
from windlass.logs import configure_logging

CONFIG_ERROR = "windlass.config_error"
_FILE = click.Path(path_type=Path, dir_okay=False)
_DIRECTORY = click.Path(path_type=Path, file_okay=False)


def _read_options(context: click.Context, _param: click.Parameter, path: Path | None) -> Path | None:
    try:
        use_as_defaults(context, path)
    except ConfigError as error:
        context.meta[CONFIG_ERROR] = error  # cleanup must work even if the file is broken or gone
    return path


def _check_cgroup_root(_context: click.Context, _param: click.Parameter, path: str) -> str:
    """Accept only a path that is valid both as a directory and as a systemd slice."""
    if not re.fullmatch(r"/|(/[A-Za-z0-9_-]+)+/?", path):
        raise click.BadParameter(
            f"{path!r} must be an absolute path of letters, digits, - and _, such as /windlass. "
            "Write a systemd slice without .slice"
        )
    return path.rstrip("/") or "/"


@click.command("hostagent")
@click.option("--kubeconfig", type=_FILE, help="Kubeconfig that authenticates as system:node:NAME.")
@click.option("--data-dir", type=_DIRECTORY, required=True, help="Directory for the agent's state.")
@click.option("--node-name", default="", help="Name of this node. Defaults to the host name.")
@click.option(
    "--runtime",
    default="auto",
    show_default=True,
    help="Container runtime: auto, docker, process, hollow, or one from a plugin.",
)
@click.option(
    "--runtime-endpoint", default="", help="Socket of the container runtime, such as unix:///run/docker.sock."
)
@click.option("--network", default="bridge", show_default=True, help="Network driver, or none.")
@click.option("--port", default=10250, show_default=True, help="Port of the agent's HTTPS server. 0 picks a free port.")
@click.option("--port-fallback", is_flag=True, help="If --port is in use, pick a free port instead of failing.")
@click.option("--node-ip", default="", help="IP address of this node. Defaults to the address of the default route.")
@click.option(
    "--pod-cidr", default="", help="Pod CIDR to use if the Node has none. By default the cluster allocates one."
)
@click.option(
    "--cluster-cidr",
    multiple=True,
    default=("10.244.0.0/16",),
    show_default=True,
    help="CIDR of all pod IPs in the cluster.",
)
@click.option(
    "--service-cidr", multiple=True, default=("10.96.0.0/12",), show_default=True, help="CIDR of Service cluster IPs."
)
@click.option("--tls-cert", type=_FILE, help="TLS certificate of the agent's HTTPS server.")
@click.option("--tls-key", type=_FILE, help="Private key for --tls-cert.")
@click.option("--client-ca", type=_FILE, help="CA certificate that verifies the API server's client certificate.")
@click.option(
    "--rotation-helper", default="", help="Command that carries out `windlass rotate-ca` here. Set by `up` and `join`."
)
@click.option(
    "--daemon-logs",
    type=click.Path(path_type=Path, file_okay=False),
    help="Directory of the logs that `windlass logs node/NAME` reads. Set by `up` and `join`.",
)
@click.option("--config", "config_file", type=_FILE, is_eager=True, callback=_read_options, help="Configuration file.")
@plugins_dir_option
@click.option("--node-labels", default="", help="Labels to set on the Node, as key=value,key=value.")
@click.option("--cleanup", is_flag=True, help="Remove this node's pods, network interfaces and routes, then exit.")
@click.option(
    "--cleanup-grace",
    type=click.FloatRange(0),
    help="Maximum grace period for each pod during --cleanup, in seconds.  "
    "[default: its terminationGracePeriodSeconds]",
)
@click.option(
    "--log-level",
    default="info",
    show_default=True,
    type=click.Choice(["debug", "info", "warning", "error"]),
    envvar="WINDLASS_LOG_LEVEL",
    show_envvar=True,
    help="Minimum level of log messages.",
)
@click.option(
    "--eviction-hard",
    default="",
    show_default="same as the kubelet",
    help="Thresholds that trigger pod eviction immediately, such as memory.available<100Mi.",
)
@click.option(
    "--eviction-soft",
    default="",
    help="Thresholds that trigger pod eviction after a grace period, such as memory.available<300Mi.",
)
@click.option(
    "--eviction-soft-grace-period",
    default="",
    help="Grace period of each soft eviction threshold, such as memory.available=1m30s.",
)
@click.option(
    "--eviction-max-pod-grace-period",
    default=0.0,
    help="Maximum termination grace period for a soft eviction, in seconds.",
)
@click.option(
    "--disk-warning",
    default=5.0,
    show_default=True,
    type=click.FloatRange(0, 100),
    envvar="WINDLASS_DISK_WARNING",
    show_envvar=True,
    help="Report a disk as filling this many percent of its size before pods are evicted. 0 turns that off.",
)
@click.option(
    "--stats-on-demand",
    is_flag=True,
    help="Sample containers only while their usage is read. Idle pods cost less, and the first read is slower.",
)
@click.option(
    "--system-reserved", default="", help="Resources reserved for the operating system, such as cpu=100m,memory=200Mi."
)
@click.option(
    "--kube-reserved", default="", help="Resources reserved for Windlass processes, such as cpu=100m,memory=200Mi."
)
@click.option(
    "--image-gc-high",
    default=85,
    show_default=True,
    help="Disk usage, in percent, above which unused images are deleted.",
)
@click.option(
    "--image-gc-low",
    default=80,
    show_default=True,
    help="Disk usage, in percent, at which image garbage collection stops.",
)
@click.option(
    "--manifest-dir",
    type=_DIRECTORY,
    show_default="manifests in the data directory",
    help="Directory of static pod manifests.",
)
@click.option(
    "--shutdown-grace-period",
    default=0.0,
    show_default=True,
    help="At a host shutdown, end the pods within this many seconds, so that their controllers replace them. "
    "With 0, each pod gets its own grace period, and starts again after the boot.",
)
@click.option(
    "--shutdown-grace-period-critical-pods",
    default=0.0,
    help="Seconds of --shutdown-grace-period reserved for critical pods.",
)
@click.option("--cluster-dns", multiple=True, help="IP address of a cluster DNS server to use instead of the agent's.")
@click.option(
    "--dns/--no-dns", default=True, show_default=True, help="Run the cluster DNS server for this node's pods."
)
@click.option(
    "--proxy",
    default="auto",
    show_default=True,
    help=(
        "Service proxy: nftables, userspace, a plugin's or none. auto uses nftables if it works, otherwise userspace."
    ),
)
@click.option(
    "--network-policies",
    default="auto",
    show_default=True,
    help="NetworkPolicy driver: nftables, a plugin's or none. auto uses nftables if available.",
)
@click.option("--cluster-domain", default="cluster.local", show_default=True, help="DNS domain of the cluster.")
@click.option("--resolv-conf", type=_FILE, help="The node's resolv.conf file. Detected by default.")
@click.option(
    "--allowed-unsafe-sysctls",
    multiple=True,
    help="Unsafe sysctl that pods may set, or a pattern ending in *. Repeatable.",
)
@click.option(
    "--namespaced-sysctls/--no-namespaced-sysctls",
    default=True,
    help="Let a pod with the annotation windlass.dev/namespaced-sysctls set any sysctl of its own namespaces.",
)
@click.option(
    "--pod-max-pids",
    type=click.IntRange(min=-1),
    show_default="a quarter of the node's",
    help="Maximum number of processes and threads per pod. 0 means no limit.",
)
@click.option(
    "--cgroup-root",
    default="/",
    show_default=True,
    callback=_check_cgroup_root,
    help="Cgroup in which to create kubepods, the parent of all pods' cgroups.",
)
@click.option(
    "--seccomp-default", is_flag=True, help="Use the RuntimeDefault seccomp profile for pods that specify none."
)
@click.option(
    "--single-process-oom-kill",
    is_flag=True,
    help="On cgroup v2, kill one process instead of the whole container when it runs out of memory.",
)
@click.option("--max-pods", default=110, show_default=True, help="Maximum number of pods on this node.")
@click.option(
    "--max-parallel-starts",
    type=click.IntRange(0),
    show_default="4 per CPU, from 8 to 32",
    help="Maximum number of pods that start at a time. 0 means no limit.",
)
@click.option(
    "--max-restart-seconds",
    type=click.IntRange(1, 300),
    default=300,
    show_default=True,
    help="Longest delay before a crashing container is restarted.",
)
def hostagent(**options: Any) -> None:
    """Run the host agent, which runs the pods assigned to this node."""
    with importing_for_life():
        from windlass_hostagent.last_start import run_cleanup  # noqa: PLC0415
        from windlass_hostagent.main import AgentConfig, run_agent  # noqa: PLC0415 - other commands start faster

    labels = options.pop("node_labels")
    pairs = [pair.partition("=") for pair in labels.split(",") if pair]
    options["cluster_cidrs"] = options.pop("cluster_cidr")
    options["service_cidrs"] = options.pop("service_cidr")
    configure_logging(options.pop("log_level"))
    cleanup = options.pop("cleanup")
    grace_seconds = options.pop("cleanup_grace")
    if not cleanup:
        error = click.get_current_context().meta.get(CONFIG_ERROR)
        if error:
            raise error
    if options["kubeconfig"] is None and not cleanup:
        raise click.UsageError("--kubeconfig is required to connect to the API server")
    config = AgentConfig(**options, labels={key: value for key, _, value in pairs})
    if cleanup:
        run_cleanup(config, grace_seconds=math.inf if grace_seconds is None else grace_seconds, report=click.echo)
    else:
        run_agent(config)
