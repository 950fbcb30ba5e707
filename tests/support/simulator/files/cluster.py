"""Two simulated machines with a storage server, a shared directory and a backup repository."""

from contextlib import contextmanager
from dataclasses import dataclass, field

from tests.support.simulator import changes, invariants
from tests.support.simulator.clients import request, retry
from tests.support.simulator.files.listings import SharedListing
from tests.support.simulator.files.servers import SERVERS, Directory, small_disk
from tests.support.simulator.recovery import REPOSITORY
from tests.support.simulator.world import World, simulated_world

CLAIMS = "/api/v1/namespaces/default/persistentvolumeclaims"
PODS = "/api/v1/namespaces/default/pods"
NODES = ("first", "worker")
CLASS = "files"
CLASSES = (CLASS, "same-server", "directory")
"""Every claim starts in the first, and can move to the others."""


@dataclass(frozen=True)
class Cluster:
    world: World
    server: object
    directory: Directory
    pods: SharedListing = field(default_factory=lambda: SharedListing(PODS))
    claims: SharedListing = field(default_factory=lambda: SharedListing(CLAIMS))

    def storage_of(self, storage_class):
        return self.directory if storage_class == "directory" else self.server

    def attempt(self, *arguments):
        """Run a command that may fail. Return its output if it does, and otherwise ''."""
        try:
            self.world.first.windlass(*arguments)
        except AssertionError as error:
            print(error)
            return str(error)
        return ""

    def wait_healthy(self):
        retry(invariants.nodes_are_healthy, self.world.first, list(self.world.machines.values()), "")


def _start(cluster):
    world = cluster.world
    with world.config.open("a") as file:
        file.write("[plugins.config.windlass-hostagent]\nnode_grace_period_seconds = 10\n")  # `fence` waits for it
    first = world.new_machine("first")
    options = (f"--node-ip={first.host.address}", f"--config={world.config}")
    first.windlass("up", "--runtime=process", "--no-encrypt", *options)  # a router is between the machines
    changes.join(world, "worker")
    cluster.wait_healthy()
    password = world.shared / "server-password"
    password.write_text(cluster.server.password)
    for name in CLASSES[:2]:
        first.windlass("storage", "add", name, *cluster.server.arguments, f"--password-file={password}")
    first.windlass("storage", "add", "directory", cluster.directory.root)
    settings = (f"--password-file={world.password}", "--keep=last=100,manual=100", "--no-schedule")
    first.windlass("volumes", "repository", "add", "main", world.repository, *settings)
    request(first, "PATCH", REPOSITORY, {"spec": {"includeCluster": False}})  # which is not the subject, and is costly
    for machine in world.machines.values():
        machine.sync()


@contextmanager
def running_cluster(root, server_name):
    with (
        small_disk(root / "directory") as directory,
        simulated_world(root) as world,
        SERVERS[server_name](root) as server,
    ):
        cluster = Cluster(world, server, Directory(directory))
        _start(cluster)
        yield cluster
