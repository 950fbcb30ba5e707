"""The special cases of importing plugins: blocked ones, clashing names, crashes, hangs and unsupported versions."""

import time
import traceback
from collections.abc import Iterable
from functools import lru_cache
from importlib import metadata
from types import ModuleType

from windlass.config import PluginsConfig
from windlass.distributions import location_of
from windlass.plugin import hookspecs
from windlass.plugin.files import PluginFile
from windlass.plugin.introspection import implementations
from windlass.plugin.isolation.startup import call_with_deadline, probe_import
from windlass.plugin.loading.contract import validate_hooks
from windlass.plugin.loading.dependencies import BLOCKED_WITH, ESSENTIAL, NOT_LISTED, drop_unsatisfied
from windlass.plugin.loading.dispatch import Dispatcher
from windlass.plugin.loading.installation import SAME_PACKAGE
from windlass.plugin.loading.minimum_version import ATTRIBUTE, minimum_in_source, version_error
from windlass.plugin.loading.records import FILE, PluginRecord, PluginState
from windlass.plugin.loading.reserved import PLUGINS, is_reserved, override_warning
from windlass.plugin.loading.safeguards import mark_safeguard
from windlass.version import OWN_DISTRIBUTION

Source = metadata.EntryPoint | PluginFile
Found = tuple[PluginRecord, Source]


def identify(sources: Iterable[Source], config: PluginsConfig) -> list[Found]:
    """Return each source with a new record. Of a built-in plugin and one that overrides it, only one is returned."""
    return _without_overridden([(_record_of(source), source) for source in sources], config)


def select_allowed(found: list[Found], records: dict[str, PluginRecord], config: PluginsConfig) -> list[Found]:
    """Add the first plugin of each name to `records`, and return those that may be imported.

    Both are in load order: built-in plugins first, each group by name.
    """
    wanted: list[Found] = []
    for record, source in sorted(found, key=lambda pair: (pair[0].distribution != OWN_DISTRIBUTION, pair[0].name)):
        if records.setdefault(record.name, record) is record and _may_load(record, config):
            wanted.append((record, source))
    return wanted


def probe(wanted: list[Found], seconds: float) -> list[Found]:
    """Import third-party modules in a child process, which they may crash. Return the plugins that have not failed."""
    _probe([record for record, _ in wanted if record.is_third_party], seconds)
    return [(record, source) for record, source in wanted if record.state is not PluginState.FAILED]


def check_together(
    found: list[Found], records: dict[str, PluginRecord], modules: dict[str, ModuleType], config: PluginsConfig
) -> None:
    """Fail the plugins that share a name or lack a dependency, and add a record for each missing required one."""
    for record, _ in found:
        first = records[record.name]
        if first is not record:
            first.is_safeguard |= record.is_safeguard
            first.fail(f"the name is claimed by {first.location} and by {record.location}", breaks_contract=True)
    drop_unsatisfied(records, modules)
    for name in config.required:
        records.setdefault(name, PluginRecord(name, "", "", "", reason="required, but not installed"))


def _may_load(record: PluginRecord, config: PluginsConfig) -> bool:
    """Return whether a plugin may be imported. If not, its record gets the reason."""
    if record.name in config.blocked:
        record.state = PluginState.BLOCKED
        record.reason = "blocked by the configuration"
    elif not record.is_third_party and BLOCKED_WITH.get(record.name) in config.blocked:
        record.state = PluginState.BLOCKED
        record.reason = f"blocked together with {BLOCKED_WITH[record.name]}"
    elif (
        not record.is_third_party and config.built_in is not None and record.name not in (*ESSENTIAL, *config.built_in)
    ):
        record.state = PluginState.SKIPPED
        record.reason = NOT_LISTED
    elif record.is_third_party and config.allowed is not None and record.name not in config.allowed:
        record.state = PluginState.SKIPPED
        record.reason = "not in the configuration's allowed list"
    elif record.is_third_party:
        too_old = version_error(minimum_in_source(record.module))
        if not too_old:
            return True
        record.fail(too_old, breaks_contract=True)
    else:
        return True
    return False


def _without_overridden(found: list[Found], config: PluginsConfig) -> list[Found]:
    """Give a built-in plugin's unreserved name to a third-party plugin that has it too, if that may load."""
    own = {record.name: record.module for record, _ in found if not record.is_third_party}
    shared = {record.name for record, _ in found if record.is_third_party and record.name in own}
    shared = {name for name in shared if not is_reserved(PLUGINS, name)}
    overridden = {name for name in shared if config.allowed is None or name in config.allowed}
    kept = [
        pair for pair in found if pair[0].name not in shared or pair[0].is_third_party == (pair[0].name in overridden)
    ]
    for record, _ in kept:
        if record.name in overridden:
            record.warn(SAME_PACKAGE if record.module == own[record.name] else override_warning("the plugin"))
    return kept


def _probe(records: list[PluginRecord], seconds: float) -> None:
    """Import all modules in one child process; if that fails, use one child per module to find the cause."""
    if len(records) > 1 and probe_import(*(record.module for record in records), seconds=seconds) is None:
        return
    for record in records:
        if problem := probe_import(record.module, seconds=seconds):
            record.fail(problem.splitlines()[-1], trace=problem)


def import_plugin(
    record: PluginRecord, source: Source, config: PluginsConfig, dispatcher: Dispatcher
) -> ModuleType | None:
    """Import a plugin within its deadline, and check its versions and hooks. None means that it has failed."""
    try:
        started = time.perf_counter()
        module: ModuleType = call_with_deadline(source.load, record.deadline(config.deadline_seconds))
        dispatcher.trace("import", record.name, started, record.module)
        record.spec_versions = tuple(getattr(module, "windlass_hookspec_versions", (hookspecs.SPEC_VERSION,)))
        found = implementations(module)
    except BaseException as error:  # noqa: BLE001 - an import may raise anything
        record.fail(f"{type(error).__name__}: {error}", trace=traceback.format_exc())
        return None
    if too_old := version_error(getattr(module, ATTRIBUTE, None)):
        record.fail(too_old, breaks_contract=True)
        return None
    record.hooks = sorted({implementation.hook for implementation in found})
    record.wraps = {implementation.hook for implementation in found if implementation.is_wrapper}
    reason = validate_hooks(found, record.spec_versions)
    if reason:
        record.fail(reason, breaks_contract=True)
        return None
    record.state = PluginState.LOADED
    return module


def _record_of(source: Source) -> PluginRecord:
    """Return a record with what is known before the import."""
    if isinstance(source, PluginFile):
        return PluginRecord(source.name, source.module, FILE, "-", location=source.module)
    if source.dist is None:
        return PluginRecord(source.name, source.module, "unknown", "0", location=source.module)
    record = PluginRecord(
        source.name, source.module, *_name_and_version(source.dist), location=location_of(source.dist)
    )
    mark_safeguard(record, source.dist)
    return record


@lru_cache
def _name_and_version(distribution: metadata.Distribution) -> tuple[str, str]:
    """Read both at once: each access to `name` or `version` parses all of METADATA, including the README."""
    fields = distribution.metadata
    return fields["Name"], fields["Version"]
