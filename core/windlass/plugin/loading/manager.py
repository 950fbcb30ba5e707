"""The plugins of one process: their states, their configuration sections and the drivers that they register.

A plugin that cannot be loaded (import error, hang, exit) is `failed`, and the others continue. A plugin that breaks the
contract (unknown hook, wrong signature, duplicate driver name, unsupported version) stops the start, unless the
configuration has `on_contract_error = "skip"`.

Callers name a hook by its spec, so that mypy checks the name, the arguments and the type of the registrations:

    plugins.drivers(hookspecs.register_runtimes)
    plugins.notify(hookspecs.on_shutdown, process="manager")
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from importlib import metadata
from tempfile import TemporaryDirectory
from types import ModuleType
from typing import TYPE_CHECKING, Any, Generic, ParamSpec, TypeVar

from windlass.apimachinery.scheme import KindDefinition
from windlass.config import PluginsConfig
from windlass.errors import ConfigError, PluginError
from windlass.logs import get_logger
from windlass.plugin import hookspecs
from windlass.plugin.files import find_files
from windlass.plugin.introspection import REGISTERING_HOOKS, SPECS, implementations
from windlass.plugin.isolation.guarding import GuardedAdmission, GuardedMethods, PluginCalls
from windlass.plugin.isolation.inline import NamedAuthenticator, NamedAuthorizer, named_kind, translated_kind
from windlass.plugin.isolation.startup import call_with_deadline
from windlass.plugin.loading.config import ISOLATE, validate_section
from windlass.plugin.loading.contract import COMPLETE_DRIVERS, protocol_mismatch, unknown_hook_error
from windlass.plugin.loading.discovery import Source, import_plugins
from windlass.plugin.loading.dispatch import Dispatcher, Startup
from windlass.plugin.loading.mistakes import module_mistakes, name_mistakes
from windlass.plugin.loading.records import PluginRecord, PluginState, label
from windlass.plugin.loading.selection import HOOKS, full_name, group_mistakes, select
from windlass.plugin.registration import DriverRegistration

if TYPE_CHECKING:
    from windlass.client.client import Client

R = TypeVar("R")
P = ParamSpec("P")
DriverHook = Callable[[], Sequence[DriverRegistration]]

GROUP = "windlass"
HOST_DRIVERS = COMPLETE_DRIVERS | {
    hookspecs.register_volume_drivers.__name__,
    hookspecs.register_device_drivers.__name__,
}
"""Hooks whose drivers can run in a separate process; see `windlass.plugin.isolation.contracts`."""
GUARDS: Mapping[str, Callable[[Any, PluginCalls], Any]] = {
    hookspecs.register_admission_plugins.__name__: GuardedAdmission,
    hookspecs.register_scheduler_plugins.__name__: GuardedMethods,
    hookspecs.register_authenticators.__name__: NamedAuthenticator,
    hookspecs.register_authorizers.__name__: NamedAuthorizer,
}
log = get_logger(__name__)


@dataclass(frozen=True, slots=True)
class Owned(Generic[R]):
    """A registration and the name of the plugin whose configuration section it gets."""

    owner: str
    value: R


class PluginManager:
    """The plugins of this process. Call `load`, then `check`, then `registrations`, `drivers` or `driver`."""

    def __init__(self, config: PluginsConfig | None = None, *, probes_imports: bool = True) -> None:
        """With `probes_imports`, third-party plugins are first imported in a child process, which they may crash."""
        self.config = config or PluginsConfig()
        self.records: dict[str, PluginRecord] = {}
        self.built: dict[str, str] = {}
        """The plugin of each registration that this process uses, by names such as `runtimes/docker`."""
        self._probes_imports = probes_imports
        self._dispatcher = Dispatcher(self.config.deadline_seconds, self._isolate_drivers)
        self.calls = self._dispatcher.calls
        self._modules: dict[str, ModuleType] = {}
        self._selection_mistakes: dict[str, Sequence[str]] = {}
        self._schemas: dict[str, Mapping[str, Any] | None] = {}

    def load(self, sources: Iterable[Source] | None = None) -> None:
        """Load the given plugins, by default every entry point and plugin file. Failures are raised by `check`."""
        if sources is None:
            sources = [*metadata.entry_points(group=GROUP), *find_files(self.config.directories)]
        self.records, self._modules = import_plugins(sources, self.config, self._dispatcher, probe=self._probes_imports)
        # pluggy calls in reverse order of registration, and hooks are to run in load order.
        found = {name: implementations(module) for name, module in reversed(self._modules.items())}
        pm = self._dispatcher.pm
        # Plugins declare their hooks first, so that a wrong implementation is blamed on the plugin that has it.
        for name, functions in found.items():
            self._dispatcher.register(
                self.records[name], [f for f in functions if SPECS.get(f.hook) is hookspecs.add_hooks]
            )
        pm.hook.add_hooks(pluginmanager=pm)
        declared = [
            *SPECS,
            *(hook for hook, caller in vars(pm.hook).items() if caller.has_spec() and hook not in SPECS),
        ]
        for name, functions in found.items():
            pm.unregister(name=name)
            if not (reason := unknown_hook_error(functions, declared)):
                try:
                    self._dispatcher.register(self.records[name], functions)
                except Exception as error:  # noqa: BLE001 - a mismatch, or whatever a replayed historic hook raises
                    reason = "; ".join(str(error).splitlines()) or repr(error)
            if reason:
                pm.set_blocked(name)
                del self._modules[name]
                self.records[name].fail(reason, breaks_contract=True)
            elif self.records[name].is_third_party:
                # A plugin that declares a hook may have a function of that name which calls it.
                hooks = SPECS if hookspecs.add_hooks.__name__ in self.records[name].hooks else declared
                self.records[name].mistakes = module_mistakes(self._modules[name], hooks)

    def check(self) -> None:
        """Raise if the process must not start.

        PluginError: a required plugin is missing or failed, or a plugin breaks the contract.
        ConfigError: a configuration section is invalid or belongs to no plugin.
        """
        self._raise_fatal(self.records.values())
        if errors := self._section_errors():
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
        found = [f"{record.title}: {one}" for record in self.records.values() for one in record.mistakes]
        found += [mistake for mistakes in self._selection_mistakes.values() for mistake in mistakes]
        return [*found, *name_mistakes(self.config, self.records), *group_mistakes(self.config.disabled)]

    def resolve_disabled(self) -> None:
        """Call the hooks that `disabled` refers to, so that `mistakes` includes its misspelled names."""
        for group in sorted(HOOKS.keys() & {name.partition("/")[0] for name in self.config.disabled}):
            self.registrations(HOOKS[group], guarded=False)

    def _is_fatal(self, record: PluginRecord) -> bool:
        strict = record.breaks_contract and self.config.on_contract_error == "fail"
        return record.state is not PluginState.LOADED and (strict or record.name in self.config.required)

    # -- hooks

    def notify(self, hook: Callable[P, None], *_: P.args, **arguments: P.kwargs) -> None:
        """Call a hook that returns nothing, with keyword arguments. A plugin that raises or hangs becomes `failed`."""
        getattr(self._dispatcher.pm.hook, hook.__name__)(**arguments)

    def start(self, process: str, client: "Callable[[], Client | None]") -> Startup:
        """Call `on_startup`, and `client` if a plugin takes one. Await the result's `run` while the process runs."""
        startup = self._dispatcher.startup = Startup(client, self.section)
        self.notify(hookspecs.on_startup, process=process)
        return startup

    def note_in_use(self, hook: Callable[[], Sequence[R]], used: Iterable[Owned[R]]) -> None:
        """Add registrations to `built` that the caller builds itself."""
        self.built |= {full_name(hook.__name__, label(owned.value)): owned.owner for owned in used}

    def registrations(self, hook: Callable[[], Sequence[R]], *, guarded: bool = True) -> list[Owned[R]]:
        """Call a `register_*` hook. A plugin that raises, hangs or returns an invalid result becomes `failed`.

        Disabled and replaced registrations are left out. Without `guarded`, third-party ones are returned as they are.
        """
        name = hook.__name__
        items, origins = self._dispatcher.collect(name)
        # A wrapper may replace a registration with one of the same name, which still needs the original's section.
        kept = {id(item) for item in items}
        replaced = {label(item): plugin for item, plugin in reversed(origins) if id(item) not in kept}
        authors: dict[int, list[str]] = {}
        for item, plugin in origins:
            authors.setdefault(id(item), []).append(plugin)
        found = []
        for item in items:
            if id(item) not in authors:
                raise PluginError(
                    f"{name}: {label(item)} comes from an object passed to pluginmanager.register; define the hook at module level"
                )
            candidates = authors[id(item)]  # more than one if several plugins return the same object
            author = self.records[candidates.pop(0) if len(candidates) > 1 else candidates[0]]
            owner = replaced.get(label(item), author.name) if name in author.wraps else author.name
            found.append((author, owner, item))
        rejected = {author.name for author, _, item in found if not self._class_conforms(author, name, item)}
        return [
            Owned(owner, self._guard(author, owner, name, item) if guarded else item)
            for author, owner, item in self._select(name, [one for one in found if one[0].name not in rejected])
        ]

    def _select(self, hook: str, found: Sequence[tuple[PluginRecord, str, R]]) -> list[tuple[PluginRecord, str, R]]:
        """Return the registrations that are neither disabled nor replaced, and note all of them in their records."""
        selection = select(hook, [item for _, _, item in found], self.config.disabled)
        if hook not in self._selection_mistakes:
            for mistake in selection.mistakes:
                log.warning("plugin_mistake", detail=mistake)
        self._selection_mistakes[hook] = selection.mistakes
        for index, (author, _, item) in enumerate(found):
            name = full_name(hook, label(item))
            if index in selection.left_out:
                author.disabled[name] = selection.left_out[index]
            else:
                author.drivers = sorted({*author.drivers, name})
        return [found[index] for index in selection.active]

    def drivers(self, hook: Callable[[], Sequence[R]]) -> dict[str, Owned[R]]:
        """Return a hook's registrations by name. Raises PluginError if two plugins register the same name.

        A built-in command takes precedence over a third-party command of the same name, without an error.
        """
        by_name: dict[str, Owned[R]] = {}
        for owned in self.registrations(hook):
            name = label(owned.value)
            first = by_name.setdefault(name, owned)
            if first is owned:
                continue
            if not self.records[owned.owner].is_third_party and self.records[first.owner].is_third_party:
                by_name[name], first, owned = owned, owned, first  # noqa: PLW2901 - `tryfirst` cannot take a built-in's name
            if hook.__name__ != hookspecs.register_commands.__name__ or self.records[first.owner].is_third_party:
                reason = f"{hook.__name__}: driver name {name!r} is claimed by plugin {first.owner} and by plugin {owned.owner}"
                self.records[owned.owner].fail(reason, breaks_contract=True)
                if self.config.on_contract_error == "fail":
                    raise PluginError(f"{reason}; block one of them ([plugins] blocked = [...])")
        return by_name

    def driver(self, hook: DriverHook, name: str, config: Mapping[str, Any]) -> Any:
        """Build the named driver from its plugin's section and `config`. Raises PluginError for an unknown name."""
        known = self.drivers(hook)
        if name not in known:
            installed = ", ".join(sorted(known)) or "none"
            full = full_name(hook.__name__, name)
            if reasons := [record.disabled[full] for record in self.records.values() if full in record.disabled]:
                raise PluginError(f"{full} is {reasons[0]}; available: {installed}")
            raise PluginError(f"{hook.__name__}: no driver named {name!r}; installed: {installed}")
        owned = known[name]
        driver = owned.value.build({**self.section(owned.owner), **config})
        if driver is not None:
            self.built[full_name(hook.__name__, name)] = owned.owner
        return driver

    def build_all(self, hook: DriverHook, config: Mapping[str, Any]) -> dict[str, Any]:
        """Build every driver of a hook, in call order. Drivers whose `build` returns None are left out."""
        found = self.drivers(hook).items()
        built = {name: owned.value.build({**self.section(owned.owner), **config}) for name, owned in found}
        self.note_in_use(hook, (owned for name, owned in found if built[name] is not None))
        return {name: driver for name, driver in built.items() if driver is not None}

    # -- configuration sections

    def section(self, plugin: str) -> dict[str, Any]:
        """Return a plugin's configuration, validated by its schema. Raises ConfigError that names the plugin."""
        declared = self._schema(plugin)
        if declared is None and plugin in self.config.config and self._is_section_of_another(plugin):
            return {}
        return validate_section(plugin, declared, self.config.config)

    def _is_section_of_another(self, plugin: str) -> bool:
        """Return whether another built-in plugin has a section of this name, as `windlass-auth-oidc` has."""
        others = (name for name in self._modules if name != plugin and not self.records[name].is_third_party)
        return any(self.section_name(name) == plugin for name in others)

    def overridden_section(self, plugin: str, options: Mapping[str, Any]) -> dict[str, Any]:
        """Return a plugin's section with a scheduler profile's options. Raises ConfigError if they do not fit its schema.

        Options that the schema does not declare are passed through.
        """
        declared = self._schema(plugin)
        if declared is None:
            return dict(options)
        name, keys = self.section_name(plugin), self.section_keys(plugin) or ()
        values = {**self.config.config.get(name, {}), **{key: options[key] for key in options if key in keys}}
        return {**options, **validate_section(plugin, declared, {name: values})}

    def section_keys(self, plugin: str) -> list[str] | None:
        """Return the keys of a plugin's section; None if it has no schema."""
        return list(self.section_fields(plugin)) if self._schema(plugin) else None

    def section_fields(self, plugin: str) -> dict[str, Any]:
        """Return the marshmallow fields of a plugin's section by key."""
        declared = self._schema(plugin)
        return {one.data_key or name: one for name, one in declared["schema"]().fields.items()} if declared else {}

    def _schema(self, plugin: str) -> Mapping[str, Any] | None:
        if plugin not in self._schemas:
            self._schemas[plugin] = self._dispatcher.config_schema(plugin)
        return self._schemas[plugin]

    def section_name(self, plugin: str) -> str:
        """Return the NAME of a plugin's `[plugins.config.NAME]`."""
        return str((self._schema(plugin) or {}).get("section", plugin))

    def _is_isolated(self, plugin: str) -> bool:
        return bool(self.config.config.get(self.section_name(plugin), {}).get(ISOLATE, False))

    def _section_errors(self) -> list[str]:
        errors, known = [], set(self.records)
        for name in self._modules:
            try:
                if self._schema(name) is None and not self.records[name].is_third_party:
                    continue  # the built-in plugin validates its section when it reads it
                known.add(self.section_name(name))
                if self._is_isolated(name) and HOST_DRIVERS.isdisjoint(self.records[name].hooks):
                    errors.append(
                        f"[plugins.config.{name}] {ISOLATE}: plugin {name} has no driver that can be isolated"
                    )
                self.section(name)
            except (ConfigError, PluginError) as error:
                errors.append(str(error))
        unknown = sorted(set(self.config.config) - known)
        return errors or [f"[plugins.config.{name}]: no installed plugin has this section" for name in unknown]

    # -- containment of third-party drivers

    def note_failure(self, plugin: str, reason: str, *, hangs: bool) -> None:
        """Record why a call into a loaded plugin failed. A plugin that hangs becomes `failed`."""
        record = self.records[plugin]
        record.reason = reason
        if hangs:
            record.state = PluginState.FAILED

    def calls_of(self, plugin: str) -> PluginCalls:
        """Return a guard for calls into a plugin, which records their failures."""
        return PluginCalls(
            plugin, self.config.deadline_seconds, lambda why, hangs: self.note_failure(plugin, why, hangs=hangs)
        )

    def owner_of(self, module: str) -> str:
        """Return the third-party plugin whose package contains a module; '' if there is none."""
        package = module.partition(".")[0]
        for name, loaded in self._modules.items():
            if self.records[name].is_third_party and loaded.__name__.partition(".")[0] == package:
                return name
        return ""

    def _class_conforms(self, author: PluginRecord, hook: str, registration: Any) -> bool:
        """Check a driver whose `build` is its class. Other drivers are checked when they are built."""
        build = getattr(registration, "build", None)
        if author.is_third_party and isinstance(build, type) and (mismatch := protocol_mismatch(hook, build)):
            author.fail(f"{hook}: {mismatch}", breaks_contract=True)
            if self.config.on_contract_error == "fail":
                raise PluginError(author.describe())
            return False
        return True

    def _guard(self, author: PluginRecord, owner: str, hook: str, registration: Any) -> Any:
        """Make a third-party registration check its driver and guard it; see `windlass.plugin.isolation.guarding`."""
        guard = GUARDS.get(hook)
        if author.is_third_party and isinstance(registration, KindDefinition):
            kind, mistakes = translated_kind(registration)
            author.note_mistakes(mistakes)
            return named_kind(kind, self.calls_of(author.name))
        if not author.is_third_party or (guard is None and (hook not in HOST_DRIVERS or self.records[owner].isolated)):
            return registration

        def build(config: Mapping[str, Any]) -> Any:
            try:
                built = registration.build(self._driver_config(owner, hook, config))
            except Exception as error:
                error.add_note(f"from {author.title}")
                raise
            if built is not None and (mismatch := protocol_mismatch(hook, built)):
                author.fail(f"{hook}: {mismatch}", breaks_contract=True)
                raise PluginError(author.describe())
            return built if built is None or guard is None else guard(built, self.calls_of(author.name))

        return replace(registration, build=build)

    def _driver_config(self, owner: str, hook: str, config: Mapping[str, Any]) -> dict[str, Any]:
        if hook == hookspecs.register_scheduler_plugins.__name__:
            try:
                return self.overridden_section(owner, config)
            except ConfigError as error:  # the plugin may cope with these options
                log.warning("plugin_mistake", detail=f"options in a scheduler profile: {error}")
        return {**(self.section(owner) if self._schema(owner) else {}), **config}

    def _isolate_drivers(self, plugin: str, hook: str, registrations: Sequence[Any]) -> Sequence[Any]:
        """Make the host drivers of a plugin with `isolate = true` start in a separate process."""
        if hook not in HOST_DRIVERS or not self._is_isolated(plugin):
            return registrations
        record = self.records[plugin]
        record.isolated = True
        conforming = all(self._class_conforms(record, hook, one) for one in registrations)
        build = partial(self._build_isolated, record, hook)
        return [replace(one, build=partial(build, one.name)) for one in registrations if conforming]

    def _build_isolated(self, record: PluginRecord, hook: str, name: str, config: Mapping[str, Any]) -> Any:
        from windlass.plugin.isolation.driver import Isolated, Timeouts, build_isolated  # noqa: PLC0415 - rarely needed

        driver = Isolated(record.name, record.module, hook, name)
        timeouts = Timeouts(start_seconds=self.config.deadline_seconds)
        return build_isolated(driver, config, timeouts, partial(self.note_failure, record.name, hangs=False))

    # -- `windlass plugins` and the Plugin resource

    def inventory(self) -> list[dict[str, Any]]:
        """Return every plugin as an API object, including its drivers."""
        for error in self._call_all():
            log.warning("plugin_inventory_incomplete", error=error)
        return [self.records[name].as_dict() for name in sorted(self.records)]

    def problems(self) -> list[str]:
        """Call every hook, build third-party host drivers and admission plugins, and return all errors found."""
        self._call_all()
        section_errors = self._section_errors()
        for hook in (*sorted(HOST_DRIVERS), hookspecs.register_admission_plugins.__name__):
            with suppress(PluginError):  # the plugin's record has the reason
                for owned in self.registrations(SPECS[hook]):
                    self._trial_build(hook, owned)
        failed = [one for one in self.records.values() if one.state is PluginState.FAILED or one.is_missing]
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

    def _trial_build(self, hook: str, owned: Owned[DriverRegistration]) -> None:
        """Build a third-party driver, which checks it against its Protocols. None of its methods is called."""
        record = self.records[owned.owner]
        if not record.is_third_party or record.isolated or record.state is not PluginState.LOADED:
            return
        try:
            section = self.section(owned.owner)
        except (ConfigError, PluginError):
            return  # reported by `_section_errors`
        with TemporaryDirectory(ignore_cleanup_errors=True) as state_dir:
            config = section | ({"node_name": "trial", "state_dir": state_dir} if hook in HOST_DRIVERS else {})
            try:
                call_with_deadline(partial(owned.value.build, config), self.config.deadline_seconds)
            except BaseException as error:  # noqa: BLE001 - a plugin may raise anything
                if not record.breaks_contract:
                    record.fail(f"{hook}: {owned.value.name} cannot be built: {type(error).__name__}: {error}")
