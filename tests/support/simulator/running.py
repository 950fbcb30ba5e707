"""Runs a sequence of steps."""

import time
from contextlib import nullcontext, suppress

from tests.support.environments import make_environment
from tests.support.simulator import invariants
from tests.support.simulator.clients import retry
from tests.support.simulator.steps import STEPS, facts_after, validate
from tests.support.simulator.world import simulated_world


def simulate(root, names):
    """Run the steps on new machines, whose files are in `root`. A failure has a note with the command for a replay."""
    validate(names)
    with simulated_world(root) as world:
        if any(name.endswith("upgrade") for name in names):
            # Otherwise the machines run this checkout, whose commands the fork server makes cheaper.
            world.installation = make_environment(root / "environment").parents[1]
        for count, name in enumerate(names, start=1):
            print(f"=== step {count} of {len(names)}: {name}, at {time.strftime('%H:%M:%S')}")
            try:
                take_step(world, name)
            except BaseException as error:
                replay = f"make test-simulation ARGS=\"--steps '{' '.join(names[:count])}'\""
                error.add_note(f"Step {count}, {name}, has failed. To replay it: {replay}")
                print_state(world)
                raise


def take_step(world, name):
    step = STEPS[name]
    ledger = world.ledger
    with ledger.writing(world.control_planes) if step.under_load else nullcontext():
        step.action(world)
    world.facts = facts_after(name, world.facts)
    invariants.check(world, world.control_planes, world.nodes)
    # Now every earlier copy of the store or of a volume lacks something.
    retry(ledger.write_secret, world.first)
    for application in ledger.objects.revisions:
        retry(ledger.write_row, world.first, application)


def print_state(world):
    for machine in world.machines.values():
        if machine.is_on:
            with suppress(OSError, AssertionError):
                machine.print_logs()
                if machine.name in ("first", "elsewhere"):
                    machine.windlass("why", "-A", check=False)
