"""The HTTP handler of the manifests endpoint: POST applies, DELETE deletes."""

import asyncio
from collections.abc import Mapping
from functools import partial

import orjson

from windlass.aio.fairness import offload
from windlass.api.http.body import read_bytes
from windlass.api.http.request import ApiRequest
from windlass.api.http.response import ApiResponse
from windlass.api.resources.endpoints import RawResource
from windlass.apiserver.context import Server
from windlass.errors import BadRequestError, ConfigError
from windlass.plugin import hookspecs
from windlass.plugin.converting import parse_options
from windlass.plugin.formats import FormatRequest, ManifestFormat
from windlass_api.flowcontrol.levels import Pool
from windlass_api.flowcontrol.ticket import Ticket
from windlass_api.manifests.access import check_may_write
from windlass_api.manifests.body import Converter, read_body
from windlass_api.manifests.results import MANIFESTS
from windlass_kinds.rules.firewalls import NodeFirewalls

BODY_LIMIT_FACTOR = 3
"""Operators ship bundles of CRDs that are larger than one object may be."""
TIME_SHARE = 0.9
"""The share of the request timeout that objects may use. The rest is kept for sending their results."""


class ManifestsHandler:
    """Serves `manifests` with one subrequest per object."""

    def __init__(self, server: Server, formats: Mapping[str, ManifestFormat]) -> None:
        config = server.settings
        self._formats = formats
        self._server = server
        self._firewalls = NodeFirewalls(server.reader)
        self._max_bytes = config.max_body_bytes * BODY_LIMIT_FACTOR
        self._seconds = config.request_timeout_seconds * TIME_SHARE
        # Each one keeps its parsed objects in memory until it ends.
        self._batches = Pool("manifests requests", max(1, config.max_write_requests // 8))

    async def handle(self, request: ApiRequest) -> ApiResponse:
        """Respond with a result per object. Raises 400, 403, 409, 413 and 429 before any object is written."""
        from windlass_api.manifests.submission import Submission  # noqa: PLC0415 - not needed before the first apply

        deadline = asyncio.get_running_loop().time() + self._seconds
        request.connection.limit = self._max_bytes
        body = await read_bytes(request)
        if isinstance(request.connection.ticket, Ticket):
            request.connection.ticket.enter(self._batches)
        if not body and request.method == "DELETE" and request.flag("prune"):
            submission = Submission(request, [], None)
        else:
            verb = "delete" if request.method == "DELETE" else "patch"
            check = partial(check_may_write, self._server, request.context.user, verb, request.value("namespace"))
            converter = Converter(self._formats, _format_request(request), check)
            parsed = await offload(read_body, body, request.header(b"content-type"), self._max_bytes, converter)
            submission = Submission(request, *parsed)
        status, summary = await submission.run(self._server.registries.sources, self._firewalls, deadline)
        return ApiResponse(orjson.dumps(summary, option=orjson.OPT_INDENT_2 | orjson.OPT_APPEND_NEWLINE), status)


def _format_request(request: ApiRequest) -> FormatRequest:
    try:
        options = parse_options(request.values("option"))
    except ConfigError as error:
        raise BadRequestError(str(error)) from None
    return FormatRequest({}, request.value("namespace"), options, is_deletion=request.method == "DELETE")


def endpoints(server: Server) -> list[RawResource]:
    """Return `manifests`."""
    formats = server.plugins.build_all(hookspecs.register_manifest_formats, {})
    handler = ManifestsHandler(server, formats)
    return [RawResource(MANIFESTS, {"create": handler.handle, "deletecollection": handler.handle})]
