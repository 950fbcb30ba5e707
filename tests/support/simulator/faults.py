"""Each fault strikes, lasts until the cluster has had to deal with it, and is healed."""

from contextlib import suppress

from tests.support.simulator import changes
from tests.support.simulator.applications import DATABASE
from tests.support.simulator.clients import NotYetError, get, retry
from tests.support.simulator.invariants import why_reports
from tests.support.simulator.machine import Machine
from tests.support.simulator.world import at_once
from tests.support.waiting import wait_until
from windlass.objects import is_condition_true

NOTICE_SECONDS = 20
"""Twice the interval at which a node checks its disk."""


def power_failure(world, name):
    machines = world.nodes if name == "all" else [world.machines[name]]
    world.ledger.try_writes(world.first)
    at_once(machines, Machine.power_off)
    survivors = [machine for machine in world.control_planes if machine.is_on]
    if survivors:
        retry(world.ledger.write_secret, survivors[0])
    for machine in machines:
        machine.power_on()
    at_once(machines, lambda machine: machine.windlass("up"))


def partition(world, name):
    """Cut a machine off from the others. The client still reaches both sides, and writes to both."""
    machine = world.machines[name]
    address = machine.host.address
    majority = next(other for other in world.control_planes if other is not machine)
    client = ('iifname "client" accept', 'oifname "client" accept')
    with world.firewall(*client, f"ip saddr {address} drop", f"ip daddr {address} drop"):
        why_reports(majority, machine, "NodeNotReady")
        retry(world.ledger.write_secret, majority)


def full_disk(world, name):
    machine = world.machines[name]
    with machine.full_disk():
        world.ledger.try_writes(world.first)
        _reports_pressure(world, machine)
    # The only control plane cannot store its condition until there is space again, and its store has restarted.
    retry(world.ledger.write_secret, world.first)
    if _reports_pressure(world, machine):
        why_reports(world.first, machine, "DiskPressure")
        machine.windlass("restart", "hostagent")  # otherwise the condition lasts for five minutes


def _reports_pressure(world, machine):
    def has_condition():
        with suppress(NotYetError):
            node = get(world.first, f"/api/v1/nodes/{machine.name}")
            return is_condition_true(node["status"]["conditions"], "DiskPressure")

    with suppress(AssertionError):
        return wait_until(has_condition, NOTICE_SECONDS, interval=1)
    return False


def lose_worker(world):
    """The worker is lost for good, with the database's volume."""
    first = world.first
    worker = world.machines["worker"]
    if retry(DATABASE.node, first) != "worker":
        changes.move_volume(world, "worker")
    with changes.returning_to_a_backup(world), changes.revoking_node(world, worker):
        worker.destroy()
        why_reports(first, worker, "NodeNotReady")
        assert "worker" in first.windlass("why", "statefulset/db", check=False)
        output = first.windlass("volumes", "move", DATABASE.claim, "--from-backup", "--to-node=first")
        assert "loses what was written after" in output
        first.windlass("remove", "worker")


def interrupt(world, action):
    world.interrupts = True
    try:
        action(world)
    finally:
        world.interrupts = False
