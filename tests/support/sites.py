"""Machines on a simulated internet, each a network namespace. The test's own namespace is a client on that internet."""

import itertools
import json
import os
import re
import shlex
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress

from tests.support.cluster import Cluster
from tests.support.containers import import_busybox
from tests.support.pods import pod_manifest
from tests.support.waiting import wait_until

PUBLIC = "203.0.113"
"""Site N has the link PUBLIC.16N/28 to the internet's router, which is its first address."""
LAN = "192.168.1"
OPEN_PORTS = "tcp dport 6443 accept; udp dport 8473 accept"
ENCRYPTION_TRACE = re.compile(r"wlw|wireguard|\b847[0-4]\b")
"""The numbers are routing tables and rule priorities. The random name of a pod's link can have the same digits."""


def shell(*command, text=None, check=True):
    done = subprocess.run(command, input=text, capture_output=True, text=True, check=False, timeout=300)
    assert not check or done.returncode == 0, f"{command}\n{done.stdout}{done.stderr}"
    return done.stdout if check else done.stdout + done.stderr


class Host:
    """A namespace. `address` is that of its link to its gateway."""

    def __init__(self, internet, name):
        self.name, self.namespace, self.address = name, f"wls{os.getpid()}-{name}", ""
        self.data_dir = internet.root / name
        self.enter = ("nsenter", f"--net=/run/netns/{self.namespace}")
        shell("ip", "netns", "add", self.namespace)
        internet.hosts[name] = self
        self.ip("link set lo up")

    def ip(self, *commands):
        shell("ip", "-netns", self.namespace, "-batch", "-", text="\n".join(commands))

    def nft(self, text):
        shell(*self.enter, "nft", "-f", "-", text=text)

    def sh(self, script, check=True):
        return shell(*self.enter, "sh", "-c", script, check=check)

    def windlass(self, *arguments, check=True):
        variables = (f"WINDLASS_DATA_DIR={self.data_dir}", f"KUBECONFIG={self.data_dir}/admin.kubeconfig")
        return shell(*self.enter, "env", *variables, sys.executable, "-m", "windlass.cli", *arguments, check=check)

    def kill(self, name):
        """Kill one of the node's processes, which stays dead until the next `up`."""
        Cluster(self.data_dir, 0, {}).kill(name)

    def traces(self):
        """Return the lines about links, rules and tables that the encrypted network has left."""
        lines = self.sh("ip -br link; ip rule; ip -6 rule; nft list tables").splitlines()
        return [line for line in lines if ENCRYPTION_TRACE.search(line)]

    def tunnels(self):
        """Return by peer whether its tunnel is `direct`, `relayed` or `down`."""
        path = self.data_dir / f"agent/{self.name}/network/wireguard/tunnels.json"
        rows = json.loads(path.read_text()) if path.exists() else ()
        return {peer: ("relayed" if relay else "direct") if is_up else "down" for peer, is_up, _, relay, *_ in rows}

    def plug_into(self, router, bridge, address, gateway):
        self._uplink = (router, bridge, address, gateway)
        self.address = address.partition("/")[0]
        router.ip(f"link add name to-{self.name} master {bridge} up type veth peer name eth0 netns {self.namespace}")
        self.ip(f"address add {address} dev eth0", "link set eth0 up", f"route add default via {gateway}")
        self.sh(
            "sysctl -qw net.ipv4.ip_forward=0 net.ipv4.conf.all.rp_filter=1"
        )  # the strictest default of a distribution

    def unplug(self):
        router, *_ = self._uplink
        router.ip(f"link delete to-{self.name}")

    def reset(self):
        """Give an unplugged host the network that it has after a boot: its uplink, and no other link or rule."""
        shell("ip", "netns", "delete", self.namespace)
        shell("ip", "netns", "add", self.namespace)
        self.ip("link set lo up")
        self.plug_into(*self._uplink)


