"""A site without internet: machines on one switch with no route out, each with a real sshd and no Windlass.

A machine has its own network, PID, mount and UTS namespaces, and its own /opt, /usr/local, /var/lib, /run and systemd units.
All else is this computer's, including the test's temporary directory and the tests' Python.
"""

import os
import shlex
import signal
import subprocess
import sys
import sysconfig
from contextlib import contextmanager, suppress
from pathlib import Path

from tests.support.sites import shell
from tests.support.waiting import wait_until

SUBNET = "192.0.2"
PATH = "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
OWN_FOLDERS = ("/opt", "/usr/local", "/var/lib", "/var/log", "/etc/systemd/system")
PYTHON_HOME = Path(sys.base_prefix).resolve()
PYTHON_MOUNT = Path("/opt/python") if Path("/usr/local") == PYTHON_HOME else PYTHON_HOME
"""Where a machine has the tests' Python. It must not share all of /usr/local, because Windlass installs there."""
SSHD = "/usr/sbin/sshd -D -f {root}/sshd_config -E {root}/sshd.log"
UNITS = {
    "site.target": "[Unit]\nWants=sshd.service multi-user.target\n",
    "sshd.service": "[Service]\nExecStart={sshd}\nKillMode=process\n",
    **dict.fromkeys(("multi-user.target", "sysinit.target", "basic.target", "network-online.target"), "[Unit]\n"),
}
"""systemd reads no other units, so it starts none of this computer's services."""


def generate_key(path):
    shell("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", str(path))
    return path.with_suffix(".pub").read_text().strip()


class Machine:
    """`enter` is a command that runs its arguments on the machine, as root and with a root's usual variables."""

    def __init__(self, site, number, *, systemd):
        self.site, self.number, self.has_systemd = site, number, systemd
        self.name, self.address = f"machine{number}", f"{SUBNET}.{number}"
        self.root = site.root / self.name
        self._namespace = f"{site.name}-{number}"
        self._unshare = None
        for folder in OWN_FOLDERS:
            self.path(folder).mkdir(parents=True)
        self._link_python()
        (self.root / "machine-id").write_text(os.urandom(16).hex() + "\n")
        (self.root / "hostname").write_text(f"{self.name}\n")
        self.host_key = generate_key(self.root / "host_key")
        settings = [f"HostKey {self.root}/host_key", f"AuthorizedKeysFile {site.root}/user_key.pub", "StrictModes no"]
        settings += ["PidFile none", "UseDNS no", f"SetEnv PATH={PATH} HOME={self.root}"]
        (self.root / "sshd_config").write_text("\n".join(settings) + "\n")
        for name, text in UNITS.items() if systemd else ():
            self.path(f"/etc/systemd/system/{name}").write_text(text.format(sshd=SSHD.format(root=self.root)))

    def path(self, name):
        """Return where this computer has a file of one of the machine's own folders."""
        return self.root / "disk" / name.lstrip("/")

    def _link_python(self):
        link = self.path(f"/usr/local/bin/python{sysconfig.get_python_version()}")
        link.parent.mkdir()
        link.symlink_to(PYTHON_MOUNT / "bin" / link.name)

    @property
    def enter(self):
        entering = ("nsenter", f"--target={self._init()}", "--net", "--pid", "--mount", "--uts", "--cgroup")
        return (*entering, "env", "-i", f"--chdir={self.site.root}", f"PATH={PATH}", f"HOME={self.root}")

    def run(self, command, *, check=True):
        done = subprocess.run(
            [*self.enter, "sh", "-c", command],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=800,
            check=False,
        )
        assert not check or done.returncode == 0, f"{self.name}$ {command}\n{done.stdout}{done.stderr}"
        return done

    def power_on(self):
        shell("ip", "netns", "add", self._namespace)
        self.site.ip(f"link add port{self.number} master switch up type veth peer name eth0 netns {self._namespace}")
        links = ["link set lo up", f"address add {self.address}/24 dev eth0", "link set eth0 up"]
        shell("ip", "-netns", self._namespace, "-batch", "-", text="\n".join(links))
        namespaces = ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc", "--uts", "--propagation=private"]
        command = ["nsenter", f"--net=/run/netns/{self._namespace}", *namespaces, "sh", "-ec", self._boot_script()]
        with (self.root / "console.log").open("a") as console:
            self._unshare = subprocess.Popen(
                command, stdin=subprocess.DEVNULL, stdout=console, stderr=console, env={"PATH": PATH}
            )
        wait_until(self._is_listening, details=(self.root / "console.log").read_text)

    def power_off(self):
        if self._unshare is None:
            return
        self.site.ip(f"link delete port{self.number}")
        with suppress(IndexError):
            os.kill(self._init(), signal.SIGKILL)
        self._unshare.wait(60)
        self._unshare = None
        shell("ip", "netns", "delete", self._namespace)
        if self.has_systemd:
            shell("unshare", "--mount", "sh", "-ec", f"{self._cgroups}; find {self._cgroup} -depth -type d -delete")

    @property
    def _cgroups(self):
        return f"mkdir -p {self.root}/cgroups; mount -t cgroup2 none {self.root}/cgroups"

    @property
    def _cgroup(self):
        return f"{self.root}/cgroups/{self._namespace}"

    def _boot_script(self):
        lines = []
        if any(PYTHON_MOUNT.is_relative_to(folder) for folder in OWN_FOLDERS):
            lines.append(f"mount -o bind,ro,X-mount.mkdir {PYTHON_HOME} {self.path(str(PYTHON_MOUNT))}")
        lines += [f"mount --rbind {self.path(folder)} {folder}" for folder in OWN_FOLDERS if Path(folder).exists()]
        lines += ["mount -t tmpfs -o mode=755 run /run", "mkdir /run/sshd", f"hostname {self.name}"]
        for name in ("machine-id", "hostname"):
            lines.append(f"[ ! -e /etc/{name} ] || mount --bind {self.root}/{name} /etc/{name}")
        if not self.has_systemd:
            return "\n".join([*lines, f"{SSHD.format(root=self.root)} &", "exec bash -c 'while :; do sleep 1d; done'"])
        # systemd gets a cgroup of its own as its root. As in a container, it leaves the kernel's settings alone.
        lines += [self._cgroups, f"mkdir {self._cgroup}", f"echo $$ >{self._cgroup}/cgroup.procs"]
        variables = "container=other SYSTEMD_UNIT_PATH=/etc/systemd/system SYSTEMD_GENERATOR_PATH=/run/none"
        inner = "umount -R /sys/fs/cgroup; mount -t cgroup2 none /sys/fs/cgroup; "
        inner += f"exec env {variables} /lib/systemd/systemd --unit=site.target --log-target=null"
        return "\n".join([*lines, f"exec unshare --cgroup sh -ec {shlex.quote(inner)}"])

    def _init(self):
        pid = self._unshare.pid
        return int(Path(f"/proc/{pid}/task/{pid}/children").read_text().split()[0])

    def _is_listening(self):
        assert self._unshare.poll() is None, (self.root / "console.log").read_text()
        return ":22 " in shell("nsenter", f"--net=/run/netns/{self._namespace}", "ss", "-ltn")


