"""Reports where the applied Services and Ingresses respond, or why they do not.

The client may be on another network, so it connects to nothing. It relies on the diagnosis, which has checked that a
ready pod listens on the target port.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress

from windlass.apimachinery.meta import annotations_of, is_ready
from windlass.apimachinery.names import HOST_ADDRESS
from windlass.apimachinery.types import Obj
from windlass.apis.resources import INGRESSES, NODES, SERVICES
from windlass.client.client import Client
from windlass.client.manifests import ObjectResult
from windlass.client.rollout.diagnosis import CLOSED_BY_FIREWALL, Diagnoser, Report
from windlass.clock import Clock
from windlass.errors import ApiError, ForbiddenError

WAIT_SECONDS = 25.0
"""By then the diagnosis has named a cause for a closed port or a missing address."""
POLL_SECONDS = 1.0
HTTP_PORTS = (80, 3000, 5000, 8000, 8080)
HTTPS_PORTS = (443, 8443)
DEFAULT_PORTS = {"http": 80, "https": 443}


async def report_addresses(
    client: Client, results: Sequence[ObjectResult], diagnoser: Diagnoser, report: Report, clock: Clock, deadline: float
) -> None:
    """Report the problems of the Services and Ingresses among the results, then the addresses of the others."""
    deadline = min(deadline, clock.monotonic() + WAIT_SECONDS)
    targets = [result for result in results if result.error is None and result.resource in (SERVICES, INGRESSES)]
    working = [target for target in targets if await _works(target, diagnoser, report, clock, deadline)]
    for target in () if diagnoser.is_simulated else working:
        try:
            obj = await client.get(target.resource, target.name, target.namespace)
            node = await _node_address(client) if obj["spec"].get("type") == "NodePort" else ""
        except ApiError as error:
            report(f"warning: cannot read the addresses of {target.label}: {error}")
            continue
        for address in ingress_addresses(obj) if target.resource == INGRESSES else service_addresses(obj, node):
            report(f"{target.label}: {address}")


async def _works(target: ObjectResult, diagnoser: Diagnoser, report: Report, clock: Clock, deadline: float) -> bool:
    """Wait until the diagnosis is clear, and report what is wrong. Without a diagnosis, assume that it works."""
    while diagnosis := await diagnoser.diagnose(target):
        problems = _about_routing(diagnosis["problems"])
        pending = _about_routing(diagnosis["pending"])
        for problem in problems:
            diagnoser.report_problem(problem, with_evidence=True)
        # The nodes still reach such a port, and it says nothing about what is pending.
        problems = [problem for problem in problems if problem["reason"] != CLOSED_BY_FIREWALL]
        if problems or not pending:
            return not any(entry["severity"] == "error" or entry["object"]["kind"] == "Service" for entry in problems)
        if clock.monotonic() >= deadline:
            report(f"warning: {target.label} does not respond yet: {pending[0]['message']}")
            return False
        await clock.sleep(POLL_SECONDS)
    return True


def _about_routing(entries: Sequence[Obj]) -> list[Obj]:
    """Leave out the entries about pods. One that is not ready does not matter while a Service has another."""
    return [entry for entry in entries if entry["object"]["kind"] in ("Service", "Ingress")]


async def _node_address(client: Client) -> str:
    """Return the address of a ready node, or a placeholder."""
    with suppress(ForbiddenError):
        for node in filter(is_ready, (await client.list(NODES, limit=10))["items"]):
            for address in node["status"].get("addresses") or ():
                if address["type"] == "InternalIP":
                    return str(address["address"])
    return "NODE-ADDRESS"


def service_addresses(service: Obj, node_address: str) -> Iterator[str]:
    """Yield the outermost address of each port. Pure."""
    spec = service["spec"]
    host_address = annotations_of(service).get(HOST_ADDRESS, "")
    for port in spec.get("ports") or ():
        scheme = _scheme(port)
        protocol = "" if port.get("protocol", "TCP") == "TCP" else f" ({port['protocol']})"
        if host_address not in ("", "0.0.0.0", "::"):  # noqa: S104 - compared, not bound
            yield f"{_url(scheme, host_address, port['port'])}{protocol} on its node"
        elif balancers := _balancers(service):
            yield from (_url(scheme, _host(balancer), port["port"]) + protocol for balancer in balancers)
        elif node_address and port.get("nodePort"):
            yield _url(scheme, node_address, port["nodePort"]) + protocol
        elif spec.get("clusterIP", "None") != "None" and "windlass.dev/all-ports" not in annotations_of(service):
            name = "{name}.{namespace}".format_map(service["metadata"])
            by_address, by_name = (_url(scheme, host, port["port"]) for host in (spec["clusterIP"], name))
            yield f"{by_address}{protocol} on the nodes, {by_name} in pods"


def ingress_addresses(ingress: Obj) -> Iterator[str]:
    """Yield the URL of each host, and the address that its name must resolve to. Pure."""
    secure = {host for entry in ingress["spec"].get("tls") or () for host in entry.get("hosts") or ()}
    for balancer in _balancers(ingress)[:1]:
        # The built-in ingress lists its HTTP and HTTPS ports if they are not the default ones.
        listed = [entry["port"] for entry in balancer.get("ports") or ()]
        ports = DEFAULT_PORTS | dict(zip(DEFAULT_PORTS, listed, strict=False))
        for rule in ingress["spec"].get("rules") or [{}]:
            host = rule.get("host", "")
            paths = (rule.get("http") or {}).get("paths") or [{}]
            scheme = "https" if host in secure else "http"
            url = _url(scheme, host or _host(balancer), ports[scheme]) + paths[0].get("path", "/")
            yield url + (f" (the name must resolve to {_host(balancer)})" if host else "")


def _balancers(obj: Obj) -> list[Obj]:
    return list(((obj.get("status") or {}).get("loadBalancer") or {}).get("ingress") or ())


def _host(balancer: Obj) -> str:
    return str(balancer.get("ip") or balancer.get("hostname", ""))


def _scheme(port: Obj) -> str:
    """Return `http` or `https` if the port's name or number suggests it, else ''."""
    name = (port.get("appProtocol") or port.get("name") or "").partition("-")[0]
    if name in DEFAULT_PORTS:
        return name
    if port["port"] in HTTP_PORTS:
        return "http"
    return "https" if port["port"] in HTTPS_PORTS else ""


def _url(scheme: str, host: str, port: int) -> str:
    authority = (f"[{host}]" if ":" in host else host) + ("" if DEFAULT_PORTS.get(scheme) == port else f":{port}")
    return f"{scheme}://{authority}" if scheme else authority
