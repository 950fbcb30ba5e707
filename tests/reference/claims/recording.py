"""The results of the real control plane."""

import json
from pathlib import Path

VERDICTS = Path(__file__).with_name("verdicts.json")
"""For each case: its digest, and whether kube-scheduler scheduled its pod."""
LIFE_CYCLE = Path(__file__).with_name("life_cycle.json")


def read(path):
    return json.loads(path.read_text())


def write(path, results):
    """Write one line for each entry."""
    lines = (f"{json.dumps(key)}: {json.dumps(value)}" for key, value in results.items())
    path.write_text("{\n" + ",\n".join(lines) + "\n}\n")
