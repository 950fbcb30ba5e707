"""The Falcon resource for discovery and OpenAPI, kept in sync with the kind sources."""

import asyncio
from collections.abc import Sequence

import falcon.asgi

from windlass.aio.fairness import offload
from windlass.api.discovery.documents import Documents
from windlass.api.discovery.groups import Discovery
from windlass.api.http.request import ApiRequest
from windlass.apimachinery.scheme import KindDefinition, Scheme
from windlass.apimachinery.subresources import Attached
from windlass.plugin.apiserver import RemoteVersion
from windlass.registry.kind_sources import KindSources

MANY_KINDS = 128
"""About twice the number of built-in kinds."""


class ServedKinds:
    """Rebuilds the documents when the set of kinds changes. `others` are served in addition to the scheme's kinds."""

    def __init__(
        self,
        scheme: Scheme,
        sources: KindSources,
        others: Sequence[KindDefinition],
        attached: Attached,
        address: str,
    ) -> None:
        self._scheme = scheme
        self._sources = sources
        self._others = others
        self._attached = attached
        self._address = address
        self._described: tuple[int, list[RemoteVersion]] = (-1, [])
        self._documents = Documents(attached)
        self._discovery = Discovery((), attached, address, ())
        self._describing = asyncio.Lock()

    async def on_get(self, req: ApiRequest, resp: falcon.asgi.Response, **_fields: str) -> None:
        """Serve a discovery document."""
        await self._refresh()
        self._discovery.respond(req, resp)

    async def on_get_openapi_v2(self, req: ApiRequest, resp: falcon.asgi.Response) -> None:
        """Serve `/openapi/v2`."""
        await self._refresh()
        await self._documents.openapi_v2(req, resp)

    async def on_get_openapi_v3(self, req: ApiRequest, resp: falcon.asgi.Response, path: str = "") -> None:
        """Serve `/openapi/v3` and the documents below it."""
        await self._refresh()
        await self._documents.openapi_v3(req, resp, path)

    async def _refresh(self) -> None:
        await self._sources.refresh()
        async with self._describing:
            await self._describe()

    async def _describe(self) -> None:
        revision = self._scheme.revision
        remote = self._sources.remote_versions()
        if self._described == (revision, remote):
            return
        kinds = [*self._scheme, *self._others]
        is_large = len(kinds) > MANY_KINDS
        self._discovery = await offload(Discovery, kinds, self._attached, self._address, remote, when=is_large)
        self._described = (revision, remote)
        schemas = {f"apis/{version.group}/{version.version}": version.openapi for version in remote if version.openapi}
        self._documents.describe(kinds, schemas)
