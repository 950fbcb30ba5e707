"""Decide which section of the configuration file belongs to which plugin."""

from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from typing import Any

from windlass.errors import ConfigError, PluginError
from windlass.plugin.loading.config import ISOLATE, validate_section
from windlass.plugin.loading.contract import HOST_DRIVERS
from windlass.plugin.loading.records import PluginRecord
from windlass.plugin.loading.reserved import PLUGINS, is_reserved, override_warning

Declared = Mapping[str, Any] | None
"""The result of a plugin's `register_config_schema`."""


class Sections:
    """The sections of the `loaded` plugins. `declare` calls one plugin's `register_config_schema`."""

    def __init__(
        self,
        written: Mapping[str, Mapping[str, Any]],
        loaded: Mapping[str, PluginRecord],
        declare: Callable[[str], Declared],
    ) -> None:
        self._written = written
        self._loaded = loaded
        self._declare = declare
        self._declared: dict[str, Declared] = {}

    def declared(self, plugin: str) -> Declared:
        """Return a plugin's declaration. Raises PluginError if its hook fails."""
        if plugin not in self._declared:
            self._declared[plugin] = self._declare(plugin)
        return self._declared[plugin]

    def name(self, plugin: str) -> str:
        """Return the NAME of a plugin's `[plugins.config.NAME]`."""
        return str((self.declared(plugin) or {}).get("section", plugin))

    def fields(self, plugin: str) -> dict[str, Any]:
        """Return the marshmallow fields of a plugin's section by key."""
        declared = self.declared(plugin)
        return (
            {field.data_key or name: field for name, field in declared["schema"]().fields.items()} if declared else {}
        )

    def written(self, plugin: str) -> Mapping[str, Any]:
        """Return a plugin's section as it is in the file. It is empty if the section belongs to another plugin."""
        values = self._written.get(self.name(plugin), {})
        return {} if values and self._belongs_to_another(plugin) else values

    def validated(self, plugin: str, options: Mapping[str, Any] | None = None) -> dict[str, Any]:
        """Return a plugin's section with `options` and its defaults. Raises ConfigError that names the plugin."""
        values = {**self.written(plugin), **(options or {})}
        return validate_section(plugin, self.declared(plugin), {self.name(plugin): values})

    def overridden(self, plugin: str, options: Mapping[str, Any]) -> dict[str, Any]:
        """Like `validated`, but pass on the options that the schema does not declare."""
        if self.declared(plugin) is None:
            return dict(options)
        keys = self.fields(plugin)
        return {**options, **self.validated(plugin, {key: options[key] for key in options if key in keys})}

    def is_isolated(self, plugin: str) -> bool:
        """Return whether a plugin's host drivers run in a separate process."""
        return bool(self.written(plugin).get(ISOLATE, False))

    def errors(self, installed: Collection[str]) -> list[str]:
        """Describe the sections that are invalid, or that belong to none of the `installed` plugins."""
        errors = []
        known = set(installed)
        for plugin, record in self._loaded.items():
            try:
                has_no_schema = self.declared(plugin) is None and not record.is_third_party
                if has_no_schema and self.written(plugin).keys() <= {ISOLATE}:
                    continue
                known.add(self.name(plugin))
                if self.is_isolated(plugin) and HOST_DRIVERS.isdisjoint(record.hooks):
                    errors.append(
                        f"[plugins.config.{plugin}] {ISOLATE}: plugin {plugin} has no driver that can be isolated"
                    )
                self.validated(plugin)
            except (ConfigError, PluginError) as error:
                errors.append(str(error))
        unknown = sorted(set(self._written) - known)
        return errors or [f"[plugins.config.{name}]: no installed plugin has this section" for name in unknown]

    def _belongs_to_another(self, plugin: str) -> bool:
        record = self._loaded.get(plugin)
        name = self.name(plugin)
        is_built_in = record is not None and not record.is_third_party
        for other in self._loaded.values():
            with suppress(PluginError):  # `errors` reports it
                if other is record or self.name(other.name) != name:
                    continue
                if not other.is_third_party and self.declared(plugin) is None:
                    return True  # as `windlass-auth-oidc` has the section `windlass-auth`
                if other.is_third_party and is_built_in and not is_reserved(PLUGINS, name):
                    other.warn(override_warning(f"the section {name}"))
                    return True
        return False
