"""Authenticates the ID tokens of an OpenID Connect provider.

A provider cannot issue `system:` identities, and its clock may be a minute ahead.
"""

import time
from collections.abc import Mapping
from typing import Any

import jwt

from windlass.clock import Clock
from windlass.errors import ConfigError, UnauthorizedError
from windlass.plugin.interfaces.authn import Credentials, UserInfo
from windlass.tls import client_context
from windlass_oidc.keys import ProviderKeys

RESERVED_PREFIX = "system:"
CLOCK_SKEW_SECONDS = 60
"""How far the provider's clock may be ahead, as in kube-apiserver. Expiry is exact."""


class OidcAuthenticator:
    """Accepts the tokens of one issuer. `options` is what `OidcSchema` loaded. Raises ConfigError."""

    def __init__(self, options: Mapping[str, Any], clock: Clock) -> None:
        self._options = options
        try:
            tls = client_context(ca_file=options.get("ca_file") or "")
        except OSError as error:
            raise ConfigError(f"oidc.ca_file: cannot load {options['ca_file']}: {error}") from error
        default_prefix = "" if options["username_claim"] == "email" else f"{options['issuer_url']}#"
        prefix = options.get("username_prefix") or default_prefix
        self._username_prefix = "" if prefix == "-" else prefix
        self._keys = ProviderKeys(options["issuer_url"], tls, clock)
        self._keys.refresh()

    def authenticate(self, credentials: Credentials) -> UserInfo | None:
        """Return the token's user, or None if the token is not from this issuer. Raises UnauthorizedError."""
        token = credentials.bearer_token
        try:
            unverified = jwt.api_jwt.decode_complete(token, options={"verify_signature": False})
        except jwt.PyJWTError, ValueError:
            return None
        if unverified["payload"].get("iss") != self._options["issuer_url"]:
            return None
        header = unverified["header"]
        return self._user(self._verify(token, header.get("kid"), header.get("alg")))

    def _verify(self, token: str, key_id: str | None, algorithm: str) -> dict[str, Any]:
        if algorithm not in self._options["signing_algorithms"]:
            raise _rejected("its alg value is not allowed")
        reason = "its signing key is not known; retry, then see the API server's log"
        for key in self._keys.matching(key_id):
            try:
                claims = jwt.decode(
                    token,
                    jwt.Key.load(key.key, algorithm),
                    audience=self._options["client_id"],
                    leeway=CLOCK_SKEW_SECONDS,
                    options={"require": ["exp"], "verify_iat": False},  # `iat` is only informative
                )
            except (jwt.PyJWTError, TypeError) as error:  # TypeError: a key of another type
                reason = str(error)
            else:
                if int(claims["exp"]) <= time.time():  # PyJWT applies its leeway to the expiry too
                    raise _rejected("it has expired")
                return claims
        raise _rejected(reason)

    def _user(self, claims: Mapping[str, Any]) -> UserInfo:
        options = self._options
        for claim, value in options.get("required_claims", {}).items():
            if claims.get(claim) != value:
                raise _rejected(f"the claim {claim} does not have the required value")
        name = claims.get(options["username_claim"])
        if not isinstance(name, str) or not name:
            raise _rejected(f"the claim {options['username_claim']} must be a non-empty string")
        if options["username_claim"] == "email" and claims.get("email_verified", True) is not True:
            raise _rejected("the email address is not verified")
        name = self._username_prefix + name
        if name.startswith(RESERVED_PREFIX):
            raise _rejected(f"user names that start with {RESERVED_PREFIX} are reserved")
        listed = (claims.get(options["groups_claim"]) or []) if options.get("groups_claim") else []
        listed = [listed] if isinstance(listed, str) else listed
        if not isinstance(listed, list) or not all(isinstance(group, str) for group in listed):
            raise _rejected(f"the claim {options['groups_claim']} must be a string or a list of strings")
        groups = (options.get("groups_prefix", "") + group for group in listed)
        return UserInfo(name, tuple(group for group in groups if not group.startswith(RESERVED_PREFIX)))


def _rejected(reason: str) -> UnauthorizedError:
    return UnauthorizedError(f"invalid OIDC token: {reason}")
