"""The steps by name, and the orders in which they are possible.

A fact is a word that is true of the cluster, such as `encrypted` or the name of one of its machines. Facts follow from
the steps alone, so a sequence is generated and validated without a cluster.
"""

import random
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial

from tests.support.simulator import changes, faults, recovery


@dataclass(frozen=True)
class Step:
    """A step is possible if the facts in `needs` and `removes` are true, and those in `adds` are not."""

    action: Callable
    needs: str = ""
    adds: str = ""
    removes: str = ""
    under_load: bool = True
    """Whether the client keeps writing. It must not if the step has to know what is in a backup."""

    def is_possible(self, facts):
        return facts >= {*self.needs.split(), *self.removes.split()} and facts.isdisjoint(self.adds.split())


STARTS = {
    "up": Step(changes.start, adds="first", under_load=False),
    "up:zookeeper": Step(partial(changes.start, store="zookeeper"), adds="first zookeeper", under_load=False),
}
CHANGES = {
    "upgrade": Step(changes.upgrade),
    "join": Step(partial(changes.join, name="worker"), adds="worker"),
    "join-behind-nat": Step(partial(changes.join, name="home"), needs="encrypted", adds="home"),
    "remove": Step(changes.remove_worker, removes="worker"),
    "convert": Step(changes.convert, adds="zookeeper"),
    "grow": Step(changes.add_control_planes, needs="zookeeper", adds="second third"),
    "replace-control-plane": Step(changes.replace_control_plane, needs="third"),
    "encrypt": Step(changes.encrypt, adds="encrypted"),
    "rotate-keys": Step(changes.rotate_network_keys, needs="encrypted"),
    "rotate-ca": Step(changes.rotate_ca),
    "add-user": Step(changes.add_user, adds="user"),
    "renew-user": Step(changes.renew_user, needs="user"),
    "remove-user": Step(changes.remove_user, removes="user"),
    "install-plugin": Step(changes.install_plugin, adds="plugin"),
    "uninstall-plugin": Step(changes.uninstall_plugin, removes="plugin"),
    "notify": Step(changes.notify, adds="notify"),
    "move:worker": Step(partial(changes.move_volume, node="worker"), needs="worker"),
    "move:second": Step(partial(changes.move_volume, node="second"), needs="second"),
    "overwrite": Step(changes.overwrite_volume, under_load=False),
    "compose-apply": Step(changes.compose_apply),
    "compose-up": Step(changes.compose_up),
    "run": Step(changes.run),
}
RECOVERY = {
    "backup": Step(recovery.backup, under_load=False),
    "restore": Step(recovery.restore, needs="backup", under_load=False),
    "drill": Step(recovery.drill, under_load=False),
}
FAULTS = {
    "power-failure:all": Step(partial(faults.power_failure, name="all")),
    "power-failure:first": Step(partial(faults.power_failure, name="first")),
    "power-failure:second": Step(partial(faults.power_failure, name="second"), needs="second"),
    "power-failure:worker": Step(partial(faults.power_failure, name="worker"), needs="worker"),
    "partition:first": Step(partial(faults.partition, name="first"), needs="second"),
    "partition:second": Step(partial(faults.partition, name="second"), needs="second"),
    "partition:worker": Step(partial(faults.partition, name="worker"), needs="worker"),
    "full-disk:first": Step(partial(faults.full_disk, name="first")),
    "full-disk:second": Step(partial(faults.full_disk, name="second"), needs="second"),
    "full-disk:worker": Step(partial(faults.full_disk, name="worker"), needs="worker"),
    "lose-worker": Step(faults.lose_worker, removes="worker", under_load=False),
}
INTERRUPTIONS = {
    f"interrupt:{name}": replace(step, action=partial(faults.interrupt, action=step.action))
    for name, step in (CHANGES | RECOVERY).items()
    if name in ("upgrade", "convert", "grow", "rotate-ca", "install-plugin", "move:worker", "restore", "drill")
}
STEPS = STARTS | CHANGES | RECOVERY | FAULTS | INTERRUPTIONS
RESTORED_FACTS = frozenset({"plugin", "notify", "user"})
"""A restore changes no others."""


def facts_after(name, facts):
    """Raises ValueError for a step that is unknown or not possible."""
    if name not in STEPS:
        raise ValueError(f"there is no step {name}; choose from {', '.join(STEPS)}")
    if not facts and name not in STARTS:
        raise ValueError(f"a sequence starts with {' or '.join(STARTS)}")
    step = STEPS[name]
    if not step.is_possible(facts):
        raise ValueError(f"{name} is not possible in a cluster with {', '.join(sorted(facts))}")
    if name == "backup":
        present = frozenset(fact for fact in facts if not fact.startswith("saved:"))
        return present | {"backup"} | {f"saved:{fact}" for fact in facts & RESTORED_FACTS}
    if name in ("restore", "interrupt:restore"):
        saved = {fact for fact in RESTORED_FACTS if f"saved:{fact}" in facts}
        if "user" not in facts:
            saved.discard("user")  # a removed user does not return
        return (facts - RESTORED_FACTS) | saved
    return facts.union(step.adds.split()).difference(step.removes.split())


def validate(names):
    """Return the facts at the end of a sequence. Raises ValueError."""
    facts = frozenset()
    for name in names:
        facts = facts_after(name, facts)
    return facts


def generate(seed):
    """Return a cluster's set-up and twelve steps. A multiple of 3 has three control planes, and the next seed a worker.

    Each sequence has an early backup and a late restore, with at least three steps between them.
    """
    chance = random.Random(seed)
    names = (["up:zookeeper", "grow"], ["up", "join"], ["up"])[seed % 3]
    tables = [CHANGES] * 6 + [FAULTS] * 2 + [INTERRUPTIONS, ["drill"]]
    chance.shuffle(tables)
    tables.insert(chance.randint(0, 3), ["backup"])
    tables.insert(chance.randint(7, 11), ["restore"])
    for table in tables:
        facts = validate(names)
        possible = [name for name in table if STEPS[name].is_possible(facts)]
        unused = [name for name in possible if name not in names]
        names.append(chance.choice(unused or possible))
    return names
