"""Encodes DNS messages with dnslib, and reads queries and single fields without a full parse."""

import struct
from collections.abc import Iterable, Iterator, Sequence
from itertools import islice
from typing import Any, NamedTuple

from dnslib import CNAME, EDNS0, QTYPE, RDMAP, RR, SOA, DNSBuffer, DNSHeader, DNSLabelError, DNSQuestion, DNSRecord

from windlass_hostagent.dns_server.records import FORMERR, NOERROR, NOTIMP, REFUSED, SERVFAIL, Labels, Record

HEADER = struct.Struct("!HHHHHH")
HEADER_SIZE = 12
TYPE_AND_CLASS = struct.Struct("!HH")
LONGEST_LABEL = 63
LONGEST_NAME = 255
RESPONSE_BIT = 0x8000
AUTHORITATIVE_BIT = 0x0400
TRUNCATED_BIT = 0x0200
OPCODE_MASK = 0x7800
RECURSION_DESIRED_BIT = 0x0100
RECURSION_AVAILABLE_BIT = 0x0080
PLAIN_SIZE = 512
"""The maximum size of a UDP message without EDNS (RFC 1035, section 4.2.1)."""
LARGEST_UDP = 1232
"""The maximum size of a UDP response, whatever the client accepts. A larger one could be fragmented."""
LARGEST_QUESTION = 1024
"""A name has at most 255 bytes. Queries are parsed on the agent's event loop, and are keys of the response cache."""
LARGEST_TCP = 0xFFFF
LARGEST_POINTER = 0x3FFF
"""A compression pointer has 14 bits for its offset (RFC 1035, section 4.1.4)."""
CLASS_IN = 1
OPT = 41
OPTIONS = struct.pack("!BHHIH", 0, OPT, LARGEST_UDP, 0, 0)
BAD_VERSION_HIGH = 1
"""The upper eight bits of the extended response code BADVERS, 16 (RFC 6891)."""
REFUSED_TYPES = ("ANY", "AXFR", "IXFR", "MAILA", "MAILB")


class Question(NamedTuple):
    """A parsed query. `limit` is the largest datagram that the client accepts.

    `end` is the offset after the question. `name` has the labels as the client wrote them.
    """

    data: bytes
    end: int
    name: Sequence[bytes]
    labels: Labels
    type: str
    limit: int
    edns: bool


class RejectedQueryError(Exception):
    """A rejected message. `reply` is the error response, or empty if the message is dropped."""

    def __init__(self, reply: bytes = b"") -> None:
        super().__init__("the DNS query was rejected")
        self.reply = reply


def header_reply(data: bytes, code: int) -> bytes:
    """Return a response that has only a header, for a message that cannot be parsed."""
    identity, flags = HEADER.unpack_from(data)[:2]
    kept = flags & (OPCODE_MASK | RECURSION_DESIRED_BIT)
    return HEADER.pack(identity, RESPONSE_BIT | kept | code, 0, 0, 0, 0)


def parse_question(data: bytes) -> Question:
    """Parse a query. Raises RejectedQueryError unless it is a standard query with one question of class IN."""
    if len(data) < HEADER_SIZE:
        raise RejectedQueryError
    _, flags, questions, answers, authority, additional = HEADER.unpack_from(data)
    # Replying to a response could start a loop between two servers.
    if flags & RESPONSE_BIT:
        raise RejectedQueryError
    if flags & OPCODE_MASK:
        raise RejectedQueryError(header_reply(data, NOTIMP))
    if questions != 1 or answers or len(data) > LARGEST_QUESTION:
        raise RejectedQueryError(header_reply(data, FORMERR))
    try:
        name, end = _read_name(data)
        number, query_class = TYPE_AND_CLASS.unpack_from(data, end)
        options = _edns_options(data) if authority or additional else None
    except (ValueError, IndexError, struct.error) as error:
        raise RejectedQueryError(header_reply(data, FORMERR)) from error
    labels = tuple([label.decode("ascii", "backslashreplace").lower() for label in name])
    kind = QTYPE.forward.get(number) or str(number)
    size, version = options or (PLAIN_SIZE, 0)
    limit = min(max(PLAIN_SIZE, size), LARGEST_UDP)
    question = Question(data, end + TYPE_AND_CLASS.size, name, labels, kind, limit, options is not None)
    if version:
        reply = new_reply(question, NOERROR, authoritative=False)
        reply.add_ar(EDNS0(udp_len=LARGEST_UDP, ext_rcode=BAD_VERSION_HIGH))
        raise RejectedQueryError(bytes(reply.pack()))
    if query_class != CLASS_IN or kind in REFUSED_TYPES:
        raise RejectedQueryError(pack(question, REFUSED))
    return question


def _read_name(data: bytes) -> tuple[list[bytes], int]:
    """Return the labels of the queried name, and its end. Raises ValueError or IndexError.

    dnslib's parser would take over half of a query's time. The first name of a message cannot be compressed.
    """
    labels = []
    at = HEADER_SIZE
    while length := data[at]:
        if length > LONGEST_LABEL:
            raise ValueError("a label is too long")
        labels.append(data[at + 1 : at + 1 + length])
        at += 1 + length
    end = at + 1
    if end - HEADER_SIZE > LONGEST_NAME:
        raise ValueError("the name is too long")
    return labels, end


def _edns_options(data: bytes) -> tuple[int, int] | None:
    """Return the client's UDP size and EDNS version, or None without EDNS. Raises IndexError or struct.error."""
    # An OPT record stores the size in its class field, and the version in the second byte of its TTL field.
    found = [(int.from_bytes(data[ttl - 2 : ttl]), data[ttl + 1]) for kind, ttl, _ in _records(data) if kind == OPT]
    return found[0] if found else None


