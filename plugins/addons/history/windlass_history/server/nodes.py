"""The exchange with nodes: their measurements, their logs, and the erasure of those."""

import asyncio
from collections.abc import AsyncGenerator, Mapping, Sequence
from typing import Any

from marshmallow import EXCLUDE, Schema, ValidationError, fields, validate

from windlass import ApiError, NotFoundError, Obj, UnavailableError
from windlass.aio import each
from windlass.apis.resources import NODES, PODS
from windlass.client import HttpRequest, HttpResponse, error_of
from windlass.errors import BadRequestError, ErrorDetails
from windlass.objects import get_condition
from windlass.plugin.apiserver import ServerContext
from windlass_history.paths import ON_NODE
from windlass_history.server.recorder import FINAL, Recorder
from windlass_history.server.records import PARSE_COST, format_time
from windlass_history.server.tables import ERASED, Entry, Kind, Tables

MISSING_HEADER = "windlass-missing"
MAX_MEASUREMENTS = 1000
MAX_KEPT = 10_000
YEAR_3000 = 32_503_680_000
ERASE_SECONDS = 5.0


def _amount(maximum: float) -> fields.Float:
    return fields.Float(allow_none=True, validate=validate.Range(0, maximum))


class _Measurement(Schema):
    uid = fields.String(required=True, validate=validate.Length(1, 64))
    started = _amount(YEAR_3000)
    finished = _amount(YEAR_3000)
    cpuSeconds = _amount(FINAL - 1)  # noqa: N815 - as in the API
    peakMemoryBytes = fields.Integer(allow_none=True, validate=validate.Range(0, 2**62))  # noqa: N815


class _Report(Schema):
    pods = fields.List(
        fields.Nested(_Measurement(unknown=EXCLUDE)), load_default=(), validate=validate.Length(max=MAX_MEASUREMENTS)
    )
    kept = fields.List(fields.String(), load_default=(), validate=validate.Length(max=MAX_KEPT))


def _accept(tables: Tables, node: str, report: Obj, namespaces: Mapping[str, str], now: float) -> list[str]:
    entries = []
    for measurement in report["pods"]:
        uid = measurement.pop("uid")
        stored = (entry.namespace for entry in tables.get(Kind.POD, uid) if entry.data["node"] == node)
        # What belongs to no known pod counts as the node's own, so that it cannot push out a namespace's records.
        namespace = namespaces.get(uid) or next(stored, f"node/{node}")
        # CPU time only grows, so it orders a pod's measurements. That of a finished pod wins over all others.
        version = (FINAL if measurement.get("finished") else 0) + (measurement.get("cpuSeconds") or 0)
        entries.append(Entry(Kind.MEASUREMENT, uid, node, version, namespace, now, measurement))
    tables.put(entries)
    return [uid for uid in report["kept"] if any(entry.version == ERASED for entry in tables.get(Kind.POD, uid))]


async def accept_report(server: ServerContext, node: str, body: Any) -> list[str]:
    """Store a node's measurements, and return the erased pods whose logs it still keeps. Raises ApiError."""
    try:
        report = await asyncio.to_thread(_Report(unknown=EXCLUDE).load, body)
    except ValidationError as error:
        raise BadRequestError(f"invalid measurements: {str(error.messages)[:500]}") from None
    recorder = server.shared(Recorder)
    if not (report["pods"] or recorder.database.path.exists()):
        return []
    pods = server.reader.list(PODS.qualified, "", f"spec.nodeName={node}") if report["pods"] else ()
    namespaces = {pod["metadata"]["uid"]: pod["metadata"]["namespace"] async for pod in each(pods, PARSE_COST)}
    erased = await recorder.database.run(_accept, node, report, namespaces, server.clock.now().timestamp())
    if report["pods"]:
        recorder.changed.set()
    return erased


def _path(node: str, *segments: str) -> str:
    return "/".join((f"/api/v1/nodes/{node}/proxy{ON_NODE}", *segments))


def _is_off(server: ServerContext, node: str) -> bool:
    """Return whether a node has stopped reporting. Each request to it would wait for a timeout."""
    found = server.reader.get(NODES.qualified, "", node) or {}
    return (get_condition(found, "Ready") or {}).get("status") == "Unknown"


async def read_log(
    server: ServerContext, record: Obj, container: str, params: Mapping[str, str]
) -> AsyncGenerator[bytes]:
    """Yield the node's header about missing parts, and then a container's log. Raises ApiError before the header."""
    node = record["node"]
    details = ErrorDetails(name=record["name"], kind=PODS.plural)
    if not node:
        yield b""
        return
    start = format_time(record["started"] or record["created"])
    end = format_time(record["finished"])
    until = f"{end[:19]}Z" if end else "now"  # in whole seconds
    subject = f"the log of pod {record['name']} from {str(start)[:19]}Z to {until}"
    if server.reader.get(NODES.qualified, "", node) is None:
        raise NotFoundError(f"{subject} was on node {node}, which has been removed", details=details)
    if _is_off(server, node):
        raise UnavailableError(f"{subject} is on node {node}, which is off; try again when it is back")
    request = HttpRequest("GET", _path(node, "logs", record["uid"], container), list(params.items()))
    async with server.client.transport.stream(request) as response:
        if response.status != 200:
            error = error_of(HttpResponse(response.status, {}, b"".join([chunk async for chunk in response.chunks])))
            if error.code == 404:
                raise NotFoundError(f"{subject} is not kept on node {node}: {error}", details=details)
            raise error if error.code == 400 else UnavailableError(f"{subject} is on node {node}: {error}")
        yield response.headers.get(MISSING_HEADER, "").encode()
        async for chunk in response.chunks:
            yield chunk


async def erase_logs(server: ServerContext, node: str, uids: Sequence[str]) -> bool:
    """Have a node remove the logs of some pods, and return whether it has. Otherwise it does after its next report."""
    if _is_off(server, node):
        return False
    try:
        for start in range(0, len(uids), MAX_KEPT):
            async with asyncio.timeout(ERASE_SECONDS):
                await server.client.raw("POST", _path(node, "erasures"), body={"uids": uids[start : start + MAX_KEPT]})
    except ApiError, TimeoutError:
        return False
    return True
