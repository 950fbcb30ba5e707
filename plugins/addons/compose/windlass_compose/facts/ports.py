"""Finds the ports of the nodes that are in use."""

import socket
from collections.abc import Collection, Iterator, Mapping, Sequence
from ipaddress import ip_address

from windlass import ForbiddenError, Obj
from windlass.apis.resources import SERVICES
from windlass.client import Client
from windlass.objects import annotations_of, labels_of
from windlass.plugin.hostfs.files import read_or_empty
from windlass.plugin.interfaces.proxy import NODE_ADDRESSES, balancer_records
from windlass_compose.facts.machine import local_nodes
from windlass_compose.markers import HOST_ADDRESS, PROJECT_LABEL, SERVICE_LABEL
from windlass_compose.names import object_name
from windlass_compose.translation.docker_facts import Container
from windlass_compose.translation.inputs import EVERY_ADDRESS, Deployed, HostPort
from windlass_compose.translation.network.ports import Port, published_range

LISTENING_STATES = {"tcp": "0A", "udp": "07"}
"""The kernel's states TCP_LISTEN and TCP_CLOSE, as /proc/net prints them. An unconnected UDP socket has the latter."""
DNS_PORT = 53
USUAL_ADDRESSES = (EVERY_ADDRESS, "127.0.0.1")
PROGRAM = "a program on this machine, such as a container of Docker Compose or the ingress; stop that"
Claim = tuple[Port, HostPort]


async def read_host_ports(
    client: Client, namespace: str, model: Obj, deployed: Deployed, *, only: Collection[str], prunes: bool
) -> dict[Port, list[HostPort]]:
    """Return the claims to the ports that a project, or `only` some of its services, may publish. Raises ApiError.

    They are in the order in which a node serves them, so one of the project's own also covers the agent's socket for
    it.
    """
    sources = [source for name, source in model["services"].items() if name in only or not only]
    ranges = {published_range(entry) for source in sources for entry in source.get("ports") or ()}
    wanted = set[int]().union(*ranges)
    # The apply updates or deletes the Services of these.
    replaced = {object_name(name) for name, source in model["services"].items() if name in only or source.get("ports")}
    claims: dict[Port, list[HostPort]] = {}
    if not wanted - {0}:
        return claims
    for port, claim in await _all_claims(client, namespace, model["name"], deployed, None if prunes else replaced):
        if port[0] in wanted:
            claims.setdefault(port, []).append(claim)
    return claims


def without_ports_of(
    containers: Sequence[Container], claims: Mapping[Port, Sequence[HostPort]]
) -> dict[Port, list[HostPort]]:
    """Return the claims that remain once these containers have stopped. Pure."""
    bindings = (port.partition("/") for found in containers if found.is_running for port in found.ports)
    freed = {
        (number, protocol.upper()) for text, _, protocol in bindings for number in published_range({"published": text})
    }
    left = {
        port: [claim for claim in found if port not in freed or claim.owner != PROGRAM]
        for port, found in claims.items()
    }
    return {port: found for port, found in left.items() if found}


async def _all_claims(
    client: Client, namespace: str, own: str, deployed: Deployed, replaced: set[str] | None
) -> list[Claim]:
    """Return the claims of workloads, Services and local programs. `replaced` is None if the apply prunes."""
    try:
        services = (await client.list(SERVICES))["items"]
    except ForbiddenError:
        services = (await client.list(SERVICES, namespace))["items"]
    found = [claim for workload in deployed.workloads for claim in _of_workload(workload)]
    for service in sorted(services, key=lambda service: service["metadata"]["creationTimestamp"]):
        metadata = service["metadata"]
        project = labels_of(service).get(PROJECT_LABEL)
        name = labels_of(service).get(SERVICE_LABEL, "")
        if not project:
            owner = f"the Service {metadata['namespace']}/{metadata['name']}; delete that"
        elif (metadata["namespace"], project) != (namespace, object_name(own)):
            owner = f"the service {name} of the project {project}, even while it is stopped; take that project down"
        elif replaced is None or name in replaced:
            owner = ""
        else:
            owner = f"the former service {name}; add `--prune` or `--remove-orphans`"
        found += _of_service(service, owner)
    if await local_nodes(client):
        # The cluster DNS and systemd-resolved listen on addresses of their own, where nobody expects a published port.
        found += [
            (port, claim) for port, claim in _listeners() if port[0] != DNS_PORT or claim.address in USUAL_ADDRESSES
        ]
    return found


def _of_service(service: Obj, owner: str) -> Iterator[Claim]:
    address = annotations_of(service).get(HOST_ADDRESS)
    if not address and NODE_ADDRESSES in balancer_records(service):
        address = EVERY_ADDRESS
    if address:
        claim = HostPort(address, owner, "" if owner else labels_of(service).get(SERVICE_LABEL, ""))
        yield from (((port["port"], port["protocol"]), claim) for port in service["spec"].get("ports") or ())


def _of_workload(workload: Obj) -> Iterator[Claim]:
    for container in workload["spec"]["template"]["spec"]["containers"]:
        for port in container.get("ports") or ():
            if not port.get("hostPort"):
                continue
            address = port.get("hostIP") or EVERY_ADDRESS
            yield (port["hostPort"], port.get("protocol", "TCP")), HostPort(address, "", container["name"])


def _listeners() -> Iterator[Claim]:
    """Read the kernel's tables. Trying to bind would need root for low ports."""
    for protocol, state in LISTENING_STATES.items():
        for table in (protocol, f"{protocol}6"):
            for line in read_or_empty(f"/proc/net/{table}").splitlines():
                _, local_address, _, socket_state, *_ = line.split()
                if socket_state == state:
                    digits, _, number = local_address.partition(":")
                    yield (int(number, 16), protocol.upper()), HostPort(_parse_address(digits), PROGRAM)


def _parse_address(digits: str) -> str:
    """Parse an address of /proc/net, which prints 32-bit words in hexadecimal and in the host's byte order."""
    words = (socket.ntohl(int(digits[start : start + 8], 16)) for start in range(0, len(digits), 8))
    address = ip_address(b"".join(word.to_bytes(4) for word in words))
    return EVERY_ADDRESS if address.is_unspecified else str(address)
