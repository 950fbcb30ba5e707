"""The providers: `rfc2136` against BIND, and `lexicon` and the example against a PowerDNS API on loopback."""

import base64
import runpy
from contextlib import closing

import dns.message
import dns.query
import pytest

from tests.support.bind import run_bind
from tests.support.powerdns import API_KEY, run_powerdns
from tests.support.repository import ROOT
from windlass.testing.ports import free_ports
from windlass_dns import ProviderError, Record, Zone
from windlass_dns.providers import lexicon
from windlass_dns.providers.lexicon import Lexicon
from windlass_dns.providers.rfc2136 import Rfc2136
from windlass_dns.testing import ProviderConformance

DOMAIN = ProviderConformance.domain


@pytest.fixture(scope="module")
def bind(tmp_path_factory):
    records = (
        'sub NS ns.elsewhere.test.\nsplit TXT "one" "two"\ninner NS ns\nshared 77 TXT "theirs"\n*.wild 77 TXT "any"'
        "\nmail MX 10 ns"
    )
    with run_bind(tmp_path_factory.mktemp("bind"), {DOMAIN: records, f"inner.{DOMAIN}": ""}) as running:
        yield running


@pytest.fixture(scope="module")
def powerdns():
    with run_powerdns() as server:
        yield server


def lexicon_for(server, **options):
    defaults = {"vendor": "powerdns", "pdns_server": server.url, "auth_token": API_KEY}
    return closing(Lexicon(Zone(DOMAIN, defaults | options)))


@pytest.mark.bind
class TestRfc2136(ProviderConformance):
    @pytest.fixture
    def provider(self, bind):
        return Rfc2136(Zone(DOMAIN, bind.options))

    def test_the_strings_of_a_text_are_joined(self, provider):
        assert provider.list_records(f"split.{DOMAIN}") == [Record(f"split.{DOMAIN}", "TXT", "onetwo")]

    def test_a_record_that_is_in_the_way_of_a_cname_is_listed(self, provider):
        assert provider.list_records(f"mail.{DOMAIN}") == [Record(f"mail.{DOMAIN}", "MX", f"10 ns.{DOMAIN}")]

    def test_the_server_may_have_a_name(self, bind):
        assert Rfc2136(Zone(DOMAIN, bind.options | {"server": f"localhost:{bind.port}"})).list_records(f"ns.{DOMAIN}")

    @pytest.mark.parametrize(("label", "server"), [("sub", "ns.elsewhere.test"), ("inner", f"ns.inner.{DOMAIN}")])
    def test_a_delegation_is_listed_also_if_the_server_has_the_inner_zone(self, provider, label, server):
        assert provider.list_records(f"{label}.{DOMAIN}") == [Record(f"{label}.{DOMAIN}", "NS", server)]

    @pytest.mark.parametrize(("label", "expected"), [("shared", 77), ("new", 300), ("new.wild", 300)])
    def test_a_value_gets_the_ttl_of_those_beside_it(self, provider, bind, label, expected):
        provider.change_records([], [Record(f"{label}.{DOMAIN}", "TXT", "ours")])
        response = dns.query.tcp(dns.message.make_query(f"{label}.{DOMAIN}", "TXT"), "127.0.0.1", 60, bind.port)
        assert response.answer[0].ttl == expected

    def test_a_name_in_a_delegated_zone_is_an_error(self, provider):
        with pytest.raises(ProviderError, match="not authoritative"):
            provider.list_records(f"www.sub.{DOMAIN}")

    @pytest.mark.parametrize(
        ("options", "expected"),
        [
            ({"key_secret": base64.b64encode(b"wrong").decode()}, "does not accept the key"),
            ({"key_name": "unknown"}, "does not accept the key"),
            ({"key_secret": "not base64"}, "must be in base64"),
            ({"key_secret": ""}, "the option key_secret is missing"),
            ({"key_algorithm": "md4"}, "must be one of"),
            ({"port": "53"}, "has no option port"),
            ({"server": "127.0.0.1:99999"}, "HOST:PORT"),
        ],
    )
    def test_a_wrong_option_is_named(self, bind, options, expected):
        with pytest.raises(ProviderError, match=expected):
            Rfc2136(Zone(DOMAIN, bind.options | options)).list_records(DOMAIN)

    def test_a_zone_that_the_server_lacks_is_an_error(self, bind):
        with pytest.raises(ProviderError, match="REFUSED"):
            Rfc2136(Zone("other.test", bind.options)).list_records("other.test")

    def test_a_server_that_is_down_is_an_error(self, bind):
        options = bind.options | {"server": f"127.0.0.1:{free_ports(1)[0]}"}
        with pytest.raises(ProviderError, match="no response from"):
            Rfc2136(Zone(DOMAIN, options)).list_records(DOMAIN)


