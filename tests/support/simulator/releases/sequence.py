"""Derive the steps from a seed. They do not depend on what the cluster does."""

import random
from dataclasses import dataclass, replace

from tests.support.simulator.releases.application import EXTRAS, HOOKS, STRATEGIES, Files

STEPS = 6
FAULTS = {"": 12, "rejected": 2, "migration": 2, "crash": 2, "unready": 2}
KILLS = {"kill-client": 14, "kill-manager": 8, "kill-apiserver": 2}
"""A killed API server stops the releases of all seeds for 20 seconds."""
KUBECTL = {"kubectl-scale": 7, "kubectl-edit": 7, "kubectl-apply": 7}


@dataclass(frozen=True)
class Step:
    """An apply of `files` or, without them, a rollback. `chance` selects its target, and the moment of a kill."""

    files: Files | None
    edits: tuple[str, ...]
    options: tuple[str, ...]
    disturbance: str
    chance: float

    @property
    def fault(self):
        return self.files.fault if self.files else ""

    def __str__(self):
        words = ["apply" if self.files else "rollback", *self.edits, *self.options]
        return " ".join(filter(None, [*words, self.fault and f"fault={self.fault}", self.disturbance]))


def generate(seed):
    """Return an installation, and the steps after it. The edits of a failed step stay in the files."""
    dice = random.Random(seed)
    files = Files(
        hooks=dice.choice(list(HOOKS)),
        generates_names=dice.random() < 0.3,
        worker_strategy=dice.choice(list(STRATEGIES)),
    )
    steps = [Step(files, (), (), _weighted(dice, {"": 60} | KILLS), dice.random())]
    for number in range(2, STEPS + 2):
        if number > 3 and dice.random() < 0.25:
            options = dice.choice([(), ("--secrets",)]) + dice.choice([(), ("--wait",)])
            steps.append(Step(None, (), options, _weighted(dice, {"": 40} | KILLS | KUBECTL), dice.random()))
            continue
        fault = _weighted(dice, FAULTS)
        edits = dice.sample(list(EDITS), dice.randint(1, 3))
        if fault == "migration" and "migration" not in edits:
            edits.append("migration")
        for edit in edits:
            files = replace(files, **EDITS[edit](files, dice, number))
        options = dice.choice([(), ("--wait",), ("--rollback-on-failure",)])
        if fault in ("crash", "unready"):
            options = ("--rollback-on-failure", "--timeout=10s")
        disturbance = _weighted(dice, {"": 30, "concurrent": 12} | KILLS | ({} if fault else KUBECTL))
        steps.append(Step(replace(files, fault=fault), tuple(edits), options, disturbance, dice.random()))
    return steps


def _weighted(dice, weights):
    return dice.choices(list(weights), list(weights.values()))[0]


def _other(dice, choices, current):
    return dice.choice([choice for choice in choices if choice != current])


def _toggled(values, key, value):
    return {name: text for name, text in values.items() if name != key} if key in values else values | {key: value}


EDITS = {
    "code": lambda _files, _dice, number: {"code": f"v{number}"},
    "migration": lambda files, _dice, number: {"code": f"v{number}", "schema": files.schema + 1},
    "setting": lambda files, _dice, number: {"settings": files.settings | {"SHOP_MODE": f"m{number}"}},
    "setting-key": lambda files, _dice, number: {"settings": _toggled(files.settings, "SHOP_LIMIT", f"l{number}")},
    "secret": lambda files, _dice, number: {"secrets": files.secrets | {"SHOP_PASSWORD": f"p{number}"}},
    "secret-key": lambda files, _dice, number: {"secrets": _toggled(files.secrets, "SHOP_TOKEN", f"t{number}")},
    "string-data": lambda files, _dice, _number: {"uses_string_data": not files.uses_string_data},
    "names": lambda files, _dice, _number: {"generates_names": not files.generates_names},
    "objects": lambda files, dice, _number: {"extras": files.extras ^ set(dice.sample(EXTRAS, 2))},
    "hooks": lambda files, dice, _number: {"hooks": _other(dice, HOOKS, files.hooks)},
    "replicas": lambda files, _dice, _number: {"replicas": 3 - files.replicas},
    "strategy": lambda files, dice, _number: {
        "web_strategy": _other(dice, ("default", "surge"), files.web_strategy),
        "worker_strategy": _other(dice, STRATEGIES, files.worker_strategy),
    },
}
