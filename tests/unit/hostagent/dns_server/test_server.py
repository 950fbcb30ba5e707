"""Messages in, messages out, without sockets: what a client sees of the format."""

import asyncio
import ipaddress
import random
import socket
import struct
from unittest.mock import Mock

import pytest
from dnslib import EDNS0, QTYPE, DNSHeader, DNSQuestion, DNSRecord
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.support.dns import CLUSTER_SERVICES, CLUSTER_SLICES, POD_RANGE, SERVICE_RANGE, FakeView
from tests.support.sizes import examples
from windlass.testing.clock import FakeClock
from windlass_hostagent.dns_server.records import Zone
from windlass_hostagent.dns_server.resolver import Resolver
from windlass_hostagent.dns_server.server import DnsServer
from windlass_hostagent.dns_server.upstream import Forwarder, UpstreamError
from windlass_hostagent.dns_server.wire import Question

SVC = "svc.cluster.local"


class FakeForwarder:
    """Answers by name; anything else fails."""

    def __init__(self, known=None, configured=True):
        self.known, self.configured, self.asked = known or {}, configured, []

    async def query(self, query, *, tcp=False):
        request = DNSRecord.parse(query)
        self.asked.append((str(request.q.qname), tcp))
        text = self.known.get(str(request.q.qname))
        if text is None:
            raise UpstreamError("none", configured=self.configured)
        reply = request.reply()
        reply.add_answer(*_records(text))
        return bytes(reply.pack())


def _records(text):
    from dnslib import RR

    return RR.fromZone(text)


@pytest.fixture
def forwarder():
    return FakeForwarder({"example.com.": "example.com. 300 A 192.0.2.80"})


@pytest.fixture
def server(resolver, forwarder):
    return DnsServer(resolver, forwarder, [ipaddress.ip_network("10.244.0.0/16")])


def query(name, kind="A", size=0, **header):
    request = DNSRecord(DNSHeader(id=4711, rd=1, **header), q=DNSQuestion(name, getattr(QTYPE, kind)))
    if size:
        request.add_ar(EDNS0(udp_len=size))
    return bytes(request.pack())


async def ask(server, data, tcp=False):
    if tcp:
        reply = await server.respond(data)
    else:
        reply = server.respond_now(data)
        if isinstance(reply, Question):
            reply = await server.respond_later(data, reply)
    return reply if reply is None else DNSRecord.parse(reply)


async def test_a_response_is_authoritative_short_lived_and_keeps_the_querys_case(server):
    reply = await ask(server, query(f"Web.SHOP.{SVC}"))
    assert (reply.header.id, reply.header.aa, reply.header.ra, reply.header.rd, reply.header.rcode) == (
        4711,
        1,
        1,
        1,
        0,
    )
    assert str(reply.q.qname) == str(reply.rr[0].rname) == f"Web.SHOP.{SVC}."
    assert 5 <= reply.rr[0].ttl <= 30
    assert str(reply.rr[0].rdata) == "10.96.0.20"


@pytest.mark.parametrize("size", [0, 4096])
@pytest.mark.parametrize("recursion", [0, 1])
async def test_a_negative_response_repeats_the_query(server, size, recursion):
    request = DNSRecord.parse(query(f"Missing.SHOP.{SVC}", size=size))
    request.header.rd = recursion
    request.header.cd = 1
    reply = await ask(server, bytes(request.pack()))
    header = reply.header
    assert (header.id, header.qr, header.aa, header.ra, header.cd) == (4711, 1, 1, 1, 0)
    assert (header.rd, header.rcode) == (recursion, 3)
    assert str(reply.q.qname) == f"Missing.SHOP.{SVC}."
    assert [QTYPE[record.rtype] for record in reply.ar] == (["OPT"] if size else [])
    assert str(reply.auth[0].rdata) == "ns.dns.cluster.local. hostmaster.cluster.local. 1 7200 1800 86400 5"


async def test_nothing_comes_with_the_zones_soa(server):
    for name, code in ((f"none.shop.{SVC}", 3), (f"_tcp.web.shop.{SVC}", 0)):
        reply = await ask(server, query(name))
        assert (reply.header.rcode, reply.rr) == (code, [])
        assert QTYPE[reply.auth[0].rtype] == "SOA"
        assert str(reply.auth[0].rname) == "cluster.local."
        assert reply.auth[0].ttl <= 30