class PowerDnsConformance(ProviderConformance):
    def test_other_values_keep_their_ttl(self, provider, powerdns, name):
        key = f"{name}.", "TXT"
        theirs = [{"content": '"theirs"', "disabled": False}]
        powerdns.rrsets[key] = {"name": key[0], "type": "TXT", "ttl": 77, "records": theirs}
        provider.change_records([], [Record(name, "TXT", "ours")])
        provider.change_records([Record(name, "TXT", "ours")], [])
        assert powerdns.rrsets[key]["ttl"] == 77

    def test_a_delegation_is_listed(self, provider, powerdns, name):
        servers = [{"content": "ns.other.test.", "disabled": False}]
        powerdns.rrsets[f"{name}.", "NS"] = {"name": f"{name}.", "type": "NS", "ttl": 77, "records": servers}
        assert list(provider.list_records(name)) == [Record(name, "NS", "ns.other.test")]


class TestExample(PowerDnsConformance):
    @pytest.fixture
    def provider(self, powerdns):
        example = runpy.run_path(str(ROOT / "examples/plugins/powerdns.py"))
        (registration,) = example["register_dns_providers"]()
        return registration.build(Zone(DOMAIN, {"url": powerdns.url, "api_key": API_KEY}))


@pytest.fixture(scope="module")
def shared_lexicon(powerdns):
    with lexicon_for(powerdns) as provider:
        yield provider


class TestLexicon(PowerDnsConformance):
    @pytest.fixture
    def provider(self, shared_lexicon):
        return shared_lexicon

    def test_a_rate_limit_has_its_time(self, provider, powerdns, monkeypatch):
        monkeypatch.setattr(powerdns, "failure", 429)
        with pytest.raises(ProviderError, match="powerdns responded with 429") as raised:
            provider.list_records(DOMAIN)
        assert raised.value.retry_after_seconds == 120


def test_lexicon_takes_no_credentials_from_the_environment(powerdns, monkeypatch):
    monkeypatch.setenv("LEXICON_POWERDNS_AUTH_TOKEN", API_KEY)
    with closing(Lexicon(Zone(DOMAIN, {"vendor": "powerdns", "pdns_server": powerdns.url}))) as provider:
        with pytest.raises(ProviderError, match="API key not defined"):
            provider.list_records(DOMAIN)


def test_lexicon_reads_no_netrc(powerdns, monkeypatch, tmp_path):
    (tmp_path / ".netrc").write_text("machine 127.0.0.1 login user password secret\n")
    monkeypatch.setenv("HOME", str(tmp_path))
    with lexicon_for(powerdns) as provider:
        provider.list_records(DOMAIN)
    assert "Authorization" not in powerdns.seen_headers[-1]


def test_lexicon_gives_up_on_a_vendor_that_does_not_respond(monkeypatch):
    monkeypatch.setattr(lexicon, "TIMEOUT_SECONDS", 1)
    with run_powerdns() as server, lexicon_for(server) as provider:
        server.shutdown()
        with pytest.raises(ProviderError, match="took more than 1 s"):
            provider.list_records(DOMAIN)


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ({"vendor": "nobody"}, "has no vendor nobody; it has aliyun"),
        ({"vendor": "../x"}, "must be the name of"),
        ({"vendor": "localzone"}, "is not supported"),
        ({"token": "x"}, "has no option token; it has auth_token"),
        ({"auth_token": "file::key"}, "cannot name a file"),
        ({"auth_token": "wrong"}, "401 Unauthorized$"),
    ],
)
def test_a_wrong_option_of_lexicon_is_named(powerdns, options, expected):
    with pytest.raises(ProviderError, match=expected), lexicon_for(powerdns, **options) as provider:
        provider.list_records(DOMAIN)
