"""The random sequences are repeatable, and their rules accept no more than the manual says."""

import pytest

from tests.reference.compose_behaviour.scenarios import Scenario
from tests.reference.compose_behaviour.sequences import generator, recordings, rules, runs

OK = {"result": "exit 0"}
FAILED = {"result": "exit 1"}
DATA = {"volume data": "rows"}
SERVICES = {"app": {"depends_on": {"task": {}}}}
RAN = {"task ran": "0"}
APP = OK | {"app runs": "new"}
STARTED = {"app started": "yes"}
OLD_NAME = OK | DATA | {"db sees /data": "rows", "volume new": ""}
NEW_NAME = OK | DATA | {"db sees /data": "db", "volume new": "db", "db started": "yes"}
LEFT_BEHIND = NEW_NAME | {"app sees /data": "rows"}
RENAME = "rename"
NEW_KEY = "new key"
EDITS = {
    RENAME: {"volumes": {"data": {"name": "${PROJECT}_new"}}},
    NEW_KEY: {"volumes": {"earlier": None, "data": {"name": "${PROJECT}_data"}}},
}


def compare(earlier, script, compose, windlass):
    """`earlier` maps steps to the states that both sides had after them."""
    steps = [("edit", EDITS[one]) if one in EDITS else ("run", one) for one in (*earlier, script)]
    scenario = Scenario("seed/7", "", {"services": SERVICES, "volumes": {}}, {}, steps)
    return rules.differences(scenario, [*earlier.values(), compose], [*earlier.values(), windlass])


def test_the_kept_seeds_still_give_the_recorded_steps():
    assert recordings.kept_seeds()
    for seed in recordings.kept_seeds():
        assert recordings.load(generator.generate(seed), [recordings.KEPT]), seed


@pytest.mark.parametrize(
    ("earlier", "script", "compose", "accepted", "rejected"),
    [
        ({"on_volume": DATA}, "compose down --volumes", OK, FAILED | DATA, OK | DATA),
        ({"on_volume": DATA}, "compose down --volumes", OK, FAILED | DATA, FAILED | {"volume data": ""}),
        ({"compose up": DATA}, "compose down --volumes", OK, OK, FAILED | DATA),
        ({"echo 3 >out/status": OK, "compose up": OK | RAN}, "compose wait task", FAILED, {"result": "exit 3"}, OK),
        ({}, "compose start task", OK | RAN, OK | RAN, FAILED),
        ({}, "compose start", FAILED, FAILED, OK),
        ({}, "compose start", FAILED | RAN, FAILED | RAN, OK | RAN),
        ({"on_volume": DATA, RENAME: DATA}, "compose up -d", OLD_NAME, NEW_NAME, OLD_NAME | {"volume data": ""}),
        (
            {"on_volume": DATA, RENAME: DATA},
            "compose up -d",
            LEFT_BEHIND,
            LEFT_BEHIND | STARTED | {"app sees /data": "db"},
            LEFT_BEHIND | STARTED | {"app sees /data": "other"},
        ),
        ({"compose up": DATA, RENAME: DATA}, "compose up -d", OLD_NAME, OLD_NAME, NEW_NAME),
        ({"compose up": DATA, NEW_KEY: DATA, RENAME: DATA}, "compose up -d", OLD_NAME, NEW_NAME, OLD_NAME | FAILED),
        ({"on_volume": DATA, RENAME: DATA}, "compose up -d", NEW_NAME, NEW_NAME, NEW_NAME | {"volume new": "other"}),
        ({}, "compose start task", OK | {"db started": "yes"}, FAILED | {"db started": "yes"}, OK),
        ({}, "compose up --no-recreate", OK | {"volume data": ""}, OK | {"volume data": ""}, OK),
        ({}, "compose up task", FAILED, FAILED, OK | RAN),
        ({"compose build": APP}, "compose up", APP | STARTED, APP | STARTED, APP),
        ({}, "compose up --no-recreate", OK | DATA, OK | DATA, OK),
        ({"docker build": APP}, "compose up", APP | STARTED, APP, OK | STARTED),
        ({"docker build": {"app runs": "old"}}, "compose up", APP | STARTED, APP | STARTED, APP),
        (
            {"compose up": APP, "echo 3 >out/status": APP, "compose stop": OK},
            "compose up -d",
            FAILED | RAN,
            APP | FAILED | RAN | STARTED,
            FAILED | RAN | STARTED | {"app runs": "unmigrated"},
        ),
        ({}, "docker logs", OK | {"db runs": ""}, OK | {"db runs": ""}, FAILED | {"db runs": ""}),
        ({}, "compose pull app", FAILED, FAILED, OK),
        (
            {"echo 3 >out/status": OK},
            "compose up -d",
            FAILED | RAN,
            FAILED | RAN | {"app runs": "V=0"},
            FAILED | RAN | {"app runs": "V=1", "app started": "yes"},
        ),
    ],
)
def test_a_rule_rejects_a_similar_fault(earlier, script, compose, accepted, rejected):
    assert all(one.rule for one in compare(earlier, script, compose, accepted))
    assert {one.rule for one in compare(earlier, script, compose, rejected)} == {None}


def test_a_fault_is_shown_with_its_steps_and_the_command_that_replays_them():
    faults = compare({"compose stop": DATA}, "prune_volumes", OK | DATA, OK)
    outcome = runs.Outcome(faults[0].scenario, outputs=["", ""], faults=faults)
    assert outcome.describe().splitlines()[-4:] == [
        "[1] compose stop",
        "[2] prune_volumes",
        "    volume data: Docker Compose 'rows', Windlass None",
        "replay: .venv/bin/python -m tests.reference.compose_behaviour.sequences 7",
    ]
