"""Build third-party drivers on trial for `windlass plugins check`, to find mistakes that do not stop a process.

No method of a driver is called. A `build` that needs a running cluster gets mocks; if it fails with them, that proves
nothing, and only its class is checked.
"""

import gc
import weakref
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from tempfile import TemporaryDirectory
from typing import Any
from unittest.mock import MagicMock

from windlass.clock import SystemClock
from windlass.errors import ConfigError, PluginError
from windlass.plugin import hookspecs
from windlass.plugin.formats import ManifestFormat
from windlass.plugin.interfaces.authn import Authenticator, Authorizer, RulesResolver
from windlass.plugin.interfaces.challenges import ChallengeSolver
from windlass.plugin.interfaces.controller import Controller, ControllerContext
from windlass.plugin.interfaces.devices import DeviceDriver
from windlass.plugin.interfaces.dns import DnsDriver
from windlass.plugin.interfaces.lifecycle import ContainerListener
from windlass.plugin.interfaces.metrics import MetricsSource
from windlass.plugin.interfaces.preparer import Preparer
from windlass.plugin.interfaces.pulls import ImageProvider
from windlass.plugin.interfaces.scheduler import SchedulerPluginRegistration
from windlass.plugin.introspection import SPECS
from windlass.plugin.isolation.startup import call_with_deadline
from windlass.plugin.loading.contract import HOST_DRIVERS, protocols_of
from windlass.plugin.loading.manager import Owned, PluginManager
from windlass.plugin.loading.mistakes import driver_mistakes
from windlass.plugin.loading.records import PluginState
from windlass.plugin.node_workers import NodeWorker
from windlass.plugin.traces import TraceFormat

ADMISSION = hookspecs.register_admission_plugins.__name__
SCHEDULER = hookspecs.register_scheduler_plugins.__name__
NODE_EXTENSIONS: Mapping[str, Sequence[type]] = {
    hookspecs.register_dns_drivers.__name__: (DnsDriver,),
    hookspecs.register_device_drivers.__name__: (DeviceDriver,),
    hookspecs.register_container_listeners.__name__: (ContainerListener,),
    hookspecs.register_image_providers.__name__: (ImageProvider,),
    hookspecs.register_node_workers.__name__: (NodeWorker,),
}
MANDATORY: Mapping[str, Sequence[type]] = {
    **NODE_EXTENSIONS,
    hookspecs.register_authenticators.__name__: (Authenticator,),
    hookspecs.register_authorizers.__name__: (Authorizer, RulesResolver),
    hookspecs.register_controllers.__name__: (Controller,),
    hookspecs.register_challenge_solvers.__name__: (ChallengeSolver,),
    hookspecs.register_manifest_formats.__name__: (ManifestFormat,),
    hookspecs.register_preparers.__name__: (Preparer,),
    hookspecs.register_trace_formats.__name__: (TraceFormat,),
}
"""The Protocols of the hooks whose drivers need every method of the first one."""


def find_driver_mistakes(plugins: PluginManager, store: type) -> Iterator[str]:
    """Check the drivers of all loaded third-party plugins. `store` is the Protocol of stores, from a higher layer."""
    mandatory = {**MANDATORY, hookspecs.register_stores.__name__: (store,)}
    optional = {hook: protocols_of(hook) for hook in (*sorted(HOST_DRIVERS), SCHEDULER, ADMISSION)}
    optional[hookspecs.register_metrics_sources.__name__] = (MetricsSource,)
    for hook, protocols in (mandatory | optional).items():
        for owned in plugins.registrations(SPECS[hook], guarded=False):
            record = plugins.records[owned.owner]
            if not record.is_third_party or record.state is not PluginState.LOADED:
                continue
            if record.isolated and hook in HOST_DRIVERS:
                continue
            with TemporaryDirectory(ignore_cleanup_errors=True) as directory:
                driver = _try(plugins, partial(_build, plugins, hook, owned, directory))
            if driver is None and isinstance(getattr(owned.value, "build", None), type):
                driver = owned.value.build
            if driver is not None:
                for mistake in driver_mistakes(driver, protocols, is_complete=hook in mandatory):
                    yield f"{record.title}: {hook}: {mistake}"


