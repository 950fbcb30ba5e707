"""The plugins of one process: their states, their configuration sections and the drivers that they register.

`loader.py` finds, registers and calls the plugins. This module decides what a process does with the results.

A plugin that cannot be loaded (import error, hang, exit) is `failed`, and the others continue. A plugin that breaks the
contract (unknown hook, wrong signature, duplicate driver name, unsupported version) stops the start, unless the
configuration has `on_contract_error = "skip"`. A built-in's unreserved name is no duplicate; see `reserved.py`.

Callers name a hook by its spec, so that mypy checks the name, the arguments and the type of the registrations:

    plugins.drivers(hookspecs.register_runtimes)
    plugins.notify(hookspecs.on_shutdown, process="manager")
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from windlass.config import PluginsConfig
from windlass.config.cluster_plugins import read_entries
from windlass.errors import ConfigError, PluginError
from windlass.logs import get_logger
from windlass.plugin import hookspecs
from windlass.plugin.building import context_for
from windlass.plugin.introspection import REGISTERING_HOOKS, SPECS
from windlass.plugin.isolation.guarding import PluginCalls
from windlass.plugin.loading.containment import Containment
from windlass.plugin.loading.contract import HOST_DRIVERS
from windlass.plugin.loading.dependencies import requirements_of, unmet_built_ins, why_missing
from windlass.plugin.loading.discovery import Source
from windlass.plugin.loading.dispatch import Startup
from windlass.plugin.loading.loader import Loader
from windlass.plugin.loading.mistakes import name_mistakes
from windlass.plugin.loading.records import PluginRecord, PluginState, label
from windlass.plugin.loading.registering import Registered, attribute
from windlass.plugin.loading.reserved import override_warning
from windlass.plugin.loading.sections import Sections
from windlass.plugin.loading.selection import HOOKS, Selection, full_name, group_mistakes, select
from windlass.plugin.registration import DriverRegistration

if TYPE_CHECKING:
    from windlass.client.client import Client

DriverHook = Callable[[], Sequence[DriverRegistration]]

GROUP = hookspecs.PROJECT
log = get_logger(__name__)


@dataclass(frozen=True, slots=True)
class Owned[R]:
    """A registration and the name of the plugin whose configuration section it gets."""

    owner: str
    value: R


class PluginManager:
    """The plugins of this process. Call `load`, then `check`, then `registrations`, `drivers` or `driver`."""

    def __init__(self, config: PluginsConfig | None = None, *, probes_imports: bool = True) -> None:
        """With `probes_imports`, third-party plugins are first imported in a child process, which they may crash."""
        self.config = config or PluginsConfig()
        self._loader = Loader(self.config, self._adopt, probes_imports=probes_imports)
        self.records = self._loader.records
        self.built: dict[str, str] = {}
        """The plugin of each registration that this process uses, by names such as `runtimes/docker`."""
        self.from_cluster = {name for entry in read_entries() for name in entry["entry_points"]}
        self._dispatcher = self._loader.dispatcher
        self.calls = self._dispatcher.calls
        self._modules = self._loader.modules
        self._loaded: dict[str, PluginRecord] = {}
        self._required: dict[str, Mapping[str, Sequence[Sequence[str]]]] = {}
        self._selection_mistakes: dict[str, Sequence[str]] = {}
        self._sections = Sections(self.config.config, self._loaded, self._dispatcher.config_schema)
        self._containment = Containment(self.config, self._sections, self.owner_of)

    def load(self, sources: Iterable[Source] | None = None) -> None:
        """Load the given plugins, by default every entry point and plugin file. Failures are raised by `check`."""
        self._loader.load(self._loader.find() if sources is None else sources)
        self._loaded.update((name, self.records[name]) for name in self._modules)

    def _adopt(self, plugin: str, hook: str, registrations: Sequence[Any]) -> Sequence[Any]:
        return self._containment.isolate(self.records[plugin], hook, registrations)

    def check(self) -> None:
        """Raise if the process must not start.

        PluginError: a required plugin is missing or failed, or a plugin breaks the contract.
        ConfigError: a configuration section is invalid or belongs to no plugin.
        """
        self._raise_fatal(self.records.values())
        if errors := self._sections.errors(self.records):
            raise ConfigError("; ".join(errors))
        for mistake in self.mistakes():
            log.warning("plugin_mistake", detail=mistake)

    def check_required(self) -> None:
        """Raise PluginError if a required plugin has failed. Call it after building drivers, since a hook may raise."""
        self._raise_fatal(record for record in self.records.values() if record.name in self.config.required)

    def _raise_fatal(self, records: Iterable[PluginRecord]) -> None:
        if fatal := [record.describe() for record in records if self._is_fatal(record)]:
            raise PluginError("; ".join(fatal))

    def mistakes(self) -> list[str]:
        """Return the mistakes found so far that do not stop a process."""
        found = [f"{record.title}: {mistake}" for record in self.records.values() for mistake in record.mistakes]
        found += [mistake for mistakes in self._selection_mistakes.values() for mistake in mistakes]
        found += unmet_built_ins(self.config.built_in or (), self.records)
        return [*found, *name_mistakes(self.config, self.records), *group_mistakes(self.config.disabled)]

    def resolve_disabled(self) -> None:
        """Call the hooks that `disabled` refers to, so that `mistakes` includes its misspelled names."""
        for group in sorted(HOOKS.keys() & {name.partition("/")[0] for name in self.config.disabled}):
            self.registrations(HOOKS[group], guarded=False)

    def _is_fatal(self, record: PluginRecord) -> bool:
        strict = record.breaks_contract and self.config.on_contract_error == "fail"
        return record.state is not PluginState.LOADED and (strict or record.name in self.config.required)

    # -- hooks

    def notify[**P](self, hook: Callable[P, None], *_: P.args, **arguments: P.kwargs) -> None:
        """Call a hook that returns nothing, with keyword arguments. A plugin that raises or hangs becomes `failed`."""
        getattr(self._loader.pm.hook, hook.__name__)(**arguments)

    def start(self, process: str, client: Callable[[], Client | None]) -> Startup:
        """Call `on_startup`, and `client` if a plugin takes one. Await the result's `run` while the process runs."""
        startup = self._dispatcher.startup = Startup(client, self.section, self.calls_of)
        self.notify(hookspecs.on_startup, process=process)
        return startup

    def built_in_attributes(self, name: str) -> list[Any]:
        """Return an attribute of each loaded built-in plugin's module that has it."""
        built_in = [module for plugin, module in self._modules.items() if not self.records[plugin].is_third_party]
        return [getattr(module, name) for module in built_in if hasattr(module, name)]

    def note_in_use[R](self, hook: Callable[[], Sequence[R]], used: Iterable[Owned[R]]) -> None:
        """Add registrations to `built` that the caller builds itself."""
        self.built |= {full_name(hook.__name__, label(owned.value)): owned.owner for owned in used}

    def registrations[R](self, hook: Callable[[], Sequence[R]], *, guarded: bool = True) -> list[Owned[R]]:
        """Call a `register_*` hook. A plugin that raises, hangs or returns an invalid result becomes `failed`.

        Disabled, replaced and overridden registrations are left out. Without `guarded`, third-party ones are returned
        as they are.
        """
        name = hook.__name__
        return [
            Owned(owner.name, self._containment.guard(author, owner, name, value) if guarded else value)
            for author, owner, value in self._select(name, self._conforming(name))
        ]

    def _conforming(self, hook: str) -> list[Registered]:
        """Call a hook, and leave out the plugins with a class that does not fit its Protocol."""
        registrations, origins = self._loader.call(hook)
        found = attribute(hook, registrations, origins, self.records)
        rejected = {
            author.name for author, _, value in found if not self._containment.class_conforms(author, hook, value)
        }
        return [registered for registered in found if registered.author.name not in rejected]

    def _selection(self, hook: str, found: Sequence[Registered]) -> Selection:
        third_party = {index for index, registered in enumerate(found) if registered.owner.is_third_party}
        return select(hook, [registered.value for registered in found], self.config.disabled, third_party)

    def built_in_registrations[R](self, hook: Callable[[], Sequence[R]]) -> list[R]:
        """Return what the loaded built-in plugins register, including what is disabled or replaced."""
        _, origins = self._loader.call(hook.__name__)
        return [value for value, plugin in origins if not self.records[plugin].is_third_party]

    def _select(self, hook: str, found: Sequence[Registered]) -> list[Registered]:
        """Return the registrations that are in effect, and note all of them in their records."""
        selection = self._selection(hook, found)
        if hook not in self._selection_mistakes:
            for mistake in selection.mistakes:
                log.warning("plugin_mistake", detail=mistake)
        self._selection_mistakes[hook] = selection.mistakes
        left_out = selection.left_out | self._unsatisfied(hook, found, selection.active)
        for index, (author, _, value) in enumerate(found):
            name = full_name(hook, label(value))
            if index in left_out:
                author.disabled[name] = left_out[index]
            else:
                author.drivers = sorted({*author.drivers, name})
            if index in selection.overriding:
                author.warn(override_warning(name))
        return [found[index] for index in selection.active if index not in left_out]

    def _unsatisfied(self, hook: str, found: Sequence[Registered], active: Iterable[int]) -> dict[int, str]:
        """Return by index why registrations lack something that they require, and log each reason once."""
        reasons = {}
        for index in active:
            author, _, value = found[index]
            missing = [reason for reason in map(self._why_missing, requirements_of(value)) if reason]
            if missing:
                reasons[index] = f"left out: it {missing[0]}"
                name = full_name(hook, label(value))
                if name not in author.disabled:
                    log.warning("registration_left_out", name=name, plugin=author.name, reason=missing[0])
                    if author.is_third_party:
                        author.warnings.append(f"{name} is {reasons[index]}")
        return reasons

    def _why_missing(self, needed: str, dependents: tuple[str, ...] = ()) -> str:
        """Return why a requirement is not met, or ''. Registrations that require each other are all kept."""
        group, is_registration, _ = needed.partition("/")
        if not is_registration:
            return why_missing(needed, self.records)
        if needed in dependents:
            return ""
        for requires in self._requirements(group).get(needed, ()):
            if not any(self._why_missing(other, (*dependents, needed)) for other in requires):
                return ""
        if needed in self._requirements(group):
            return f"needs {needed}, which is left out"
        return f"needs {needed}, which " + ("is disabled" if needed in self.config.disabled else "no loaded plugin has")

    def _requirements(self, group: str) -> Mapping[str, Sequence[Sequence[str]]]:
        """Return the `requires` of a group's selected registrations, by full name. Kinds may share a name."""
        if group in HOOKS and group not in self._required:
            hook = HOOKS[group].__name__
            found = self._conforming(hook)
            by_name: dict[str, list[Sequence[str]]] = {}
            for index in self._selection(hook, found).active:
                value = found[index].value
                by_name.setdefault(full_name(hook, label(value)), []).append(requirements_of(value))
            self._required[group] = by_name
        return self._required.get(group, {})

    def drivers[R](self, hook: Callable[[], Sequence[R]]) -> dict[str, Owned[R]]:
        """Return a hook's registrations by name. Raises PluginError if two plugins register the same name.

        A third-party command that has a reserved name is ignored, without an error.
        """
        by_name: dict[str, Owned[R]] = {}
        for owned in self.registrations(hook):
            name = label(owned.value)
            first = by_name.setdefault(name, owned)
            if first is owned:
                continue
            if not self.records[owned.owner].is_third_party and self.records[first.owner].is_third_party:
                by_name[name] = owned  # `tryfirst` cannot take a built-in's name
                first, owned = owned, first  # noqa: PLW2901 - the third party is now the one to report
            if hook.__name__ != hookspecs.register_commands.__name__ or self.records[first.owner].is_third_party:
                reason = (
                    f"{hook.__name__}: driver name {name!r} is claimed by plugin {first.owner} and by plugin "
                    f"{owned.owner}"
                )
                self.records[owned.owner].fail(reason, breaks_contract=True)
                if self.config.on_contract_error == "fail":
                    paths = " and ".join(self.records[one.owner].location for one in (first, owned))
                    raise PluginError(f"{reason}, from {paths}; block one of them ([plugins] blocked = [...])")
        return by_name

    def build(self, hook: Callable[[], Sequence[Any]], owned: Owned[Any], services: Mapping[str, Any]) -> Any:
        """Call a registration's `build` with the hook's context, which has its plugin's section and the services."""
        return owned.value.build(context_for(hook.__name__, self.section(owned.owner), services))

    def driver(self, hook: DriverHook, name: str, config: Mapping[str, Any]) -> Any:
        """Build the named driver, with the services in `config`. Raises PluginError for an unknown name."""
        known = self.drivers(hook)
        if name not in known:
            installed = ", ".join(sorted(known)) or "none"
            full = full_name(hook.__name__, name)
            if reasons := [record.disabled[full] for record in self.records.values() if full in record.disabled]:
                raise PluginError(f"{full} is {reasons[0]}; available: {installed}")
            blocked = f"; blocked plugins: {', '.join(self.config.blocked)}" if self.config.blocked else ""
            raise PluginError(f"{hook.__name__}: no driver named {name!r}; installed: {installed}{blocked}")
        owned = known[name]
        driver = self.build(hook, owned, config)
        if driver is not None:
            self.built[full_name(hook.__name__, name)] = owned.owner
        if hook is hookspecs.register_volume_drivers:
            served = (*getattr(driver, "sources", ()), getattr(driver, "provisioner", None))
            self.records[owned.owner].volume_sources |= {source for source in served if isinstance(source, str)}
        return driver

    def build_all(self, hook: DriverHook, config: Mapping[str, Any]) -> dict[str, Any]:
        """Build every driver of a hook, in call order. Drivers whose `build` returns None are left out."""
        found = self.drivers(hook).items()
        built = {name: self.build(hook, owned, config) for name, owned in found}
        self.note_in_use(hook, (owned for name, owned in found if built[name] is not None))
        return {name: driver for name, driver in built.items() if driver is not None}

    # -- configuration sections

    def section(self, plugin: str) -> dict[str, Any]:
        """Return a plugin's configuration, validated by its schema. Raises ConfigError that names the plugin."""
        return self._sections.validated(plugin)

    def overridden_section(self, plugin: str, options: Mapping[str, Any]) -> dict[str, Any]:
        """Return a plugin's section with a scheduler profile's options.

        Raises ConfigError if they do not fit its schema.

        Options that the schema does not declare are passed through.
        """
        return self._sections.overridden(plugin, options)

    def section_keys(self, plugin: str) -> list[str] | None:
        """Return the keys of a plugin's section; None if it has no schema."""
        return list(self.section_fields(plugin)) if self._sections.declared(plugin) else None

    def section_fields(self, plugin: str) -> dict[str, Any]:
        """Return the marshmallow fields of a plugin's section by key."""
        return self._sections.fields(plugin)

    def section_name(self, plugin: str) -> str:
        """Return the NAME of a plugin's `[plugins.config.NAME]`."""
        return self._sections.name(plugin)

    # -- failures of third-party drivers

    def note_failure(self, plugin: str, reason: str, *, hangs: bool) -> None:
        """Record why a call into a loaded plugin failed. A plugin that hangs becomes `failed`."""
        self.records[plugin].note_failure(reason, hangs=hangs)

    def note_stall(self, plugin: str, reason: str) -> None:
        """Record that a plugin has blocked the event loop. It becomes `failed`."""
        self.records[plugin].failures.add("event loop", "", reason)
        self.note_failure(plugin, reason, hangs=True)

    @property
    def has_third_parties(self) -> bool:
        """Whether a third-party plugin is loaded."""
        return any(record.is_third_party for record in self._loaded.values())

    @property
    def interrupt_seconds(self) -> float:
        """How long a plugin may block the event loop; 0 if there is no limit, or no plugin to interrupt."""
        return self.config.interrupt_seconds if self.has_third_parties else 0.0

    def calls_of(self, plugin: str) -> PluginCalls:
        """Return a guard for calls into a plugin, which records their failures."""
        return self._containment.calls_of(self.records[plugin])

    def owner_of(self, module: str) -> str:
        """Return the third-party plugin whose package contains a module; '' if there is none."""
        package = module.partition(".")[0]
        for name, loaded in self._modules.items():
            if self.records[name].is_third_party and loaded.__name__.partition(".")[0] == package:
                return name
        return ""

    # -- `windlass plugins` and the Plugin resource

    def inventory(self) -> list[dict[str, Any]]:
        """Return every plugin as an API object, including its drivers."""
        for error in self._call_all():
            log.warning("plugin_inventory_incomplete", error=error)
        return [self.records[name].as_dict() for name in sorted(self.records)]

    def problems(self) -> list[str]:
        """Call every hook, build third-party host drivers and admission plugins, and return all errors found."""
        self._call_all()
        section_errors = self._sections.errors(self.records)
        for hook in (*sorted(HOST_DRIVERS), hookspecs.register_admission_plugins.__name__):
            with suppress(PluginError):  # the plugin's record has the reason
                for owned in self.registrations(SPECS[hook]):
                    self._containment.build_on_trial(self.records[owned.owner], hook, owned.value)
        failed = [record for record in self.records.values() if record.state is PluginState.FAILED or record.is_missing]
        return [*(record.describe() for record in failed), *section_errors]

    def _call_all(self) -> list[str]:
        errors = []
        for hook in REGISTERING_HOOKS:
            try:
                # Kinds of different groups may share a name.
                (self.registrations if hook is hookspecs.register_kinds else self.drivers)(hook)
            except PluginError as error:
                errors.append(str(error))
        return errors