async def test_an_alias_is_followed_into_the_cluster_and_out_of_it(server, forwarder):
    inside = await ask(server, query(f"alias.shop.{SVC}"))
    assert [str(rr.rdata) for rr in inside.rr] == [f"web.shop.{SVC}.", "10.96.0.20"]
    outside = await ask(server, query(f"elsewhere.shop.{SVC}"))
    assert [str(rr.rdata) for rr in outside.rr] == ["example.com.", "192.0.2.80"]
    circle = await ask(server, query(f"loop.shop.{SVC}"))
    assert circle.header.rcode == 2
    assert [name for name, _ in forwarder.asked] == ["example.com."]


async def test_other_names_are_forwarded_over_the_same_protocol(server, forwarder):
    for tcp in (False, True):
        reply = await ask(server, query("example.com"), tcp)
        assert str(reply.rr[0].rdata) == "192.0.2.80"
    assert forwarder.asked == [("example.com.", False), ("example.com.", True)]


async def test_an_upstream_failure_returns_an_error(server, forwarder):
    assert (await ask(server, query("example.org"))).header.rcode == 2
    forwarder.configured = False
    assert (await ask(server, query("example.org"))).header.rcode == 5


@pytest.mark.parametrize("kind", ["ANY", "AXFR", "IXFR"])
@pytest.mark.parametrize("name", ["cluster.local", "example.com", f"web.shop.{SVC}"])
async def test_zone_transfers_are_refused(server, kind, name):
    """ANY and transfers are refused, over both protocols."""
    for tcp in (False, True):
        reply = await ask(server, query(name, kind), tcp)
        assert (reply.header.rcode, reply.rr) == (5, [])


async def test_what_is_too_large_is_cut_over_udp_and_whole_over_tcp(view, server):
    view.all_slices[0]["endpoints"] += [{"addresses": [f"10.244.2.{number}"]} for number in range(1, 101)]
    name, whole = f"db.shop.{SVC}", 102
    for size, limit in ((0, 512), (900, 900), (65000, 1232), (1, 512)):
        data = query(name, size=size)
        raw = server.respond_now(data)
        reply = DNSRecord.parse(raw)
        assert len(raw) <= limit
        assert (reply.header.tc, reply.header.aa, len(reply.ar)) == (1, 1, bool(size))
        assert len(raw) > limit - 16  # as many addresses as fit, for clients that do not retry over TCP
        assert all(str(rr.rdata).startswith("10.244.") for rr in reply.rr)
    assert len((await ask(server, query(name), tcp=True)).rr) == whole


async def test_additional_records_are_dropped_without_marking_the_response_truncated(view, server):
    view.all_slices[0]["endpoints"] += [{"addresses": [f"10.244.2.{number}"]} for number in range(1, 6)]
    full, cut = [await ask(server, query(f"db.shop.{SVC}", "SRV"), tcp) for tcp in (True, False)]
    assert (cut.header.tc, len(cut.rr)) == (0, len(full.rr))
    assert (cut.ar, len(full.ar)) == ([], 8)


@pytest.mark.parametrize(("pods", "truncated"), [(400, 0), (1500, 1)])
async def test_srv_records_of_a_large_service_over_tcp(view, server, pods, truncated):
    """Each hostname has two addresses, so its second additional record would need a compression pointer beyond 16 KiB."""
    view.all_slices[0]["endpoints"] = [
        {"addresses": [f"10.244.{half + n // 250}.{n % 250}"], "hostname": f"db-{n}"}
        for n in range(pods)
        for half in (0, 100)
    ]
    raw = await server.respond(query(f"db.shop.{SVC}", "SRV"))
    reply = DNSRecord.parse(raw)
    assert len(raw) < 65536
    assert (reply.header.tc, len(reply.rr) < pods) == (truncated, truncated)
    assert {str(rr.rname) for rr in reply.ar} <= {str(rr.rdata.target) for rr in reply.rr}


