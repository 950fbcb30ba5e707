"""Validates a pool's `spec.provider.settings`."""

from collections.abc import Iterator, Mapping
from typing import Any

from marshmallow import Schema, ValidationError

from windlass import ConfigError


def load_settings(schema: Schema, settings: Mapping[str, Any]) -> dict[str, Any]:
    """Return the settings with their defaults. Raises ConfigError, which names every mistake."""
    try:
        loaded: dict[str, Any] = schema.load(settings)
    except ValidationError as error:
        mistakes = "; ".join(_mistakes("spec.provider.settings", error.messages))
        known = ", ".join(field.data_key or name for name, field in schema.fields.items())
        raise ConfigError(f"{mistakes}. The settings are {known}") from None
    return loaded


def _mistakes(path: str, messages: Any) -> Iterator[str]:
    if isinstance(messages, Mapping):
        for key, nested in messages.items():
            yield from _mistakes(f"{path}.{key}", nested)
    else:
        for message in messages:
            yield f"{path}: {message.rstrip('.')}"
