"""Send the outcome of a submission as one document or, with `progress=true`, after lines that report its progress."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from functools import partial

import orjson

from windlass.api.http.request import ApiRequest
from windlass.api.http.response import ApiResponse, Pending, SendChunk, Stream
from windlass.apimachinery.status import to_status
from windlass.apimachinery.types import Obj
from windlass.errors import ApiError, UnavailableError, WindlassError
from windlass_api.manifests.options import Options
from windlass_api.manifests.passes import run_pass
from windlass_api.manifests.results import Outcome
from windlass_api.manifests.subrequests import Caller
from windlass_api.releases.readiness import Report
from windlass_api.releases.services import Services
from windlass_api.releases.submission import Submission

JSON_LINES = "application/jsonl"


def respond(
    request: ApiRequest,
    services: Services,
    options: Options,
    action: Callable[[Submission], Awaitable[Outcome]],
    warnings: Sequence[str],
) -> Pending | Stream:
    """Return the response that runs the action. `warnings` go to the first result."""
    caller = Caller.of(request)

    async def run(report: Report) -> tuple[int, Obj]:
        outcome = await action(Submission(services, caller, options, report))
        if outcome.results:
            outcome.results[0].warnings += warnings
        status, summary = await run_pass(outcome.results, partial(outcome.summarize, dry_run=options.dry_run))
        return status, summary | ({"applySet": options.apply_set.id} if options.apply_set else {})

    def release_seat(_line: str) -> None:
        """Let other requests be served. A request reports when it begins to wait."""
        if request.connection.ticket is not None:
            request.connection.ticket.release_seat()

    async def finish() -> ApiResponse:
        status, summary = await run(release_seat)
        return ApiResponse(orjson.dumps(summary, option=orjson.OPT_INDENT_2 | orjson.OPT_APPEND_NEWLINE), status)

    return Stream(partial(_stream, run), JSON_LINES) if request.flag("progress") else Pending(finish)


async def _stream(run: Callable[[Report], Awaitable[tuple[int, Obj]]], send: SendChunk) -> None:
    """Send the lines. The last one is the summary, or the Status of an error."""
    lines: asyncio.Queue[Obj] = asyncio.Queue()

    async def produce() -> None:
        try:
            _, last = await run(lambda line: lines.put_nowait({"progress": line}))
        except WindlassError as error:
            last = to_status(error if isinstance(error, ApiError) else UnavailableError(str(error)))
        lines.put_nowait(last)

    async with asyncio.TaskGroup() as group:
        group.create_task(produce())
        while True:
            line = await lines.get()
            await send(orjson.dumps(line, option=orjson.OPT_APPEND_NEWLINE))
            if "progress" not in line:
                return
