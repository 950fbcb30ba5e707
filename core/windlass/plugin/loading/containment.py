"""Check third-party drivers against their Protocols, and keep their failures from spreading.

Built-in drivers are called directly. See `windlass.plugin.isolation` for the guards themselves.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import is_dataclass, replace
from functools import partial
from tempfile import TemporaryDirectory
from typing import Any

from windlass.apimachinery.scheme import KindDefinition
from windlass.boundary.calls import Errors
from windlass.boundary.interrupting import Interrupter
from windlass.config import PluginsConfig
from windlass.errors import ConfigError, PluginError, WindlassError
from windlass.logs import get_logger
from windlass.plugin import hookspecs
from windlass.plugin.building import context_for
from windlass.plugin.contexts import DriverContext
from windlass.plugin.isolation.guarding import PluginCalls
from windlass.plugin.isolation.guards import GUARDS
from windlass.plugin.isolation.inline import named_kind, translated_kind
from windlass.plugin.isolation.startup import call_with_deadline
from windlass.plugin.loading.contract import HOST_DRIVERS, protocol_mismatch
from windlass.plugin.loading.records import PluginRecord, PluginState, label
from windlass.plugin.loading.sections import Sections
from windlass.plugin.loading.selection import full_name
from windlass.plugin.registration import DriverRegistration

BUILD_ERRORS = Errors(expected=(WindlassError,), unchanged=(Exception,), raised=PluginError)
log = get_logger(__name__)


class Containment:
    """Wraps the registrations of third-party plugins."""

    def __init__(self, config: PluginsConfig, sections: Sections, owner_of: Callable[[str], str]) -> None:
        self._owner_of = owner_of
        self._config = config
        self._sections = sections

    def calls_of(self, record: PluginRecord) -> PluginCalls:
        """Return a guard for calls into a plugin, which records their failures."""
        return PluginCalls(
            record.name,
            self._config.deadline_seconds,
            lambda why, hangs: record.note_failure(why, hangs=hangs),
            failures=record.failures,
            slow_seconds=self._config.slow_seconds,
            is_built_in=not record.is_third_party,
        )

    def class_conforms(self, author: PluginRecord, hook: str, registration: Any) -> bool:
        """Check a driver whose `build` is its class. Other drivers are checked when they are built."""
        build = getattr(registration, "build", None)
        if author.is_third_party and isinstance(build, type):
            mismatch = protocol_mismatch(hook, build)
            if mismatch:
                author.fail(f"{hook}: {mismatch}", breaks_contract=True)
                if self._config.on_contract_error == "fail":
                    raise PluginError(author.describe())
                return False
        return True

    def guard(self, author: PluginRecord, owner: PluginRecord, hook: str, registration: Any) -> Any:
        """Make a third-party registration check its driver and guard it. It gets the section of `owner`."""
        if not author.is_third_party:
            return registration
        if isinstance(registration, KindDefinition):
            kind, mistakes = translated_kind(registration)
            author.note_mistakes(mistakes)
            return named_kind(kind, self.calls_of(author))
        can_replace = is_dataclass(registration)  # any object with a `name` counts as a registration
        if hook not in GUARDS or (hook in HOST_DRIVERS and owner.isolated) or not can_replace:
            return registration
        name = full_name(hook, label(registration))

        def build(context: Any) -> Any:
            if hook == hookspecs.register_scheduler_plugins.__name__:
                context = self._scheduler_options(owner.name, context)
            calls = self.calls_of(author)
            built = self.build(author, name, partial(registration.build, context))
            if built is None:
                return None
            mismatch = protocol_mismatch(hook, built)
            if mismatch:
                author.fail(f"{hook}: {mismatch}", breaks_contract=True)
                raise PluginError(author.describe())
            return GUARDS[hook](built, calls, name)

        return replace(registration, build=build)

    def build(self, author: PluginRecord, name: str, build: Callable[[], Any]) -> Any:
        """Call a third party's `build`. An exception keeps its type, and a note names the plugin."""
        try:
            with self.calls_of(author).guard(f"{name} build", BUILD_ERRORS), self.interrupter().watching():
                return build()
        except Exception as error:
            error.add_note(f"from {author.title}")
            raise

    def interrupter(self) -> Interrupter:
        """Return what interrupts third-party code in the current thread."""
        return Interrupter(self._owner_of, self._config.interrupt_seconds)

    def _scheduler_options(self, owner: str, options: Mapping[str, Any]) -> dict[str, Any]:
        """Return a scheduler plugin's section with the options of a profile."""
        try:
            return self._sections.overridden(owner, options)
        except ConfigError as error:  # the plugin may cope with these options
            log.warning("plugin_mistake", detail=f"options in a scheduler profile: {error}")
        return {**(self._sections.validated(owner) if self._sections.declared(owner) else {}), **options}

    def isolate(self, record: PluginRecord, hook: str, registrations: Sequence[Any]) -> Sequence[Any]:
        """Make the host drivers of a plugin with `isolate = true` start in a separate process."""
        if hook not in HOST_DRIVERS or not self._sections.is_isolated(record.name):
            return registrations
        record.isolated = True
        conforming = all(self.class_conforms(record, hook, registration) for registration in registrations)
        build = partial(self._build_isolated, record, hook)
        return [
            replace(registration, build=partial(build, registration.name))
            for registration in registrations
            if conforming
        ]

    def _build_isolated(self, record: PluginRecord, hook: str, name: str, context: DriverContext) -> Any:
        from windlass.plugin.isolation.driver import Isolated, Timeouts, build_isolated  # noqa: PLC0415 - rarely needed

        driver = Isolated(record.name, record.module, hook, name)
        timeouts = Timeouts(start_seconds=self._config.deadline_seconds)
        return build_isolated(driver, context, timeouts, partial(record.note_failure, hangs=False))

    def build_on_trial(self, record: PluginRecord, hook: str, registration: DriverRegistration) -> None:
        """Build a third-party driver, which checks it against its Protocols. None of its methods is called."""
        if not record.is_third_party or record.isolated or record.state is not PluginState.LOADED:
            return
        try:
            section = self._sections.validated(record.name)
        except ConfigError, PluginError:
            return  # reported by `Sections.errors`
        with TemporaryDirectory(ignore_cleanup_errors=True) as state_dir:
            services = {"node_name": "trial", "state_dir": state_dir} if hook in HOST_DRIVERS else {}
            context = context_for(hook, section, services)
            try:
                call_with_deadline(partial(registration.build, context), self._config.deadline_seconds)
            except BaseException as error:  # noqa: BLE001 - a plugin may raise anything
                if not record.breaks_contract:
                    record.fail(f"{hook}: {registration.name} cannot be built: {type(error).__name__}: {error}")
