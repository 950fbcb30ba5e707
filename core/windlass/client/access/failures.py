"""Describe a failed connection in plain words. Commands print these messages, and the dashboard shows them."""

import os
import socket
import ssl
from urllib.parse import urlsplit

from windlass.errors import RequestTimeoutError, UnavailableError

# OpenSSL's X509_V_ERR codes.
HOSTNAME_MISMATCH = 62
ADDRESS_MISMATCH = 64


def unreachable(server: str, error: BaseException | str, proxy_url: str | None = None) -> UnavailableError:
    """Return the error for a request that was not sent."""
    route = f" through the proxy {_address(proxy_url)}" if proxy_url else ""
    reason = error if isinstance(error, str) else _reason(error)
    return UnavailableError(f"the API server cannot be reached at {_address(server)}{route}: {reason}")


def lost(error: BaseException) -> RequestTimeoutError:
    """Return the error for a request that may have been sent."""
    return RequestTimeoutError(f"the connection to the API server was lost: {_reason(error)}")


def _address(url: str) -> str:
    return urlsplit(url).netloc.rpartition("@")[2]


def _reason(error: BaseException) -> str:
    if isinstance(error, TimeoutError):
        return "timed out"
    if error.__cause__ is not None:  # aiohttp wraps the errors below
        return _reason(error.__cause__)
    if isinstance(error, ssl.SSLCertVerificationError):
        field = "server or tls-server-name" if error.verify_code in (HOSTNAME_MISMATCH, ADDRESS_MISMATCH) else "CA"
        return f"certificate verify failed ({error.verify_message.rstrip('.')}); check the kubeconfig's {field}"
    if isinstance(error, ssl.SSLError):
        return f"TLS failed ({(getattr(error, 'reason', None) or 'closed').lower().replace('_', ' ')})"
    if isinstance(error, socket.gaierror):
        return "the host name cannot be resolved"
    if isinstance(error, OSError) and error.errno:
        return os.strerror(error.errno).lower()
    return "the server closed it, or sent an invalid response"
