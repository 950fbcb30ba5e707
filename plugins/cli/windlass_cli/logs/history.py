"""Reads the history, which has the logs of deleted pods, and the earlier runs and rotated lines of existing ones."""

from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, AsyncExitStack, asynccontextmanager
from datetime import UTC, datetime

import click
import orjson

from windlass import ApiError, NotFoundError, Obj, UnavailableError
from windlass.cli.toolkit.streams import checked_stream, read_stream, whole_lines
from windlass.client import Client, HttpRequest, HttpStream
from windlass.clock import parse_rfc3339
from windlass.commands import Scope
from windlass_cli.logs.sources import Source

PATH = "/history.windlass.dev/v1/pods"
MAX_PODS = 10_000
"""The server's limit."""
READ_FAILED = b"failed to read the log: "
"""Begins the line with which a node ends a log that it cannot read."""


def warn(text: str) -> None:
    """Report a part of the logs that is missing."""
    click.echo(f"warning: {text}", err=True)


async def stamped_lines(chunks: AsyncIterator[bytes]) -> AsyncIterator[list[bytes]]:
    """Yield the lines of a log with timestamps. The node's error line has none, and raises UnavailableError."""
    async for lines in whole_lines(chunks):
        if not lines[-1].startswith(READ_FAILED):
            yield lines
            continue
        failure = lines.pop()
        if lines:
            yield lines
        raise UnavailableError(failure.decode(errors="replace").strip())


def read_records(scope: Scope, filters: Mapping[str, str], params: Mapping[str, str]) -> list[Obj] | None:
    """Return the records in the period of a log's `params`, newest first, or None if there is no history."""
    period = {"since": params.get("sinceTime", ""), "sinceSeconds": params.get("sinceSeconds", "")}
    try:
        listed = scope.read(PATH, {"namespace": scope.namespace, "limit": str(MAX_PODS), **period, **filters})
    except ApiError as error:
        if error.code not in (403, 404):  # otherwise the plugin is blocked, or the user may not read it
            warn(f"deleted pods are left out, because the history cannot be read: {error}")
        return None
    if listed["more"] and "limit" not in filters:
        warn(f"only the newest {len(listed['items'])} pods are read; use --since, or name fewer pods")
    cut = listed.get("incompleteBefore")
    if cut and _begins_before(params, parse_rfc3339(cut)):
        warn(f"pods that finished before {cut} are left out, because their records were removed for space")
    return list(listed["items"])


def _begins_before(params: Mapping[str, str], moment: datetime) -> bool:
    if seconds := params.get("sinceSeconds"):
        return int(seconds) > (datetime.now(UTC) - moment).total_seconds()
    return bool(params.get("sinceTime")) and parse_rfc3339(params["sinceTime"]) < moment


def with_records(pods: Sequence[Obj], records: Sequence[Obj]) -> list[Obj]:
    """Return the pods, and then the others that the records describe. Each recorded one has the key `record`."""
    by_uid = {pod["metadata"]["uid"]: pod for pod in pods}
    for record in records:
        by_uid[record["uid"]] = (by_uid.get(record["uid"]) or _pod_of(record)) | {"record": record}
    return list(by_uid.values())


def _pod_of(record: Obj) -> Obj:
    metadata = {key: record[key] for key in ("namespace", "name", "uid", "labels", "annotations")}
    spec = {key: [{"name": name} for name in record[key]] for key in ("initContainers", "containers")}
    return {"kind": "Pod", "metadata": metadata, "spec": spec}


def open_recorded(client: Client, source: Source, params: Mapping[str, str]) -> AbstractAsyncContextManager[HttpStream]:
    """Open the recorded log of all runs of a container. Raises ApiError."""
    query = [item for item in {**params, "namespace": source.namespace, "name": source.pod}.items() if item[1]]
    request = HttpRequest("GET", f"{PATH}/{source.uid}/log", query, {"User-Agent": client.user_agent})
    return checked_stream(client, request)


def missing_from(stream: HttpStream) -> list[str]:
    """Return a sentence for each part that a recorded log lacks."""
    return list(orjson.loads(stream.headers.get("windlass-missing", "[]")))


@asynccontextmanager
async def open_log(client: Client, source: Source, params: Mapping[str, str]) -> AsyncIterator[AsyncIterator[bytes]]:
    """Return the chunks of a recorded log, or else of the live one. Raises ApiError."""
    params = {**params, "container": source.container}
    async with AsyncExitStack() as stack:
        if source.record is None:
            yield await stack.enter_async_context(read_stream(client, source.path, params))
            return
        try:
            stream = await stack.enter_async_context(open_recorded(client, source, params))
        except ApiError as error:
            if source.record["deleted"]:  # the live log of that name would be another pod's
                raise
            try:
                chunks = await stack.enter_async_context(read_stream(client, source.path, params))
            except ApiError as live_error:  # only the history's error names the period that is missing
                raise live_error if isinstance(error, NotFoundError) else error from None
            if not isinstance(error, NotFoundError):  # otherwise the node keeps no history
                warn(f"{source.label}: only the live log is shown: {error}")
        else:
            chunks = stream.chunks
            for sentence in missing_from(stream):
                warn(f"{source.label}: {sentence}")
        yield chunks
