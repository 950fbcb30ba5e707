"""The middleware that admits requests, and its metrics."""

import asyncio
from collections import Counter
from collections.abc import Iterator

import falcon.asgi
from prometheus_client import Metric
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily
from prometheus_client.registry import Collector

from windlass.aio import yield_to_loop
from windlass.api.http.connection import Connection
from windlass.api.http.context import PARENT
from windlass.api.http.paths import CREATED_STREAMS
from windlass.api.http.request import READ_VERBS, ApiRequest
from windlass.api.http.response import LongBody
from windlass.apimachinery.names import MANAGER_USER
from windlass.apiserver.context import Server
from windlass.plugin.interfaces.authn import ADMIN_GROUP
from windlass.serving.links import link_of
from windlass_api.flowcontrol.defaults import CATCH_ALL, EXEMPT
from windlass_api.flowcontrol.levels import Pool
from windlass_api.flowcontrol.schemas import Classifier
from windlass_api.flowcontrol.ticket import Ticket

MONITORING_PATHS = ("/healthz/", "/livez/", "/readyz/", "/metrics/")
KUBERNETES_KINDS = {"readOnly": "read", "mutating": "write"}
LONG_RUNNING = CREATED_STREAMS | {"log", "proxy"}
LATE_SECONDS = 0.5
CONGESTED_SECONDS = 3.0
"""How long the manager takes turns after a heartbeat was late. This covers the next renewal of its own Lease."""


