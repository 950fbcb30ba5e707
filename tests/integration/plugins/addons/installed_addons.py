"""A pytest plugin for `environment_without_addons`: the add-ons' wheels take the place of the built-in ones.

The test kit loads only built-in plugins unless a test names others, so this adds the wheels' plugins to each manager.
"""

import sys
import sysconfig
from importlib import metadata
from pathlib import Path

import pytest

from windlass.plugin.loading.manager import GROUP, PluginManager
from windlass.plugin.loading.records import PluginState
from windlass.version import OWN_DISTRIBUTION


@pytest.fixture(scope="session", autouse=True)
def installed_addons():
    """Load the wheels' plugins everywhere. Afterwards, check that their code ran, and as a third party's."""
    added = [entry for entry in metadata.entry_points(group=GROUP) if entry.dist.name != OWN_DISTRIBUTION]
    load, records = PluginManager.load, []

    def load_with_addons(manager, sources=None):
        if sources is not None:
            sources = list(sources)
            sources += [entry for entry in added if entry.name not in {source.name for source in sources}]
        load(manager, sources)
        records.extend(manager.records[entry.name] for entry in added)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(PluginManager, "load", load_with_addons)
        yield
    assert records, "the test loaded no plugins in its own process"
    assert [record.describe() for record in records if record.state is not PluginState.LOADED] == []
    assert [note for record in records for note in (*record.mistakes, *record.warnings)] == []
    assert all(record.is_third_party for record in records)
    site = Path(sysconfig.get_path("purelib")).resolve()
    assert all(Path(sys.modules[entry.module].__file__).resolve().is_relative_to(site) for entry in added)
