"""The model of the file sequences agrees with a local directory, and rejects lost writes. No cluster runs here."""

from dataclasses import asdict
from random import Random

import pytest

from tests.support.simulator.files.cluster import NODES
from tests.support.simulator.files.episodes import EVENTS, FAULTS, generate
from tests.support.simulator.files.model import Model
from tests.support.simulator.files.operations import WEIGHTS, Generator, Operation
from tests.support.simulator.files.program import Volume
from tests.support.simulator.files.servers import Directory

APPEND = Operation("worker", "append", "a", data="new")


def operations_of(seed, model, count=150):
    random = Random(seed)
    generator = Generator(random, model, keeps_empty_directories=True)
    for _ in range(count):
        operation = generator.draw(random.choice(NODES))
        yield operation
        model.succeed(operation)


@pytest.fixture
def model():
    model = Model()
    model.succeed(Operation("first", "write", "a", data="old"))
    return model


@pytest.mark.long
@pytest.mark.parametrize("seed", range(3))
def test_the_model_predicts_a_local_directory(seed, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    model = Model()
    volumes = {node: Volume() for node in NODES}
    for operation in operations_of(seed, model):
        assert "value" in volumes[operation.node].perform(**asdict(operation)), operation
    for node in model.handles:
        volumes[node].close()
    assert Directory(tmp_path).files("") == {path: model.file(path).content for path in model.paths()}
    assert Directory(tmp_path).directories("") == model.directories


@pytest.mark.long
def test_a_seed_reaches_every_operation():
    kinds = {operation.kind for operation in operations_of(0, Model(), 300)}
    assert kinds == {kind.split()[0] for kind in WEIGHTS}


def test_seeds_reach_every_event_with_every_fault():
    reached = {name for seed in range(0, 2000, 10) for name in generate(seed)}
    expected = {f"{fault}+{event}" for fault in FAULTS for event in EVENTS if event != "nothing"}
    assert reached == expected


def test_the_seeds_of_a_batch_share_their_episodes():
    assert generate(10) == generate(19)


@pytest.mark.parametrize("found", [{}, {"a": "ol"}, {"a": "old", "b": ""}])
def test_an_acknowledged_state_must_be_exact(model, found):
    assert model.differences(found)


def test_a_file_whose_close_has_failed_is_due(model):
    model.fail(APPEND, "close")
    assert model.differences({"a": "old"})


def test_a_file_that_was_set_aside_is_not_due(model):
    model.fail(APPEND, "close")
    model.set_aside("worker")
    assert not model.differences({"a": "old"})


def test_a_late_upload_must_not_replace_newer_data(model):
    model.fail(APPEND, "close")
    model.succeed(Operation("first", "write", "a", data="newer"))
    model.set_aside("worker")
    assert model.differences({"a": "oldnew"})


def test_a_power_failure_must_keep_what_was_synced(model):
    model.succeed(Operation("worker", "open", "a", data="new"))
    model.lose_power("worker")
    assert model.differences({})


@pytest.mark.parametrize(("found", "is_right"), [({"a": "old"}, True), ({"b": "old"}, True), ({}, False)])
def test_a_failed_rename_must_keep_the_file(model, found, is_right):
    model.fail(Operation("first", "rename", "a", "b"), "rename")
    assert (not model.differences(found)) == is_right
