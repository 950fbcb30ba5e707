"""The requests below `/workers/history/`."""

import asyncio
import json
from collections.abc import AsyncIterator, Iterator

from windlass.errors import BadRequestError, NotFoundError, UnavailableError
from windlass_history.node.collector import Collector
from windlass_history.node.reading import Reader
from windlass_hostlib.workers import WorkerRequest, WorkerResponse, parse_log_options

MISSING_HEADER = "Windlass-Missing"


async def serve(collector: Collector, request: WorkerRequest) -> WorkerResponse:
    """Respond to a request. Raises ApiError."""
    try:
        match request.method, request.path:
            case "GET", ("logs", uid, container):
                return await _read(collector, uid, container, request)
            case "POST", ("erasures",):
                await collector.erase(_uids(request.body))
                return WorkerResponse(b"{}")
    except OSError as error:
        raise UnavailableError(f"the node's log archive cannot be used: {error}") from error
    raise NotFoundError(f"the history does not serve {request.method} {'/'.join(request.path)}")


def _uids(body: bytes) -> list[str]:
    try:
        uids = json.loads(body)["uids"]
    except ValueError, LookupError, TypeError, RecursionError:
        uids = None
    if not (isinstance(uids, list) and all(isinstance(uid, str) and uid.isascii() for uid in uids)):
        raise BadRequestError('the body must be {"uids": [...]}, with the uids of pods')
    return uids


async def _read(collector: Collector, uid: str, container: str, request: WorkerRequest) -> WorkerResponse:
    options = parse_log_options(request.params, collector.node.clock)
    problem = await collector.catch_up(uid)
    text = "text/plain; charset=utf-8"
    current = collector.container_ids(uid)
    if current == [] and not await asyncio.to_thread(collector.archive.rows, "SELECT 1 FROM runs WHERE uid = ?", uid):
        return WorkerResponse(b"", text)
    reader = await asyncio.to_thread(Reader, collector.archive, uid, container, options)
    missing = reader.missing(current or (), problem)
    return WorkerResponse(_in_threads(reader.blocks()), text, {MISSING_HEADER: json.dumps(missing)} if missing else {})


async def _in_threads(blocks: Iterator[bytes]) -> AsyncIterator[bytes]:
    while block := await asyncio.to_thread(next, blocks, b""):
        yield block