@pytest.mark.parametrize("kind", ["A", "CNAME"])
async def test_an_external_name_that_dns_cannot_encode_is_a_server_failure(view, server, kind):
    view.service("shop", "elsewhere")["spec"]["externalName"] = "x" * 64 + ".example.com"
    assert (await ask(server, query(f"elsewhere.shop.{SVC}", kind))).header.rcode == 2


async def test_endpoints_come_in_changing_order(server):
    random.seed(7)
    first = {str((await ask(server, query(f"db.shop.{SVC}"))).rr[0].rdata) for _ in range(40)}
    assert first == {"10.244.1.5", "10.244.1.6"}


async def test_what_is_remembered_is_forgotten_when_its_service_changes(view, server):
    """And nothing else is; what hangs on several Services goes at each change."""

    async def answers():
        names = [(f"{name}.{SVC}", "A") for name in ("web.shop", "db-0.db.shop", "new.shop", "later")]
        names += [(f"_http._tcp.web.shop.{SVC}", "SRV"), ("20.0.96.10.in-addr.arpa", "PTR")]
        found = [await ask(server, query(*name)) for name in names]
        return [str(one.rr[0].rdata) if one.rr else one.header.rcode for one in found]

    before = await answers()
    assert before == ["10.96.0.20", "10.244.1.5", 3, 3, f"0 100 80 web.shop.{SVC}.", f"web.shop.{SVC}."]
    view.service("shop", "web")["spec"].update(clusterIP="10.96.0.99", clusterIPs=["10.96.0.99"], ports=[])
    view.service("shop", "db")["spec"].update(clusterIP="10.96.0.98", clusterIPs=["10.96.0.98"])
    view.all_slices[0]["endpoints"] = []
    for name, namespace in (("new", "shop"), ("any", "later")):
        spec = {"clusterIP": "10.96.0.30", "clusterIPs": ["10.96.0.30"]}
        view.services.append({"metadata": {"name": name, "namespace": namespace}, "spec": spec})
    assert await answers() == before
    server.forget([("shop", "web")])
    assert await answers() == ["10.96.0.99", "10.244.1.5", 3, 0, 3, 3]
    server.forget([("shop", "db"), ("shop", "new")])
    assert await answers() == ["10.96.0.99", 0, "10.96.0.30", 0, 3, 3]


async def test_an_edns_query_gets_an_edns_response(server):
    reply = await ask(server, query(f"web.shop.{SVC}", size=4096))
    assert [rr.rclass for rr in reply.ar if rr.rtype == QTYPE.OPT] == [1232]
    data = bytearray(query(f"web.shop.{SVC}", size=4096))
    data[-5] = 1  # the version in OPT's time to live
    assert (await ask(server, bytes(data))).header.rcode == 0
    assert [rr.ttl >> 24 for rr in (await ask(server, bytes(data))).ar] == [1]


def test_silence_and_errors_for_what_is_no_question(server):
    plain = query("a.b")
    assert server.respond_now(b"") is None
    assert server.respond_now(plain[:11]) is None
    assert server.respond_now(query("a.b", qr=1)) is None
    assert DNSRecord.parse(server.respond_now(query("a.b", opcode=5))).header.rcode == 4
    assert DNSRecord.parse(server.respond_now(plain[:15])).header.rcode == 1
    chaos = bytes(DNSRecord(DNSHeader(id=1), q=DNSQuestion("version.bind", QTYPE.TXT, 3)).pack())
    assert DNSRecord.parse(server.respond_now(chaos)).header.rcode == 5
    two = DNSRecord(DNSHeader(id=1), questions=[DNSQuestion("a.b"), DNSQuestion("c.d")])
    assert DNSRecord.parse(server.respond_now(bytes(two.pack()))).header.rcode == 1


@pytest.mark.parametrize(
    ("labels", "code"),
    [([b"a" * 63] * 3 + [b"a" * 47], 3), ([b"a" * 63] * 3 + [b"a" * 48], 1), ([b"a" * 64], 1)],
    ids=["longest", "long name", "long label"],
)
def test_the_length_of_a_name_is_limited(server, labels, code):
    name = b"".join(bytes([len(label)]) + label for label in [*labels, b"cluster", b"local", b""])
    assert server.respond_now(query("a.b")[:12] + name + b"\0\1\0\1")[3] & 15 == code


