"""The real node's results, kept in the repository so that a run against Windlass needs no kubelet."""

import json
import lzma
from pathlib import Path

from tests.reference.node.observations import without_version

FILE = Path(__file__).with_name("recorded.json.xz")


def load(scenarios):
    """Return the results by name, except those of scenarios that have changed since they were recorded."""
    text = lzma.decompress(FILE.read_bytes()).decode() if FILE.exists() else "{}"
    found = json.loads(without_version(text))
    return {one.name: found[key] for one in scenarios if (key := _key(one)) in found}


def save(scenarios, results):
    """Add results to the recording, and drop what belongs to none of the scenarios."""
    results = load(scenarios) | results
    kept = {_key(one): results[one.name] for one in scenarios if one.name in results}
    FILE.write_bytes(lzma.compress(json.dumps(kept).encode()))


def _key(scenario):
    return f"{scenario.name} {scenario.digest}"
