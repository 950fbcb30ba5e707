"""Compare scheduling policies in a test, as `windlass replay` does."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from types import ModuleType
from typing import Any

from windlass.apimachinery.types import Obj
from windlass.config import PluginsConfig
from windlass.distributions import installed_entry_points
from windlass.errors import PluginError
from windlass.plugin.loading.manager import PluginManager
from windlass.plugin.traces import Workload
from windlass.testing.cluster.parts import chosen_plugins


def compare_policies(  # noqa: PLR0913 - the command's options, each by keyword
    workload: Workload | Sequence[str | Path],
    policies: Sequence[str],
    *,
    plugins: Sequence[str | ModuleType] = (),
    config: Mapping[str, Mapping[str, Any]] | None = None,
    mode: str | None = None,
    load: float | None = None,
    seeds: int = 1,
    placements: bool = False,
) -> dict[str, Obj]:
    """Replay a workload or trace files, and return each policy's metrics as in the JSON of `windlass replay`.

    Only the built-in plugins and `plugins` (modules or installed names) are loaded. `config` has their sections by
    name. Raises PluginError if a plugin fails. It runs its own event loop, so call it from a test that is not `async`.
    """
    found = installed_entry_points("windlass.testing")  # core may not import an add-on
    if "compare-policies" not in found.names:
        raise PluginError("compare_policies needs the replay add-on, which comes with a full installation of Windlass")
    entry_points = chosen_plugins(plugins)
    required = tuple(entry.name for entry in entry_points[len(chosen_plugins(())) :])
    manager = PluginManager(PluginsConfig(required=required, config=config or {}), probes_imports=False)
    manager.load(entry_points)
    manager.check()
    compare = found["compare-policies"].load()
    result = compare(workload, policies, manager, mode=mode, load=load, seeds=seeds, placements=placements)
    manager.check_required()
    return dict(result["policies"])
