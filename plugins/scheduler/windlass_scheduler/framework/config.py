"""The section `[plugins.config.windlass-scheduler]`, which configures the scheduler and all of its plugins."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from marshmallow import Schema, fields, validate

from windlass.plugin.interfaces.scheduler import SchedulerPluginRegistration

PLUGIN = "windlass-scheduler-framework"
SECTION = "windlass-scheduler"


def _plugins() -> fields.Dict:
    description = "One table per scheduler plugin, with `enabled`, `weight` and the plugin's own options."
    return fields.Dict(fields.String(), fields.Dict(fields.String()), metadata={"description": description})


class ProfileSchema(Schema):
    """A profile's overrides of the section's `plugins`."""

    plugins = _plugins()


class SchedulerSchema(Schema):
    """Settings of the scheduler and its plugins."""

    seed = fields.Integer(metadata={"description": "Seed for breaking ties between nodes.", "default": "`0`"})
    batch_size = fields.Integer(
        validate=validate.Range(1, 10_000),
        metadata={"description": "Maximum number of equivalent pods per scheduling cycle.", "default": "`256`"},
    )
    bind_concurrency = fields.Integer(
        validate=validate.Range(1, 1000),
        metadata={"description": "Maximum number of concurrent requests other than bindings.", "default": "`64`"},
    )
    plugins = _plugins()
    profiles = fields.Dict(
        fields.String(validate=validate.Length(1, 253)),
        fields.Nested(ProfileSchema),
        metadata={"description": "Additional profiles, by the `schedulerName` with which pods select them."},
    )


def option_errors(registrations: Sequence[SchedulerPluginRegistration], config: Mapping[str, Any]) -> Iterator[str]:
    """Yield a message for each unknown or mistyped option in any profile, including those of disabled plugins."""
    profiles = {"": config} | {f".profiles.{name}": profile for name, profile in (config.get("profiles") or {}).items()}
    general = config.get("plugins") or {}
    for registration in registrations:
        reported: set[str] = set()
        for path, profile in profiles.items():
            own = (profile.get("plugins") or {}).get(registration.name)
            if own:
                found = _table_errors(registration, {**general.get(registration.name, {}), **own})
                table = f"[plugins.config.{SECTION}{path}.plugins.{registration.name}]"
                yield from (f"{table} {error}" for error in found if error not in reported)
                if not path:  # the profiles inherit these
                    reported.update(found)


def _table_errors(registration: SchedulerPluginRegistration, table: Mapping[str, Any]) -> list[str]:
    options = dict(table)
    found = []
    enabled = options.pop("enabled", True)
    if not isinstance(enabled, bool):
        found.append(f"enabled must be true or false, not {enabled!r}")
    weight = options.pop("weight", 1)
    if type(weight) not in (int, float):
        found.append(f"weight must be a number, not {weight!r}")
    if options and registration.check_options is not None:
        found += registration.check_options(options)
    return found
