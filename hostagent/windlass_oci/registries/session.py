"""Requests for one repository: redirects, and basic and token authentication.

Authorization is kept by origin, so a redirect never carries it to another server. Only the registry's own origin, and
the token service that it names, see the credentials. Another origin may still request an anonymous token, as Docker Hub
does behind the domains that projects redirect to it.
"""

import asyncio
import base64
import re
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager, suppress

from aiohttp import ClientResponse
from yarl import URL

from windlass.apimachinery.parsing import go_json
from windlass.plugin.interfaces.runtime import RegistryAuth
from windlass_oci.registries.challenges import parse_challenges
from windlass_oci.registries.errors import RegistryError
from windlass_oci.registries.transport import REDIRECTS, Transport, host_of, parse_url, read_at_most

MAX_REDIRECTS = 10
MAX_TOKEN_BYTES = 1 << 20
DENIED = (401, 403)
Origin = tuple[str, str | None, int | None]


def _origin(url: URL) -> Origin:
    return url.scheme, url.host, url.port


class Session:
    """The authorization of one pull from the server at `url`. Tokens are never shared between pulls."""

    def __init__(self, transport: Transport, url: URL, repository: str, auth: RegistryAuth | None) -> None:
        self._transport = transport
        self._url = url
        self._scope = f"repository:{repository}:pull"
        self._auth = auth
        self._headers: dict[Origin, Mapping[str, str]] = {}
        self._authorizing = asyncio.Lock()

    @asynccontextmanager
    async def request(
        self, method: str, url: URL, headers: Mapping[str, str], *, is_verified: bool = False
    ) -> AsyncIterator[ClientResponse]:
        """Yield a successful response. Only content that `is_verified` by a digest may be redirected to plain HTTP."""
        challenged: set[Origin] = set()
        for _ in range(MAX_REDIRECTS):
            origin = _origin(url)
            sent = self._headers.get(origin, {})
            async with self._transport.request(method, url, {**headers, **sent}) as response:
                if response.status in (200, 206):
                    yield response
                    return
                if response.status in REDIRECTS:
                    url = self._follow(response, allow_http=is_verified)
                    continue
                # A token can expire during a pull, so each request may answer one challenge.
                if response.status == 401 and origin not in challenged:
                    challenged.add(origin)
                    if await self._authorize(response, sent):
                        continue
                raise await self._error(response, self._auth_for(url))
        raise RegistryError(f"{host_of(self._url)} redirected more than {MAX_REDIRECTS} times")

    def _auth_for(self, url: URL) -> RegistryAuth | None:
        return self._auth if _origin(url) == _origin(self._url) else None

    def _follow(self, response: ClientResponse, *, allow_http: bool = False) -> URL:
        return self._checked(response.headers.get("Location", ""), response.url, allow_http=allow_http)

    def _checked(self, text: str, base: URL, *, allow_http: bool = False) -> URL:
        url = parse_url(text, base)
        if url.scheme == "http" and self._url.scheme == "https" and not allow_http:
            raise RegistryError(f"{host_of(base)} refers to http://{host_of(url)}, which is not encrypted")
        return url

    async def _error(self, response: ClientResponse, auth: RegistryAuth | None) -> RegistryError:
        advice = (
            f"with the credentials for {auth.server_address or host_of(self._url)}" if auth else "without credentials"
        )
        return await self._transport.error_of(response, advice if response.status in DENIED else "")

    async def _authorize(self, response: ClientResponse, rejected: Mapping[str, str]) -> bool:
        """Answer a response's challenge. Return whether there is a new header to try."""
        origin = _origin(response.url)
        auth = self._auth_for(response.url)
        challenges = parse_challenges(response.headers.getall("WWW-Authenticate", ()))
        async with self._authorizing:
            if self._headers.get(origin, {}) != rejected:
                return True  # a parallel download has renewed it
            if "realm" in challenges.get("bearer", {}):
                token = await self._fetch_token(challenges["bearer"], response.url, auth)
                self._headers[origin] = {"Authorization": f"Bearer {token}"}
                return True
            if "basic" in challenges and auth and auth.username and not rejected:
                self._headers[origin] = _basic(auth)
                return True
        return False

    async def _fetch_token(self, challenge: Mapping[str, str], challenger: URL, auth: RegistryAuth | None) -> str:
        """Request a token. Every service supports GET with a password; an identity token needs OAuth's POST."""
        url = self._checked(challenge["realm"], challenger)
        realm = _origin(url)
        service = {"service": challenge["service"]} if challenge.get("service") else {}
        scope = challenge.get("scope") or self._scope
        headers: Mapping[str, str] = {}
        form = None
        if auth and auth.identity_token:
            grant = {"grant_type": "refresh_token", "refresh_token": auth.identity_token, "client_id": "windlass"}
            form = {**grant, **service, "scope": scope}
        else:
            url = url.extend_query([*service.items(), *(("scope", part) for part in scope.split())])
            headers = _basic(auth) if auth else {}
        for _ in range(MAX_REDIRECTS):
            if _origin(url) != realm:
                headers = {}
                form = None
            async with self._transport.request("POST" if form else "GET", url, headers, form) as response:
                if response.status == 200:
                    return _token_in(await read_at_most(response, MAX_TOKEN_BYTES), url)
                if response.status not in REDIRECTS:
                    raise await self._error(response, auth)
                url = self._follow(response)
        raise RegistryError(f"the token service of {host_of(challenger)} redirected more than {MAX_REDIRECTS} times")


def _basic(auth: RegistryAuth) -> dict[str, str]:
    login = f"{auth.username}:{auth.password}".encode(errors="replace")
    return {"Authorization": f"Basic {base64.b64encode(login).decode()}"}


def _token_in(body: bytes, url: URL) -> str:
    with suppress(ValueError, KeyError):
        found = go_json.decode(body, {"token": str, "access_token": str}, allow_trailing=True)
        token: str = found.get("token") or found["access_token"]
        if re.fullmatch(r"[!-~]+", token):
            return token
    raise RegistryError(f"the token service at {host_of(url)} returned no valid token")
