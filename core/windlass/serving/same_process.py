"""Connections from a client in the server's own process, as with `up --single-process` (decision 0028).

Both ends of a TLS connection take 80 to 180 KB, and the manager has one for each watch. So these connections are pairs
of Unix sockets without encryption, which have no address that another process could connect to.

Identity still comes from TLS. The client's and the server's own contexts complete a handshake in memory, and the
connection keeps the certificate that the server has verified.
"""

import ssl
from typing import Any, NamedTuple


class LocalPeer(NamedTuple):
    """What a server would otherwise read from a connection's TLS and TCP."""

    address: tuple[str, int]
    """The server's address that the client asked for, which a TCP connection would also have come from."""
    certificate: dict[str, Any] | None
    encoded_certificate: bytes | None
    verified_by: ssl.SSLContext


def shake_hands(
    server: ssl.SSLContext, client: ssl.SSLContext, server_name: str, address: tuple[str, int]
) -> LocalPeer:
    """Have both sides verify each other. Raises ssl.SSLError if either rejects the other."""
    to_server = ssl.MemoryBIO()
    to_client = ssl.MemoryBIO()
    client_side = client.wrap_bio(to_client, to_server, server_hostname=server_name)
    server_side = server.wrap_bio(to_server, to_client, server_side=True)
    while True:
        is_client_done = _advance(client_side)
        is_server_done = _advance(server_side)
        if is_client_done and is_server_done:
            encoded = server_side.getpeercert(binary_form=True)
            return LocalPeer(address, server_side.getpeercert() or None, encoded, server)
        if not to_client.pending:
            raise ssl.SSLError(ssl.SSL_ERROR_SSL, "the handshake has stalled")


def _advance(side: ssl.SSLObject) -> bool:
    """Process the other side's messages, and return whether this side has completed the handshake."""
    try:
        side.do_handshake()
    except ssl.SSLWantReadError:
        return False
    return True
