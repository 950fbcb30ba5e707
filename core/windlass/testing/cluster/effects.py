"""Report the parts of a test's plugins that cannot take effect in an in-process cluster.

Each one gets a warning and a line in `cluster.unused_plugins`. That includes those that the options rule out, such
as a scheduler plugin with `scheduler=False`. Commands, prerequisites and trace formats are reported only if the plugin
has nothing else.
"""

import warnings
from collections.abc import Iterable, Iterator

from windlass.plugin.loading.manager import PluginManager
from windlass.plugin.loading.records import PluginRecord, PluginState
from windlass.testing.cluster.options import ClusterOptions

NO_NETWORK = "simulated pods have no network; test it with its conformance suite"
NEVER_BUILT = {
    "runtimes": "the nodes use the runtime hollow; test it with its conformance suite",
    "network_drivers": NO_NETWORK,
    "service_proxies": NO_NETWORK,
    "policy_drivers": NO_NETWORK,
    "dns_drivers": NO_NETWORK,
    "stores": "the API server uses the store memory; test it with its conformance suite",
}
OUTSIDE_CLUSTER = dict.fromkeys(
    ("commands", "preparers", "prerequisites", "trace_formats", "restore_rules"), "only the `windlass` command uses it"
)
"""No test expects these in a cluster, so they are reported only for a plugin that has nothing else."""
PASSIVE_HOOKS = {
    "register_commands",
    "register_preparers",
    "register_prerequisites",
    "register_trace_formats",
    "register_restore_rules",
    "register_config_schema",
}
NODE_DRIVERS = ("volume_drivers", "device_drivers", "container_listeners", "image_providers", "node_workers")


class PluginEffectWarning(UserWarning):
    """A part of a plugin in `ClusterOptions.plugins` has no effect. It is shown, but never raised as an error."""


def without_effect(plugins: PluginManager, options: ClusterOptions) -> list[str]:
    """Describe what the third-party plugins register and the built cluster does not use."""
    records = [record for record in plugins.records.values() if record.is_third_party]
    if records:
        plugins.inventory()  # calls the hooks that no part of the cluster has called
    reasons = _reasons(options)
    return [f"plugin {record.name}: {part}" for record in records for part in _unused(record, reasons, plugins.built)]


def _reasons(options: ClusterOptions) -> dict[str, str]:
    """Return why the registrations of each type may not be built."""
    reasons = dict(NEVER_BUILT)
    if not options.node_names:
        reasons |= dict.fromkeys(NODE_DRIVERS, "the cluster has no nodes")
    if not options.scheduler:
        reasons |= dict.fromkeys(("schedulers", "scheduler_plugins"), "the cluster has scheduler=False")
    if options.controllers is not None:
        reasons["controllers"] = "the option `controllers` does not list it"
    return reasons


def _unused(record: PluginRecord, reasons: dict[str, str], built: dict[str, str]) -> Iterator[str]:
    if record.state is not PluginState.LOADED:
        yield f"it has failed: {record.reason}"
    if not record.hooks:
        yield f"the module {record.module} implements no hook; pass the module that has the @hookimpl functions"
    if set(record.hooks) <= PASSIVE_HOOKS:
        reasons = reasons | OUTSIDE_CLUSTER
    for name in record.drivers:
        reason = reasons.get(name.partition("/")[0])
        if reason and built.get(name) != record.name:
            yield f"{name} has no effect in the test cluster: {reason}"
    for name, reason in record.disabled.items():
        yield f"{name} has no effect in the test cluster: it is {reason}"


def show_warnings(messages: Iterable[str]) -> None:
    """Warn the caller of `start`. Tests that pass such a plugin must also pass under `filterwarnings = error`."""
    for message in messages:
        try:
            warnings.warn(message, PluginEffectWarning, stacklevel=3)
        except PluginEffectWarning as warning:
            warnings.showwarning(warning, PluginEffectWarning, __file__, 0, line="")
