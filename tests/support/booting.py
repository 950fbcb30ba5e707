"""Simulated machines in one LAN that boot from cloud-init's user data, and later from their unit.

There is no systemd here, so `windlass service install` only prints its unit, and `boot` runs the unit's command.
"""

import os
import re
import shlex
import subprocess
import sys
from contextlib import contextmanager

import yaml

from tests.support.repository import ROOT
from tests.support.sites import simulated_internet
from tests.support.waiting import wait_until

USER_DATA = ROOT / "examples/unattended/user-data"
PRELUDE = """
windlass() {{
    case $1 in
    up | join) {python} -m windlass.cli "$@" --runtime {runtime} ;;
    service) {python} -m windlass.cli "$@" --print >{unit} ;;
    esac
}}
"""


class BootingMachine:
    """A `Host` with a host name, files and a console."""

    def __init__(self, host, runtime):
        self.host = host
        self.name = host.name
        self.runtime = runtime
        self.files = host.data_dir.with_name(f"{host.name}-etc")
        self.files.mkdir()
        self.unit = self.files / "windlass.service"
        self.console = self.files / "console"
        self.process = None

    def first_boot(self, user_data):
        """Do what cloud-init's modules `write_files` and `runcmd` do, in the background."""
        config = yaml.safe_load(user_data.replace("/etc/windlass", str(self.files)))
        assert config.keys() == {"write_files", "runcmd"}
        for entry in config["write_files"]:
            path = self.files / entry["path"]
            path.parent.mkdir(exist_ok=True)
            path.write_text(entry["content"])
            path.chmod(int(entry["permissions"], 8))
        prelude = PRELUDE.format(python=sys.executable, runtime=self.runtime, unit=self.unit)
        self.start("sh", "-c", "\n".join([prelude, *config["runcmd"]]))

    def boot(self):
        self.start(*shlex.split(re.search("^ExecStart=(.*)", self.unit.read_text(), re.MULTILINE)[1]))

    def start(self, *command):
        named = ("unshare", "--uts", "sh", "-c", 'hostname "$0" && exec "$@"', self.name)
        environment = os.environ | {"WINDLASS_DATA_DIR": str(self.host.data_dir)}
        with self.console.open("w") as console:
            self.process = subprocess.Popen(
                [*self.host.enter, *named, *command],
                env=environment,
                stdin=subprocess.DEVNULL,
                stdout=console,
                stderr=subprocess.STDOUT,
            )

    def start_windlass(self, *arguments):
        self.start(sys.executable, "-m", "windlass.cli", *arguments)

    def run(self, *arguments):
        """Return the exit status and the output of a `windlass` command."""
        self.start_windlass(*arguments)
        return self.process.wait(300), self.console.read_text()

    def wait_printed(self, text):
        def has_printed():
            has_exited = self.process.poll() is not None
            printed = self.console.read_text()
            assert text in printed or not has_exited, printed
            return text in printed

        wait_until(has_printed, timeout=300, interval=0.2, details=self.console.read_text)

    def wait_exited(self):
        assert self.process.wait(300) == 0, self.console.read_text()

    def stop_unit(self):
        if self.process is not None:
            self.process.terminate()
            self.process.wait(120)

    def power_off(self):
        self.stop_unit()
        self.host.windlass("down", "--grace=0")

    def lease(self, address):
        """Replace the machine's address, as its DHCP client would."""
        self.host.address = address
        self.host.ip(
            "address flush dev eth0", f"address add {address}/28 dev eth0", f"route add default via {self.host.gateway}"
        )


class Lan:
    def __init__(self, internet, runtime):
        self.internet = internet
        self.runtime = runtime
        self.machines = []

    def add(self, name):
        beside = self.machines[-1].host if self.machines else None
        self.machines.append(BootingMachine(self.internet.server(name, beside=beside), self.runtime))
        return self.machines[-1]

    def user_data(self, role, prepared):
        command = [USER_DATA, role, prepared, self.machines[0].host.address]
        return subprocess.run(command, capture_output=True, text=True, check=True).stdout


@contextmanager
def simulated_lan(root, runtime):
    """The first machine that is added is the control plane."""
    with simulated_internet(root) as internet:
        lan = Lan(internet, runtime)
        try:
            yield lan
        finally:
            for machine in lan.machines:
                machine.stop_unit()
                if machine.console.exists():
                    print(f"--- {machine.console}", machine.console.read_text(), sep="\n")
