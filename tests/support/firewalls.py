"""Real ufw, real firewalld and a plain DROP policy, for a machine that is a network namespace.

    with installed_firewalls("/run/netns/NAME") as firewalls:
        ...  # start Windlass and dockerd there, with `firewalls.environment`
        with firewalls.ufw.enabled() as firewall:
            firewall.allow(8080, source="192.0.2.7")

A test that uses this carries the marker `firewalls`. `.ci/setup firewalls` unpacks the distribution's packages, and never
installs them. Each call of their programs enters the network namespace, and gets a mount namespace in which the packages
lie over /usr and /etc. The configuration is the packages' default, in a temporary directory. The sysctls that both
programs set belong to the network namespace, and they cannot load or unload kernel modules.
"""

import ipaddress
import os
import shlex
import shutil
import subprocess
import tempfile
from contextlib import contextmanager
from pathlib import Path

from tests.support.repository import ROOT
from tests.support.waiting import TIMEOUT_SECONDS, wait_until
from windlass.testing.netns import is_private_network

PACKAGES = ROOT / "build/firewalls"
ENTER = """#!/bin/sh
exec nsenter --net={namespace} unshare --mount --propagation=private sh -ec '
    mount -n -t overlay -o "ro,lowerdir=$0/usr:$0/packages/usr:/usr" overlay /usr
    mount -n -t overlay -o "ro,lowerdir=$0/etc:/etc" overlay /etc
    for path in etc/ufw etc/default/ufw etc/firewalld run; do mount -n --bind "$0/$path" "/$path"; done
    export DBUS_SYSTEM_BUS_ADDRESS="unix:path=$0/bus" PATH=/usr/sbin:/usr/bin
    exec "$@"' {directory} {program} "$@"
"""
BUS = """<busconfig>
  <listen>unix:path={directory}/bus</listen>
  <policy context="default"><allow own="*"/><allow send_destination="*"/><allow receive_sender="*"/></policy>
</busconfig>
"""


def ip_version(source):
    return ipaddress.ip_network(source).version


class Firewall:
    """No firewall, and the interface of the others. Each of those denies incoming traffic once it is enabled."""

    name = "none"

    def __init__(self, machine):
        self.run = machine.run

    def enable(self):
        pass

    def disable(self):
        """Stop filtering, and forget the administrator's rules."""

    def allow(self, port, protocol="tcp", *, source=None):
        """Allow a port in the usual way: for everybody in both IP families, or for one address or range."""

    def revoke(self, port, protocol="tcp", *, source=None):
        """Remove the rule that `allow` has added with the same arguments."""

    @contextmanager
    def enabled(self):
        self.enable()
        try:
            yield self
        finally:
            self.disable()


class Ufw(Firewall):
    name = "ufw"

    def __init__(self, machine):
        super().__init__(machine)
        self._configuration = machine.directory / "etc/ufw"
        self._write_default_configuration()

    def _write_default_configuration(self):
        """Do what the package's installation script does."""
        templates = PACKAGES / "usr/share/ufw"
        for path in (templates / "ufw.conf", *templates.glob("iptables/*.rules")):
            shutil.copy(path, self._configuration)

    def enable(self):
        self.run("ufw --force enable")

    def disable(self):
        """As on any machine, ufw's empty chains stay, and the policies become ACCEPT: also the one that Docker has set."""
        self.run("ufw disable")
        self._write_default_configuration()

    def allow(self, port, protocol="tcp", *, source=None):
        self.run(f"ufw allow {self._rule(port, protocol, source)}")

    def revoke(self, port, protocol="tcp", *, source=None):
        self.run(f"ufw delete allow {self._rule(port, protocol, source)}")

    def deny(self, port, protocol="tcp", *, source=None):
        """Deny a port, ahead of the rules that allow it."""
        self.run(f"ufw prepend deny {self._rule(port, protocol, source)}")

    def _rule(self, port, protocol, source):
        return f"from {source} to any port {port} proto {protocol}" if source else f"{port}/{protocol}"


class Firewalld(Firewall):
    """Its default zone is `public`, and its backend nftables."""

    name = "firewalld"

    def __init__(self, machine):
        super().__init__(machine)
        self._directory = machine.directory
        self._daemon = None

    def enable(self):
        log = self._directory / "firewalld.log"
        command = [self._directory / "bin/firewalld", "--nofork", "--nopid", "--log-target=console"]
        with log.open("w") as output:
            self._daemon = subprocess.Popen(command, stdout=output, stderr=output)

        def is_running():
            assert self._daemon.poll() is None, log.read_text()
            return self.run("firewall-cmd --state", check=False).strip() == "running"

        wait_until(is_running, details=log.read_text)

    def disable(self):
        if self._daemon is None:
            return
        self._daemon.terminate()
        self._daemon.wait(TIMEOUT_SECONDS)
        self._daemon = None
        for path in self._directory.glob("etc/firewalld/*/*.xml"):  # what --permanent has saved
            path.unlink()

    def allow(self, port, protocol="tcp", *, source=None):
        self.run(f"firewall-cmd --add-{self._option(port, protocol, source)}")

    def revoke(self, port, protocol="tcp", *, source=None):
        self.run(f"firewall-cmd --remove-{self._option(port, protocol, source)}")

    def deny(self, port, protocol="tcp", *, source=None):
        """Deny a port, ahead of the rules that allow it."""
        self.run(f"firewall-cmd --add-{self._rich_rule(port, protocol, source, 'drop')}")

    def _option(self, port, protocol, source):
        return self._rich_rule(port, protocol, source, "accept") if source else f"port={port}/{protocol}"

    def _rich_rule(self, port, protocol, source, action):
        origin = f"family=ipv{ip_version(source)} source address={source} " if source else ""
        return f"rich-rule='rule {origin}port port={port} protocol={protocol} {action}'"


