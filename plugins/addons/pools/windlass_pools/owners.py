"""Finds the plugin of each provider, so that `windlass plugins uninstall` can keep one that is in use."""

from contextlib import suppress
from typing import Any

from windlass.aio import contained


def find_owners(hook: Any) -> dict[str, str]:
    """Return the plugins' names by the names of the providers that they register with a pluggy hook."""
    owners = {}
    for implementation in hook.get_hookimpls():
        if implementation.wrapper or implementation.hookwrapper:
            continue
        with suppress(Exception), contained():  # the status reports it when a provider is built
            for registration in implementation.function():
                owners[registration.name] = implementation.plugin_name
    return owners