class Internet:
    def __init__(self, root):
        self.root, self.hosts, self._sites = root, {}, 0
        self.router = Host(self, "net")
        self.router.sh("sysctl -qw net.ipv4.ip_forward=1")
        self.router.nft("table inet provider { chain forward { type filter hook forward priority 0; }; }")
        self._link = f"wls{os.getpid()}"
        shell("ip", "link", "add", self._link, "up", "type", "veth", "peer", "client", "netns", self.router.namespace)
        self.router.ip(f"address add {PUBLIC}.1/28 dev client", "link set client up")
        shell("ip", "address", "add", f"{PUBLIC}.2/28", "dev", self._link)
        shell("ip", "route", "add", f"{PUBLIC}.0/24", "via", f"{PUBLIC}.1")

    def server(self, name, *, beside=None, open_ports=None):
        """Add a machine with a public address. With `open_ports`, its provider drops all other incoming connections."""
        host = Host(self, name)
        if beside is None:
            self._sites += 1
            host.site, host.gateway = f"site{self._sites}", f"{PUBLIC}.{16 * self._sites + 1}"
            self.router.ip(f"link add {host.site} up type bridge", f"address add {host.gateway}/28 dev {host.site}")
            number = 16 * self._sites + 2
        else:
            host.site, host.gateway, number = beside.site, beside.gateway, int(beside.address.split(".")[3]) + 1
        host.plug_into(self.router, host.site, f"{PUBLIC}.{number}/28", host.gateway)
        if open_ports is not None:
            rules = f'iifname "{host.site}" accept; ct state established,related accept; {open_ports}; drop'
            self.router.nft(
                f"table inet provider {{ chain {name} {{ {rules}; }}; }}\n"
                f"add rule inet provider forward ip daddr {host.address} jump {name}"
            )
        return host

    def nat(self, name, *, randomizes=False, lan=LAN):
        """Add a home's router."""
        router = self.server(name)
        router.lan = lan
        router.ip("link add lan up type bridge", f"address add {lan}.1/24 dev lan")
        router.sh("sysctl -qw net.ipv4.ip_forward=1")
        unasked = 'iifname "eth0" ct state new ct status & dnat == 0 drop'
        router.nft(f"""table ip home {{
            chain in {{ type nat hook prerouting priority -100; }}
            chain out {{ type nat hook postrouting priority 100; oifname "eth0" masquerade {"fully-random" * randomizes}; }}
            chain input {{ type filter hook input priority 0; {unasked}; }}
            chain forward {{ type filter hook forward priority 0; {unasked}; }}
        }}""")
        return router

    def behind(self, router, name, number):
        host = Host(self, name)
        host.plug_into(router, "lan", f"{router.lan}.{number}/24", f"{router.lan}.1")
        return host

    def cloud_server(self, name, lan, *, open_ports=OPEN_PORTS):
        """Add a machine whose `public` address is on none of its links."""
        router = self.nat(f"{name}gw", lan=lan)
        host = self.behind(router, name, 5)
        for rule in open_ports.split(";"):
            router.nft(f'add rule ip home in iifname "eth0" {rule.replace("accept", f"dnat to {host.address}")}')
        router.nft(f"insert rule ip home forward ip saddr {PUBLIC}.2 accept")  # the client, for `start`
        host.public = router.address
        return host

    def start(self, host, *options):
        """Start the control plane, and return the cluster as an administrator on the internet sees it."""
        host.windlass("up", "--runtime=process", f"--node-name={host.name}", f"--node-ip={host.address}", *options)
        if public := getattr(host, "public", ""):  # only the client reaches the private address of its kubeconfig
            shell("ip", "route", "add", host.address, "via", f"{PUBLIC}.1")
            self.router.ip("rule add iif client table 7", f"route add {host.address} via {public} table 7")
        return self.administrators_view(host)

    def administrators_view(self, host):
        environment = os.environ | {"KUBECONFIG": str(host.data_dir / "admin.kubeconfig")}
        return Cluster(host.data_dir, 6443, environment, runtime="process")

    def join(self, control_plane, *hosts, as_control_planes=False):
        printed = control_plane.windlass("token", "create", *["--control-plane"] * as_control_planes)
        command = shlex.split(printed.splitlines()[0])[1:]
        command[1] = f"https://{getattr(control_plane, 'public', control_plane.address)}:6443"
        return [host.windlass(*command, "--runtime=process", f"--node-name={host.name}") for host in hosts]

    @contextmanager
    def capture(self, host=None):
        """Record the packets on all links of a host, or of the internet. The result has them after the block."""
        path, packets = self.root / "capture", bytearray()
        command = [*(host or self.router).enter, sys.executable, "-c", CAPTURE, path]
        with subprocess.Popen(command, stdout=subprocess.PIPE) as process:
            try:
                process.stdout.readline()
                yield packets
            finally:
                process.kill()
        packets += path.read_bytes()

    def wait_tunnels(self, expected):
        """`expected` has the result of `tunnels` by host."""
        with suppress(AssertionError, TimeoutError):
            wait_until(lambda: {host: host.tunnels() for host in expected} == expected)
        assert {host.name: host.tunnels() for host in expected} == {host.name: expected[host] for host in expected}

    def print_logs(self):
        for path in self.root.glob("*/logs/hostagent.log"):
            print(f"--- {path}", *path.read_text(errors="replace").splitlines()[-20:], sep="\n")

    def close(self):
        machines = [host for host in self.hosts.values() if host.data_dir.exists()]
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda host: host.windlass("down", "--purge", "--force", "--grace=0", check=False), machines))
        shell("ip", "link", "delete", self._link)
        for host in self.hosts.values():
            shell("ip", "netns", "delete", host.namespace)


