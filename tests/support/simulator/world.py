"""The machines of one simulation, and the storage that they share."""

import os
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress

from tests.support.inboxes import Webhook
from tests.support.restic import PASSWORD, create_repository
from tests.support.simulator.applications import image_archive
from tests.support.simulator.ledger import Ledger
from tests.support.simulator.machine import Machine
from tests.support.sites import PUBLIC, shell, simulated_internet
from windlass_runtime.linux import cgroups

CONTROL_PLANES = ("first", "second", "third")
WORKERS = ("worker", "home")
"""`home` is behind a NAT."""


def at_once(items, action):
    with ThreadPoolExecutor(len(CONTROL_PLANES + WORKERS)) as pool:
        list(pool.map(action, items))


class World:
    """The operator works on the machine `first`. `facts` are those of `steps`, and name the cluster's machines."""

    def __init__(self, internet, monitor):
        self.internet = internet
        self.monitor = monitor
        self.root = internet.root
        self.machines = {}
        self.facts = frozenset()
        self.ledger = Ledger()
        self.backed_up = None
        self.installation = None
        self.interrupts = False
        self._cgroup = f"simulation-{os.getpid()}"
        self.shared = self.root / "shared"
        self.repository = create_repository(self.shared / "repository")
        self.password = self.shared / "password"
        self.password.write_text(PASSWORD)
        self.image = self.shared / "rows.tar"
        self.image.write_bytes(image_archive())
        self.config = self.shared / "windlass.toml"
        self.config.write_text(f'[hostagent]\ncgroup_root = "/{self._cgroup}"\n')

    @property
    def first(self):
        return self.machines["first"]

    @property
    def control_planes(self):
        return [self.machines[name] for name in CONTROL_PLANES if name in self.facts]

    @property
    def nodes(self):
        return [self.machines[name] for name in CONTROL_PLANES + WORKERS if name in self.facts]

    def new_machine(self, name, installation_of=None):
        """Boot a machine with an empty disk. It has the address of its destroyed namesake, if there was one."""
        if name not in self.machines:
            self.machines[name] = Machine(self._new_host(name), self.root)
        machine = self.machines[name]
        machine.format_disk()
        machine.power_on()
        if self.installation:
            self._install(machine, installation_of or self.machines.get("first", machine))
        return machine

    def _new_host(self, name):
        if name == "home":
            return self.internet.behind(self.internet.nat("nat"), name, 2)
        return self.internet.server(name)

    def _install(self, machine, member):
        """Give a machine a virtual environment of its own, with the release that a member of the cluster runs."""
        prefix = machine.disk / "environment"
        source = self.installation if machine is member else member.file(prefix)
        shell("cp", "--archive", source, machine.file(prefix))
        machine.sync()
        machine.python = prefix / "bin/python"

    def interruptible(self, machine, *arguments, midway):
        """Run a command. In a step `interrupt:X`, it is killed when it prints `midway`, and then repeated."""
        if self.interrupts:
            machine.windlass(*arguments, kill_at=midway)
        return machine.windlass(*arguments)

    @contextmanager
    def firewall(self, *rules):
        """Apply nftables rules to the traffic between the sites. Yield a function that lists them."""
        router = self.internet.router
        chain = "; ".join(["type filter hook forward priority 0", *rules])
        router.nft(f"table ip simulation {{ chain forward {{ {chain}; }}; }}")
        try:
            yield lambda: router.sh("nft list table ip simulation")
        finally:
            router.nft("delete table ip simulation")

    def close(self):
        # With cgroup v1, a container that is paused for a backup cannot die.
        for state in cgroups.folder(self._cgroup, "freezer").rglob("freezer.state"):
            with suppress(OSError):
                state.write_text("THAWED")
        at_once(self.machines.values(), Machine.destroy)
        cgroups.remove(self._cgroup)


@contextmanager
def simulated_world(root):
    with (
        simulated_internet(root, prints_logs=False) as internet,
        Webhook(host=f"{PUBLIC}.2") as monitor,
        closing(World(internet, monitor)) as world,
    ):
        yield world