class FlowControl(Collector):
    """Gives each request a ticket.

    A request has a seat from here until its response begins, except while it reads its body.
    """

    precedes_authorization = True
    """Requests that will be denied wait for their turn too."""

    def __init__(self, server: Server) -> None:
        self._turns = server.app.turns
        self._classifier = Classifier(server.backend.cache, server.settings, self._turns)
        self._streams = Pool("watches and streams", server.settings.max_watches)
        self._open: dict[str, set[Connection]] = {kind: set() for kind in ("read", "write", "watch", "exempt")}
        server.metrics.register(self)

    async def process_request(self, req: ApiRequest, resp: falcon.asgi.Response) -> None:
        """Wait for a turn and a seat. Raises 429."""
        kind = _request_kind(req)
        req.connection.occupy(self._open[kind])
        is_short = kind in ("read", "write")
        is_heartbeat = is_short and _is_heartbeat(req)
        if is_heartbeat:
            self._watch_heartbeat(req.connection, kind)
        if ADMIN_GROUP in req.context.user.groups:
            self._classifier.schemas[EXEMPT].dispatched += 1
            if req.context.user.name == MANAGER_USER:
                self._pace_manager(req, takes_turns=is_short and not is_heartbeat)
        else:
            await self._admit(req, resp, is_stream=kind == "watch")

    def _watch_heartbeat(self, connection: Connection, kind: str) -> None:
        """Count the server as congested whenever this request has been open for another `LATE_SECONDS`."""
        asyncio.get_running_loop().call_later(LATE_SECONDS, self._check_heartbeat, connection, kind)

    def _check_heartbeat(self, connection: Connection, kind: str) -> None:
        if connection in self._open[kind]:
            self._turns.congested_until = self._turns.now() + CONGESTED_SECONDS
            self._watch_heartbeat(connection, kind)

    def _pace_manager(self, req: ApiRequest, *, takes_turns: bool) -> None:
        """Let the manager's requests take turns while a heartbeat is late. They need no seat, and are never rejected.

        Otherwise each iteration of the loop runs all of them, and the heartbeat waits for that at each of its steps.
        """
        link = link_of(req.scope)
        if link is not None:
            link.is_paced = True
        if takes_turns:
            ticket = Ticket(self._classifier.schemas[EXEMPT], req.context.attributes)
            ticket.privilege()
            req.connection.ticket = ticket

    async def _admit(self, req: ApiRequest, resp: falcon.asgi.Response, *, is_stream: bool) -> None:
        request = req.context.attributes
        schema = self._classifier.classify(request)
        resp.set_header("x-kubernetes-pf-flowschema-uid", schema.uid)
        resp.set_header("x-kubernetes-pf-prioritylevel-uid", schema.level.uid)
        ticket = req.connection.ticket = Ticket(schema, request)
        if self._turns.is_busy:
            await yield_to_loop()  # the next step waits for its turn, so that even rejections are paced
        if is_stream:
            ticket.enter(self._streams)
        # A subrequest uses the seat of its parent. With one of its own, a level full of parents would deadlock.
        if req.parsed_path.subresource not in LONG_RUNNING and PARENT not in req.scope:
            await ticket.take_seat()
        schema.dispatched += 1

    async def process_response(self, req: ApiRequest, resp: falcon.asgi.Response, *_outcome: object) -> None:
        """Free the seat, because the client may never read. Raises 429 if a plugin's stream is one too many."""
        connection = req.connection
        ticket = connection.ticket
        if ticket is not None:
            ticket.release_seat()
        elif ADMIN_GROUP not in req.context.user.groups:
            # Rejected before flow control, as with 401. Its response waits for a turn, which paces a client that
            # repeats it.
            connection.ticket = Ticket(self._classifier.schemas[CATCH_ALL], req.context.attributes)
        if resp.stream is None and resp.sse is None and connection.session is None:
            connection.occupy(None)
        elif not isinstance(resp.stream, LongBody):
            connection.occupy(self._open["watch"])
            if isinstance(ticket, Ticket) and ADMIN_GROUP not in req.context.user.groups:
                ticket.enter(self._streams)

    def collect(self) -> Iterator[Metric]:
        """Yield the metrics for the registry."""
        self._classifier.refresh()
        in_flight = GaugeMetricFamily(
            "apiserver_current_inflight_requests",
            "Requests in flight: readOnly, mutating, watch or exempt. read and write repeat the first two.",
            labels=["request_kind"],
        )
        for label, kind in ({kind: kind for kind in self._open} | KUBERNETES_KINDS).items():
            in_flight.add_metric([label], len(self._open[kind]))
        seats = GaugeMetricFamily(
            "apiserver_flowcontrol_nominal_limit_seats", "Seats of each priority level.", labels=["priority_level"]
        )
        for name, level in self._classifier.levels.items():
            seats.add_metric([name], 0 if name == EXEMPT else level.seats)
        yield from (in_flight, seats, *self._schema_metrics())

    def _schema_metrics(self) -> list[Metric]:
        held = [connection.ticket for connections in self._open.values() for connection in connections]
        tickets = [ticket for ticket in held if isinstance(ticket, Ticket)]
        seated = Counter(ticket.schema for ticket in tickets if ticket.has_seat)
        waiting = Counter(ticket.schema for ticket in tickets if ticket.is_queued)
        dispatched = CounterMetricFamily(
            "apiserver_flowcontrol_dispatched_requests",
            "Requests that were admitted.",
            labels=["flow_schema", "priority_level"],
        )
        rejected = CounterMetricFamily(
            "apiserver_flowcontrol_rejected_requests",
            "Requests that got 429. The reason is concurrency-limit, queue-full or time-out.",
            labels=["flow_schema", "priority_level", "reason"],
        )
        executing = GaugeMetricFamily(
            "apiserver_flowcontrol_current_executing_requests",
            "Requests that have a seat.",
            labels=["flow_schema", "priority_level"],
        )
        queued = GaugeMetricFamily(
            "apiserver_flowcontrol_current_inqueue_requests",
            "Requests that wait for a seat.",
            labels=["flow_schema", "priority_level"],
        )
        for schema in self._classifier.schemas.values():
            labels = [schema.name, schema.level.name]
            dispatched.add_metric(labels, schema.dispatched)
            executing.add_metric(labels, seated[schema])
            queued.add_metric(labels, waiting[schema])
            for reason, count in schema.rejected.items():
                rejected.add_metric([*labels, reason], count)
        return [dispatched, rejected, executing, queued]


def _is_heartbeat(req: ApiRequest) -> bool:
    path = req.parsed_path
    return path.plural == "leases" or (path.plural == "nodes" and path.subresource == "status")


def _request_kind(req: ApiRequest) -> str:
    path = req.parsed_path
    verb = req.context.verb
    if not path.plural and f"{path.text}/".startswith(MONITORING_PATHS):
        return "exempt"
    if verb == "watch" or path.subresource in LONG_RUNNING:
        return "watch"
    return "read" if verb in READ_VERBS else "write"
