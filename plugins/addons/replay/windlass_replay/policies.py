"""What the name of a policy means."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from windlass.errors import ConfigError, PluginError
from windlass.plugin import hookspecs
from windlass.plugin.interfaces.scheduler import SchedulerPluginRegistration
from windlass_replay.plugin import SCHEDULER
from windlass_scheduler.offline import DEFAULT_SCHEDULER_NAME, merged_sections

if TYPE_CHECKING:
    from windlass.commands import PluginManager

DEFAULT = "default"
FCFS = "fcfs"
EASY = "easy"


@dataclass(frozen=True, slots=True)
class Policy:
    """The plugins and the configuration of a scheduler with one profile. A baseline runs no scheduler."""

    name: str
    registrations: Sequence[SchedulerPluginRegistration]
    config: Mapping[str, Any]
    is_baseline: bool = False


def find_policy(name: str, plugins: PluginManager) -> Policy:
    """Return a policy. Raises ConfigError with the valid names, or PluginError.

    `default` has the built-in plugins alone, as configured, so that an installed plugin can be compared with it. The
    name of a scheduler plugin, or of the third-party plugin that registers it, enables that one too. A profile has all
    plugins, as in a live cluster. A profile or a plugin takes precedence over the baseline of the same name.
    """
    config = plugins.section(SCHEDULER)
    profiles = {DEFAULT_SCHEDULER_NAME: {}, **config.pop("profiles", {})}
    sections = config.get("plugins") or {}
    installed = plugins.drivers(hookspecs.register_scheduler_plugins)
    registrations = [owned.value for owned in installed.values()]
    failures = "".join(f"\n{record.describe()}" for record in plugins.records.values() if record.state == "failed")
    if name != DEFAULT and name in profiles:
        if failures:
            raise PluginError(f"the profile {name!r} may lack a plugin; fix or block those that failed:{failures}")
        sections = merged_sections(sections, profiles[name].get("plugins") or {})
        return Policy(name, registrations, {**config, "plugins": sections})
    third_party = {other: owned for other, owned in installed.items() if plugins.records[owned.owner].is_third_party}
    chosen = [name] if name in installed else [other for other, owned in third_party.items() if owned.owner == name]
    if name in {FCFS, EASY} and not chosen and name not in plugins.records:
        return Policy(name, (), {}, is_baseline=True)
    if name != DEFAULT and not chosen:
        raise ConfigError(
            f"no policy is named {name!r}; choose {DEFAULT}, a profile ({', '.join(profiles)}), a scheduler plugin "
            f"({', '.join(sorted(installed, key=str.lower))}), or a baseline ({FCFS}, {EASY}){failures}"
        )
    left_out = {other: owned.value for other, owned in third_party.items() if other not in chosen}
    registrations = [registration for registration in registrations if registration.name not in left_out]
    registrations += _displaced_by(list(left_out.values()), plugins)
    sections = {other: section for other, section in sections.items() if other not in left_out}
    sections = merged_sections(sections, {other: {"enabled": True} for other in chosen})
    return Policy(name, registrations, {**config, "plugins": sections})


def _displaced_by(
    third_party: Sequence[SchedulerPluginRegistration], plugins: PluginManager
) -> list[SchedulerPluginRegistration]:
    """Return the built-in plugins that these replace."""
    names = {registration.name for registration in third_party}
    for registration in third_party:
        names.update([registration.replaces] if isinstance(registration.replaces, str) else registration.replaces)
    built_in = plugins.built_in_registrations(hookspecs.register_scheduler_plugins)
    built_in.sort(key=lambda registration: bool(registration.replaces))  # a placeholder gives way to its namesake
    return list({registration.name: registration for registration in built_in if registration.name in names}.values())
