"""`/workers/{name}/...`: the requests that node workers serve."""

from collections.abc import AsyncIterator, Sequence
from typing import Any

import falcon
import falcon.asgi

from windlass import ApiError
from windlass.boundary.calls import Errors
from windlass_hostagent.extensions import Extension
from windlass_hostlib.workers import RequestServing, WorkerRequest, WorkerResponse

MAX_BODY_BYTES = 1 << 20
ERRORS = Errors(shows_text=False)


class WorkerRoutes:
    """Passes each request to the worker that it names."""

    def __init__(self, workers: Sequence[Extension[Any]]) -> None:
        self._workers = {
            worker.name.partition("/")[2]: worker for worker in workers if isinstance(worker.driver, RequestServing)
        }

    async def on_get(self, req: falcon.asgi.Request, resp: falcon.asgi.Response, name: str, path: str) -> None:
        """Respond as the worker does. Raises 404 without such a worker, and 413 for a large body."""
        worker = self._workers.get(name)
        if worker is None:
            raise falcon.HTTPNotFound(description=f'no worker "{name}" serves requests on this node')
        body = await req.stream.read(MAX_BODY_BYTES + 1)
        if len(body) > MAX_BODY_BYTES:
            raise falcon.HTTPError(413, description=f"the body is longer than {MAX_BODY_BYTES} bytes")
        params = {key: value if isinstance(value, str) else value[0] for key, value in req.params.items()}
        try:
            response = await _serve(worker, WorkerRequest(req.method, tuple(path.split("/")), params, body))
        except ApiError as error:
            raise falcon.HTTPError(error.code, description=error.message) from error
        resp.set_headers(response.headers)
        resp.content_type = response.content_type
        if isinstance(response.body, bytes):
            resp.data = response.body
        else:
            resp.stream = response.body if worker.calls.is_built_in else _chunks(worker, response.body)

    on_post = on_get


async def _serve(worker: Extension[Any], request: WorkerRequest) -> WorkerResponse:
    """Call the worker. Raises its ApiError, or one that names its plugin."""
    with worker.calls.guard("serve", ERRORS) as call:
        call.report_if_slow()
        response: WorkerResponse = await worker.driver.serve(request)
        if not hasattr(response, "body"):
            raise call.fail(f"returned {type(response).__name__}, not WorkerResponse")
    return response


async def _chunks(worker: Extension[Any], body: AsyncIterator[bytes]) -> AsyncIterator[bytes]:
    """Read a streamed body inside the boundary, because producing it runs the worker's code."""
    try:
        while True:
            with worker.calls.guard("serve", ERRORS):
                chunk = await anext(body, None)
            if chunk is None:
                return
            yield chunk
    finally:
        if hasattr(body, "aclose"):
            with worker.calls.guard("serve", ERRORS):
                await body.aclose()
