"""Bytes per second from pod to pod in an encrypted cluster, beside a WireGuard tunnel that is configured by hand.

Two machines are network namespaces, with the whole cluster running. The second tunnel is of the same kind as the
cluster's, the kernel's or `wireguard-go`, and joins the same two pods through a veth pair each. They are measured in
turns, for two seconds each. Target: at least 90%. Needs root, and `wg` from the package wireguard-tools.
"""

import os
import shutil
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))  # the machines are in `tests`

import network

from tests.support.containers import main_processes, marked_command
from tests.support.sites import Servers, shell, simulated_internet
from windlass.plugin.hostfs.privileges import Ability, can
from windlass.testing.netns import private_network

ROUNDS = int(os.environ.get("BENCH_ROUNDS", "21"))
PORT = 51820


def start_pod(servers, host):
    """Return the address of a new pod on a machine, and the ID of its process."""
    name = f"bench-{os.getpid()}-{host.name}"
    servers.create(name, host.name, marked_command(name, "sleep 900; :")[2])
    servers.cluster.wait_ready("default", name)
    [pid] = main_processes(name)
    return servers.addresses(name)[0], pid


def join_by_hand(hosts, pids, directory):
    """Give pod N the address 10.99.N.2, and route between the two through another tunnel."""
    keys = [shell("wg", "genkey") for _ in hosts]
    for own, other in ((0, 1), (1, 0)):
        host = hosts[own]
        link = f"hand{os.getpid()}-{own}"
        key = directory / f"key{own}"
        key.touch(0o600)
        key.write_text(keys[own])
        peer = f"peer {shell('wg', 'pubkey', text=keys[other]).strip()} endpoint {hosts[other].address}:{PORT}"
        # In a session of its own, like the cluster's daemon: the scheduler shares the CPUs between sessions first.
        host.sh(f"ip link add {link} type wireguard || setsid --wait wireguard-go {link} >/dev/null 2>&1")
        host.sh(f"wg set {link} listen-port {PORT} private-key {key} {peer} allowed-ips 10.99.{other}.0/24")
        host.ip(f"link set {link} mtu 1420 up", f"route add 10.99.{other}.0/24 dev {link}")
        host.ip(f"link add pod mtu 1420 up type veth peer name eth1 mtu 1420 netns {pids[own]}")
        host.ip(f"address add 10.99.{own}.1/24 dev pod")
        inside = (
            f"address add 10.99.{own}.2/24 dev eth1",
            "link set eth1 up",
            f"route add 10.99.{other}.0/24 via 10.99.{own}.1",
        )
        shell("nsenter", f"--net=/proc/{pids[own]}/ns/net", "ip", "-batch", "-", text="\n".join(inside))


def compare(net, root):
    hosts = net.server("one"), net.server("two")
    cluster = net.start(hosts[0], "--encrypt")
    net.join(*hosts)
    servers = Servers(cluster, *hosts)
    (_, sender), (ours, receiver) = (start_pod(servers, host) for host in hosts)
    for host in hosts:  # between the Node addresses, the other tunnel would run inside the cluster's
        host.address = f"{host.address.rpartition('.')[0]}.{int(host.address.rpartition('.')[2]) + 5}"
        host.ip(f"address add {host.address}/28 dev eth0")
    for host, other in (hosts, hosts[::-1]):
        host.ip(f"route add {other.address} via {host.gateway} src {host.address}")
    join_by_hand(hosts, (sender, receiver), root)
    command = ["nsenter", f"--net=/proc/{receiver}/ns/net", sys.executable, network.__file__, "serve"]
    rates = {ours: [], "10.99.1.2": []}
    with subprocess.Popen(command, stdout=subprocess.PIPE) as server:
        try:
            server.stdout.readline()
            for number in range(ROUNDS):
                for address in list(rates)[:: -1 if number % 2 else 1]:
                    rates[address].append(network.measure(f"/proc/{sender}/ns/net", address, "bulk") * 8 / 1e6)
        finally:
            server.kill()
            for number, host in enumerate(hosts):
                host.ip(f"link delete hand{os.getpid()}-{number}")
    mine, theirs = map(statistics.median, rates.values())
    kind = "the kernel's" if "wireguard" in hosts[0].sh("ip -details link show").split() else "wireguard-go"
    print(f"{kind}: median {mine:.0f} Mbit/s, by hand {theirs:.0f} Mbit/s: {mine / theirs:.0%} (target: at least 90%)")
    print(f"load {os.getloadavg()[0]:.1f}")


def main():
    if not can(Ability.NODE) or not shutil.which("wg"):
        raise SystemExit("skipped: needs a node's privileges and wg")
    with (
        private_network(),
        tempfile.TemporaryDirectory() as top,
        simulated_internet(Path(top), prints_logs=False) as net,
    ):
        compare(net, Path(top))


if __name__ == "__main__":
    main()
