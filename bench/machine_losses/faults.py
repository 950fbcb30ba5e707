"""The faults. Each is a context manager, whose block is the outage and whose exit is the repair."""

import random
from contextlib import contextmanager
from typing import NamedTuple

from tests.support.simulator.clients import expect, retry
from tests.support.simulator.machine import Machine
from tests.support.simulator.world import at_once

PLACES = ("1", "2", "3")
LEADER = "leader"


class Fault(NamedTuple):
    """`target` is one of PLACES, LEADER, or '' for all machines."""

    kind: str
    target: str = ""


def parse(text):
    kind, _, target = text.partition(":")
    targets = ("",) if kind == "blackout" else (*PLACES, LEADER)
    if kind not in KINDS or target not in targets:
        raise ValueError(text)
    return Fault(kind, target)


def of_seed(seed):
    """Return a run's faults. The leader's power failure counts as that of its machine: see `Trial.run`."""
    chance = random.Random(seed)
    single = [Fault(kind, place) for kind in ("power", "cut", "drain") for place in PLACES]
    chance.shuffle(single)
    return [Fault("power", LEADER), *single, Fault("blackout"), Fault("replace", chance.choice((*PLACES, LEADER)))]


@contextmanager
def power_failure(_rig, machines):
    at_once(machines, Machine.power_off)
    yield
    for machine in machines:
        machine.power_on()
    at_once(machines, lambda machine: machine.windlass("up"))


@contextmanager
def cut(rig, machines):
    """The writers still reach the machine, so a write that it wrongly acknowledges counts as lost."""
    address = machines[0].host.address
    client = ('iifname "client" accept', 'oifname "client" accept')
    with rig.world.firewall(*client, f"ip saddr {address} drop", f"ip daddr {address} drop"):
        yield


@contextmanager
def drain(rig, machines):
    name = machines[0].name
    rig.operator.windlass("drain", name, "--ignore-daemonsets", "--delete-emptydir-data", "--timeout=3m")
    yield
    rig.operator.windlass("uncordon", name)


@contextmanager
def replace(rig, machines):
    [lost] = machines
    lost.destroy()
    yield
    retry(rig.check_writable, rig.operator)
    retry(_remove, rig, lost)
    rig.machines[rig.machines.index(lost)] = rig.join()


def _remove(rig, machine):
    """An extension may reject this until the other machines have caught up, and so may an upload that has failed."""
    output = rig.operator.windlass("remove", machine.name, check=False)
    expect("is forbidden" not in output, output)
    expect("wait until its Node is NotReady" not in output, output)
    assert f"{machine.name} is removed" in output, output


KINDS = {"power": power_failure, "cut": cut, "drain": drain, "blackout": power_failure, "replace": replace}