class DropPolicy(Firewall):
    """The usual hand-written iptables rules: INPUT and FORWARD drop everything but replies, loopback and ICMPv6."""

    name = "drop"

    def enable(self):
        for program in self._programs():
            self.run(
                f"{program} -A INPUT -i lo -j ACCEPT",
                f"{program} -A INPUT -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT",
                f"{program} -P INPUT DROP",
                f"{program} -P FORWARD DROP",
            )
        self.run("ip6tables -A INPUT -p ipv6-icmp -j ACCEPT")  # neighbour discovery

    def disable(self):
        """Delete the rules of INPUT that accept or drop, except those with a comment: Windlass's have one."""
        for program in self._programs():
            self.run(f"{program} -P INPUT ACCEPT", f"{program} -P FORWARD ACCEPT")
            for rule in self.run(f"{program} -S INPUT").splitlines():
                if rule.endswith(("-j ACCEPT", "-j DROP")) and "--comment" not in rule:
                    self.run(f"{program} -D {rule.removeprefix('-A ')}")

    def allow(self, port, protocol="tcp", *, source=None):
        self._change("-A", port, protocol, source, "ACCEPT")

    def revoke(self, port, protocol="tcp", *, source=None):
        self._change("-D", port, protocol, source, "ACCEPT")

    def deny(self, port, protocol="tcp", *, source=None):
        """Deny a port, ahead of the rules that allow it."""
        self._change("-I", port, protocol, source, "DROP")

    def _change(self, operation, port, protocol, source, target):
        origin = f"-s {source}" if source else ""
        for program in self._programs(source):
            self.run(f"{program} {operation} INPUT {origin} -p {protocol} --dport {port} -j {target}")

    def _programs(self, source=None):
        programs = {4: "iptables", 6: "ip6tables"}
        return [programs[ip_version(source)]] if source else list(programs.values())


class Firewalls:
    """The firewalls of one machine. All are installed, and none is enabled."""

    def __init__(self, namespace, directory):
        self.namespace = namespace
        self.directory = directory
        self.environment = {
            "PATH": f"{directory}/bin:{os.environ['PATH']}",
            "DBUS_SYSTEM_BUS_ADDRESS": f"unix:path={directory}/bus",
        }
        """The variables with which a program finds this machine's `ufw`, `firewall-cmd` and system bus."""
        self._install()
        self.none = Firewall(self)
        self.ufw = Ufw(self)
        self.firewalld = Firewalld(self)
        self.drop = DropPolicy(self)

    def __getitem__(self, name):
        return {one.name: one for one in (self.none, self.ufw, self.firewalld, self.drop)}[name]

    def _install(self):
        shutil.copytree(PACKAGES / "etc", self.directory / "etc", symlinks=True)
        (self.directory / "packages").symlink_to(PACKAGES)
        for path in ("bin", "run", "usr/sbin"):
            (self.directory / path).mkdir(parents=True)
        for program in ("modprobe", "rmmod"):
            (self.directory / "usr/sbin" / program).symlink_to("/bin/true")
        paths = {"namespace": shlex.quote(self.namespace), "directory": shlex.quote(str(self.directory))}
        for program in ("ufw", "firewalld", "firewall-cmd"):
            self._write_program(program, ENTER.format(program=program, **paths))
        self._write_program("sudo", '#!/bin/sh\nexec "$@"\n')  # the real one would reset PATH

    def _write_program(self, name, text):
        path = self.directory / "bin" / name
        path.write_text(text)
        path.chmod(0o755)

    def run(self, *lines, check=True):
        """Run shell commands as the machine's administrator, and return their output."""
        command = ["nsenter", f"--net={self.namespace}", "sh", "-ec", "\n".join(lines)]
        environment = os.environ | self.environment
        done = subprocess.run(
            command, env=environment, capture_output=True, text=True, check=False, timeout=TIMEOUT_SECONDS
        )
        assert not check or done.returncode == 0, f"{lines}\n{done.stdout}{done.stderr}"
        return done.stdout


@contextmanager
def _system_bus(directory):
    configuration = directory / "bus.conf"
    configuration.write_text(BUS.format(directory=directory))
    command = ["dbus-daemon", f"--config-file={configuration}", "--nofork", "--nopidfile", "--print-address=1"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as daemon:
        try:
            assert daemon.stdout.readline(), "dbus-daemon did not start"
            yield
        finally:
            daemon.terminate()


def _check_is_a_tests_namespace(path):
    assert not {"self", "thread-self"} & set(path.parts), "the path must mean the same in every process"
    if path.parent == Path("/run/netns"):
        return
    is_callers = path.samefile(f"/proc/{os.getpid()}/ns/net")
    assert is_private_network() or not is_callers, "a firewall must not run in the machine's own namespace"


@contextmanager
def installed_firewalls(namespace):
    """Yield the `Firewalls` of the network namespace at a path, such as /run/netns/NAME or /proc/PID/ns/net."""
    _check_is_a_tests_namespace(Path(namespace))
    with tempfile.TemporaryDirectory(prefix="wl-fw-") as name, _system_bus(Path(name)):  # a socket's path is short
        firewalls = Firewalls(str(namespace), Path(name))
        try:
            yield firewalls
        finally:
            firewalls.firewalld.disable()
