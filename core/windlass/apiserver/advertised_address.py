"""Find the address at which pods reach this API server."""

import ipaddress

from windlass.serving.own_address import outgoing_address
from windlass.tls import is_loopback


def advertised_address(host: str) -> str:
    """Return the address at which pods reach a server that listens on `host`, or '' if there is none.

    A server on loopback is reachable only from this machine, and no endpoint may be a loopback address.
    """
    try:
        address = ipaddress.ip_address(host.strip("[]"))
    except ValueError:
        return ""
    own = outgoing_address() if address.is_unspecified else str(address)
    return "" if is_loopback(own) else own
