"""Authenticate service account tokens. A token is valid while its account and its bound object exist."""

import base64
import hashlib
import hmac
from collections.abc import Mapping, Sequence
from typing import Any

from windlass.apimachinery.meta import labels_of
from windlass.apimachinery.names import ACCOUNTS_GROUP, LEGACY_ISSUER
from windlass.caches import BoundedDict
from windlass.errors import UnauthorizedError, UnavailableError
from windlass.plugin.interfaces.authn import ACCOUNT_PREFIX, AUTHENTICATED_GROUP, Credentials, ObjectReader, UserInfo
from windlass_auth.service_accounts.tokens import (
    CLAIMS,
    LEGACY_CLAIMS,
    Claims,
    NotOursError,
    ServiceAccountTokens,
    signer_of,
)

EXTRA = "authentication.kubernetes.io"
BOUND = {"pod": "pods", "secret": "secrets", "node": "nodes"}
INVALID_SINCE = "kubernetes.io/legacy-token-invalid-since"
CACHED_BYTES = 16 << 20


class ServiceAccountAuthenticator:
    """Verifies a signature once per token, and the expiry and the bound objects on every request."""

    def __init__(self, tokens: ServiceAccountTokens, reader: ObjectReader) -> None:
        self._tokens = tokens
        self._reader = reader
        self._verified: BoundedDict[bytes, tuple[Claims, str]] = BoundedDict(CACHED_BYTES)
        """Each token's claims, and the ID of its key, which may be dropped later."""

    def authenticate(self, credentials: Credentials) -> UserInfo | None:
        """Return the account, or None for no token or another issuer's.

        Raises 401, or 503 before the caches are synced.
        """
        if not credentials.bearer_token:
            return None
        try:
            claims = self._claims(credentials.bearer_token, credentials.audiences)
        except NotOursError:
            return None
        if claims["iss"] == LEGACY_ISSUER:
            return self._user(self._from_secret(claims, credentials.bearer_token), (self._tokens.issuer,))
        wanted = credentials.audiences or (self._tokens.issuer,)
        valid_audiences = tuple(audience for audience in _audiences(claims) if audience in wanted)
        return self._user(claims, valid_audiences)

    def _claims(self, token: str, audiences: Sequence[str]) -> Claims:
        digest = hashlib.sha256("\0".join((token, *audiences)).encode("utf-8", "surrogateescape")).digest()
        known, key_id = self._verified.get(digest, (None, ""))
        if known is not None and key_id in self._tokens.keys.public:
            self._tokens.check_times(known)
            return known
        claims = self._tokens.verify(token, audiences)
        self._verified.put(digest, (claims, signer_of(token)), 3 * len(token))
        return claims

    def _from_secret(self, claims: Claims, token: str) -> Claims:
        """Raise 401 unless a Secret still contains the token. Return its claims in the form of a bound token's."""
        namespace, secret_name, name, uid = (
            str(claims.get(LEGACY_CLAIMS + key) or "")
            for key in ("namespace", "secret.name", "service-account.name", "service-account.uid")
        )
        secret = self._find("secrets", namespace, secret_name)
        account = self._find("serviceaccounts", namespace, name)
        if any(obj["metadata"].get("deletionTimestamp") for obj in (secret, account)):
            raise UnauthorizedError("the token's Secret or service account is being deleted")
        if not hmac.compare_digest(base64.b64decode((secret.get("data") or {}).get("token") or ""), token.encode()):
            raise UnauthorizedError("the token's Secret contains another token")
        if labels_of(secret).get(INVALID_SINCE):
            raise UnauthorizedError(f"the token's Secret has the label {INVALID_SINCE}: remove it to use the token")
        return {"sub": claims["sub"], CLAIMS: {"namespace": namespace, "serviceaccount": {"name": name, "uid": uid}}}

    def _user(self, claims: Claims, valid_audiences: Sequence[str]) -> UserInfo:
        private = claims.get(CLAIMS)
        account = private.get("serviceaccount") if isinstance(private, dict) else None
        if not isinstance(private, dict) or not isinstance(account, dict):
            raise UnauthorizedError("the service account token does not name a service account")
        namespace = str(private.get("namespace") or "")
        name = str(account.get("name") or "")
        if claims["sub"] != f"{ACCOUNT_PREFIX}{namespace}:{name}":
            raise UnauthorizedError("the service account token's subject does not match its service account")
        self._check_live("serviceaccounts", namespace, account)
        for key, resource in BOUND.items():
            bound = private.get(key)
            # The node in a pod's token is only informative: the token's validity depends on the pod.
            if isinstance(bound, dict) and not (key == "node" and "pod" in private):
                self._check_live(resource, "" if key == "node" else namespace, bound)
        groups = (ACCOUNTS_GROUP, f"{ACCOUNTS_GROUP}:{namespace}", AUTHENTICATED_GROUP)
        return UserInfo(
            str(claims["sub"]), groups, str(account.get("uid") or ""), _extra(claims, private), valid_audiences
        )

    def _find(self, resource: str, namespace: str, name: str) -> Mapping[str, Any]:
        obj = self._reader.get(resource, namespace, name)
        if obj is None:
            if self._reader.get("namespaces", "", "kube-system") is None:
                raise UnavailableError("the API server is still loading its store")
            raise UnauthorizedError(
                f"the service account token is bound to an object that no longer exists ({resource})"
            )
        return obj

    def _check_live(self, resource: str, namespace: str, wanted: Mapping[str, Any]) -> None:
        """Raise 401 if an object has been deleted or replaced."""
        obj = self._find(resource, namespace, str(wanted.get("name") or ""))
        if obj["metadata"].get("uid") != wanted.get("uid"):
            raise UnauthorizedError(
                f"the service account token is bound to an object that was deleted and re-created ({resource})"
            )


def _audiences(claims: Claims) -> Sequence[str]:
    audience = claims["aud"]
    return [audience] if isinstance(audience, str) else list(audience)


def _extra(claims: Claims, private: Mapping[str, Any]) -> dict[str, Sequence[str]]:
    extra: dict[str, Sequence[str]] = {}
    if claims.get("jti"):
        extra[f"{EXTRA}/credential-id"] = [f"JTI={claims['jti']}"]
    for key in ("pod", "node"):
        bound = private.get(key)
        if isinstance(bound, dict):
            extra[f"{EXTRA}/{key}-name"] = [str(bound.get("name"))]
            extra[f"{EXTRA}/{key}-uid"] = [str(bound.get("uid"))]
    return extra
