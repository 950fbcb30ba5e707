"""The signing keys of an OpenID Connect provider.

An authenticator runs on the event loop and must do no I/O, so a thread fetches the keys. If a fetch fails, the last
keys stay in use.

They are fetched every five minutes, and when a token names an unknown one. That request gets 401, and a retry succeeds.
"""

import hashlib
import json
import math
import ssl
import threading
import urllib.error
import urllib.request
from collections.abc import Sequence
from http.client import HTTPException

import jwt
from prometheus_client import Gauge

from windlass import __version__
from windlass.clock import Clock
from windlass.logs import get_logger

MIN_INTERVAL_SECONDS = 10.0
"""Anyone can send a token with an unknown key ID, so this limits the requests to the provider."""
MAX_AGE_SECONDS = 300.0
TIMEOUT_SECONDS = 10.0
MAX_DOCUMENT_BYTES = 1 << 20
LAST_FETCH = Gauge(
    "apiserver_authentication_jwt_authenticator_jwks_fetch_last_timestamp_seconds",
    "When fetching the OIDC provider's keys last succeeded or failed",
    ["result", "jwt_issuer_hash"],
)
KEY_SET = Gauge(
    "apiserver_authentication_jwt_authenticator_jwks_fetch_last_key_set_info",
    "Always 1. The hash identifies the OIDC provider's keys that are in use",
    ["jwt_issuer_hash", "hash"],
)
log = get_logger(__name__)


class ProviderKeys:
    """The keys that the issuer's discovery document refers to."""

    def __init__(self, issuer_url: str, tls: ssl.SSLContext, clock: Clock) -> None:
        self._issuer_url = issuer_url
        self._clock = clock
        self._keys: Sequence[jwt.PyJWK] = ()
        self._attempted = -math.inf
        self._thread: threading.Thread | None = None
        # Without an HTTPHandler, neither a `jwks_uri` nor a redirect can lead to plain HTTP or to a file.
        self._opener = urllib.request.OpenerDirector()
        self._opener.addheaders = [("User-Agent", f"windlass/{__version__}")]  # CDNs block urllib's own
        for handler in (
            urllib.request.ProxyHandler(),
            urllib.request.HTTPSHandler(context=tls),
            urllib.request.HTTPRedirectHandler(),
            urllib.request.HTTPErrorProcessor(),
            urllib.request.HTTPDefaultErrorHandler(),
            urllib.request.UnknownHandler(),
        ):
            self._opener.add_handler(handler)

    def matching(self, key_id: str | None) -> list[jwt.PyJWK]:
        """Return the keys with an ID, or all for None. Starts a fetch if there are none or they are old."""
        found = [key for key in self._keys if key_id in (None, key.key_id)]
        if self._clock.monotonic() - self._attempted >= (MAX_AGE_SECONDS if found else MIN_INTERVAL_SECONDS):
            self.refresh()
        return found

    def refresh(self) -> None:
        """Start a fetch, unless one is in progress."""
        if self._thread is None or not self._thread.is_alive():
            self._attempted = self._clock.monotonic()
            self._thread = threading.Thread(target=self._fetch, name="oidc-keys", daemon=True)
            self._thread.start()

    def _fetch(self) -> None:
        issuer_hash = _hash(self._issuer_url.encode())
        try:
            discovery = json.loads(self._get(f"{self._issuer_url.rstrip('/')}/.well-known/openid-configuration"))
            if discovery["issuer"] != self._issuer_url:
                raise jwt.InvalidIssuerError(f"the provider's issuer is {discovery['issuer']!r}; set issuer_url to it")
            document = self._get(discovery["jwks_uri"])
            keys = jwt.PyJWKSet.from_dict(json.loads(document)).keys
        except (OSError, HTTPException, ValueError, KeyError, TypeError, AttributeError, jwt.PyJWTError) as error:
            log.warning("oidc_keys_not_fetched", issuer=self._issuer_url, error=repr(error))
            LAST_FETCH.labels("failure", issuer_hash).set(self._clock.now().timestamp())
        else:
            self._keys = [key for key in keys if key.public_key_use in (None, "sig")]
            LAST_FETCH.labels("success", issuer_hash).set(self._clock.now().timestamp())
            KEY_SET.clear()  # a server has one provider
            KEY_SET.labels(issuer_hash, _hash(document)).set(1)

    def _get(self, url: str) -> bytes:
        if not url.startswith("https://"):
            raise ValueError(f"{url} is not an https URL")
        try:
            response = self._opener.open(url, timeout=TIMEOUT_SECONDS)
        except urllib.error.HTTPError as error:
            error.close()  # it holds the connection
            raise
        with response:
            return bytes(response.read(MAX_DOCUMENT_BYTES))


def _hash(data: bytes) -> str:
    return f"sha256:{hashlib.sha256(data).hexdigest()}"
