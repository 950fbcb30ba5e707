"""Objects to read back: the seeds of the comparison, and the states in `states.yaml`."""

from pathlib import Path

import yaml

from tests.reference.seeds import ABSENT, edited, kinds, split
from tests.reference.session import NOT_STORED, resource_of

STATES = yaml.safe_load(Path(__file__).with_name("states.yaml").read_text())


def states(kind):
    """Return a kind's base object, and that object in each state of `states.yaml`."""
    return [kind.base] + [
        edited(kind.base, [(split(path), ABSENT if value is None else value) for path, value in state.items()])
        for state in STATES.get(kind.name, ())
    ]


def variants(kind):
    """Return the variants of a kind's seeds, without the sampled ones."""
    chosen = (seed for seed in kind.seeds if seed.role == "variants" and seed.sample == 1)
    return [edited(kind.base, seed.context + seed.edits) for seed in chosen]


async def compared(sessions, name, cases):
    """Return each case with the answers of both servers. It is empty for a kind that is not stored, such as a review."""
    kind = kinds()[name]
    resource = resource_of(kind, await sessions[0].discover(kind))
    if "list" not in resource.verbs:
        return []
    expected, actual = [await session.answers(kind, resource, cases) for session in sessions]
    unstored = [
        expected[case.id][1] for case in cases if expected[case.id][0] == NOT_STORED and case.seed in states(kind)
    ]
    assert not unstored
    return [(case, expected[case.id], actual[case.id]) for case in cases if expected[case.id][0] != NOT_STORED]
