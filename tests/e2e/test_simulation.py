"""One short sequence of the simulator, and its machines. `make test-simulation` runs the pairs and seeded sequences."""

import pytest

from tests.support.simulator.running import simulate
from tests.support.simulator.world import simulated_world
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.long, pytest.mark.root, pytest.mark.loop, pytest.mark.busybox]
BOOT_ID = "/proc/sys/kernel/random/boot_id"


@pytest.mark.restic
def test_a_restore_keeps_data_and_revocations(tmp_path):
    steps = "up add-user backup overwrite remove-user restore"
    simulate(tmp_path, steps.split())


def test_a_power_failure_loses_the_cache_and_changes_the_boot_id(tmp_path):
    with simulated_world(tmp_path) as world:
        machine = world.new_machine("first")
        other = world.new_machine("second")
        boot_ids = {machine.run("cat", BOOT_ID), other.run("cat", BOOT_ID)}

        def loses_an_unsynced_file():
            machine.run("sh", "-c", "rm -f cached; echo kept >synced; sync synced; echo lost >cached")
            machine.power_off()
            machine.power_on()
            assert machine.run("cat", "synced") == "kept\n"
            return machine.run("cat", "cached", check=False) != "lost\n"

        wait_until(loses_an_unsynced_file)  # another program may sync all disks at any moment

        boot_ids.add(machine.run("cat", BOOT_ID))
        assert len(boot_ids) == 3
        assert "synced" not in other.run("ls")
