"""Validate a plugin's section of the configuration file with the plugin's marshmallow schema."""

from collections.abc import Iterator, Mapping
from typing import Any

from windlass.errors import ConfigError

ISOLATE = "isolate"
"""The key that every section accepts: whether the plugin's drivers run in a separate process."""


def validate_section(
    plugin: str, declared: Mapping[str, Any] | None, sections: Mapping[str, Mapping[str, Any]]
) -> dict[str, Any]:
    """Return a plugin's section with its schema's defaults.

    `declared` is what `register_config_schema` returned. Raises ConfigError that names the plugin and every error: an
    unknown key, a bad value, or a section for a plugin that declares none.
    """
    section = str(declared["section"]) if declared else plugin
    values = dict(sections.get(section, {}))
    wrong = [] if isinstance(values.pop(ISOLATE, False), bool) else [f"{ISOLATE} must be true or false"]
    if declared is None:
        if values:
            problem = f"plugin {plugin} takes no configuration; delete {', '.join(values)} from the configuration file"
            raise ConfigError("; ".join([f"[plugins.config.{plugin}]: {problem}", *wrong]))
        if wrong:
            raise ConfigError(f"[plugins.config.{section}] {wrong[0]} (plugin {plugin})")
        return {}
    import marshmallow  # noqa: PLC0415 - slow, and most commands read no section

    schema = declared["schema"](unknown=marshmallow.RAISE)
    try:
        loaded = dict(schema.load(values))
        if not wrong:
            return loaded
    except marshmallow.ValidationError as error:
        wrong += _errors(error.messages)
    known = ", ".join(schema.fields)
    raise ConfigError(f"[plugins.config.{section}] {'; '.join(wrong)} (plugin {plugin}; valid keys: {known})")


def _errors(messages: Any, path: tuple[str, ...] = ()) -> Iterator[str]:
    """Yield each of marshmallow's nested messages with the path of its key."""
    if isinstance(messages, Mapping):
        for key in sorted(messages, key=str):
            yield from _errors(messages[key], path if key == "_schema" else (*path, str(key)))
    elif isinstance(messages, list):
        for message in messages:
            yield from _errors(message, path)
    else:
        yield (f"{'.'.join(path)}: " if path else "") + str(messages).removesuffix(".")
