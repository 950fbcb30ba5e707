"""Let the API server authenticate and authorize the bearer tokens that another server receives.

The host agent and the manager use this for their metrics, as the kubelet and kube-controller-manager do.
"""

import hashlib

import orjson

from windlass.aio import within
from windlass.apimachinery.resource import Resource
from windlass.apimachinery.types import Obj
from windlass.client.client import Client
from windlass.clock import Clock
from windlass.errors import ForbiddenError, UnauthorizedError, UnavailableError, WindlassError

TOKEN_REVIEWS = Resource("authentication.k8s.io", "v1", "tokenreviews", namespaced=False)
ACCESS_REVIEWS = Resource("authorization.k8s.io", "v1", "subjectaccessreviews", namespaced=False)
ALLOWED_SECONDS = 120.0
"""How long a successful review is reused, and so how long a revoked token or permission keeps working."""
TIMEOUT_SECONDS = 10.0
MAX_CACHED = 1024
MAX_CONCURRENT = 8
"""Anonymous clients can cause reviews, which must not crowd out this process's own requests."""


class DelegatedAccess:
    """Checks requests with TokenReview and SubjectAccessReview. `client` must be allowed to create both."""

    def __init__(self, client: Client, clock: Clock) -> None:
        self._client = client
        self._clock = clock
        self._allowed_until: dict[bytes, float] = {}
        self._reviewing = 0
        self._reviewed_with: object = None

    async def check(self, authorization: str, attributes: Obj) -> None:
        """Check an Authorization header against `resourceAttributes` or `nonResourceAttributes`.

        Raises 401, 403, 503.
        """
        scheme, _, token = authorization.partition(" ")
        if scheme.lower() != "bearer" or not token.strip() or not token.isascii():
            raise UnauthorizedError("a bearer token is required")
        if self._tls_context() is not self._reviewed_with:  # a CA may have been dropped, and with it a token key
            self._reviewed_with = self._tls_context()
            self._allowed_until.clear()
        key = hashlib.sha256(orjson.dumps([token, attributes])).digest()
        if self._allowed_until.get(key, float("-inf")) > self._clock.monotonic():
            return
        if self._reviewing >= MAX_CONCURRENT:
            raise UnavailableError("too many tokens are being reviewed; try again later")
        self._reviewing += 1
        try:
            await self._review(token.strip(), attributes)
        finally:
            self._reviewing -= 1
        if len(self._allowed_until) >= MAX_CACHED:
            self._allowed_until.clear()
        self._allowed_until[key] = self._clock.monotonic() + ALLOWED_SECONDS

    def _tls_context(self) -> object:
        """Return the client's TLS context, which is replaced when its certificates change."""
        reloader = getattr(self._client.transport, "reloader", None)
        return reloader.current if reloader else None

    async def _review(self, token: str, attributes: Obj) -> None:
        identity = await self._status(TOKEN_REVIEWS, "TokenReview", {"token": token})
        if not identity.get("authenticated"):
            raise UnauthorizedError("the token is invalid or has expired")
        subject = dict(identity["user"])
        name = subject["user"] = subject.pop("username")
        if not (await self._status(ACCESS_REVIEWS, "SubjectAccessReview", subject | attributes)).get("allowed"):
            raise ForbiddenError(f'User "{name}" cannot {_describe(attributes)}')

    async def _status(self, resource: Resource, kind: str, spec: Obj) -> Obj:
        review = {"apiVersion": f"{resource.group}/{resource.version}", "kind": kind, "spec": spec}
        try:
            return dict((await within(self._clock, TIMEOUT_SECONDS, self._client.create(resource, review)))["status"])
        except (WindlassError, OSError) as error:
            raise UnavailableError(f"cannot create a {kind} on the API server: {error}") from error


def _describe(attributes: Obj) -> str:
    if wanted := attributes.get("resourceAttributes"):
        return f'{wanted["verb"]} resource "{wanted["resource"]}/{wanted["subresource"]}"'
    return '{verb} path "{path}"'.format_map(attributes["nonResourceAttributes"])
