"""Checks from inside a pod: to a pod on each node, to a Service, to cluster DNS and to the API server.

The pods run in a temporary Namespace. One client pod tries every target and prints `ok N` or `failed N` for each.
"""

import asyncio
import shlex
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from windlass.apimachinery.meta import is_ready
from windlass.apimachinery.types import Obj
from windlass.apis.resources import NAMESPACES, PODS, SERVICEACCOUNTS, SERVICES
from windlass.client import Client
from windlass.errors import WindlassError
from windlass.plugin.hostfs.packages import install_hint
from windlass.plugin.interfaces.prerequisites import Finding, Level
from windlass_cluster.images.busybox import IMAGE

PORT = 8080
START_SECONDS = 180
"""Generous, because a loaded node is slow but not broken."""
POLL_SECONDS = 0.25
SERVER = f"echo up > /tmp/index.html; trap 'exit 0' TERM; httpd -f -p {PORT} -h /tmp & wait"
RETRY = """try() {
    number=$1; shift
    for attempt in 1 2 3 4 5 6 7 8; do
        timeout 4 "$@" </dev/null >/dev/null 2>&1 && { echo "ok $number"; return; }
        sleep 1
    done
    echo "failed $number"
}
"""
FIREWALL_FIX = "look for a rule that drops the traffic with `nft list ruleset` and `iptables -S`"


@dataclass(frozen=True, slots=True)
class Probe:
    """One command for the client pod, and what its failure means."""

    check: str
    target: str
    command: str
    fix: str


async def check_connectivity(client: Client, nodes: Sequence[str]) -> list[Finding]:
    """Run the probes from the first node. Raises WindlassError if a pod does not start."""
    creating = asyncio.ensure_future(client.create(NAMESPACES, {"metadata": {"generateName": "windlass-doctor-"}}))
    try:
        namespace = (await asyncio.shield(creating))["metadata"]["name"]  # the name is needed after a cancellation too
        await client.create(SERVICEACCOUNTS, {"metadata": {"name": "doctor"}}, namespace)
        ports = {"selector": {"role": "server"}, "ports": [{"port": 80, "targetPort": PORT}]}
        service = await client.create(SERVICES, {"metadata": {"name": "server"}, "spec": ports}, namespace)
        servers = [await client.create(PODS, _pod("server", node, SERVER), namespace) for node in nodes]
        servers = [await _wait(client, server, is_ready) for server in servers]
        probes = plan_probes(servers, service)
        script = RETRY + "".join(f"try {number} {probe.command} &\n" for number, probe in enumerate(probes)) + "wait"
        pod = await client.create(PODS, _pod("client", nodes[0], script), namespace)
        await _wait(client, pod, lambda latest: latest.get("status", {}).get("phase") == "Succeeded")
        log = await client.raw("GET", f"/api/v1/namespaces/{namespace}/pods/{pod['metadata']['name']}/log")
        return read_results(probes, log.body.decode(errors="replace"))
    finally:
        await client.delete(NAMESPACES, (await creating)["metadata"]["name"])


def plan_probes(servers: Sequence[Obj], service: Obj) -> list[Probe]:
    """Return a probe for each server pod, the Service, DNS and the API. The client runs beside the first server."""
    between_nodes = "open UDP port 8472 (VXLAN) between the nodes, or in an encrypted network see the tunnels"
    to_pods = [
        Probe(
            "pod to pod",
            f"{server['status']['podIP']} on {server['spec']['nodeName']}",
            _get(server["status"]["podIP"], PORT),
            between_nodes if number else FIREWALL_FIX,
        )
        for number, server in enumerate(servers)
    ]
    address = service["spec"]["clusterIP"]
    name = "kubernetes.default.svc.cluster.local"
    return [
        *to_pods,
        Probe(
            "pod to Service",
            address,
            _get(address, 80),
            f"{install_hint('nftables')} and load br_netfilter; {FIREWALL_FIX}",
        ),
        Probe("pod to DNS", name, f"nslookup -type=a {name}", f"allow port 53 from pods to this host; {FIREWALL_FIX}"),
        Probe(
            "pod to API",
            "Service kubernetes",
            'nc -w 3 "$KUBERNETES_SERVICE_HOST" "$KUBERNETES_SERVICE_PORT"',
            f"use a Node address other than loopback (`windlass up --node-ip auto`); {FIREWALL_FIX}",
        ),
    ]


def read_results(probes: Sequence[Probe], log: str) -> list[Finding]:
    """Turn the client pod's output into findings. A probe without a line has failed."""
    lines = log.splitlines()
    return [
        Finding(Level.OK, probe.check, probe.target)
        if f"ok {number}" in lines
        else Finding(Level.FAILED, probe.check, f"no response from {probe.target}", probe.fix)
        for number, probe in enumerate(probes)
    ]


def _get(address: str, port: int) -> str:
    host = f"[{address}]" if ":" in address else address
    return shlex.join(("wget", "-q", "-O", "-", f"http://{host}:{port}/"))


def _pod(role: str, node: str, script: str) -> Obj:
    spec = {
        "nodeName": node,
        "restartPolicy": "Never",
        "serviceAccountName": "doctor",
        "terminationGracePeriodSeconds": 1,
        "tolerations": [{"operator": "Exists"}],
        "containers": [{"name": role, "image": IMAGE, "imagePullPolicy": "Never", "command": ["sh", "-c", script]}],
    }
    return {"metadata": {"generateName": f"{role}-", "labels": {"role": role}}, "spec": spec}


async def _wait(client: Client, pod: Obj, done: Callable[[Obj], bool]) -> Obj:
    """Return the pod once it satisfies `done`. Raises WindlassError with the pod's reason."""
    deadline = asyncio.get_running_loop().time() + START_SECONDS
    while not done(pod):
        status = pod.get("status", {})
        if status.get("phase") == "Failed" or asyncio.get_running_loop().time() > deadline:
            raise WindlassError(
                f"the test pod on {pod['spec']['nodeName']} is {status.get('phase')}: {_reason(status)}"
            )
        await asyncio.sleep(POLL_SECONDS)
        pod = await client.get(PODS, pod["metadata"]["name"], pod["metadata"]["namespace"])
    return pod


def _reason(status: Obj) -> str:
    states = [state for container in status.get("containerStatuses", ()) for state in container["state"].values()]
    reasons = (state.get("message") or state.get("reason") for state in (status, *states))
    return next(filter(None, reasons), "no reason is reported")
