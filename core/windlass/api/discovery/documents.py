"""`/version` and the OpenAPI documents."""

import asyncio
import hashlib
import platform
from collections.abc import Mapping, Sequence
from typing import NamedTuple

import falcon.asgi
import orjson

from windlass.aio.fairness import offload
from windlass.api.http.paths import PAGE_NOT_FOUND
from windlass.api.http.request import ApiRequest
from windlass.api.http.response import JSON
from windlass.apimachinery import openapi
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.subresources import Attached
from windlass.errors import NotFoundError
from windlass.version import KUBERNETES_MINOR, KUBERNETES_VERSION

OPENAPI_PROTOBUF = "application/com.github.proto-openapi.spec.v2"
OPENAPI_PROTOBUF_TYPE = "application/com.github.proto-openapi.spec.v2.v1.0+protobuf"
VERSION = {
    "major": "1",
    "minor": str(KUBERNETES_MINOR),
    "emulationMajor": "1",
    "emulationMinor": str(KUBERNETES_MINOR),
    "minCompatibilityMajor": "1",
    "minCompatibilityMinor": str(KUBERNETES_MINOR - 1),
    "gitVersion": KUBERNETES_VERSION,
    "gitCommit": "",
    "gitTreeState": "clean",
    "buildDate": "1970-01-01T00:00:00Z",
    "goVersion": f"python{platform.python_version()}",
    "compiler": platform.python_implementation().lower(),
    "platform": f"linux/{platform.machine().replace('x86_64', 'amd64').replace('aarch64', 'arm64')}",
}


class Version:
    """`/version`."""

    async def on_get(self, _req: ApiRequest, resp: falcon.asgi.Response) -> None:
        """Return the Kubernetes version that this server implements."""
        resp.media = VERSION


class Encoded(NamedTuple):
    """A document and its ETag."""

    data: bytes
    digest: str


class Documents:
    """The OpenAPI documents. Each is built in a thread on first use, and again after its kinds change."""

    def __init__(self, attached: Attached) -> None:
        self._attached = attached
        self._kinds: Sequence[KindDefinition] = ()
        self._built: dict[str, Encoded] = {}
        """By path below `/openapi/v3`, or by the media type of the v2 document."""
        self._building = asyncio.Lock()
        self._groups: dict[str, str] = {}
        self._remote: Mapping[str, str] = {}

    def describe(self, kinds: Sequence[KindDefinition], remote: Mapping[str, str]) -> None:
        """Set the kinds to describe. `remote` maps the paths of aggregated APIs to the URLs of their documents."""
        self._remote = remote
        differing = {id(kind) for kind in self._kinds} ^ {id(kind) for kind in kinds}
        if not differing:
            return
        changed = {kind.api_version for kind in (*kinds, *self._kinds) if id(kind) in differing}
        self._groups = openapi.group_versions(kinds)
        self._kinds = tuple(kinds)
        kept = [path for path, version in self._groups.items() if version not in changed]
        self._built = {path: self._built[path] for path in kept if path in self._built}

    async def openapi_v2(self, req: ApiRequest, resp: falcon.asgi.Response) -> None:
        """Respond with the OpenAPI v2 document, as JSON or protobuf."""
        offers = req.header(b"accept").split(",")
        wanted = next((offer for offer in offers if OPENAPI_PROTOBUF in offer or "json" in offer), "")
        resp.content_type = media_type = OPENAPI_PROTOBUF_TYPE if OPENAPI_PROTOBUF in wanted else JSON
        resp.vary = ("Accept",)
        _respond(req, resp, *await self._documents([media_type]))

    async def openapi_v3(self, req: ApiRequest, resp: falcon.asgi.Response, path: str) -> None:
        """Respond with the OpenAPI v3 document of a group version, or with the index if `path` is empty."""
        if not path:
            paths = list(self._groups)
            built = zip(paths, await self._documents(paths), strict=True)
            urls = {name: f"/openapi/v3/{name}?hash={document.digest}" for name, document in built}
            resp.media = {"paths": {name: {"serverRelativeURL": url} for name, url in {**urls, **self._remote}.items()}}
            return
        if path not in self._groups:
            raise NotFoundError(PAGE_NOT_FOUND)
        (document,) = await self._documents([path])
        _respond(req, resp, document)
        if req.value("hash") == document.digest:
            resp.cache_control = ("public", "immutable")

    async def _documents(self, keys: Sequence[str]) -> list[Encoded]:
        # `describe` replaces these, so a document of outdated kinds never enters the current cache.
        built = self._built
        kinds = self._kinds
        groups = self._groups

        def build() -> None:
            for key in keys:
                built[key] = built.get(key) or _build(kinds, self._attached, key, groups)

        if any(key not in built for key in keys):
            async with self._building:
                await offload(build)
        return [built[key] for key in keys]


def _build(kinds: Sequence[KindDefinition], attached: Attached, key: str, groups: Mapping[str, str]) -> Encoded:
    document = openapi.build_v3(kinds, groups[key], attached) if key in groups else openapi.build_v2(kinds, attached)
    data = openapi.encode_v2(document) if key == OPENAPI_PROTOBUF_TYPE else orjson.dumps(document)
    return Encoded(data, hashlib.sha256(data).hexdigest()[:32].upper())


def _respond(req: ApiRequest, resp: falcon.asgi.Response, document: Encoded) -> None:
    resp.etag = document.digest
    if document.digest in req.header(b"if-none-match"):
        resp.status = 304
    else:
        resp.data = document.data
