"""The HTTP interface, and who may use it. docs/reference/monitoring.md lists the parameters."""

import asyncio
import re
from collections import defaultdict
from collections.abc import Iterable
from contextlib import suppress
from typing import Any

from windlass import Attributes, ForbiddenError, NotFoundError, Obj
from windlass.aio import each
from windlass.clock import parse_rfc3339
from windlass.errors import BadRequestError, ErrorDetails
from windlass.objects import parse_label_selector
from windlass.plugin.apiserver import ServerContext
from windlass.plugin.interfaces.authn import ADMIN_GROUP, NODE_GROUP, NODE_PREFIX
from windlass_history.server import nodes
from windlass_history.server.queries import Order, Queries, Selection, order_of, total_usage
from windlass_history.server.recorder import Recorder
from windlass_history.server.records import DEFAULT_CONTAINER, for_clients, format_time, namespace_uid
from windlass_history.server.replication import Replication
from windlass_history.server.tables import CRASHED, ERASED, PAGE, Entry, Kind, Tables
from windlass_history.server.timeline import MAX_STEPS, Timeline

GROUP = "history.windlass.dev"
RECORDS = "podrecords"
DEFAULT_LIMIT = 100
MAX_LIMIT = 10_000
FORMAT_MICROSECONDS = 20
GROUPINGS = ("user", "queue", "namespace")
LOG_PARAMETERS = ("sinceSeconds", "sinceTime", "tailLines", "previous", "limitBytes", "timestamps")
NAME = re.compile(r"[a-z0-9][a-z0-9.-]{0,252}")


def _name(req: Any, parameter: str) -> str:
    name: str = req.get_param(parameter) or ""
    if name and not NAME.fullmatch(name):
        raise BadRequestError(f"the parameter {parameter} must be a valid name, not {name[:80]!r}")
    return name


def _given(req: Any, parameters: Iterable[str]) -> dict[str, Any]:
    """Return those of some parameters that are not empty."""
    values = {parameter: req.get_param(parameter) for parameter in parameters}
    return {parameter: value for parameter, value in values.items() if value}


def _time(req: Any, parameter: str, default: float) -> float:
    text = req.get_param(parameter)
    if not text:
        return default
    try:
        return max(parse_rfc3339(text).timestamp(), 0)
    except ValueError, OverflowError:
        raise BadRequestError(f"the parameter {parameter} must be an RFC 3339 time, not {text[:80]!r}") from None


def _position(req: Any) -> Order | None:
    text = req.get_param("continue")
    if not text:
        return None
    try:
        end, created, uid = text.split(" ")
        return float(end), float(created), uid
    except ValueError:
        raise BadRequestError("the parameter continue must be the value from the previous response") from None


def _timeline(req: Any, by: str, since: float, until: float) -> Timeline | None:
    steps = req.get_param_as_int("steps", min_value=1, max_value=MAX_STEPS)
    if steps is None:
        return None
    if not 0 < since < until:
        raise BadRequestError("the parameter steps needs a period that has begun: pass since or sinceSeconds")
    return Timeline(by, since, until, steps)


