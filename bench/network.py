"""Bytes per second and round trips from pod to pod over the bridge network's VXLAN, beside a VXLAN made by hand.

Run as root: python bench/network.py. Two hosts are network namespaces on one link, with a pod each. The one by hand
joins the same two pods: by `ip` commands, a bridge on each host with a tunnel and the pods as ports. Both are measured
in turns, BENCH_ROUNDS times (5); each measurement lasts two seconds. Sender, receiver and both hosts share the
machine's cores.
"""

import asyncio
import os
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from windlass.plugin.interfaces.network import NodeNetworkConfig, NodePeer
from windlass_network.bridge.driver import BridgeDriver

ROUNDS = int(os.environ.get("BENCH_ROUNDS", "5"))
SECONDS = 2.0
BLOCK = 1 << 20
HOSTS = (("192.0.2.1", "10.202.1.0/24"), ("192.0.2.2", "10.202.2.0/24"))
BY_HAND = ("10.99.0.1", "10.99.0.2")
PORT = 5201


@contextmanager
def namespace() -> Iterator[str]:
    """Hold a network namespace; yield its path."""
    holder = subprocess.Popen(
        ["unshare", "--net", "sh", "-c", "ip link set lo up; echo in; exec sleep 900"], stdout=subprocess.PIPE
    )
    assert holder.stdout is not None
    assert holder.stdout.readline() == b"in\n"
    try:
        yield f"/proc/{holder.pid}/ns/net"
    finally:
        holder.kill()
        holder.communicate()


def run(path: str, *commands: str) -> None:
    """Run commands in a namespace."""
    for command in commands:
        subprocess.run(["nsenter", f"--net={path}", *command.split()], check=True)


def wire(hosts: list[str]) -> None:
    """Put both hosts on one link."""
    run(hosts[0], f"ip link add eth0 type veth peer name eth0 netns {hosts[1].split('/')[2]}")
    for path, (address, _) in zip(hosts, HOSTS, strict=True):
        run(path, f"ip address add {address}/24 dev eth0", "ip link set eth0 up", "sysctl -qw net.ipv4.ip_forward=1")


async def attach(hosts: list[str], pods: list[str], state: Path) -> list[str]:
    """Join the pods by our driver; return their addresses."""
    drivers = [BridgeDriver(namespace=path) for path in hosts]
    for driver, (address, cidr) in zip(drivers, HOSTS, strict=True):
        await driver.setup(NodeNetworkConfig(address, address, [cidr], ["10.202.0.0/16"], [], str(state / address)))
    for number, driver in enumerate(drivers):
        address, cidr = HOSTS[1 - number]
        await driver.set_peers([NodePeer(address, (address,), (cidr,))])
    return [(await driver.add("pod", path)).ips[0] for driver, path in zip(drivers, pods, strict=True)]


def attach_by_hand(hosts: list[str], pods: list[str]) -> None:
    """Join them once more."""
    for number, (path, pod) in enumerate(zip(hosts, pods, strict=True)):
        local = HOSTS[number][0]
        remote = HOSTS[1 - number][0]
        run(
            path,
            "ip link add hand0 type bridge",
            f"ip link add hand1 type vxlan id 99 dstport 4789 local {local} remote {remote}",
            f"ip link add hand2 type veth peer name eth1 netns {pod.split('/')[2]}",
            "ip link set hand1 master hand0 mtu 1450 up",
            "ip link set hand2 master hand0 mtu 1450 up",
            "ip link set hand0 up",
        )
        run(pod, f"ip address add {BY_HAND[number]}/24 dev eth1", "ip link set eth1 mtu 1450 up")


def serve() -> None:
    """Take what comes and say how much it was; or send back what comes, when the first byte asks for that."""
    with socket.create_server(("0.0.0.0", PORT)) as server:
        print("in", flush=True)
        while True:
            connection, _ = server.accept()
            with connection:
                connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                buffer = bytearray(BLOCK)
                total = 0
                echoes = connection.recv(1) == b"e"
                while count := connection.recv_into(buffer):
                    total += count
                    if echoes:
                        connection.sendall(buffer[:count])
                if not echoes:
                    connection.sendall(total.to_bytes(8, "big"))


def ask(address: str, kind: str) -> None:
    """Print bytes per second, or round trips per second."""
    with socket.create_connection((address, PORT), 10) as connection:
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        connection.sendall(kind[:1].encode())
        block = bytes(BLOCK)
        trips = 0
        began = time.perf_counter()
        while time.perf_counter() - began < SECONDS:
            if kind == "echo":
                connection.sendall(b"x")
                connection.recv(1)
                trips += 1
            else:
                connection.sendall(block)
        connection.shutdown(socket.SHUT_WR)
        moved = trips if kind == "echo" else int.from_bytes(connection.recv(8), "big")
        print(moved / (time.perf_counter() - began))


def measure(pod: str, address: str, kind: str) -> float:
    """Ask from inside a pod."""
    command = ["nsenter", f"--net={pod}", sys.executable, __file__, "ask", address, kind]
    return float(subprocess.run(command, check=True, capture_output=True, text=True).stdout)


def main() -> None:
    """Measure and print."""
    with (
        namespace() as one,
        namespace() as two,
        namespace() as here,
        namespace() as there,
        tempfile.TemporaryDirectory() as state,
    ):
        wire([one, two])
        _, ours = asyncio.run(attach([one, two], [here, there], Path(state)))
        attach_by_hand([one, two], [here, there])
        command = ["nsenter", f"--net={there}", sys.executable, __file__, "serve"]
        server = subprocess.Popen(command, stdout=subprocess.PIPE)
        assert server.stdout is not None
        server.stdout.readline()
        try:
            for kind, unit, scale in (("stream", "Gbit/s", 8e-9), ("echo", "round trips/s", 1.0)):
                found: dict[str, list[float]] = {ours: [], BY_HAND[1]: []}
                for _ in range(ROUNDS):
                    for address, values in found.items():
                        values.append(measure(here, address, kind) * scale)
                middle = [statistics.median(values) for values in found.values()]
                spread = [f"{min(values):.4g} to {max(values):.4g}" for values in found.values()]
                print(
                    f"{kind:8}windlass {middle[0]:.4g} {unit} ({spread[0]}), by hand {middle[1]:.4g} ({spread[1]}): "
                    f"{middle[0] / middle[1]:.2f} times"
                )
        finally:
            server.kill()
            server.communicate()


if __name__ == "__main__":
    if sys.argv[1:2] == ["serve"]:
        serve()
    elif sys.argv[1:2] == ["ask"]:
        ask(*sys.argv[2:4])
    else:
        main()
