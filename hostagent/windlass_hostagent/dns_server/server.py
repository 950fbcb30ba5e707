"""Builds DNS responses from the resolver's records, or from an upstream resolver.

Responses for cluster names are cached.
"""

import ipaddress
import random
from collections.abc import Container, Iterable, Sequence
from typing import Any

from dnslib import QTYPE, DNSError, DNSLabelError, DNSRecord
from prometheus_client import Counter

from windlass_hostagent.dns_server.peers import Scope
from windlass_hostagent.dns_server.records import (
    NOERROR,
    NXDOMAIN,
    REFUSED,
    SERVFAIL,
    Answer,
    Network,
    Record,
    is_within,
)
from windlass_hostagent.dns_server.resolver import Resolver
from windlass_hostagent.dns_server.response_cache import CACHED, ResponseCache
from windlass_hostagent.dns_server.upstream import Forwarder, UpstreamError
from windlass_hostagent.dns_server.view import ServiceKey
from windlass_hostagent.dns_server.wire import (
    Question,
    RejectedQueryError,
    code_of,
    encode_alone,
    fit,
    pack,
    pack_negative,
    parse_question,
    resource_record,
)

ORDERS = 8
"""The most shuffled orders that are cached of one response, so that cached responses still spread the load."""
LONGEST_CHAIN = 8
ADDRESS_TYPES = ("A", "AAAA")
QUERIES = Counter(
    "windlass_dns_queries", "DNS queries answered: `upstream` if forwarded, otherwise `udp` or `tcp`", ["source"]
)
UDP_QUERIES = QUERIES.labels("udp")
DROPPED = Counter("windlass_dns_dropped", "DNS messages dropped without a response, by reason", ["reason"])


