"""The plugin `windlass-dns`. Every process loads this module, so it imports the others when they are used."""

from collections.abc import Sequence
from functools import partial
from pkgutil import resolve_name
from typing import Any, ClassVar

from windlass import ControllerRegistration, DriverRegistration, hookimpl
from windlass.plugin.interfaces.restore import RestoreRules
from windlass_dns import hooks
from windlass_dns.names import PLUGIN

windlass_hookspec_versions = (1,)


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


@hookimpl
def register_kinds() -> Sequence[Any]:
    """Register DNSZone."""
    return [resolve_name("windlass_dns.schemas:KIND")]


@hookimpl
def register_controllers() -> Sequence[ControllerRegistration]:
    """Register the controller."""
    providers = _Hooks.relay.register_dns_providers
    build = partial(_build, "windlass_dns.controller:DnsController", registrations=providers)
    return [ControllerRegistration(PLUGIN, build)]


@hookimpl
def register_challenge_solvers() -> Sequence[DriverRegistration]:
    """Register the solver of DNS-01 challenges."""
    providers = _Hooks.relay.register_dns_providers
    build = partial(_build, "windlass_dns.solver:DnsSolver", registrations=providers)
    return [DriverRegistration(PLUGIN, build, "answers DNS-01 in the DNSZones")]


@hookimpl(optionalhook=True)
def register_diagnosis_checks() -> Sequence[Any]:
    """Register the checks of zones and of hosts."""
    return list(resolve_name("windlass_dns.checks:CHECKS"))


@hookimpl
def register_restore_rules() -> Sequence[RestoreRules]:
    """Keep a restored cluster and a drill from changing the original's records."""
    return [RestoreRules(PLUGIN, keep="windlass_dns.restoring:keep", silence="windlass_dns.restoring:silence")]


def _build(target: str, context: Any, **services: Any) -> Any:
    return resolve_name(target)(context, **services)
