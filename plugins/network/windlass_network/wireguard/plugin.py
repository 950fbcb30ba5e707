"""The API server's part of the encrypted network. The nodes' part belongs to the network driver `bridge`."""

from collections.abc import Sequence

from windlass import DriverRegistration, hookimpl
from windlass.lazy_names import builder

windlass_hookspec_versions = (1,)


@hookimpl
def register_admission_plugins() -> Sequence[DriverRegistration]:
    """Register the plugin that passes the setting to the nodes, and checks their keys and addresses."""
    description = "passes `up --encrypt` to the nodes, and checks their keys"
    needs = ["middleware/certified-addresses"]
    build = builder("windlass_network.wireguard.admission:NodeEncryption", takes_context=False)
    return [DriverRegistration("NodeEncryption", build, description, requires=needs)]


@hookimpl
def register_middleware() -> Sequence[DriverRegistration]:
    """Register the middleware that shows a node's certificate to that plugin."""
    description = "passes the addresses in a node's certificate to admission"
    build = builder("windlass_network.wireguard.admission:CertifiedAddresses", takes_context=False)
    return [DriverRegistration("certified-addresses", build, description)]
