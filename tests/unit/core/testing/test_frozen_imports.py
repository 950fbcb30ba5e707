"""The pytest plugin exempts the imported modules from garbage collection, unless that could hide a client."""

import sys
from types import ModuleType, SimpleNamespace

import pytest

from windlass_pytest import plugin
from windlass_pytest.client_libraries import ADAPTERS


@pytest.mark.parametrize("library", [None, *ADAPTERS])
def test_nothing_stays_frozen_beside_a_client_library(monkeypatch, library):
    calls = []
    collector = SimpleNamespace(freeze=lambda: calls.append("freeze"), unfreeze=lambda: calls.append("unfreeze"))
    monkeypatch.setattr(plugin, "gc", collector)
    for name in ADAPTERS:
        monkeypatch.delitem(sys.modules, name, raising=False)
    if library:
        monkeypatch.setitem(sys.modules, library, ModuleType(library))
    monkeypatch.setattr("windlass.testing.cluster.parts.import_parts", lambda: calls.append("import"))
    item = SimpleNamespace(fixturenames=["windlass_cluster_factory"])
    plugin.pytest_collection_finish(SimpleNamespace(items=[item], config=SimpleNamespace(getoption=lambda _: False)))
    assert calls == (["import", "freeze", "unfreeze"] if library else ["import", "freeze"])
