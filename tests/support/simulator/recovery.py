"""A backup file and its restore in place, and a drill from the repository on another machine."""

from datetime import UTC, datetime

from tests.support.simulator import invariants
from tests.support.simulator.clients import by_name, expect, get, request, retry
from tests.support.simulator.ledger import SECRETS
from tests.support.simulator.world import at_once
from windlass.clock import rfc3339
from windlass_backups.names import TEMPORARY

REPOSITORY = "/apis/backup.windlass.dev/v1/backuprepositories/main"
BACKUP_FILE = "cluster.backup"
"""It is on the first machine's disk, where it has to survive a power failure."""


def backup(world):
    world.first.windlass("backup", BACKUP_FILE, "--include-keys", f"--passphrase-file={world.password}")
    world.backed_up = world.ledger.objects.copy()


def restore(world):
    """Undo a mistake. No option permits old keys, revoked access or old volumes."""
    first = world.first
    ledger = world.ledger
    volumes = retry(_volumes, world)
    at_once(world.control_planes, lambda machine: machine.windlass("down", "--keep-pods", "--keep-store"))
    world.interruptible(first, "restore", BACKUP_FILE, "--force", f"--passphrase-file={world.password}", midway="plan:")
    at_once(world.control_planes, lambda machine: machine.windlass("up"))

    undone = ledger.objects.secrets - world.backed_up.secrets
    ledger.objects = world.backed_up.copy()
    assert undone.isdisjoint(retry(by_name, first, SECRETS)), "the objects were not restored"
    # The rows would show this only after the node has replaced the pod.
    assert retry(_volumes, world) == volumes, "a claim went back to an outdated volume"


def _volumes(world):
    return {application.namespace: application.volume(world.first) for application in world.ledger.rows}


def drill(world):
    """Back everything up to the repository, and restore it on a machine that could reach the original."""
    _back_up_to_repository(world)
    machine = world.new_machine("elsewhere")
    written = _divert_writes(machine, world.shared)
    address = machine.host.address
    command = ("volumes", "restore-cluster", world.repository, f"--password-file={world.password}", "--drill")
    # The original's traffic never has this source, and the responses to the test are not in this direction.
    with world.firewall(
        f"ip saddr {address} ct direction original tcp sport != 6443 counter",
        f"ip saddr {address} ip protocol udp counter",
    ) as list_rules:
        output = world.interruptible(machine, *command, "--", f"--node-ip={address}", midway="Windlass is ready")
        invariants.check(world, [machine], [machine])
        rules = list_rules()
    assert rules.count("packets 0 ") == 2, f"the drill has contacted another machine:\n{rules}"
    changed = [path for path in written.rglob("*") if not path.is_dir() and path.parent.name != "locks"]
    assert not changed, f"the drill has changed the shared storage: {changed}"
    if "plugin" in world.facts and not world.interrupts:
        assert "sample" in output, "the plan does not name the plugin that declares nothing"
    machine.destroy()


def _back_up_to_repository(world):
    first = world.first
    last_write = rfc3339(datetime.now(UTC))

    def back_up(claim):
        first.windlass("volumes", "backup", claim["metadata"]["name"], "-n", claim["metadata"]["namespace"])

    def has_current_objects():
        saved_at = get(first, REPOSITORY)["status"].get("lastClusterBackupTime", "")
        if saved_at and saved_at <= last_write:  # the manager would wait for a minute and another volume's backup
            request(first, "PATCH", f"{REPOSITORY}/status", {"status": {"lastClusterBackupTime": None}})
        expect(saved_at > last_write, "the repository has no current backup of the objects")

    # One after the other, each new claim would cause its own backup of the objects.
    at_once(retry(get, first, f"/api/v1/persistentvolumeclaims?labelSelector=!{TEMPORARY}")["items"], back_up)
    retry(has_current_objects)


def _divert_writes(machine, directory):
    """Mount an overlay on a directory, and return the folder that gets all that the machine writes or deletes there."""
    upper = machine.disk / "upper"
    work = machine.disk / "work"
    machine.run("mkdir", upper, work)
    machine.run("mount", "-t", "overlay", f"-olowerdir={directory},upperdir={upper},workdir={work}", "none", directory)
    return machine.file(upper)
