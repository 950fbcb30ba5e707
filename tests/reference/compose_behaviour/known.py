"""The differences from Docker Compose that Windlass keeps. docs/compose/limits.md explains each under the same name.

`known.yaml` maps a section of that page to names, a name to scenarios, and a scenario to Windlass's results by step.
"""

from pathlib import Path

import yaml

KNOWN = yaml.safe_load(Path(__file__).with_name("known.yaml").read_text())


def entries():
    """Yield the section, the name, the scenario and the results of each difference."""
    for section, names in KNOWN.items():
        for name, scenarios in names.items():
            for scenario, results in scenarios.items():
                yield section, name, scenario, results


def expected_of_windlass(recorded):
    """Return the recorded results, with Windlass's own where it is known to differ."""
    expected = dict(recorded)
    for _, _, scenario, results in entries():
        if scenario in expected:
            expected[scenario] = expected[scenario] | results
    return expected
