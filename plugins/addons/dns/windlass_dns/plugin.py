"""The plugin `windlass-dns`. Every process loads this module, so it imports the others when they are used."""

from collections.abc import Sequence
from functools import partial
from pkgutil import resolve_name
from typing import Any, ClassVar

from windlass import DriverRegistration, hookimpl
from windlass_dns import hooks

windlass_hookspec_versions = (1,)
windlass_minimum_version = "0.6.0"


class _Hooks:
    relay: ClassVar[Any] = None


@hookimpl
def add_hooks(pluginmanager: Any) -> None:
    """Declare `register_dns_providers`."""
    pluginmanager.add_hookspecs(hooks)
    _Hooks.relay = pluginmanager.hook


@hookimpl
def register_dns_providers() -> Sequence[DriverRegistration]:
    """Register the providers that come with the extension."""
    return [
        DriverRegistration("rfc2136", partial(_build, "windlass_dns.providers.rfc2136:Rfc2136")),
        DriverRegistration("lexicon", partial(_build, "windlass_dns.providers.lexicon:Lexicon")),
    ]


def _build(target: str, *arguments: Any) -> Any:
    return resolve_name(target)(*arguments)
