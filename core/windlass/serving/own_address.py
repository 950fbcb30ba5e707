"""The address at which other machines reach a server on this one."""

import socket
from contextlib import suppress


def outgoing_address() -> str:
    """Return this machine's IPv4 address on its default route, or '' if it has none."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe, suppress(OSError):
        probe.connect(("192.0.2.1", 9))  # a documentation address: nothing is sent
        return str(probe.getsockname()[0])
    return ""
