"""Ends the connections that depend on a CA that the server no longer trusts.

TLS verifies a certificate once per connection, and a token is verified once per request. A watch or a shell would
therefore outlive the keys that authenticated it. Nothing here runs in the path of a request.
"""

import asyncio
import ssl
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import lru_cache

from windlass.aio.fairness import each
from windlass.certificates import RELOAD_SECONDS, Reloader
from windlass.logs import get_logger
from windlass.serving.links import Link

REQUEST_SECONDS = 5.0
"""A request that takes longer than this counts as a stream."""
VERIFY_COST = 200
"""The microseconds that checking one signature takes."""
log = get_logger(__name__)


async def end_distrusted(tls: Reloader[ssl.SSLContext], links: Callable[[], Sequence[Link]]) -> None:
    """Close the affected connections whenever a CA is dropped, until cancelled."""
    trusted = _authorities(tls.current)
    while True:
        await asyncio.sleep(RELOAD_SECONDS)
        before = trusted
        trusted = _authorities(tls.current)
        if before - trusted:
            distrusted = [link async for link in each(links(), VERIFY_COST) if is_distrusted(link, tls.current)]
            for link in distrusted:
                link.abort()
            log.info("ca_dropped", closed_connections=len(distrusted))
            await asyncio.sleep(RELOAD_SECONDS)  # the token key is dropped with the CA, and reloaded separately
            await _end_streams([link for link in links() if _certificate(link) is None])


def is_distrusted(link: Link, context: ssl.SSLContext) -> bool:
    """Return whether a connection has a client certificate that none of the context's CAs has signed."""
    from cryptography import x509  # noqa: PLC0415 - a host agent needs it only here
    from cryptography.exceptions import InvalidSignature  # noqa: PLC0415

    certificate = _certificate(link)
    if certificate is None:
        return False
    for authority in _authorities(context):
        # The issuer's name would prove nothing: the old CA's key can sign an intermediate CA with any name.
        with suppress(ValueError, TypeError, InvalidSignature):
            x509.load_der_x509_certificate(certificate).verify_directly_issued_by(
                x509.load_der_x509_certificate(authority)
            )
            return False
    return True


async def _end_streams(links: Sequence[Link]) -> None:
    """Close the connections whose current request does not finish soon. Later requests are authenticated again."""
    requests = {link: _open_request(link) for link in links}
    await asyncio.sleep(REQUEST_SECONDS)
    for link, request in requests.items():
        if request is not None and _open_request(link) is request:
            link.abort()


def _open_request(link: Link) -> object:
    """Return the unfinished HTTP exchange, or the protocol of an upgraded connection, or None."""
    protocol = link.transport.get_protocol() if link.transport is not None else None
    exchange = getattr(protocol, "cycle", protocol)
    return None if getattr(exchange, "response_complete", False) else exchange


def _certificate(link: Link) -> bytes | None:
    if link.local_peer is not None:
        return link.local_peer.encoded_certificate
    connection: ssl.SSLObject | None = link.transport.get_extra_info("ssl_object") if link.transport else None
    return connection.getpeercert(binary_form=True) if connection is not None else None


@lru_cache(maxsize=2)
def _authorities(context: ssl.SSLContext) -> frozenset[bytes]:
    return frozenset(context.get_ca_certs(binary_form=True))
