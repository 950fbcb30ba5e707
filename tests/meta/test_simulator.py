"""The simulator's sequences are complete, possible and repeatable. No cluster runs here."""

from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from tests.support.simulator import pairs, running
from tests.support.simulator.steps import CHANGES, STEPS, generate, validate


def test_the_table_has_both_pairs_of_every_change():
    rows = [pairs.steps_of(row) for row in pairs.TABLE]
    for row in rows:
        validate(row)
    text = "\n".join(map(" ".join, rows))
    assert [name for name in CHANGES if f"backup {name} drill restore" not in text] == []


def test_seeds_reach_every_step_and_repeat():
    assert {name for seed in range(200) for name in generate(seed)} == STEPS.keys()
    assert generate(7) == generate(7) != generate(10)


def test_every_third_seed_has_twelve_steps_on_three_control_planes():
    names = generate(9)
    assert {"first", "second", "third"} <= validate(names[:-12])


@pytest.mark.parametrize(
    ("steps", "message"),
    [
        ("backup", "starts with up"),
        ("up reboot", "no step reboot"),
        ("up restore", "restore is not possible"),
        ("up join join", "join is not possible"),
        ("up add-user backup remove-user restore renew-user", "renew-user is not possible"),
        ("up backup install-plugin restore uninstall-plugin", "uninstall-plugin is not possible"),
    ],
)
def test_an_impossible_sequence_is_rejected(steps, message):
    with pytest.raises(ValueError, match=message):
        validate(steps.split())


def test_a_failure_names_the_steps_up_to_it(tmp_path, monkeypatch):
    def take_step(_world, name):
        assert name != "join"

    monkeypatch.setattr(running, "simulated_world", lambda _root: nullcontext(SimpleNamespace(machines={})))
    monkeypatch.setattr(running, "take_step", take_step)
    with pytest.raises(AssertionError, match="--steps 'up backup join'"):
        running.simulate(tmp_path, ["up", "backup", "join", "restore"])
