"""The plugin `windlass-pools-command`."""

from collections.abc import Sequence

from windlass import hookimpl
from windlass.plugin.interfaces.restore import RestoreRules
from windlass_pools import Provider, ProviderContext, ProviderRegistration

windlass_hookspec_versions = (1,)


def _build(context: ProviderContext) -> Provider:
    from windlass_pools.providers.command import CommandProvider  # noqa: PLC0415

    return CommandProvider(context)


@hookimpl(optionalhook=True)
def register_machine_providers() -> Sequence[ProviderRegistration]:
    """Register the provider `command`."""
    return [ProviderRegistration("command", _build, "runs the commands in the pool's settings")]


@hookimpl
def register_restore_rules() -> Sequence[RestoreRules]:
    """Declare that a drill has nothing to silence here: it removes all pools."""
    return [RestoreRules("windlass-pools-command")]
