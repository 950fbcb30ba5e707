"""Add hints to the failed objects of a request."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from itertools import islice

import orjson

from windlass.aio.fairness import offload
from windlass.apimachinery.parsing.manifests import Manifest
from windlass.apimachinery.types import Obj
from windlass.client.messages import HttpRequest, path_of
from windlass.errors import ApiError, BadRequestError, ConflictError, InvalidError
from windlass.logs import get_logger
from windlass_api.manifests.conflicts import conflict_hints
from windlass_api.manifests.hints.fields import field_hints
from windlass_api.manifests.hints.immutable import immutable_hints, is_immutable_change
from windlass_api.manifests.hints.kinds import kind_hints, served_kinds
from windlass_api.manifests.hints.schemas import Schema
from windlass_api.manifests.results import Result, UnknownKindError
from windlass_api.manifests.subrequests import Subrequests

MAX_OBJECTS = 20
"""Later failures get no hints, which bounds the CPU time of a request."""
NO_LINE = "line 0: "
"""How the hints for a converted object start."""
AGGREGATED = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"
log = get_logger(__name__)


class Advisor:
    """Reads each discovery and OpenAPI document at most once, as the caller."""

    def __init__(self, subrequests: Subrequests) -> None:
        self._subrequests = subrequests
        self._documents: dict[str, Obj] = {}

    async def advise(self, results: Sequence[Result], deadline: float) -> None:
        """Set the `hint` of failed results until `deadline`, in event loop time."""
        with suppress(TimeoutError):
            async with asyncio.timeout_at(deadline):
                for result in islice((result for result in results if result.error is not None), MAX_OBJECTS):
                    try:
                        hints = await self._hints(result)
                        result.hint = "\n".join(hint.removeprefix(NO_LINE) for hint in hints)
                    except Exception:  # an aggregated API's documents may have any shape, and objects have been written
                        log.exception("manifest_hint_failed", kind=result.manifest.kind)

    async def _hints(self, result: Result) -> list[str]:
        manifest = result.manifest
        error = result.error
        if isinstance(error, UnknownKindError):
            groups = [await self._document(path, AGGREGATED) for path in ("/api", "/apis")]
            return await offload(kind_hints, manifest, [kind for group in groups for kind in served_kinds(group)])
        if isinstance(error, ConflictError):
            return list(conflict_hints(error))
        hints = await self._immutable_hints(result) if error and is_immutable_change(error) else []
        if isinstance(error, BadRequestError | InvalidError):
            hints += await self._field_hints(manifest)
        return hints

    async def _immutable_hints(self, result: Result) -> list[str]:
        assert result.resource is not None
        stored: Obj = {}
        with suppress(ApiError):
            stored = await self._subrequests.get(path_of(result.resource, result.namespace, result.manifest.name))
        return immutable_hints(result.identity, result.manifest.obj, stored)

    async def _field_hints(self, manifest: Manifest) -> list[str]:
        prefix = "apis" if "/" in manifest.api_version else "api"
        schema = Schema.of_kind(await self._document(f"/openapi/v3/{prefix}/{manifest.api_version}"), manifest.kind)
        return await offload(field_hints, manifest, schema) if schema else []

    async def _document(self, path: str, accept: str = "application/json") -> Obj:
        """Return a document, or {} if it is not served or the caller may not read it."""
        if path not in self._documents:
            self._documents[path] = {}
            with suppress(ApiError):
                response = await self._subrequests.send(HttpRequest("GET", path, headers={"Accept": accept}))
                self._documents[path] = await offload(orjson.loads, response.body)
        return self._documents[path]