def test_a_compressed_name_and_a_truncated_option_are_format_errors(server):
    assert server.respond_now(query("a.b")[:12] + b"\xc0\x0c\0\1\0\1")[3] & 15 == 1
    assert server.respond_now(query(f"web.shop.{SVC}", size=4096)[:-1])[3] & 15 == 1


def test_a_missing_name_is_hashed_once_and_needs_no_dnslib(server, monkeypatch):
    hashed = Mock(return_value="other")
    monkeypatch.setattr("windlass_hostagent.dns_server.resolver.service_name_for", hashed)
    monkeypatch.setattr("windlass_hostagent.dns_server.wire.DNSRecord", None)
    assert server.respond_now(query(f"once.example.com.shop.{SVC}", size=4096))[3] & 15 == 3
    hashed.assert_called_once_with("once.example.com")


def test_only_the_cluster_may_query(server):
    assert server.is_allowed("10.244.9.9")
    assert server.is_allowed("127.0.0.1")
    assert server.is_allowed("::ffff:10.244.9.9")
    assert not server.is_allowed("192.0.2.1")
    assert not server.is_allowed("2001:db8::1")


@pytest.fixture(scope="module")
def shared():
    view = FakeView(CLUSTER_SERVICES, CLUSTER_SLICES)
    zone = Zone("cluster.local", [POD_RANGE], [SERVICE_RANGE], ("10.244.1.1",))
    return DnsServer(Resolver(view, zone), FakeForwarder(), [])


@settings(max_examples=examples(130))
@given(st.binary(max_size=600))
def test_noise_never_crashes(shared, data):
    """Every message is answered, ignored or handed on; nothing else happens."""
    _survives(shared, data)


@settings(max_examples=examples(200))
@given(st.data())
def test_broken_questions_never_crash(shared, data):
    """A real question with bytes changed, cut or added: pointers that go round, lengths that lie."""
    message = bytearray(query(f"_http._tcp.web.shop.{SVC}", "SRV", size=1232))
    for _ in range(data.draw(st.integers(1, 6))):
        message[data.draw(st.integers(2, len(message) - 1))] = data.draw(st.integers(0, 255))
    cut = data.draw(st.integers(0, len(message)))
    _survives(shared, bytes(message[:cut]) + data.draw(st.binary(max_size=20)))


def _survives(server, data):
    reply = server.respond_now(data)
    if isinstance(reply, bytes):
        assert reply[:2] == data[:2]
        assert reply[2] & 0x80
        assert len(reply) <= 1232


# -- upstream


class Upstream(asyncio.DatagramProtocol):
    """A resolver on loopback that answers by what `answer` gives for a request."""

    def __init__(self, answer):
        self.answer, self.asked = answer, 0

    def connection_made(self, transport):
        self.transport = transport

    def datagram_received(self, data, address):
        self.asked += 1
        for reply in self.answer(data):
            self.transport.sendto(reply, address)


@pytest.fixture
async def upstream(monkeypatch):
    monkeypatch.setattr("windlass_hostagent.dns_server.upstream.TIMEOUT_SECONDS", 60)  # a slow machine causes no retry
    transports = []

    async def start(answer, address=("127.0.0.1", 0)):
        loop = asyncio.get_running_loop()
        transport, protocol = await loop.create_datagram_endpoint(lambda: Upstream(answer), local_addr=address)
        transports.append(transport)
        return protocol, transport.get_extra_info("sockname")[1]

    yield start
    for transport in transports:
        transport.close()


def _good(data, ttl=60, address="192.0.2.9", identity=None):
    request = DNSRecord.parse(data)
    reply = request.reply()
    reply.header.id = request.header.id if identity is None else identity
    reply.add_answer(*_records(f"{request.q.qname} {ttl} A {address}"))
    return bytes(reply.pack())


