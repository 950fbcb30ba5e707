"""Start and stop the API server and the manager."""

from collections.abc import Collection
from datetime import datetime

from windlass.cli.local.api import ApiConnection
from windlass.cli.local.cluster import LOOPBACK, LocalCluster
from windlass.cli.local.command_lines import apiserver_options, command_line, manager_options
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.preflight import is_port_free
from windlass.cli.local.processes.location import check_not_live_copy
from windlass.cli.local.processes.table import ProcessTable
from windlass.cli.local.ready import LeaseRenewal, wait_until
from windlass.errors import ConfigError
from windlass.serving import handover

GRACE_SECONDS = 20
"""Longer than the API server takes to drain its connections."""
ROLLBACK_GRACE_SECONDS = 5
"""Short, because these processes never became ready and the user is waiting for the error."""
WILDCARDS = ("0.0.0.0", "::")  # noqa: S104 - recognized, not bound
MANAGER_LEASE = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/windlass-manager"


def recover_records(data_dir: DataDir, processes: ProcessTable) -> None:
    """Record the cluster's processes again if `run` was deleted. Raises ConfigError if the records are another's."""
    check_not_live_copy(data_dir)
    if not data_dir.cluster_file.exists() or not data_dir.logs.is_dir() or data_dir.run.exists():
        return
    data_dir.prepare()
    for record in processes.all():
        processes.save(record)
    if not processes.all():
        data_dir.pods_kept.touch(0o600)  # containers may have outlived the processes


def listen_addresses(cluster: LocalCluster, held: Collection[tuple[str, int]] = ()) -> list[str]:
    """Return the addresses that the API server is to listen on. Raises ConfigError if its port is in use.

    `held` are the addresses and ports that the previous server has left open.
    """

    def is_free(address: str) -> bool:
        is_held = any(port == cluster.port and host in (address, *WILDCARDS) for host, port in held)
        return is_held or is_port_free(address, cluster.port)

    addresses = [cluster.address, *([cluster.node_ip] if cluster.has_private_address else ())]
    for address in addresses:
        if not is_free(address):
            raise ConfigError(
                f"cannot listen on {address}:{cluster.port}: the port is in use or privileged; "
                "choose another with --port"
            )
    # With --node-ip, loopback keeps earlier kubeconfigs working. It is optional: another cluster may have it.
    if not cluster.nodes and LOOPBACK not in addresses and is_free(LOOPBACK):
        addresses.append(LOOPBACK)
    return addresses


def apiserver_command(cluster: LocalCluster, data_dir: DataDir) -> list[str]:
    """Return the command that starts the API server now. Raises ConfigError if its port is in use."""
    sockets = handover.borrow(data_dir.api_keeper)
    held = handover.addresses_of(sockets)
    for sock in sockets:
        sock.close()
    options = apiserver_options(cluster, data_dir, listen_addresses(cluster, held))
    return command_line("apiserver", options, cluster.config)


def start_apiserver(cluster: LocalCluster, data_dir: DataDir, processes: ProcessTable) -> None:
    """Start the API server unless it runs. Raises ConfigError if its port is in use."""
    known = processes.get("apiserver")
    if known is None or not known.running:
        processes.start("apiserver", apiserver_command(cluster, data_dir), cluster.environment_in(data_dir))


def close_apiserver(data_dir: DataDir, processes: ProcessTable, grace_seconds: float) -> None:
    """Stop the API server and close its ports, which a restart would keep open."""
    with handover.dismissing(data_dir.api_keeper):
        processes.stop("apiserver", grace_seconds)
    handover.dismiss(data_dir.api_keeper)  # a server that was still starting may have left another


def manager_command(cluster: LocalCluster, data_dir: DataDir) -> list[str]:
    """Return the command that starts the manager."""
    return command_line("manager", manager_options(cluster, data_dir), cluster.config)


def manager_variables(data_dir: DataDir) -> dict[str, str]:
    """Return what a controller needs to run a command, as windlass-backups runs `windlass backup`."""
    return {"WINDLASS_DATA_DIR": str(data_dir.root.absolute())}


def start_manager(cluster: LocalCluster, data_dir: DataDir, processes: ProcessTable) -> None:
    """Start the manager unless it runs."""
    environment = cluster.environment_in(data_dir) | manager_variables(data_dir)
    processes.start("manager", manager_command(cluster, data_dir), environment)


def wait_for_manager(api: ApiConnection, processes: ProcessTable, since: datetime) -> None:
    """Wait until a manager has renewed the leader's Lease after `since`. Raises WindlassError."""
    lease = LeaseRenewal(api, MANAGER_LEASE, since)
    wait_until(lease.has_happened, processes, "manager", goal=lambda: "elect a leader")