class Routes:
    """The responders."""

    def __init__(self, server: ServerContext) -> None:
        self._server = server
        self._queries = Queries(server)

    def _now(self) -> float:
        return self._server.clock.now().timestamp()

    def _authorize_reading(self, req: Any, name: str = "", subresource: str = "log") -> Selection:
        """Require the permission that the live logs need, and return the records that it covers. Raises 403."""
        namespace = _name(req, "namespace")
        uid = namespace_uid(self._server.reader, namespace)
        # A deleted namespace has no roles of its own, so its records need the permission for all namespaces.
        scope = namespace if uid else ""
        self._authorize(Attributes(req.context.user, "get", "", "v1", "pods", subresource, scope, name))
        return Selection(namespace, uid)

    def _authorize(self, attributes: Attributes) -> None:
        try:
            self._server.authorize(attributes)
        except ForbiddenError as error:  # by the name, a client knows that the route exists
            raise ForbiddenError(error.message, details=ErrorDetails(name=attributes.name or RECORDS)) from None

    async def _select(self, req: Any) -> Selection:
        name = _name(req, "name")
        workload = req.get_param("workload") or ""
        allowed = self._authorize_reading(req, name)
        kind, slash, workload_name = workload.partition("/")
        terms = [f"pod/{name}"] if name else []
        if workload:
            if not (slash and NAME.fullmatch(workload_name)):
                raise BadRequestError(f"the parameter workload must be KIND/NAME, not {workload[:80]!r}")
            terms.append(f"{kind.lower()}/{workload_name}")
        fields = _given(req, ("user", "queue", "node", "state"))
        if req.get_param_as_bool("deleted", blank_as_true=False):
            fields["deleted"] = True
        if req.get_param_as_bool("crashed", blank_as_true=False):
            terms.append(CRASHED)
        since = _time(req, "since", 0)
        if req.get_param("sinceSeconds"):
            since = max(self._now() - req.get_param_as_int("sinceSeconds", min_value=1, max_value=2**62), 0)
        until = _time(req, "until", float("inf"))
        if since > until:
            raise BadRequestError("the period ends before it begins")
        labels = parse_label_selector(req.get_param("labelSelector") or "")
        await self._queries.catch_up()
        return Selection(allowed.namespace, allowed.namespace_uid, terms, labels, fields, since, until)

    async def _incomplete(self, selection: Selection) -> Obj:
        return {"incompleteBefore": format_time(await self._queries.incomplete_before(selection))}

    async def get_pods(self, req: Any, resp: Any) -> None:
        """List records: first the pods that still run, and then the others by their end."""
        selection = await self._select(req)
        limit = req.get_param_as_int("limit", min_value=1, max_value=MAX_LIMIT, default=DEFAULT_LIMIT)
        found, has_more = await self._queries.newest(selection, limit, _position(req))
        now = self._now()
        resp.media = {
            "items": [for_clients(record, now) async for record in each(found, FORMAT_MICROSECONDS)],
            "more": has_more,
            "continue": "{} {} {}".format(*order_of(found[-1])) if has_more else "",
            **await self._incomplete(selection),
        }

    async def get_usage(self, req: Any, resp: Any) -> None:
        """Sum records over a period, and with `steps` also over its parts."""
        selection = await self._select(req)
        now = self._now()
        by = req.get_param("by") or GROUPINGS[0]
        if by not in GROUPINGS:
            raise BadRequestError(f"the parameter by must be one of {', '.join(GROUPINGS)}")
        found = self._queries.every(selection)
        timeline = _timeline(req, by, selection.since, min(selection.until, now))
        if timeline is not None:
            found = timeline.counting(found, now)
        items = await total_usage(found, by, selection.since, selection.until, now)
        period = {"since": format_time(selection.since), "until": format_time(min(selection.until, now))}
        resp.media = {"by": by, **period, "items": items, **await self._incomplete(selection)}
        if timeline is not None:
            resp.media |= {"series": timeline.series, "peaks": timeline.peaks}

    async def _record(self, req: Any, uid: str) -> Obj:
        namespace = _name(req, "namespace")
        name = _name(req, "name")
        allowed = self._authorize_reading(req, name)
        record = await self._queries.find(uid, namespace, name)
        if record is None:
            await self._queries.catch_up()
            record = await self._queries.find(uid, namespace, name)
        if record is None or not allowed.matches(record) or name not in ("", record["name"]):
            raise NotFoundError(f"the history has no pod with the uid {uid}", details=ErrorDetails(name=name or uid))
        return record

    async def get_pod(self, req: Any, resp: Any, uid: str) -> None:
        """Return one record. That of a crash has the pod, for a caller who may read pods."""
        record = await self._record(req, uid)
        resp.media = for_clients(record, self._now())
        with suppress(ForbiddenError):
            self._authorize_reading(req, record["name"], subresource="")
            if "pod" in record:
                resp.media |= {"pod": record["pod"]}

    async def get_log(self, req: Any, resp: Any, uid: str) -> None:
        """Stream a container's log from its node."""
        record = await self._record(req, uid)
        default = record["annotations"].get(DEFAULT_CONTAINER)
        names = record["containers"] + record["initContainers"]
        container = _name(req, "container") or (default if default in names else names[0])
        params = _given(req, LOG_PARAMETERS)
        chunks = nodes.read_log(self._server, record, container, params)
        missing = await anext(chunks)
        if missing:
            resp.set_header(nodes.MISSING_HEADER, missing.decode())
        resp.content_type = "text/plain"
        resp.stream = chunks

    async def delete_pods(self, req: Any, resp: Any) -> None:
        """Erase the deleted pods of a namespace, and of earlier ones of its name. With `name`, only those."""
        namespace = _name(req, "namespace")
        name = _name(req, "name")
        # Without the namespace, because its own administrators must not be able to erase what it has used.
        self._authorize(Attributes(req.context.user, "delete", GROUP, "v1", RECORDS))
        if not namespace or req.params.keys() - {"namespace", "name"} or req.params.get("name") == "":
            raise BadRequestError("an erasure takes only the parameter namespace, and optionally a pod's name")
        await self._queries.catch_up()
        selection = Selection(namespace, terms=[f"pod/{name}"] if name else [])
        now = self._now()
        existing = 0
        by_node = defaultdict(list)
        async for record in self._queries.every(selection):
            if record["deleted"]:
                by_node[record["node"]].append(record["uid"])
            else:
                existing += 1
        await self._store_tombstones(namespace, by_node, now)
        reachable = [node for node in by_node if node]
        done = await asyncio.gather(*(nodes.erase_logs(self._server, node, by_node[node]) for node in reachable))
        pending = sorted(node for node, is_done in zip(reachable, done, strict=True) if not is_done)
        resp.media = {"erased": sum(map(len, by_node.values())), "existing": existing, "pendingNodes": pending}

    async def _store_tombstones(self, namespace: str, by_node: dict[str, list[str]], now: float) -> None:
        recorder = self._server.shared(Recorder)
        for node, uids in by_node.items():
            for start in range(0, len(uids), PAGE):
                page = uids[start : start + PAGE]
                tombstones = [Entry(Kind.POD, uid, "", ERASED, namespace, now, {"node": node}) for uid in page]
                await recorder.database.run(Tables.put, tombstones)
        recorder.changed.set()
        await recorder.database.purge_journal()

    async def post_measurements(self, req: Any, resp: Any) -> None:
        """Accept a node's report."""
        user = req.context.user
        if NODE_GROUP not in user.groups or not user.name.startswith(NODE_PREFIX):
            raise ForbiddenError("only a node may report measurements")
        erased = await nodes.accept_report(self._server, user.name.removeprefix(NODE_PREFIX), await req.get_media())
        resp.media = {"erased": erased}

    async def post_entries(self, req: Any, resp: Any) -> None:
        """Send another API server what it lacks."""
        if ADMIN_GROUP not in req.context.user.groups:
            raise ForbiddenError("only an API server may copy the history")
        resp.media = await self._server.shared(Replication).respond(await req.get_media())