class Site:
    """`ssh_config` logs in on every machine as root, and trusts the host keys of those added with `is_known`."""

    def __init__(self, root):
        self.root, self.name, self.machines = root, f"wlsite{os.getpid()}", []
        self.ssh_config, self.known_hosts = root / "ssh_config", root / "known_hosts"
        generate_key(root / "user_key")
        self.known_hosts.touch()
        self.ssh_config.write_text(f"IdentityFile {root}/user_key\nUserKnownHostsFile {self.known_hosts}\n")
        shell("ip", "netns", "add", self.name)
        self.ip("link add switch up type bridge")

    def ip(self, command):
        shell("ip", "-netns", self.name, "-batch", "-", text=command)

    def add(self, *, systemd=False, is_known=True):
        machine = Machine(self, len(self.machines) + 1, systemd=systemd)
        self.machines.append(machine)
        machine.power_on()
        if is_known:
            self.trust(machine)
        return machine

    def trust(self, machine):
        with self.known_hosts.open("a") as file:
            print(machine.address, machine.host_key, file=file)

    def close(self):
        for machine in self.machines:
            for log in machine.path("/var/lib/windlass/logs").glob("*.log"):
                print(f"--- {log}", *log.read_text(errors="replace").splitlines()[-15:], sep="\n")
            if machine.path("/var/lib/windlass/cluster.json").exists():  # its cgroups are on this computer
                machine.run("windlass down --grace 0 --force", check=False)
        for machine in self.machines:
            machine.power_off()
        shell("ip", "netns", "delete", self.name)


@contextmanager
def offline_site(root):
    site = Site(root)
    try:
        yield site
    finally:
        site.close()
