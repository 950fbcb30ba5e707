"""Every hook against every misbehaviour; see `tests.support.containment`."""

import pytest

from tests.support.containment import agent_rows, api_server_rows, command_rows, loading_rows, manager_rows  # noqa: F401
from tests.support.containment.cells import MISBEHAVIOURS, ROWS, Cell
from windlass.plugin.introspection import SPECS

NAMES = [(hook, name) for hook, rows in ROWS.items() for name in rows]


def test_every_hook_has_a_row():
    assert sorted(ROWS) == sorted(SPECS)


@pytest.mark.parametrize("misbehaviour", MISBEHAVIOURS)
@pytest.mark.parametrize(("hook", "name"), NAMES)
async def test_failure_is_contained_and_named(hook, name, misbehaviour, tmp_path, monkeypatch):
    cell = Cell(misbehaviour, tmp_path, monkeypatch)
    try:
        await ROWS[hook][name](cell)
    finally:
        cell.released.set()
    assert cell.was_checked


@pytest.mark.parametrize("misbehaviour", MISBEHAVIOURS)
@pytest.mark.parametrize("hook", SPECS)
async def test_failure_of_the_hook_itself_is_contained_and_named(hook, misbehaviour, tmp_path, monkeypatch):
    cell = Cell(misbehaviour, tmp_path, monkeypatch)
    try:
        await loading_rows.call_hook(cell, hook)
    finally:
        cell.released.set()
    assert cell.was_checked