async def test_a_reply_is_kept_and_ages(upstream):
    clock = FakeClock()
    protocol, port = await upstream(lambda data: [_good(data, 20)])
    forwarder = Forwarder(lambda: ["127.0.0.1"], clock, port=port)
    data = query("example.com")
    assert DNSRecord.parse(await forwarder.query(data)).rr[0].ttl == 20
    await clock.advance(8)
    again = DNSRecord.parse(await forwarder.query(b"\x00\x09" + data[2:]))
    assert (again.header.id, again.rr[0].ttl, protocol.asked) == (9, 12, 1)
    await clock.advance(13)
    await forwarder.query(data)
    assert protocol.asked == 2


async def test_forged_replies_are_passed_over(upstream):
    """Another identity, another question, a cut message, noise; then the true one."""

    def answer(data):
        identity = struct.unpack("!H", data[:2])[0]
        other = query("other.example")
        return [
            _good(data, address="192.0.2.66", identity=(identity + 1) % 65536),
            data[:2] + _good(other)[2:],
            _good(data)[:-3],
            b"\xff" * 5,
            data,
            _good(data),
        ]

    _, port = await upstream(answer)
    reply = DNSRecord.parse(await Forwarder(lambda: ["127.0.0.1"], FakeClock(), port=port).query(query("example.com")))
    assert str(reply.rr[0].rdata) == "192.0.2.9"


async def test_a_dead_server_is_passed_over(upstream):
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as closed:
        closed.bind(("127.0.0.1", 0))
    protocol, port = await upstream(lambda data: [_good(data)])
    forwarder = Forwarder(lambda: ["127.0.0.2", "127.0.0.1"], FakeClock(), port=port)
    for name in ("one.example", "two.example"):
        assert DNSRecord.parse(await forwarder.query(query(name))).header.rcode == 0
    assert protocol.asked == 2


def _error(data, code):
    reply = DNSRecord.parse(data).reply()
    reply.header.rcode = code
    return bytes(reply.pack())


@pytest.mark.parametrize("code", [2, 4, 5])
async def test_the_next_server_is_tried_after_an_error_response(upstream, code):
    broken, port = await upstream(lambda data: [_error(data, code)])
    await upstream(lambda data: [_good(data)], ("127.0.0.2", port))
    both = Forwarder(lambda: ["127.0.0.1", "127.0.0.2"], FakeClock(), port=port)
    assert DNSRecord.parse(await both.query(query("example.com"))).header.rcode == 0
    alone = Forwarder(lambda: ["127.0.0.1"], FakeClock(), port=port)
    assert DNSRecord.parse(await alone.query(query("example.com"))).header.rcode == code
    assert broken.asked == 2


async def test_the_first_server_is_used_again_after_an_outage(upstream):
    """It may know private names that the second does not."""
    clock = FakeClock()
    _, port = await upstream(lambda data: [_error(data, 3)])
    forwarder = Forwarder(lambda: ["127.0.0.2", "127.0.0.1"], clock, port=port)
    assert DNSRecord.parse(await forwarder.query(query("db.corp"))).header.rcode == 3
    await upstream(lambda data: [_good(data)], ("127.0.0.2", port))
    await clock.advance(30)
    assert DNSRecord.parse(await forwarder.query(query("db.corp"))).header.rcode == 0


async def test_having_no_upstream_is_a_distinct_error():
    with pytest.raises(UpstreamError) as caught:
        await Forwarder(list, FakeClock()).query(query("example.com"))
    assert not caught.value.configured


def test_the_cache_is_bounded_and_keeps_no_errors():
    from windlass_hostagent.dns_server.upstream import ReplyCache

    cache = ReplyCache(FakeClock(), size=3)
    for number in range(5):
        data = query(f"n{number}.example")
        cache.put(data, _good(data))
    assert len(cache) == 3
    failed = DNSRecord.parse(query("bad.example")).reply()
    failed.header.rcode = 2
    cache.put(query("bad.example"), bytes(failed.pack()))
    cache.put(query("zero.example"), _good(query("zero.example"), ttl=0))
    assert cache.get(query("bad.example")) is None
    assert cache.get(query("zero.example")) is None


@pytest.mark.parametrize("tcp", [False, True])
async def test_a_huge_question_is_neither_read_nor_remembered(server, tcp):
    reply = await ask(server, query(f"web.shop.{SVC}") + bytes(60_000), tcp)
    assert (reply.header.rcode, reply.questions) == (1, [])
