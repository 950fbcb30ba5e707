"""The settings that a stored backup may have, and with which the cluster would not start."""

import tomllib
from copy import deepcopy

import tomli_w

from windlass.config.text import EncodingError, decode_text

REMOVED_SETTINGS = (
    ("hostagent", "verify_pull_credentials"),
    ("plugins", "allow_deprecated"),
    ("plugins", "config", "windlass-admission", "strict_validation"),
    ("plugins", "config", "windlass-api-metrics"),
    ("plugins", "config", "windlass-devices-claims", "granular_status_authorization"),
)


def without_removed_settings(content: bytes) -> bytes:
    """Return a configuration file without them. One that has none keeps its comments."""
    try:
        original = tomllib.loads(decode_text(content))
    except ValueError, EncodingError:
        return content  # loading the file reports the error, with its path
    config = deepcopy(original)
    for *tables, key in REMOVED_SETTINGS:
        section = config
        for name in tables:
            section = section.get(name, {})
        section.pop(key, None)
    return content if config == original else tomli_w.dumps(config).encode()
