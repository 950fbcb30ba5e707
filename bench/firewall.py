"""What it costs to apply the host's firewall to published ports, compared with another checkout.

Run as root: python bench/firewall.py [OTHER_CHECKOUT]. The other checkout needs its own `.venv`. A client, a node and
a backend are network namespaces. The firewall allows 100 ports, and the node port is the last of them. Each figure is
the lowest of BENCH_ROUNDS (3) rounds.
"""

import asyncio
import json
import os
import resource
import shutil
import socket
import statistics
import subprocess
import sys
import time
from collections.abc import Awaitable, Callable
from contextlib import closing
from pathlib import Path

from windlass.plugin.hostfs.privileges import Ability, can
from windlass.plugin.interfaces.proxy import NodeProxyConfig, ServiceState
from windlass.testing.conformance.proxy import endpoint, endpoint_slice, keyed, service
from windlass.testing.netns import NetworkNamespaces, private_network
from windlass_hostlib.hostnet.namespaces import entered
from windlass_network.nftables.driver import NftablesProxy

ROUNDS = int(os.environ.get("BENCH_ROUNDS", "3"))
CONNECTIONS = 2000
CALLS = 30
NODE = "192.0.2.1"
BACKEND = "10.202.0.2"
PORTS = range(30001, 30101)
CONFIG = NodeProxyConfig("node", [NODE], ["10.202.0.0/16"], ["10.96.0.0/12"])
FIREWALL = [
    "*filter",
    ":INPUT DROP",
    "-A INPUT -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT",
    *(f"-A INPUT -p tcp --dport {port} -j ACCEPT" for port in PORTS),
    "COMMIT\n",
]

Figures = dict[str, float]


def connect_to_node(namespace: str, link: str, network: str) -> None:
    """Join a namespace to the current one. The node has the first address of the network, and it has the second."""
    node = f"""ip link add {link} up type veth peer name eth0 netns {namespace.split("/")[2]}
        ip address add {network}.1/24 dev {link}"""
    other = f"ip link set eth0 up; ip address add {network}.2/24 dev eth0; ip route add default via {network}.1"
    subprocess.run(["sh", "-ec", node], check=True)
    with entered(namespace):
        subprocess.run(["sh", "-ec", other], check=True)


def node_port(target_port: int) -> ServiceState:
    """Return a Service whose endpoint is a port of the backend."""
    web = service(type="NodePort", ports=[{"port": 80, "protocol": "TCP", "nodePort": PORTS[-1]}])
    return ServiceState(web, [endpoint_slice(endpoint(BACKEND), port=target_port)])


def handshake_microseconds(client: str, listener: socket.socket) -> float:
    """Return the median time in which the client connects to the node port."""
    taken = []
    with entered(client):
        for _ in range(CONNECTIONS):
            with socket.socket() as connection:
                connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, b"\1\0\0\0\0\0\0\0")
                start = time.perf_counter()
                connection.connect((NODE, PORTS[-1]))
                taken.append(time.perf_counter() - start)
                listener.accept()[0].close()
    return statistics.median(taken) * 1e6


def cpu_seconds() -> float:
    """Return the CPU time of this process and of its children that have exited."""
    children = resource.getrusage(resource.RUSAGE_CHILDREN)
    return time.process_time() + children.ru_utime + children.ru_stime


async def cpu_milliseconds(call: Callable[[int], Awaitable[object]], count: int) -> float:
    """Return the mean CPU time of a call, which gets its number."""
    start = cpu_seconds()
    for number in range(count):
        await call(number)
    return (cpu_seconds() - start) / count * 1000


async def measure(client: str, listener: socket.socket) -> Figures:
    """Measure a new proxy in the current namespace."""
    proxy = NftablesProxy()
    await proxy.setup(CONFIG)
    services = keyed(node_port(listener.getsockname()[1]))
    figures = {"first sync, ms of CPU": await cpu_milliseconds(lambda _: proxy.sync(services), 1)}
    figures["handshake, us"] = handshake_microseconds(client, listener)
    figures["change, ms of CPU"] = await cpu_milliseconds(lambda n: proxy.apply(keyed(node_port(9000 + n))), CALLS)
    figures["check, ms of CPU"] = await cpu_milliseconds(lambda _: proxy.check(), CALLS)
    await proxy.teardown()
    return figures


def one_round() -> Figures:
    """Measure this checkout without and with a firewall."""
    with private_network(), closing(NetworkNamespaces()) as new:
        client = new()
        backend = new()
        connect_to_node(client, "lan", "192.0.2")
        connect_to_node(backend, "pods", "10.202.0")
        Path("/proc/sys/net/ipv4/ip_forward").write_text("1")
        with entered(backend):
            listener = socket.create_server((BACKEND, 0))
        with listener:
            without = asyncio.run(measure(client, listener))
            subprocess.run(["iptables-nft-restore"], input="\n".join(FIREWALL), text=True, check=True)
            behind = asyncio.run(measure(client, listener))
    figures = {f"no firewall: {name}": value for name, value in without.items()}
    return figures | {f"firewall: {name}": value for name, value in behind.items()}


def run_round(python: str) -> Figures:
    """Measure the checkout of an interpreter."""
    output = subprocess.run([python, __file__, "--round"], stdout=subprocess.PIPE, text=True, check=True).stdout
    return dict(json.loads(output.splitlines()[-1]))


def main() -> None:
    """Measure the checkouts in turns, and print a row for each figure."""
    if not can(Ability.NODE) or not all(map(shutil.which, ("nft", "iptables-nft-restore"))):
        raise SystemExit("skipped: needs a node's privileges, nft and iptables")
    if "--round" in sys.argv:
        print(json.dumps(one_round()))
        return
    pythons = [sys.executable, *(f"{checkout}/.venv/bin/python" for checkout in sys.argv[1:])]
    rounds = [list(map(run_round, pythons)) for _ in range(ROUNDS)]
    for name in rounds[0][0]:
        own, *others = (min(figures[name] for figures in column) for column in zip(*rounds, strict=True))
        compared = "".join(f"{other:9.2f}{own / other:7.2f} times" for other in others)
        print(f"{name:38}{own:9.2f}{compared}")


if __name__ == "__main__":
    main()
