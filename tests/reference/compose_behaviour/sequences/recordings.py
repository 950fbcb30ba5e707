"""Docker Compose's states after each step, with a file for each seed."""

import json
from pathlib import Path

from tests.support.repository import ROOT

KEPT = Path(__file__).with_name("recorded")
"""The sequences that CI runs."""
CACHE = ROOT / "build/reference/compose-sequences"


def seed_of(scenario):
    return int(scenario.name.partition("/")[2])


def kept_seeds():
    return sorted(int(path.stem) for path in KEPT.glob("*.json"))


def load(scenario, folders=(KEPT, CACHE)):
    """Return the states, or None if the seed has no recording with these steps."""
    for folder in folders:
        path = folder / f"{seed_of(scenario)}.json"
        if path.exists():
            recorded = json.loads(path.read_text())
            if recorded["digest"] == scenario.digest:
                return [step["state"] for step in recorded["steps"]]
    return None


def save(scenario, states, folder=CACHE):
    steps = [{"step": argument, "state": state} for (_, argument), state in zip(scenario.steps, states, strict=True)]
    text = json.dumps({"digest": scenario.digest, "steps": steps}, indent=1)
    folder.mkdir(parents=True, exist_ok=True)
    (folder / f"{seed_of(scenario)}.json").write_text(f"{text}\n")
