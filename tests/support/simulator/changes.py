"""The operations that change a cluster, with the commands of the manual."""

import json
import shlex
from contextlib import contextmanager

from tests.support.addons import build_wheel
from tests.support.environments import windlass_wheel
from tests.support.simulator import invariants
from tests.support.simulator.applications import BLOG, DATABASE, WIKI, client_policy, compose_file, stateful_set
from tests.support.simulator.clients import Credential, by_name, credential_on, retry
from tests.support.small_wheels import write_wheel

MOVES = "/apis/backup.windlass.dev/v1/volumemoves"
NO_SETTLING = "--settle-seconds=0"
RESTARTING = "first: "
"""A rollout's first line about a machine."""


def start(world, store="sqlite"):
    """Create a cluster with a StatefulSet and a backup repository."""
    first = world.new_machine("first")
    options = (f"--store={store}", f"--node-ip={first.host.address}", f"--config={world.config}")
    first.windlass("up", "--runtime=process", "--no-encrypt", *options)  # a router is between the machines
    first.windlass("images", "push", world.image, "rows:1")
    _apply(world, stateful_set())
    world.ledger.deploy(DATABASE)
    # With this retention, nothing is deleted while a drill reads the repository.
    settings = (f"--password-file={world.password}", "--keep=last=100,manual=100", "--no-schedule")
    first.windlass("volumes", "repository", "add", "main", world.repository, *settings)


def _apply(world, manifest):
    path = world.shared / "manifest.json"
    path.write_text(json.dumps(manifest))
    world.first.windlass("apply", "-f", path)


@contextmanager
def revoking(world, description, credential):
    """Record that a block revokes a credential, which must work before it."""
    retry(invariants.has_access, world.first, credential)
    yield
    for machine in world.control_planes:
        if machine.is_on:
            retry(invariants.has_no_access, machine, credential)
    world.ledger.revoked[f"{description} ({next(world.ledger.numbers)})"] = credential


def revoking_node(world, machine):
    return revoking(world, f"the certificate of {machine.name}", credential_on(machine, f"node-{machine.name}"))


# Machines


def _join_command(world, *options):
    lines = world.first.windlass("token", "create", *options).splitlines()
    [printed] = [line for line in lines if line.startswith("windlass join ")]
    return [*shlex.split(printed)[1:], "--runtime=process", f"--config={world.config}"]


def join(world, name):
    world.new_machine(name).windlass(*_join_command(world))


def add_control_planes(world, names=("second", "third")):
    command = _join_command(world, "--control-plane")
    for name in names:
        world.interruptible(world.new_machine(name), *command, midway="reconfiguring ZooKeeper")


def remove_worker(world):
    worker = world.machines["worker"]
    with revoking_node(world, worker):
        world.first.windlass("volumes", "move", "--from-node=worker", "--to-node=first")
        world.first.windlass("drain", "worker", "--ignore-daemonsets")
        worker.windlass("down", "--purge", "--yes", "--grace=0")
        assert DATABASE.claim not in world.first.windlass("remove", "worker"), "it reports a moved claim as lost"
    worker.destroy()


def replace_control_plane(world):
    third = world.machines["third"]
    with revoking_node(world, third):
        third.destroy()
        retry(world.ledger.write_secret, world.first)  # ZooKeeper may have lost its leader
        world.first.windlass("remove", "third")
    add_control_planes(world, ["third"])


def convert(world):
    world.interruptible(world.first, "convert", midway="Pausing the API server")


# Keys and users


def encrypt(world):
    world.first.windlass("up", "--encrypt")


def rotate_network_keys(world):
    world.first.windlass("up", "--rotate-keys")


def rotate_ca(world):
    with revoking(world, "the administrator's certificate from the replaced CA", credential_on(world.first)):
        world.interruptible(world.first, "rotate-ca", "start", "--yes", midway="trust:")
        world.interruptible(world.first, "rotate-ca", "finish", "--yes", "--ignore-pods", midway="serve:")


def add_user(world, *options):
    path = world.shared / f"ann-{next(world.ledger.numbers)}.kubeconfig"
    settings = ("--namespace=default", "--pod-security=privileged", f"--output={path}")
    world.first.windlass("users", "add", "ann", *settings, *options)
    world.ledger.user = Credential(path.read_text())


