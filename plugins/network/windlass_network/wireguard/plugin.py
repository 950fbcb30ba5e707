"""The API server's part of the encrypted network. The nodes' part belongs to the network driver `bridge`."""

from collections.abc import Sequence
from pkgutil import resolve_name
from typing import Any

from windlass import DriverRegistration, hookimpl

windlass_hookspec_versions = (1,)


def _build(name: str) -> Any:
    return resolve_name(f"windlass_network.wireguard.admission:{name}")()


@hookimpl
def register_admission_plugins() -> Sequence[DriverRegistration]:
    """Register the plugin that passes the setting to the nodes, and checks their keys and addresses."""
    description = "passes `up --encrypt` to the nodes, and checks their keys"
    needs = ["middleware/certified-addresses"]
    return [DriverRegistration("NodeEncryption", lambda _: _build("NodeEncryption"), description, requires=needs)]


@hookimpl
def register_middleware() -> Sequence[DriverRegistration]:
    """Register the middleware that shows a node's certificate to that plugin."""
    description = "passes the addresses in a node's certificate to admission"
    return [DriverRegistration("certified-addresses", lambda _: _build("CertifiedAddresses"), description)]
