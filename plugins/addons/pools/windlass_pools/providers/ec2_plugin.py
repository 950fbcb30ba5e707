"""The plugin `windlass-pools-ec2`."""

from collections.abc import Sequence

from windlass import hookimpl
from windlass.plugin.interfaces.restore import RestoreRules
from windlass_pools import Provider, ProviderContext, ProviderRegistration

windlass_hookspec_versions = (1,)


def _build(context: ProviderContext) -> Provider:
    from windlass_pools.providers.ec2 import Ec2Provider  # noqa: PLC0415

    return Ec2Provider(context)


@hookimpl(optionalhook=True)
def register_machine_providers() -> Sequence[ProviderRegistration]:
    """Register the provider `ec2`."""
    return [ProviderRegistration("ec2", _build, "starts instances on Amazon EC2")]


@hookimpl
def register_restore_rules() -> Sequence[RestoreRules]:
    """Declare that a drill has nothing to silence here: it removes all pools."""
    return [RestoreRules("windlass-pools-ec2")]
