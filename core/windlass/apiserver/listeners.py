"""Takes over the listening sockets that the previous API server has left open."""

import ipaddress
import socket
from contextlib import suppress

from windlass.apiserver.options import ServerOptions
from windlass.serving import handover


def held_listeners(options: ServerOptions) -> list[socket.socket]:
    """Return the previous server's sockets if they are the configured ones. Otherwise have them closed."""
    if options.keeper is None:
        return []
    sockets = handover.borrow(options.keeper)
    if not sockets:
        return []
    with suppress(OSError, ValueError):  # listening reports a name that does not resolve
        if handover.addresses_of(sockets) == {(_resolve(host), port) for host, port in options.listeners()}:
            return sockets
    for held_socket in sockets:
        held_socket.close()
    handover.dismiss(options.keeper)
    return []


def _resolve(host: str) -> str:
    return str(ipaddress.ip_address(host.strip("[]"))) if ":" in host else socket.gethostbyname(host)
