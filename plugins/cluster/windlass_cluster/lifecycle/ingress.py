"""The ingress of `windlass up --ingress`: a controller and its proxy on each node of this machine.

The proxy outlives its controller, as pods outlive their agent. Only `windlass ingress --cleanup` stops it.
"""

import json
import socket
import subprocess
from collections.abc import Iterator
from contextlib import closing, suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

from windlass.cli.local.cluster import LOOPBACK
from windlass.cli.local.command_lines import WINDLASS, arguments
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.preflight import is_local_address, is_port_free
from windlass.cli.local.processes.records import clean_environment
from windlass.cli.local.ready import NotReadyError, log_tail, wait_until
from windlass.errors import ConfigError, WindlassError
from windlass.plugin.hostfs.privileges import Ability, can
from windlass.serving.own_address import outgoing_address
from windlass_auth.ingress import INGRESS_NODE_ROLE, INGRESS_USER
from windlass_cluster.api import Api
from windlass_cluster.cluster import Cluster
from windlass_cluster.lifecycle.members import Member, members
from windlass_cluster.lifecycle.ready import require_served
from windlass_cluster.processes import ProcessTable

if TYPE_CHECKING:  # `windlass status` imports this module, and loads no plugins
    from windlass_cluster.planning.drivers import Drivers

PROCESS = "ingress"
DEFAULT_PORTS = "80:443"
GRACE_SECONDS = 15
CLEANUP_SECONDS = 120
STATE = "state.json"
"""The controller's state. The file exists while the proxy may run."""


def ingress_process(member: Member) -> str:
    """Return the name of a node's controller, which is also that of its directory."""
    return PROCESS if member.host is None or member.name == "node1" else f"{PROCESS}-{member.name}"


def check_ingress(cluster: Cluster, known: Cluster | None, data_dir: DataDir, drivers: Drivers) -> None:
    """Raise ConfigError if the ingress cannot be turned on, or moved to other ports. Changes nothing."""
    if not cluster.ingress:
        return
    serving = known is not None and known.ingress and _state_file(data_dir, members(known, data_dir)[0]).exists()
    if not serving:
        drivers.require(f"commands/{PROCESS}", cluster)
    if known is not None and known.ingress == cluster.ingress:
        return  # a cluster that served on its Node address alone may share the ports with other servers
    own = _ports(known) if known is not None and serving else ()
    addresses = () if cluster.nodes else filter(is_local_address, (LOOPBACK, cluster.node_ip))
    for address in addresses:
        for port in _ports(cluster):
            if port not in own and not is_port_free(address, port):
                raise ConfigError(
                    f"the ingress cannot listen on {address}:{port}: the port is in use or privileged. "
                    "Stop the program that `ss -ltnp` shows for it, or choose other ports, as in "
                    "`--ingress 8080:8443`"
                )
    if cluster.joined:
        reason = _why_forbidden(cluster, data_dir)
        if reason:
            raise ConfigError(reason)


def start_ingress(cluster: Cluster, data_dir: DataDir, member: Member, processes: ProcessTable) -> None:
    """Start a node's controller unless it runs."""
    command = member.inside(_command(cluster, data_dir, member))
    processes.start(ingress_process(member), command, cluster.environment_in(data_dir))


def wait_for_ingress(cluster: Cluster, data_dir: DataDir, member: Member, processes: ProcessTable) -> None:
    """Wait until a node's controller has configured the proxy. Raises NotReadyError."""
    name = ingress_process(member)
    with closing(Api.of(cluster, data_dir)) as api:
        for group, plural in (("networking", "ingresses"), ("discovery", "endpointslices")):
            require_served(
                api, f"/apis/{group}.k8s.io/v1/{plural}", "the ingress cannot run", f"windlass-kinds-{group}"
            )

    def has_reported() -> bool:
        record = processes.get(name)
        return record is not None and _state(data_dir, member).get("pid") == record.pid

    wait_until(
        has_reported, processes, name, lambda: _why_forbidden(cluster, data_dir), goal=lambda: "configure the proxy"
    )
    problem = _state(data_dir, member).get("problem")
    if problem:
        raise NotReadyError(f"{name}: {problem}; {log_tail(processes, name)}")