def renew_user(world):
    with revoking(world, "the token of a renewed user", world.ledger.user):
        add_user(world, "--renew")


def remove_user(world):
    with revoking(world, "the token of a removed user", world.ledger.user):
        world.first.windlass("users", "remove", "ann")


# Rollouts


def upgrade(world):
    version = f"99.{next(world.ledger.numbers)}"
    world.interruptible(world.first, "upgrade", windlass_wheel(world.shared, version), NO_SETTLING, midway=RESTARTING)
    world.ledger.version = version


def _install(world, name, wheel):
    command = ("plugins", "install", "--cluster", wheel, "--no-index", NO_SETTLING)
    world.interruptible(world.first, *command, midway=RESTARTING)
    world.ledger.objects.plugins.add(name)


def install_plugin(world):
    """It declares nothing about restores."""
    source = "from windlass import hookimpl\n\n@hookimpl\ndef register_controllers():\n    return []\n"
    _install(world, "sample", write_wheel(world.shared, "sample", "1", plugin=source))


def uninstall_plugin(world):
    world.first.windlass("plugins", "uninstall", "--cluster", "sample", NO_SETTLING)
    world.ledger.objects.plugins.remove("sample")


def notify(world):
    """A manager sends a heartbeat as soon as it starts, so a drill that is not silenced shows at once."""
    _install(world, "windlass-notify", build_wheel("notify", world.root / f"build-{next(world.ledger.numbers)}"))
    world.first.windlass("notify", "add", "watchdog", "--heartbeat", f"http://{world.monitor.address}/ping")
    assert world.monitor.received


# Volumes and workloads


def move_volume(world, node):
    """Move the database to a node, or back if it is there."""
    first = world.first
    target = "first" if retry(DATABASE.node, first) == node else node
    command = ("volumes", "move", DATABASE.claim, f"--to-node={target}")
    world.interruptible(first, *command, midway="volumemove/")
    phases = {move.get("status", {}).get("phase") for move in retry(by_name, first, MOVES).values()}
    assert phases == {"Succeeded"}, f"the moves are {phases}"
    assert retry(DATABASE.node, first) == target, f"the database is not on {target}"


@contextmanager
def returning_to_a_backup(world):
    """Back up the database and write to it. The block must return it to that backup."""
    ledger = world.ledger
    world.first.windlass("volumes", "backup", DATABASE.claim)
    saved = set(ledger.rows[DATABASE])
    retry(ledger.write_row, world.first, DATABASE)
    later = ledger.rows[DATABASE] - saved
    yield
    ledger.rows[DATABASE] = saved
    assert later.isdisjoint(retry(DATABASE.call, world.first).rows), "the volume was not restored"


def overwrite_volume(world):
    with returning_to_a_backup(world):
        output = world.first.windlass("volumes", "restore", DATABASE.claim, "--to", DATABASE.claim, "--overwrite")
        assert "restoring backup" in output


def _write_project(world, application):
    """Write a new revision of a Compose project to the first machine's disk, and return its file."""
    first = world.first
    if application not in world.ledger.objects.revisions:
        _apply(world, {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": application.namespace}})
        _apply(world, client_policy(application))
        first.windlass("images", "push", world.image, "rows:1", "-n", application.namespace)
    revision = str(next(world.ledger.numbers))
    project = first.disk / application.namespace
    first.file(project).mkdir(exist_ok=True)
    first.file(project / "app.conf").write_text(application.setting)
    first.file(project / "compose.yaml").write_text(json.dumps(compose_file(application, revision)))
    first.run("sync", project / "app.conf", project / "compose.yaml")
    world.ledger.deploy(application, revision)
    return project / "compose.yaml"


def compose_apply(world):
    world.first.windlass("apply", "-f", _write_project(world, BLOG), "--wait")


def compose_up(world):
    world.first.windlass("compose", "-f", _write_project(world, WIKI), "up", "--detach")


def run(world):
    first = world.first
    folder = f"results-{next(world.ledger.numbers)}"
    # Its claim stays for a day, and must not be lost with another machine.
    options = (f"--image={DATABASE.image}", f"--output={folder}", "--node-selector=kubernetes.io/hostname=first")
    first.windlass("run", *options, "sh", "-c", f"echo 42 >{folder}/answer")
    assert first.file(first.disk / folder / "answer").read_text() == "42\n"
