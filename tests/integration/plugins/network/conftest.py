"""A node with two pods and a client outside, for proxies: each is a network namespace."""

import asyncio
import contextlib
import subprocess
import sys

import pytest

from tests.support.network_lab import Lab
from windlass.testing.conformance.proxy import NODE_IP, ONE, TWO

CLIENT_IP = "192.0.2.2"
SIX = {ip: f"fd00:201:7::{ip.rpartition('.')[2]}" for ip in (ONE, TWO)}
ANSWER = """
import socket, socketserver, sys, threading
class Tcp(socketserver.BaseRequestHandler):
    def handle(self):
        host, port = self.request.getsockname()[:2]
        self.request.sendall(f"{host}:{port} {self.client_address[0]}".encode())
class Udp(socketserver.BaseRequestHandler):
    def handle(self):
        self.request[1].sendto(sys.argv[1].encode(), self.client_address)
class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address, request_queue_size = True, 128
class Six(Server):
    address_family = socket.AF_INET6
    def server_bind(self):
        self.socket.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
        super().server_bind()
for server in (Server(("0.0.0.0", 8080), Tcp), Server(("0.0.0.0", 8081), Tcp), Six(("::", 8080), Tcp)):
    threading.Thread(target=server.serve_forever).start()
threading.Thread(target=socketserver.UDPServer(("0.0.0.0", 8082), Udp).serve_forever).start()
print("in", flush=True)
"""
ASK = """
import socket, sys
print("in", flush=True)
for line in sys.stdin:
    address, port = line.split()
    try:
        with socket.create_connection((address, int(port)), 30) as s:
            print(s.recv(100).decode(), flush=True)
    except (ConnectionRefusedError, ConnectionResetError):
        print("refused", flush=True)
    except OSError as error:
        print(repr(error), flush=True)
"""


class Program:
    """A Python program in a namespace that answers every line it is sent with one."""

    def __init__(self, pid, program, *arguments):
        command = ["nsenter", f"--net=/proc/{pid}/ns/net", sys.executable, "-c", program, *arguments]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1)
        assert self.process.stdout.readline() == "in\n"

    def say(self, line):
        self.process.stdin.write(f"{line}\n")
        return self.process.stdout.readline().strip()

    def end(self):
        self.process.kill()
        self.process.communicate()


class Network:
    """A node with a bridge, two pods and a client outside, each a network namespace held by a process."""

    def __init__(self):
        self.processes, self.asking = [], {}
        self.node = self._hold("sleep", "3600")
        self.pods = {ip: self._hold(sys.executable, "-c", ANSWER, ip) for ip in (ONE, TWO)}
        self.client = self._hold("sleep", "3600")

    def _hold(self, *command):
        script = 'ip link set lo up; [ "$1" = sleep ] && echo in; exec "$@"'
        process = subprocess.Popen(["unshare", "--net", "sh", "-c", script, "sh", *command], stdout=subprocess.PIPE)
        self.processes.append(process)
        assert process.stdout.readline() == b"in\n"
        return process.pid

    def run(self, pid, *command, check=True):
        done = subprocess.run(
            ["nsenter", f"--net=/proc/{pid}/ns/net", *command], capture_output=True, text=True, check=False, timeout=60
        )
        assert not check or done.returncode == 0, done.stderr
        return done.stdout.strip()

    def wire(self):
        node = self.node
        for command in (
            "ip link add wl0 type bridge", "ip addr add 10.201.7.1/28 dev wl0", "ip link set wl0 up",
            "ip addr add fd00:201:7::1/64 dev wl0 nodad", "sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1",
            "sysctl -qw net.ipv4.icmp_ratelimit=0",  # or earlier tests use up the errors that a UDP client waits for
            "sysctl -qw net.bridge.bridge-nf-call-iptables=0 net.bridge.bridge-nf-call-ip6tables=0",
        ):  # fmt: skip
            self.run(node, *command.split())
        for number, (ip, pid) in enumerate(self.pods.items()):
            self._pair(f"v{number}", pid, f"{ip}/28")
            self.run(node, *f"ip link set v{number} master wl0".split())
            self.run(node, *f"bridge link set dev v{number} hairpin on".split())
            self.run(pid, *["ip", "route", "add", "default", "via", "10.201.7.1"])
            self.run(pid, *f"ip addr add {SIX[ip]}/64 dev eth0 nodad".split())
            self.run(pid, *["ip", "route", "add", "default", "via", "fd00:201:7::1"])
        self._pair("up0", self.client, f"{CLIENT_IP}/24")
        self.run(node, *f"ip addr add {NODE_IP}/24 dev up0".split())
        self.run(self.client, *f"ip route add default via {NODE_IP}".split())

    def _pair(self, name, pid, address):
        self.run(self.node, *f"ip link add {name} type veth peer name eth0 netns {pid}".split())
        self.run(self.node, "ip", "link", "set", name, "up")
        self.run(pid, "ip", "addr", "add", address, "dev", "eth0")
        self.run(pid, "ip", "link", "set", "eth0", "up")

    def ask(self, pid, address, port):
        """Return who answers and whom it takes the client for."""
        if pid not in self.asking:
            self.asking[pid] = self.start(pid, ASK)
        return self.asking[pid].say(f"{address} {port}").split()

    def start(self, pid, program, *arguments):
        return Program(pid, program, *arguments)

    def close(self):
        for program in self.asking.values():
            program.end()
        for process in self.processes:
            process.kill()
            process.wait()
            process.stdout.close()


@pytest.fixture(scope="module")
def network():
    network = Network()
    try:
        network.wire()
        for ip in network.pods:  # a new link may take a while until it carries its first connection
            network.ask(network.node, ip, 8080)
        yield network
    finally:
        network.close()


@pytest.fixture
def reach(network):
    async def connect(address, port):
        answer = await asyncio.to_thread(network.ask, network.node, address, port)
        return None if answer == ["refused"] else answer[0]

    return connect


@pytest.fixture
async def lab(tmp_path):
    with contextlib.ExitStack() as stack:
        lab = Lab(tmp_path, stack)
        yield lab
        for node in lab.nodes:
            await node.proxy.teardown()