def find_route_mistakes(plugins: PluginManager) -> list[str]:
    """Build the routes with `report`, so that they check what other plugins add to them, such as dashboard pages."""
    mistakes: list[str] = []
    services = {"metrics": MagicMock(), "resources": frozenset(), "clock": SystemClock(), "report": mistakes.append}
    for owned in plugins.registrations(hookspecs.register_routes):
        _try(plugins, partial(plugins.build, hookspecs.register_routes, owned, services))
    return mistakes


def _try(plugins: PluginManager, call: Callable[[], Any]) -> Any:
    with suppress(Exception, SystemExit):
        return call_with_deadline(call, plugins.config.deadline_seconds)
    return None


def _build(plugins: PluginManager, hook: str, owned: Owned[Any], directory: str) -> Any:
    section = plugins.section(owned.owner)
    clock = SystemClock()
    if hook == hookspecs.register_controllers.__name__:
        return owned.value.build(ControllerContext(MagicMock(), MagicMock(), MagicMock(), clock, section))
    identities = {
        "token_file": None,
        "pki_dir": directory,
        "reader": MagicMock(),
        "lookup": MagicMock(),
        "clock": clock,
    }
    provided: dict[str, Mapping[str, Any]] = {
        **{name: {"node_name": "trial", "state_dir": directory} for name in (*HOST_DRIVERS, *NODE_EXTENSIONS)},
        hookspecs.register_stores.__name__: {"url": f"{owned.value.name}://", "data_dir": directory, "workers": 1},
        hookspecs.register_authenticators.__name__: identities,
        hookspecs.register_metrics_sources.__name__: {"client": MagicMock(), "clock": clock},
        hookspecs.register_challenge_solvers.__name__: {"client": MagicMock(), "clock": clock},
    }
    return (
        owned.value.build(section) if hook == SCHEDULER else plugins.build(SPECS[hook], owned, provided.get(hook, {}))
    )


def with_option_checks(plugins: PluginManager) -> list[SchedulerPluginRegistration]:
    """Return the scheduler plugins, with a `check_options` for the third-party ones that have none."""
    hook = hookspecs.register_scheduler_plugins
    unguarded = {owned.value.name: owned for owned in plugins.registrations(hook, guarded=False)}
    return [
        replace(owned.value, check_options=partial(_option_mistakes, plugins, unguarded[name]))
        if plugins.records[owned.owner].is_third_party and owned.value.check_options is None
        else owned.value
        for name, owned in plugins.drivers(hook).items()
    ]


class _WatchedOptions(Mapping[str, Any]):
    """Adds each key that is looked up to `read`."""

    def __init__(self, values: Mapping[str, Any], read: set[str]) -> None:
        self._values = values
        self._read = read

    def __getitem__(self, key: str) -> Any:
        self._read.add(key)
        return self._values[key]

    def __iter__(self) -> Iterator[str]:
        return iter(self._values)

    def __len__(self) -> int:
        return len(self._values)


def _option_mistakes(
    plugins: PluginManager, owned: Owned[SchedulerPluginRegistration], options: Mapping[str, Any]
) -> list[str]:
    """Check options against the plugin's schema. One that it does not declare is unknown unless `build` reads it."""
    try:
        values = plugins.overridden_section(owned.owner, options)
    except (ConfigError, PluginError) as error:
        return [str(error).partition("] ")[2] or str(error)]
    keys = plugins.section_keys(owned.owner)
    read: set[str] = set()
    watched = _WatchedOptions(values, read)
    driver = _try(plugins, partial(owned.value.build, watched))
    kept = weakref.ref(watched)
    del watched
    gc.collect()
    if keys is None and (driver is None or kept() is not None):
        return []  # it may read them later
    known = read.union(keys or ())
    valid = ", ".join(sorted({"enabled", "weight", *known}))
    return [f"unknown option {key}; valid options: {valid}" for key in options if key not in known]