def stop_controller(member: Member, processes: ProcessTable) -> None:
    """Stop a node's controller, delete its record, and leave its proxy running."""
    processes.stop(ingress_process(member), GRACE_SECONDS)


def remove_ingress(cluster: Cluster, data_dir: DataDir, member: Member, processes: ProcessTable) -> None:
    """Stop a node's controller and the proxy, and undo its changes to the host. Raises WindlassError."""
    stop_controller(member, processes)
    if not _state_file(data_dir, member).exists():
        return
    command = [*_command(cluster, data_dir, member), "--cleanup"]
    try:
        subprocess.run(  # noqa: S603 - our own command
            member.inside(command) if member.host is None or member.host.exists else command,
            capture_output=True,
            text=True,
            timeout=CLEANUP_SECONDS,
            check=True,
            env=clean_environment(cluster.environment_in(data_dir)),
        )
    except (subprocess.CalledProcessError, subprocess.TimeoutExpired) as error:
        cause = str(error.stderr or error).strip()[-2000:]
        raise WindlassError(f"the ingress of {member.name} could not be cleaned up: {cause}") from error


def ingress_urls(cluster: Cluster, data_dir: DataDir) -> list[str]:
    """Return a pair of URLs for each address of this machine's nodes at which the ingress responds."""
    http, https = _ports(cluster)
    own = () if cluster.nodes else (LOOPBACK, outgoing_address())
    addresses = dict.fromkeys(filter(None, (*own, *(member.ip for member in members(cluster, data_dir)))))
    hosts = [f"[{address}]" if ":" in address else address for address in addresses if _accepts(address, http)]
    http_suffix = "" if http == 80 else f":{http}"
    https_suffix = "" if https == 443 else f":{https}"
    return [f"http://{host}{http_suffix}, https://{host}{https_suffix}" for host in hosts]


def ingress_warnings(cluster: Cluster, data_dir: DataDir) -> Iterator[str]:
    """Yield the problems that the controllers report."""
    for member in members(cluster, data_dir):
        state = _state(data_dir, member)
        for problem in filter(None, (state.get("problem"), *state.get("warnings", ()))):
            yield f"{ingress_process(member)}: {problem}"


def _ports(cluster: Cluster) -> tuple[int, int]:
    http, https = (cluster.ingress or DEFAULT_PORTS).split(":")
    return int(http), int(https)


def _command(cluster: Cluster, data_dir: DataDir, member: Member) -> list[str]:
    http, https = _ports(cluster)
    options = {
        "kubeconfig": data_dir.kubeconfig(cluster.user if cluster.joined else PROCESS),
        "as": INGRESS_USER if cluster.joined else "",
        "data_dir": data_dir.root / ingress_process(member),
        "publish_address": member.ip,
        "http_port": http,
        "https_port": https,
        "ipv6": any(":" in address for address in (member.ip, *cluster.service_cidrs)),
        "open_firewall": can(Ability.NETWORK) and cluster.runtime != "hollow",
    }
    return [*WINDLASS, PROCESS, "--keep-proxy", *arguments(options)]


def _state_file(data_dir: DataDir, member: Member) -> Path:
    return data_dir.root / ingress_process(member) / STATE


def _state(data_dir: DataDir, member: Member) -> dict[str, Any]:
    with suppress(OSError, ValueError):
        return dict(json.loads(_state_file(data_dir, member).read_text()))
    return {}


def _why_forbidden(cluster: Cluster, data_dir: DataDir) -> str:
    """Return what to do if the API server denies the controller's requests, else ''."""
    with closing(Api.of(cluster, data_dir)) as api:
        code, _ = api.fetch("/apis/networking.k8s.io/v1/ingressclasses", {"Impersonate-User": INGRESS_USER})
    if code != 403:
        return ""
    if not cluster.joined:
        return f"the role {INGRESS_USER} is missing; `windlass restart apiserver` creates it"
    node = cluster.node_name
    return (
        f"node {node} may not run the ingress controller, which reads the Secrets of all namespaces. "
        f"To allow that, run as an administrator: kubectl create clusterrolebinding ingress-{node} "
        f"--clusterrole={INGRESS_NODE_ROLE} --user=system:node:{node}"
    )


def _accepts(address: str, port: int) -> bool:
    try:
        socket.create_connection((address, port), timeout=1).close()
    except OSError:
        return False
    return True
