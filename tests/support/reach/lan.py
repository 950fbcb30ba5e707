"""Five machines in one dual-stack LAN: two nodes, the machine of a drill, and two neighbours."""

import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

from tests.support.firewalls import installed_firewalls
from tests.support.sites import Host, simulated_internet
from tests.support.waiting import TIMEOUT_SECONDS, wait_until

PREFIX = "2001:db8:1::"


@dataclass(frozen=True)
class Rule:
    """A port that a machine's firewall allows for one other machine, or for everybody."""

    machine: Host
    port: int
    protocol: str
    source: Host | None = None

    @property
    def source_addresses(self):
        return self.source.addresses if self.source else [None]


def _in_parallel(function, items):
    with ThreadPoolExecutor() as pool:
        return list(pool.map(function, items))


def namespace_of(host):
    return f"/run/netns/{host.namespace}"


@contextmanager
def _default_dockerd(host):
    """Run dockerd with its own bridge and firewall rules, and yield its address."""
    with tempfile.TemporaryDirectory(prefix="wl-dockerd-", ignore_cleanup_errors=True) as name:
        root = Path(name)
        address = f"unix://{root}/docker.sock"
        (root / "daemon.json").write_text("{}")
        options = {
            "config-file": root / "daemon.json",
            "data-root": root / "data",
            "exec-root": root / "exec",
            "pidfile": root / "pid",
            "host": address,
            "containerd-namespace": host.namespace,
            "containerd-plugins-namespace": f"{host.namespace}-plugins",
        }
        command = [*host.enter, "dockerd", *(f"--{option}={value}" for option, value in options.items())]
        log = root / "log"
        with log.open("w") as output, subprocess.Popen(command, stdout=output, stderr=output) as daemon:
            try:
                wait_until(lambda: "API listen on" in log.read_text(), details=log.read_text)
                yield address
            finally:
                daemon.terminate()
                daemon.wait(TIMEOUT_SECONDS)
                subprocess.run(["umount", "--quiet", root / "exec/netns/default"], check=False)


class Lan:
    """Each machine is a `Host` with `addresses`, one per IP family. Those that run Windlass also have `firewalls`."""

    def __init__(self, internet, cleanup, has_docker, firewall):
        self.internet = internet
        self.has_docker = has_docker
        self.firewall = "none"
        self._rules = []
        self._is_edited = False
        self._last = None
        self.node1, self.node2, self.drill, self.friend, self.stranger = (
            self._add(name) for name in ("node1", "node2", "drill", "friend", "stranger")
        )
        self.nodes = (self.node1, self.node2)
        self.servers = (*self.nodes, self.drill)
        internet.router.ip(f"address add {PREFIX}1/64 dev {self.node1.site} nodad")
        for host in self.servers:
            host.firewalls = cleanup.enter_context(installed_firewalls(namespace_of(host)))
            variables = [f"{name}={value}" for name, value in host.firewalls.environment.items()]
            host.enter = (*host.enter, "env", *variables)
        self.switch_to(firewall)  # as at a boot, it starts before Docker and Windlass
        if has_docker:
            for host in self.servers:
                host.enter += (f"DOCKER_HOST={cleanup.enter_context(_default_dockerd(host))}",)

    def _add(self, name):
        host = self.internet.server(name, beside=self._last)
        self._last = host
        ipv6 = PREFIX + host.address.rpartition(".")[2]
        host.addresses = (host.address, ipv6)
        host.ip(f"address add {ipv6}/64 dev eth0 nodad", f"route add default via {PREFIX}1")
        return host

    def switch_to(self, firewall):
        """Let only this firewall run on all servers. It starts with the ports that the manual says to open."""
        if firewall == self.firewall and not self._is_edited:
            return
        self._rules = []
        self._is_edited = False
        previous, self.firewall = self.firewall, firewall
        _in_parallel(lambda host: self._switch(host, previous), self.servers)

    def _switch(self, host, previous):
        host.firewalls[previous].disable()
        if self.has_docker:
            host.firewalls.run("iptables -P FORWARD DROP")  # Docker's own policy, which `disable` may have reset
        firewall = host.firewalls[self.firewall]
        firewall.enable()
        if host is self.node1:
            firewall.allow(6443)
        if host is self.node2:
            firewall.allow(10250, source=self.node1.address)

    def set_rules(self, rules):
        """Replace the rules of the previous call. Those that stay are not touched, because each command is slow."""
        removed = [rule for rule in self._rules if rule not in rules]
        added = [rule for rule in rules if rule not in self._rules]
        self._rules = rules

        def change(node):
            firewall = node.firewalls[self.firewall]
            for command, changed in ((firewall.revoke, removed), (firewall.allow, added)):
                for rule in changed:
                    if rule.machine is node:
                        for address in rule.source_addresses:
                            command(rule.port, rule.protocol, source=address)

        _in_parallel(change, self.nodes)

    def edit_firewalls(self, edit):
        """Call a function for each node. The next `switch_to` undoes what it has done to the firewall."""
        self._is_edited = True
        _in_parallel(edit, self.nodes)


@contextmanager
def simulated_lan(root, *, has_docker, firewall):
    # Docker and the system buses must outlast `windlass down`.
    with ExitStack() as cleanup, simulated_internet(root) as internet:
        yield Lan(internet, cleanup, has_docker, firewall)
