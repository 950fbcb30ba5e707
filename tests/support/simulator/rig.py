"""Three simulated machines, each a control plane with a disk of its own. A router is between them."""

import itertools
import json
import os
import shlex
import sysconfig
import time
import tomllib
from contextlib import contextmanager, suppress

from tests.support.addons import build_wheel
from tests.support.environments import empty_environment, make_environment
from tests.support.manual import Shell
from tests.support.repository import ROOT
from tests.support.simulator.clients import by_name, expect, get, request, retry
from tests.support.simulator.machine import COMMAND_SECONDS
from tests.support.simulator.world import at_once, simulated_world
from windlass.objects import is_condition_true
from windlass_hostlib.hostnet.namespaces import entered

MANAGER_LEASE = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/windlass-manager"


class Rig:
    """`machines` has the three members. `world.shared` is a directory that all of them see."""

    def __init__(self, world, runtime):
        self.world = world
        self.runtime = runtime
        self.machines = []
        self.struck = []
        """The machines that have a fault now."""
        self._python = None
        self._numbers = itertools.count(1)

    # For workloads

    @property
    def operator(self):
        """A healthy machine, for commands and requests."""
        return next(machine for machine in self.machines if machine not in self.struck)

    def apply(self, *manifests, options=()):
        path = self.world.shared / "manifests.json"
        path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": manifests}))
        self.operator.windlass("apply", "-f", path, *options)

    @contextmanager
    def network_of(self, machine):
        """Give this thread's new sockets and processes a machine's network, with its routes to pods and Services."""
        expect(machine.is_on, f"{machine.name} is off")
        with entered(f"/run/netns/{machine.host.namespace}"):
            yield

    # The cluster

    def start(self, extensions, *, from_wheels, machines=3):
        if from_wheels:
            self.world.installation = make_environment(self.world.root / "environment").parents[1]
        else:
            self._python = linked_environment(self.world.root / "environment", extensions)
        first = self._boot()
        self.machines.append(first)
        options = ("--store=zookeeper", f"--node-ip={first.host.address}", "--no-encrypt")
        first.windlass("up", *options, *self._node_options)
        self.machines += [self.join() for _ in range(machines - 1)]
        for name in extensions if from_wheels else ():
            wheel = build_wheel(name, self.world.root / f"build-{name}")
            first.windlass("plugins", "install", "--cluster", wheel, "--no-index", "--settle-seconds=0")
        at_once(self.machines, lambda machine: machine.sync())

    def join(self, *, as_control_plane=True):
        lines = self.operator.windlass("token", "create", *["--control-plane"] * as_control_plane).splitlines()
        [printed] = [line for line in lines if line.startswith("windlass join ")]
        machine = self._boot()
        machine.windlass(*shlex.split(printed)[1:], *self._node_options)
        return machine

    @property
    def _node_options(self):
        return f"--runtime={self.runtime}", f"--config={self.world.config}"

    def _boot(self):
        # A replacement takes the site of a destroyed machine in time, because the router has only 15.
        names = (f"machine{number % 12}" for number in self._numbers)
        name = next(name for name in names if name not in {machine.name for machine in self.machines})
        source = self.operator if self.machines else None
        machine = self.world.new_machine(name, installation_of=source)
        machine.python = self._python or machine.python
        if self.runtime == "docker":
            machine.start_docker()
        return machine

    def check_writable(self, machine):
        patch = {"metadata": {"annotations": {"written": str(time.time())}}}
        request(machine, "PATCH", "/api/v1/namespaces/default", patch)

    def check_healthy(self):
        for machine in self.machines:
            self.check_writable(machine)
        nodes = by_name(self.operator, "/api/v1/nodes")
        for machine in self.machines:
            node = nodes[machine.name]
            expect(node["status"]["nodeInfo"]["bootID"] == machine.boot_id, f"{machine.name} has not reported its boot")
            expect(is_condition_true(node["status"]["conditions"], "Ready"), f"{machine.name} is not Ready")
        ensemble = self._ensemble()
        expect(ensemble["toleratedFailures"] == 1, f"ZooKeeper is {ensemble}")

    def gather_leaders(self):
        """Move the leading manager to the machine of ZooKeeper's leader, and return that machine."""
        leader = self.world.machines[self._ensemble()["leader"]]
        while (manager := retry(self._leading_manager)) is not leader:
            manager.windlass("restart", "manager")
        return leader

    def _ensemble(self):
        return json.loads(self.operator.windlass("status", "-o", "json", check=False))["zookeeper"]

    def _leading_manager(self):
        holder = get(self.operator, MANAGER_LEASE)["spec"].get("holderIdentity")
        identities = {one: one.file(one.data_dir / "run/manager.identity").read_text() for one in self.machines}
        found = [machine for machine, identity in identities.items() if holder and holder in identity]
        expect(found, "no manager leads")
        return found[0]

    # After a run

    def print_state(self):
        running = [machine for machine in self.machines if machine.is_on]
        for machine in running:
            machine.print_logs()
        with suppress(AssertionError, IndexError):
            running[0].windlass("get", "pods", "-A", "-o", "wide", check=False)
            running[0].windlass("why", "-A", check=False)

    def script_for(self, machine):
        """Return a script that runs `windlass` on a machine until its next boot, in the caller's directory."""
        script = self.world.root / f"on-{machine.name}"
        entrance = shlex.join(machine.entrance)
        script.write_text(f'#!/bin/sh\nexec {entrance} env --chdir="$PWD" {machine.python} -P -m windlass.cli "$@"\n')
        script.chmod(0o755)
        return script

    def shell(self, folder, replacements):
        """Return a shell for the manual's examples, whose `windlass` runs on the operator's machine."""
        script = self.script_for(self.operator)
        environment = os.environ | {"BASH_FUNC_windlass%%": f'() {{ {script} "$@"; }}'}
        return Shell(environment, folder, replacements, section_seconds=COMMAND_SECONDS)

    def hold(self, report):
        """Wait until the file `hold` is deleted."""
        for machine in self.machines:
            report(f"{self.script_for(machine)} runs windlass on {machine.name}")
        marker = self.world.root / "hold"
        marker.touch()
        report(f"Delete {marker} to continue.")
        while marker.exists():
            time.sleep(1)


def linked_environment(prefix, extensions):
    """Create a virtual environment that has this checkout and some of its extensions, and return its Python."""
    site = empty_environment(prefix)
    lines = [f"import site; site.addsitedir({sysconfig.get_path('purelib')!r})"]
    for name in extensions:
        folder = ROOT / "plugins/addons" / name
        project = tomllib.loads((folder / "pyproject.toml").read_text())["project"]
        info = site / f"{project['name'].replace('-', '_')}-{project['version']}.dist-info"
        info.mkdir()
        (info / "METADATA").write_text(f"Name: {project['name']}\nVersion: {project['version']}\n")
        entries = [f"{key} = {value}" for key, value in project["entry-points"]["windlass"].items()]
        (info / "entry_points.txt").write_text("\n".join(["[windlass]", *entries]))
        lines.append(str(folder))
    (site / "checkout.pth").write_text("\n".join(lines))
    return prefix / "bin/python"


@contextmanager
def simulated_rig(root, runtime="process"):
    root.chmod(0o755)
    with simulated_world(root) as world:
        yield Rig(world, runtime)
