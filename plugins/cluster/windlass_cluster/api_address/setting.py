"""Set, change or remove the shared address of a running cluster, and wait until it works."""

import json
import time
from contextlib import closing

from windlass.certificates import is_rotating
from windlass.cli.local.api import admin_context, fetch
from windlass.cli.local.api_access import ApiAccess
from windlass.cli.local.cluster import LOOPBACK
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import warn
from windlass.errors import ConfigError, WindlassError
from windlass_cluster.api import Api, error_message
from windlass_cluster.api_address.checks import check_unused
from windlass_cluster.api_address.service import NAME, NAMESPACE, PATH, WHY, assigned_address
from windlass_cluster.cluster import Cluster
from windlass_network.loadbalancer.plan import API_ADDRESS_CLASS

WAIT_SECONDS = 20.0
POLL_SECONDS = 0.2


def set_address(cluster: Cluster, data_dir: DataDir, address: str) -> None:
    """Make `address` the shared one, or remove that if it is ''. Raises WindlassError."""
    with closing(Api.of(cluster, data_dir)) as api:
        if address != assigned_address(api.get(PATH)):
            if is_rotating(data_dir.pki):
                raise ConfigError("the API's address cannot change before `windlass rotate-ca finish`")
            if address:
                check_unused(cluster, address, api)
        _write_service(api, address, cluster.port)
    problem = _wait(cluster, data_dir, address)
    if problem:
        raise WindlassError(f"{problem}; {WHY}")


def _write_service(api: Api, address: str, port: int) -> None:
    if address:
        spec = {
            "type": "LoadBalancer",
            "loadBalancerClass": API_ADDRESS_CLASS,
            "loadBalancerIP": address,
            "allocateLoadBalancerNodePorts": False,
            "ipFamilies": ["IPv4"],
            "ports": [{"name": "https", "port": port, "protocol": "TCP"}],
        }
        service = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": NAME}, "spec": spec}
        headers = {"Content-Type": "application/apply-patch+yaml"}
        path = f"{PATH}?fieldManager=windlass&force=true"
        code, body = api.fetch(path, headers, json.dumps(service).encode(), method="PATCH")
    else:
        code, body = api.fetch(PATH, method="DELETE")
    was_already_deleted = not address and code == 404
    if code not in (200, 201) and not was_already_deleted:
        raise WindlassError(f"cannot change the Service {NAMESPACE}/{NAME}: {error_message(code, body)}")


def wait_for_address(cluster: Cluster, data_dir: DataDir) -> None:
    """Wait until the administrator's kubeconfig works on a control plane that has just started. Only warns."""
    if cluster.joined or (cluster.address == LOOPBACK and not ApiAccess.load(data_dir).address):
        return
    with closing(Api.of(cluster, data_dir)) as api:
        address = assigned_address(api.get(PATH))
    if not address:
        return
    problem = _wait(cluster, data_dir, address)
    if problem:
        warn(f"{problem}; {WHY}")


def _wait(cluster: Cluster, data_dir: DataDir, address: str) -> str:
    """Return '' once this machine's files have the address and it responds, or else what is missing."""
    deadline = time.monotonic() + WAIT_SECONDS
    while True:
        problem = _problem(cluster, data_dir, address)
        if not problem or time.monotonic() >= deadline:
            return problem
        time.sleep(POLL_SECONDS)


def _problem(cluster: Cluster, data_dir: DataDir, address: str) -> str:
    if ApiAccess.load(data_dir).address != address:
        return (
            "the API's address has not changed, which needs controllers/loadbalancer in the manager and "
            "server_controllers/api-address in the API server"
        )
    if not address:
        return ""
    code, body = fetch(cluster.server_at(address), "/livez", admin_context(data_dir), timeout=1.0)
    return "" if code else f"the API's address {address} does not respond: {error_message(code, body)}"
