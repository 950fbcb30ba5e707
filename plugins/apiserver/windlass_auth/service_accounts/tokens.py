"""Issue and verify the JSON Web Tokens of service accounts. The authenticator checks their bound objects.

The signature libraries and the key are loaded for the first token, so an API server without tokens does not need them.
"""

import uuid
from collections.abc import Mapping, Sequence
from functools import cached_property, partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from windlass.apimachinery.names import LEGACY_ISSUER
from windlass.auth.service_accounts.algorithm import ALGORITHM
from windlass.certificates import Reloader
from windlass.clock import Clock
from windlass.errors import UnauthorizedError
from windlass.plugin.interfaces.authn import ACCOUNT_PREFIX

if TYPE_CHECKING:
    from windlass.auth.service_accounts.keys import SigningKeys

DEFAULT_ISSUER = "https://kubernetes.default.svc.cluster.local"
EXTENDED_SECONDS = 365 * 24 * 3600
"""As in Kubernetes, for programs that read their token only once. It still expires with its pod."""
LEGACY_CLAIMS = "kubernetes.io/serviceaccount/"
CLAIMS = "kubernetes.io"
REQUIRED = ("exp", "iat", "nbf", "iss", "sub", "aud")
CLOCK_SKEW_SECONDS = 60
"""How far an issuer's clock may be ahead, as in kube-apiserver. Expiry is exact."""
MAX_TOKEN_BYTES = 16 * 1024
Claims = Mapping[str, Any]


class NotOursError(Exception):
    """The value is not a token of this issuer. Another authenticator may accept it."""


class ServiceAccountTokens:
    """Signs with the newest key and verifies with all. The API server's audience is the issuer, as in Kubernetes."""

    def __init__(self, pki: Path, clock: Clock, issuer: str = DEFAULT_ISSUER) -> None:
        self.issuer = issuer
        self._pki = pki
        self._clock = clock

    @property
    def keys(self) -> SigningKeys:
        """The current keys of DATA_DIR/pki. Raises ConfigError."""
        return self._keys.current

    @cached_property
    def _keys(self) -> Reloader[SigningKeys]:
        from windlass.auth.service_accounts.keys import key_files, load_or_create  # noqa: PLC0415 - see above

        return Reloader(partial(key_files, self._pki), partial(load_or_create, self._pki))

    def issue(
        self,
        namespace: str,
        name: str,
        private: Mapping[str, Any],
        *,
        audiences: Sequence[str],
        seconds: int,
        extended: bool = False,
    ) -> tuple[str, int]:
        """Return a token and its expiry in UNIX seconds. `private` has the claims that name its bound objects.

        An `extended` token stays valid beyond the returned expiry, which then only sets the time of its renewal.
        """
        now = int(self._clock.now().timestamp())
        claims = {
            "aud": list(audiences) or [self.issuer],
            "exp": now + (EXTENDED_SECONDS if extended else seconds),
            "iat": now,
            "iss": self.issuer,
            "jti": str(uuid.uuid4()),
            CLAIMS: {"namespace": namespace, **private} | ({"warnafter": now + seconds} if extended else {}),
            "nbf": now,
            "sub": f"{ACCOUNT_PREFIX}{namespace}:{name}",
        }
        return _sign(claims, self.keys.newest if "pod" in private else self.keys), now + seconds

    def issue_for_secret(self, namespace: str, name: str, uid: str, secret_name: str) -> str:
        """Return an account's token that is valid for as long as the named Secret contains it."""
        private = {
            "namespace": namespace,
            "secret.name": secret_name,
            "service-account.name": name,
            "service-account.uid": uid,
        }
        claims = {LEGACY_CLAIMS + key: value for key, value in private.items()}
        claims |= {"iss": LEGACY_ISSUER, "sub": f"{ACCOUNT_PREFIX}{namespace}:{name}"}
        return _sign(claims, self.keys)

    def verify(self, token: str, audiences: Sequence[str] = ()) -> Claims:
        """Return a token's claims. Raises NotOursError, or UnauthorizedError for an invalid token of this issuer.

        The header's `kid` selects one of the keys in memory. No key is ever loaded from a location that a token names.
        """
        if len(token) > MAX_TOKEN_BYTES:
            raise UnauthorizedError(f"the bearer token is longer than {MAX_TOKEN_BYTES} bytes")
        import jwt  # noqa: PLC0415

        header, issuer = self._header(token)
        public = self.keys.public.get(str(header.get("kid")))
        if public is None or header.get("alg") != ALGORITHM:
            raise UnauthorizedError("the service account token is not signed by a key of this cluster")
        key = jwt.Key.load(public, ALGORITHM)
        # The times are checked against the injected clock below.
        options: Any = {"require": list(REQUIRED), "verify_exp": False, "verify_nbf": False, "verify_iat": False}
        try:
            if issuer == LEGACY_ISSUER:
                if audiences and self.issuer not in audiences:
                    raise jwt.InvalidAudienceError("the token of a Secret is valid only for the API server")
                return jwt.decode(token, key, algorithms=[ALGORITHM], options={"require": ["sub"]})
            claims: Claims = jwt.decode(
                token,
                key,
                algorithms=[ALGORITHM],
                audience=list(audiences) or [self.issuer],
                issuer=self.issuer,
                options=options,
            )
        except jwt.InvalidTokenError as error:
            raise UnauthorizedError(f"the service account token is invalid: {error}") from error
        self.check_times(claims)
        return claims

    def check_times(self, claims: Claims) -> None:
        """Raise UnauthorizedError for a token that has expired or that is not valid yet."""
        if claims["iss"] == LEGACY_ISSUER:
            return
        times = [claims["exp"], claims["nbf"], claims["iat"]]
        if not all(isinstance(time, int | float) and not isinstance(time, bool) for time in times):
            raise UnauthorizedError("the service account token has a non-numeric time claim")
        now = self._clock.now().timestamp()
        if now >= claims["exp"]:
            raise UnauthorizedError("the service account token has expired")
        if now + CLOCK_SKEW_SECONDS < max(claims["nbf"], claims["iat"]):
            raise UnauthorizedError("the service account token is not valid yet")

    def _header(self, token: str) -> tuple[Claims, str]:
        """Return the header and the issuer of a token that claims to be this cluster's. Neither is trusted yet."""
        import jwt  # noqa: PLC0415

        if token.count(".") != 2:
            raise NotOursError
        try:
            header: Claims = jwt.get_unverified_header(token)
            claims = jwt.decode(token, options={"verify_signature": False})
        except (jwt.InvalidTokenError, ValueError, RecursionError) as error:
            raise NotOursError from error
        if claims.get("iss") not in (self.issuer, LEGACY_ISSUER):
            raise NotOursError
        return header, claims["iss"]


def signer_of(token: str) -> str:
    """Return the ID of the key that a token names. It is not verified. Raises jwt.InvalidTokenError."""
    import jwt  # noqa: PLC0415

    return str(jwt.get_unverified_header(token).get("kid"))


def _sign(claims: dict[str, Any], keys: SigningKeys) -> str:
    import jwt  # noqa: PLC0415

    return jwt.encode(claims, jwt.Key.load(keys.private, ALGORITHM), headers={"kid": keys.key_id})
