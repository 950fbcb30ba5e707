"""Docker Compose's results, kept in `recorded/*.yaml` so that a run against Windlass does not need it."""

from pathlib import Path

import yaml

FOLDER = Path(__file__).with_name("recorded")
HEADER = "# What Docker Compose did. Written by `python -m tests.reference.compose_behaviour --record`.\n"


class _Dumper(yaml.SafeDumper):
    def represent_str(self, data):
        return self.represent_scalar("tag:yaml.org,2002:str", data, "|" if "\n" in data else None)


_Dumper.add_representer(str, _Dumper.represent_str)


def load(scenarios):
    """Return the results by name, except those of scenarios that have changed since they were recorded."""
    found = {}
    for file in FOLDER.glob("*.yaml"):
        found |= yaml.load(file.read_text(), yaml.CSafeLoader)
    current = [one.name for one in scenarios if found.get(one.name, {}).get("digest") == one.digest]
    return {name: {step["step"]: step["result"] for step in found[name]["steps"]} for name in current}


def save(scenarios, results):
    """Add results to the recording, and drop what belongs to none of the scenarios."""
    results = load(scenarios) | results
    files = {}
    for one in scenarios:
        if one.name in results:
            steps = [
                {"step": number, "script": one.steps[number - 1][1], "result": result}
                for number, result in results[one.name].items()
            ]
            files.setdefault(one.name.partition("/")[0], {})[one.name] = {"digest": one.digest, "steps": steps}
    for file in FOLDER.glob("*.yaml"):
        file.unlink()
    for name, content in files.items():
        (FOLDER / f"{name}.yaml").write_text(HEADER + yaml.dump(content, Dumper=_Dumper, sort_keys=False, width=1000))


def differences(scenario, expected, results):
    """Yield a description of each step whose result is not the expected one."""
    for number, wanted in expected.items():
        if results[number] != wanted:
            script = scenario.steps[number - 1][1]
            yield f"[{number}] {script}\n    expected {wanted!r}\n    got      {results[number]!r}"
