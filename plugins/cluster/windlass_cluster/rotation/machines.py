"""The machines of a rotation, and the command's connections to their host agents."""

import json
import ssl
from collections.abc import Callable, Collection, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from windlass.apimachinery.types import Obj
from windlass.apis.resources import ENDPOINTS, NODES
from windlass.auth.pki import CertificateAuthority, CertificateRequest
from windlass.certificates import write_private
from windlass.cli.local.api import fetch
from windlass.client import Client
from windlass.plugin.interfaces.authn import ADMIN_GROUP
from windlass.tls import client_context
from windlass_cluster.api import error_message
from windlass_cluster.cluster import Cluster
from windlass_cluster.rotation.api_objects import list_all
from windlass_cluster.rotation.orders import Order, Progress, RotationError, load_key, sign
from windlass_cluster.rotation.staging import Staging, Step

PATH = "/rotation"
API_SERVERS = "metadata.name=kubernetes"
TIMEOUT_SECONDS = 60.0
CONCURRENT_ORDERS = 16
UPGRADE = (
    "its host agent cannot rotate certificates. Upgrade Windlass there and run `windlass restart`; "
    "the agent must be one that `windlass up` or `join` has started"
)
Outcomes = dict["Machine", Progress | RotationError]


class Machine(NamedTuple):
    """A Node and its agent's address. An intruder can edit Nodes, so a changed address makes it another machine."""

    name: str
    address: str
    port: int

    @classmethod
    def of(cls, node: Obj) -> Machine:
        """Return the machine of a Node."""
        status = node.get("status") or {}
        addresses = (entry["address"] for entry in status.get("addresses") or () if entry.get("type") == "InternalIP")
        port = ((status.get("daemonEndpoints") or {}).get("kubeletEndpoint") or {}).get("Port")
        return cls(node["metadata"]["name"], next(addresses, ""), port or 0)

    @property
    def endpoint(self) -> str:
        """The agent's address and port."""
        return f"[{self.address}]:{self.port}" if ":" in self.address else f"{self.address}:{self.port}"


async def list_machines(client: Client) -> list[Machine]:
    """Return the machine of each Node."""
    return list(map(Machine.of, await list_all(client, NODES)))


async def find_machines(client: Client, cluster: Cluster, skip: Collection[str]) -> list[Machine]:
    """Return the machines that take part. `skip` has Node names and API server addresses. Raises RotationError."""
    found = await list_machines(client)
    servers: set[str] = set()
    for endpoints in await list_all(client, ENDPOINTS, "default", API_SERVERS):
        for subset in endpoints.get("subsets") or ():
            servers.update(address["ip"] for address in subset.get("addresses") or ())
    unknown = set(skip) - {machine.name for machine in found} - servers
    if unknown:
        raise RotationError(f"--skip {min(unknown)}: there is no such Node")
    without_node = servers - {cluster.own_address, *(machine.address for machine in found), *skip}
    if without_node:
        raise RotationError(
            f"the API server at {min(without_node)} has no Node, so the rotation cannot reach it. "
            f"Run `windlass restart` there, or stop it and pass --skip {min(without_node)}"
        )
    machines = [machine for machine in found if machine.name not in skip]
    if not any(machine.name in dict(cluster.identities()) for machine in machines):
        raise RotationError(
            "this machine's own Node must exist, and cannot be skipped; `windlass restart` registers it"
        )
    return machines


def read_confirmed(staging: Staging) -> set[Machine]:
    """Return the machines that the operator has confirmed on this control plane."""
    path = staging.directory / "machines.json"
    return {Machine(*fields) for fields in json.loads(path.read_bytes())} if path.exists() else set()


def save_confirmed(staging: Staging, machines: Iterable[Machine]) -> None:
    """Add to the confirmed machines."""
    write_private(staging.directory / "machines.json", json.dumps([*read_confirmed(staging), *machines]).encode())


class Agents:
    """Sends orders with the keys that this machine has now. It keeps them, because the last step deletes the files."""

    def __init__(self, staging: Staging) -> None:
        folders = [staging.previous, staging.directory] if staging.exists else [staging.pki]
        self._keys = [load_key(folder / "ca.key") for folder in folders]
        # Until `serve`, every machine still trusts the old CA. From then on, every machine must have the new one.
        self._context = _client_context(folders[-1:] if staging.step >= Step.SERVE else folders, staging.pki.parent)

    def send(
        self, machines: Sequence[Machine], order_for: Callable[[Machine], Order], *, renew_tokens: bool = False
    ) -> Outcomes:
        """Send an order to each machine. With `renew_tokens`, the agents then request their pods' tokens again."""
        path = f"{PATH}?renewTokens=true" if renew_tokens else PATH

        def outcome(machine: Machine) -> Progress | RotationError:
            try:
                return self._post(machine, path, order_for(machine))
            except RotationError as error:
                return error

        with ThreadPoolExecutor(CONCURRENT_ORDERS) as pool:
            return dict(zip(machines, pool.map(outcome, machines), strict=True))

    def _post(self, machine: Machine, path: str, order: Order) -> Progress:
        if not machine.address or not machine.port:
            raise RotationError("its Node reports no address of a host agent")
        server = f"https://{machine.endpoint}"
        message = sign(order, self._keys)
        code, body = fetch(server, path, self._context, body=message, timeout=TIMEOUT_SECONDS)
        if code == 0:
            raise RotationError(f"its host agent at {machine.endpoint} cannot be reached: {body.decode()}")
        if code != 200:
            raise RotationError(UPGRADE if code == 404 else error_message(code, body))
        return Progress.decode(body)


def _client_context(folders: Sequence[Path], scratch_parent: Path) -> ssl.SSLContext:
    """Return a context that trusts the CAs in these folders, and is an administrator of the first."""
    context = client_context("\n".join((folder / "ca.crt").read_text() for folder in folders))
    with TemporaryDirectory(dir=scratch_parent) as scratch:
        for name in ("ca.crt", "ca.key"):
            write_private(Path(scratch, name), (folders[0] / name).read_bytes())
        request = CertificateRequest("windlass:rotation", (ADMIN_GROUP,))
        context.load_cert_chain(*CertificateAuthority(Path(scratch)).issue("client", request))
    return context