MARKER = "plain-text-marker"
SERVER = f"mkdir /tmp/w; yes {MARKER} | head -n 20000 >/tmp/w/large; echo {MARKER} | tee /tmp/w/small; exec httpd -f -p $PORT -h /tmp/w"


class Servers:
    """A pod on each host that serves `small` and `large`, both full of MARKER, behind the Service `web`."""

    def __init__(self, cluster, *hosts):
        self.cluster, self.names = cluster, [host.name for host in hosts]
        import_busybox(cluster)
        for name in self.names:
            self.create(name, name, SERVER, labels={"app": "web"})
        ports = [{"port": 80, "targetPort": 8000, "nodePort": 30080}]
        spec = {"type": "NodePort", "selector": {"app": "web"}, "ports": ports, "ipFamilyPolicy": "PreferDualStack"}
        cluster.create("default", {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"}, "spec": spec})
        cluster.wait_ready("default", *self.names)

    def create(self, name, node, script, port=8000, **fields):
        container = {"command": ["sh", "-c", script], "env": [{"name": "PORT", "value": str(port)}]}
        fields = {"image": "busybox:local", "terminationGracePeriodSeconds": 0, **fields}
        self.cluster.create("default", pod_manifest(name, container=container, nodeName=node, **fields))

    def addresses(self, name):
        return [one["ip"] for one in self.cluster.get("pod", name)["status"]["podIPs"]]

    def sh(self, name, script):
        """Return the output of a script in a pod, or '' if it cannot run."""
        return self.cluster.run("kubectl", "exec", name, "--", "sh", "-c", script, check=False).stdout.strip()

    def fetches(self, name, address, port=8000):
        host = f"[{address}]" if ":" in address else address
        return self.sh(name, f"timeout 5 wget -qO- http://{host}:{port}/large | wc -l") == "20000"

    def wait_connected(self):
        """Wait until every pod has fetched a large file from every other, in each IP family."""
        for source, target in itertools.permutations(self.names, 2):
            for address in self.addresses(target):
                wait_until(lambda source=source, address=address: self.fetches(source, address))

    def containers(self):
        return [self.cluster.get("pod", name)["status"]["containerStatuses"][0]["containerID"] for name in self.names]


CAPTURE = """
import socket, sys
with socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(3)) as packets, open(sys.argv[1], "wb", 0) as file:
    print(flush=True)
    while True:
        file.write(packets.recv(70000))
"""


@contextmanager
def simulated_internet(root, *, prints_logs=True):
    internet = Internet(root)
    try:
        yield internet
    finally:
        if prints_logs:
            internet.print_logs()
        internet.close()
