"""The machine that scenarios run on: a network namespace with Docker, two registries, and Docker Compose or Windlass."""

import json
import os
import shlex
import subprocess
import sys
import tempfile
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from unittest import mock

from tests.reference.compose.verdicts import PREFIX
from tests.reference.compose_behaviour import images
from tests.support.cluster import SHORT_LIVED_GO, Cluster
from tests.support.preloading import fork_server
from tests.support.processes import kill
from tests.support.registries import DockerRegistry, docker_registry
from tests.support.saved_images import docker_archive
from windlass.testing.dockerd import PrivateDockerd
from windlass.testing.netns import private_network

COMPOSE, DOCKER, PROCESS = "compose", "docker", "process"
"""Docker Compose, and Windlass with each of two runtimes."""
ADDRESS = "192.0.2.10"
UPLINK = (
    "link add uplink type veth peer name wire",
    "link set wire up",
    "link set uplink up",
    f"address add {ADDRESS}/24 dev uplink",
)
DOCKER_OPTIONS = (f"--host-gateway-ip={ADDRESS}", "--default-address-pool=base=172.20.0.0/16,size=24")
"""The daemon has no default bridge, whose address `host-gateway` would be. The default pools have only 31 networks."""


@dataclass
class Machine:
    side: str
    root: Path
    environment: dict[str, str]
    """With it, `compose` is the program under test."""
    dockerd: PrivateDockerd
    registry: DockerRegistry
    private_registry: DockerRegistry
    cluster: Cluster | None = None

    def load(self, image):
        archive = docker_archive(image)
        subprocess.run(["docker", "load"], input=archive, env=self.environment, capture_output=True, check=True)

    def reboot(self):
        """Kill every container and daemon, discard the firewall's rules and what was in memory, and start again."""
        if self.cluster:
            records = (self.cluster.data_dir / "run").glob("*.json")
            kill(*(json.loads(path.read_text())["pid"] for path in records))
        self.dockerd.power_off()
        mounts = [line.split()[1] for line in Path("/proc/self/mounts").read_text().splitlines()]
        for mount in sorted((path for path in mounts if path.startswith(f"{self.root}/")), reverse=True):
            subprocess.run(["umount", "--lazy", mount], check=False)  # it may have gone with another
        for bridge in json.loads(subprocess.check_output(["ip", "-json", "link", "show", "type", "bridge"])):
            subprocess.run(["ip", "link", "delete", bridge["ifname"]], check=True)
        subprocess.run(["nft", "flush", "ruleset"], check=True)
        self.dockerd.start()
        if self.cluster:
            self.cluster.up()
            self.cluster.wait_untainted()


@contextmanager
def machine(side):
    """Move the calling thread, and those that it starts, to a new machine with `COMPOSE`, `DOCKER` or `PROCESS`."""
    with ExitStack() as stack:
        stack.enter_context(private_network())
        for command in UPLINK:
            subprocess.run(["ip", *command.split()], check=True)
        root = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="compose-")))
        with mock.patch.dict(os.environ, SHORT_LIVED_GO):  # the daemon starts itself again for each container
            dockerd = stack.enter_context(PrivateDockerd.temporary(separate_containerd=True, options=DOCKER_OPTIONS))
        public = stack.enter_context(docker_registry(root / "public", needs_password=False))
        private = stack.enter_context(docker_registry(root / "private"))
        (root / "ca.pem").write_text(public.ca_file.read_text() + private.ca_file.read_text())
        (root / "bin").mkdir()
        environment = {
            "PATH": f"{root}/bin:{os.environ['PATH']}",
            "HOME": str(root),
            "SIDE": side,
            "PYTHON": sys.executable,
            "DOCKER_HOST": dockerd.endpoint,
            "DOCKER_BUILDKIT": "0",  # Debian's Docker comes without buildx
            "SSL_CERT_FILE": str(root / "ca.pem"),
            "WINDLASS_DATA_DIR": str(root / "data"),
            "WINDLASS_LOG_ROOT": str(root / "log"),
            "KUBECONFIG": str(root / "data/admin.kubeconfig"),
            **SHORT_LIVED_GO,
        }
        created = Machine(side, root, environment, dockerd, public, private)
        created.load(images.image(images.BUSYBOX, {}))
        command = [_docker_compose()] if side == COMPOSE else stack.enter_context(_windlass(created))
        (root / "bin/compose").write_text(f'#!/bin/sh\nexec {shlex.join(command)} "$@"\n')
        (root / "bin/compose").chmod(0o755)
        yield created


def _docker_compose():
    return os.environ.get("DOCKER_COMPOSE") or str(PREFIX / "docker-compose")


@contextmanager
def _windlass(machine):
    """Run a cluster, and yield the command line of `windlass compose`."""
    (config := machine.root / "windlass.toml").write_text("[hostagent]\nmax_pods = 250\n")
    options = {"runtime": machine.side, "extra": ["--config", str(config)]}
    machine.cluster = Cluster(machine.root / "data", 6443, machine.environment, **options)
    try:
        with fork_server(machine.environment) as variables:
            machine.environment.update(variables)
            machine.cluster.up()
            if machine.side == PROCESS:
                archive = machine.root / "busybox.tar"
                archive.write_bytes(docker_archive(images.image(images.BUSYBOX, {})))
                machine.cluster.windlass("images", "import", str(archive))
            machine.cluster.wait_untainted()
            yield [sys.executable, "-P", "-m", "windlass.cli", "compose"]
    finally:
        machine.cluster.down("--purge")