def new_reply(question: Question, code: int, *, authoritative: bool) -> Any:
    """Return a reply that has only the header and the question."""
    identity, flags = HEADER.unpack_from(question.data)[:2]
    recursion = int(bool(flags & RECURSION_DESIRED_BIT))
    header = DNSHeader(id=identity, bitmap=0, qr=1, aa=int(authoritative), rd=recursion, ra=1, rcode=code)
    type_and_class = TYPE_AND_CLASS.unpack_from(question.data, question.end - TYPE_AND_CLASS.size)
    return DNSRecord(header, q=DNSQuestion(question.name, *type_and_class))


def _data(record: Record) -> Any:
    values: Sequence[Any] = record.values
    if record.type == "SOA":
        return SOA(values[0], values[1], tuple(values[2:]))
    if record.type == "CNAME":
        return CNAME(values[0].encode().split(b"."))  # as labels, so that `pack` finds one that is too long
    return RDMAP[record.type](*values)


def resource_record(record: Record, ttl: int, queried: Any, labels: Labels) -> Any:
    """Build a resource record. The queried name keeps the case that it has in the question."""
    name = queried if record.name == labels else ".".join(record.name)
    return RR(name, getattr(QTYPE, record.type), rdata=_data(record), ttl=ttl)


def pack(
    question: Question,
    code: int,
    *,
    answers: Iterable[Any] = (),
    additional: Iterable[Any] = (),
    authoritative: bool = False,
) -> bytes:
    """Encode a complete response of any size.

    It is SERVFAIL if a name is too long for DNS, as an ExternalName may be.
    """
    reply = new_reply(question, code, authoritative=authoritative)
    reply.add_answer(*answers)
    options = [EDNS0(udp_len=LARGEST_UDP)] if question.edns else []
    reply.ar = [*additional, *options]
    try:
        packed = reply.pack()
        if len(packed) > LARGEST_POINTER:  # dnslib would compress additional names with pointers that overflow
            reply.ar = options
            packed = reply.pack()
    except DNSLabelError:
        return pack(question, SERVFAIL)
    return bytes(packed)


def encode_alone(record: Record, ttl: int) -> bytes:
    """Encode a record without compression, so that it is valid at any place of any message."""
    buffer = DNSBuffer()
    buffer.encode_name = buffer.encode_name_nocompress
    resource_record(record, ttl, None, ()).pack(buffer)
    return bytes(buffer.data)


def pack_negative(question: Question, code: int, soa: bytes) -> bytes:
    """Encode an authoritative response without answers. `soa` is a result of `encode_alone`.

    Most queries get one, because clients try each name in their search domains first.
    """
    data = question.data
    identity, flags = HEADER.unpack_from(data)[:2]
    flags = flags & RECURSION_DESIRED_BIT | RESPONSE_BIT | AUTHORITATIVE_BIT | RECURSION_AVAILABLE_BIT | code
    header = HEADER.pack(identity, flags, 1, 0, 1, int(question.edns))
    return header + data[HEADER_SIZE : question.end] + soa + (OPTIONS if question.edns else b"")


def fit(question: Question, packed: bytes, *, tcp: bool = False) -> bytes:
    """Truncate a response to the size that the client accepts.

    The answers that fit are kept, because some clients never retry over TCP (musl before 1.2.4). The response is marked
    as truncated only if answers are missing (RFC 2181, section 9).
    """
    limit = LARGEST_TCP if tcp else question.limit
    if len(packed) <= limit:
        return packed
    identity, flags, _, answers, _, _ = HEADER.unpack_from(packed)
    options = OPTIONS if question.edns else b""
    ends = [end for _, _, end in islice(_records(packed), answers) if end + len(options) <= limit]
    if len(ends) < answers:
        flags |= TRUNCATED_BIT
    body = packed[HEADER_SIZE : max(ends, default=question_end(packed))]
    return HEADER.pack(identity, flags, 1, len(ends), 0, int(question.edns)) + body + options


def code_of(data: bytes) -> int:
    """Return the response code of a message."""
    return int(HEADER.unpack_from(data)[1]) & 0xF


def _skip_name(data: bytes, at: int) -> int:
    while True:
        length = data[at]
        # A compression pointer takes two bytes and ends the name.
        if length & 0xC0:
            return at + 2
        at += 1 + length
        if not length:
            return at


def question_end(data: bytes) -> int:
    """Return the offset after a message's only question. Raises IndexError for a truncated message."""
    return _skip_name(data, HEADER_SIZE) + 4


def _records(data: bytes) -> Iterator[tuple[int, int, int]]:
    """Yield each record's type, the offset of its TTL, and its end.

    Raises IndexError or struct.error if it is incomplete.
    """
    _, _, questions, *counts = HEADER.unpack_from(data)
    at = HEADER_SIZE
    for _ in range(questions):
        at = _skip_name(data, at) + 4
    for _ in range(sum(counts)):
        fields = _skip_name(data, at)
        kind, _, _, length = struct.unpack_from("!HHIH", data, fields)
        at = fields + 10 + length
        if at > len(data):
            raise IndexError("the last record is truncated")
        yield kind, fields + 4, at


def lifetimes(data: bytes) -> list[tuple[int, int]]:
    """Return the offset and value of each record's TTL. Raises IndexError or struct.error for an incomplete message."""
    return [(at, int.from_bytes(data[at : at + 4])) for kind, at, _ in _records(data) if kind != OPT]