class DnsServer:
    """Responds to queries. `allowed` are the permitted client ranges: the cluster's pods and this node.

    A query of a `confined` client is refused if it needs an upstream resolver.
    """

    def __init__(
        self, resolver: Resolver, forwarder: Forwarder, allowed: Sequence[Network], confined: Container[str] = ()
    ) -> None:
        self._confined = confined
        self._resolver = resolver
        self._forwarder = forwarder
        self._allowed = tuple(allowed)
        self._known_sources: dict[str, bool] = {}
        self._responses = ResponseCache()
        self._soa = encode_alone(resolver.soa(), resolver.zone.ttl)

    def forget(self, services: Iterable[ServiceKey]) -> None:
        """Drop the cached responses for Services that have changed, or whose endpoints have."""
        self._responses.forget(services)

    def is_allowed(self, source: str) -> bool:
        """Return whether a client address is allowed."""
        known = self._known_sources.get(source)
        if known is None:
            address = ipaddress.ip_address(source.partition("%")[0])
            mapped = getattr(address, "ipv4_mapped", None)
            known = address.is_loopback or is_within(mapped or address, self._allowed)
            if len(self._known_sources) > CACHED:
                self._known_sources.clear()
            self._known_sources[source] = known
        return known

    def respond_now(self, data: bytes, source: str = "") -> bytes | Question | None:
        """Return the response to a datagram, None to drop it, or its Question if that needs `respond_later`."""
        scope = self._resolver.scope_of(source)
        # The first two bytes are the message id, which differs between otherwise equal queries.
        known = self._responses.get((data[2:], scope))
        reply = self._respond_locally(data, scope) if known is None else data[:2] + known
        if isinstance(reply, bytes):
            UDP_QUERIES.inc()
        return reply

    def _respond_locally(self, data: bytes, scope: Scope | None) -> bytes | Question | None:
        try:
            question = parse_question(data)
        except RejectedQueryError as rejected:
            return rejected.reply or None
        answer = self._resolver.resolve(question.labels, question.type, scope)
        if answer is None or answer.chase:
            return question
        reply = fit(question, self._pack(question, answer))
        if code_of(reply) in (NOERROR, NXDOMAIN):
            orders = min(max(1, len(answer.records)), ORDERS)
            service = None if scope else self._resolver.service_of(question.labels)
            self._responses.put((data[2:], scope), reply[2:], orders, service)
        return reply

    async def respond_later(self, data: bytes, question: Question, source: str = "", *, tcp: bool = False) -> bytes:
        """Return the response to a query that may need an upstream resolver."""
        scope = self._resolver.scope_of(source)
        answer = self._resolver.resolve(question.labels, question.type, scope)
        transport = "tcp" if tcp else "udp"
        may_forward = source not in self._confined
        QUERIES.labels("upstream" if answer is None and may_forward else transport).inc()
        try:
            if answer is None:
                reply = await self._forwarder.query(data, tcp=tcp) if may_forward else pack(question, REFUSED)
            elif answer.chase:
                reply = await self._follow(question, answer, scope, may_forward=may_forward)
            else:
                reply = self._pack(question, answer)
        except UpstreamError as error:
            return pack(question, SERVFAIL if error.configured else REFUSED)
        return fit(question, reply, tcp=tcp)

    async def respond(self, data: bytes, source: str = "") -> bytes | None:
        """Return the response to a message that arrived over TCP, or None to drop it."""
        try:
            question = parse_question(data)
        except RejectedQueryError as rejected:
            if rejected.reply:
                QUERIES.labels("tcp").inc()
            return rejected.reply or None
        return await self.respond_later(data, question, source, tcp=True)

    def _pack(self, question: Question, answer: Answer) -> bytes:
        if not answer.records and answer.code in (NOERROR, NXDOMAIN):
            return pack_negative(question, answer.code, self._soa)
        zone = self._resolver.zone
        records = list(answer.records)
        random.shuffle(records)

        def written(items: Sequence[Record]) -> list[Any]:
            return [resource_record(item, zone.ttl, question.name, question.labels) for item in items]

        return pack(
            question,
            answer.code,
            answers=written(records),
            additional=written(answer.additional),
            authoritative=answer.code in (NOERROR, NXDOMAIN),
        )

    async def _follow(self, question: Question, answer: Answer, scope: Scope | None, *, may_forward: bool) -> bytes:
        """Follow a CNAME chain to its addresses, inside and outside the cluster."""
        chain = list(answer.records)
        seen = {question.labels}
        while answer.chase and question.type in ADDRESS_TYPES:
            target = answer.chase
            if target in seen or len(seen) > LONGEST_CHAIN:
                return pack(question, SERVFAIL)
            seen.add(target)
            found = self._resolver.resolve(target, question.type, scope)
            if found is None and not may_forward:
                return pack(question, REFUSED)
            if found is None:
                return self._pack_chain(question, chain, *await self._query_addresses(target, question.type))
            chain += found.records
            answer = found
        return self._pack_chain(question, chain, answer.code)

    async def _query_addresses(self, labels: Sequence[str], kind: str) -> tuple[int, list[Any]]:
        """Query upstream for a name's addresses. Raises UpstreamError."""
        try:
            query = bytes(DNSRecord.question([label.encode() for label in labels], kind).pack())
            reply = DNSRecord.parse(await self._forwarder.query(query))
            if reply.header.tc:
                reply = DNSRecord.parse(await self._forwarder.query(query, tcp=True))
        except (DNSError, DNSLabelError) as error:
            raise UpstreamError(str(error)) from error
        if reply.header.rcode not in (NOERROR, NXDOMAIN):
            raise UpstreamError(f"the upstream resolver returned rcode {reply.header.rcode}")
        wanted = {getattr(QTYPE, kind), QTYPE.CNAME}
        return reply.header.rcode, [rr for rr in reply.rr if rr.rtype in wanted]

    def _pack_chain(
        self, question: Question, chain: Sequence[Record], code: int, upstream: Sequence[Any] = ()
    ) -> bytes:
        ttl = self._resolver.zone.ttl
        answers = [*(resource_record(record, ttl, question.name, question.labels) for record in chain), *upstream]
        return pack(question, code, answers=answers, authoritative=True)
