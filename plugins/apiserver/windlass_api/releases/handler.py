"""The HTTP handlers: POST to `manifests` applies, DELETE deletes, and POST to `releases/rollback` rolls back."""

import asyncio
from collections.abc import Mapping
from functools import partial

from windlass.aio.fairness import offload, preload
from windlass.api.http.body import read_bytes
from windlass.api.http.request import ApiRequest
from windlass.api.http.response import Pending, Response, Stream
from windlass.api.resources.endpoints import RawResource, RawSubresource
from windlass.apimachinery.parsing.manifests import Manifest
from windlass.apis.resources import RELEASES
from windlass.apiserver.context import Server
from windlass.errors import BadRequestError, ConfigError, RequestTimeoutError
from windlass.plugin import hookspecs
from windlass.plugin.converting import parse_options
from windlass.plugin.formats import Conversion, FormatRequest, ManifestFormat
from windlass.registry.registry import Registry
from windlass_api.flowcontrol.levels import Pool
from windlass_api.flowcontrol.ticket import Ticket
from windlass_api.manifests.access import check_may_write
from windlass_api.manifests.body import Converter, read_body
from windlass_api.manifests.hooks import without_other_hooks
from windlass_api.manifests.options import Options
from windlass_api.manifests.passes import run_pass
from windlass_api.manifests.results import MANIFESTS
from windlass_api.releases.services import services_of

BODY_LIMIT_FACTOR = 3
"""Operators ship bundles of CRDs that are larger than one object may be."""
PARSE_TIMEOUT_FACTOR = 5
"""A busy server can need more than the request timeout for the largest body."""


class ManifestsHandler:
    """Receives a request within the server's request timeout. The rest has its own limits."""

    def __init__(self, server: Server, formats: Mapping[str, ManifestFormat]) -> None:
        config = server.settings
        self._formats = formats
        self._server = server
        self._services = services_of(server)
        self._max_bytes = config.max_body_bytes * BODY_LIMIT_FACTOR
        # Each one keeps its parsed objects in memory until it ends.
        self._batches = Pool("manifests requests", max(1, config.max_write_requests // 8))

    async def handle(self, request: ApiRequest) -> Pending:
        """Respond with a result per object. Raises 400, 403, 413 and 429 before any object is written."""
        request.connection.limit = self._max_bytes
        body = await read_bytes(request)
        self._enter(request)

        async def finish() -> Response:
            response = await self._submit(request, body)
            return await response.finish() if isinstance(response, Pending) else response

        return Pending(finish)

    async def _submit(self, request: ApiRequest, body: bytes) -> Pending | Stream:
        await preload("windlass_api.releases.responding")
        from windlass_api.releases.responding import respond  # noqa: PLC0415 - not needed before the first apply

        try:
            async with asyncio.timeout(self._server.settings.request_timeout_seconds * PARSE_TIMEOUT_FACTOR):
                manifests, conversion = await self._parse(request, body)
        except TimeoutError:
            raise RequestTimeoutError("nothing was changed, because reading the files ran out of time") from None
        options = Options.parse(request, conversion, has_manifests=bool(manifests))
        if request.method == "DELETE":
            return respond(request, self._services, options, lambda one: one.delete(manifests), conversion.warnings)
        manifests, skipped = await run_pass(manifests, without_other_hooks, manifests)
        warnings = [*conversion.warnings, *skipped]
        return respond(request, self._services, options, lambda one: one.apply(manifests), warnings)

    async def roll_back(self, request: ApiRequest, registry: Registry) -> Pending | Stream:
        """Return to a release. The response is that of `handle`."""
        from windlass_api.releases.responding import respond  # noqa: PLC0415

        self._enter(request)
        record = (await registry.get(request.parsed_path.namespace, request.parsed_path.name)).bare
        options = Options.parse(request, Conversion(()), has_manifests=True)
        secrets = bool(request.flag("secrets"))
        return respond(
            request, self._services, options, lambda one: one.roll_back(record, restores_secrets=secrets), ()
        )

    async def _parse(self, request: ApiRequest, body: bytes) -> tuple[list[Manifest], Conversion]:
        if not body and request.method == "DELETE" and request.flag("prune"):
            return [], Conversion(())
        verb = "delete" if request.method == "DELETE" else "patch"
        check = partial(check_may_write, self._server, request.context.user, verb, request.value("namespace"))
        converter = Converter(self._formats, _format_request(request), check)
        content_type = request.header(b"content-type")
        manifests, conversion = await offload(read_body, body, content_type, self._max_bytes, converter)
        return manifests, conversion or Conversion(())

    def _enter(self, request: ApiRequest) -> None:
        if isinstance(request.connection.ticket, Ticket):
            request.connection.ticket.enter(self._batches)


def _format_request(request: ApiRequest) -> FormatRequest:
    try:
        options = parse_options(request.values("option"))
    except ConfigError as error:
        raise BadRequestError(str(error)) from None
    return FormatRequest({}, request.value("namespace"), options, is_deletion=request.method == "DELETE")


def endpoints(server: Server) -> list[RawResource | RawSubresource]:
    """Return `manifests` and `releases/rollback`."""
    formats = server.plugins.build_all(hookspecs.register_manifest_formats, {})
    handler = ManifestsHandler(server, formats)
    return [
        RawResource(MANIFESTS, {"create": handler.handle, "deletecollection": handler.handle}),
        RawSubresource(RELEASES, "rollback", {"create": handler.roll_back}, MANIFESTS),
    ]
