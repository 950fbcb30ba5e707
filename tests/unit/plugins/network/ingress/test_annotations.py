"""Each annotation takes effect, is reported as ignored, or closes its Ingress."""

import pytest

from tests.support.ingresses import ingress, make_secret, opaque_secret, path, plan
from windlass_network.ingress.annotations.settings import parse_annotations
from windlass_network.ingress.model import Proxy
from windlass_network.ingress.paths import literal_prefix

BASIC = {"auth-type": "basic", "auth-secret": "users"}
AUTH = {"auth-url": "http://auth.example"}
SECRETS = {
    "shop/users": opaque_secret("users", auth=b"\xef\xbb\xbf# staff\r\nann:secret-hash\r\n\r\n"),
    "shop/map": opaque_secret("map", ann=b"secret-hash\n"),
    "shop/empty": opaque_secret("empty", auth=b"\n"),
    "shop/no-hash": opaque_secret("no-hash", auth=b"ann:secret-hash\nbob:\n"),
    "shop/lines": opaque_secret("lines", ann=b"secret-hash\nbob:other"),
    "other/users": opaque_secret("users", auth=b"ann:secret-hash"),
}


def parse(annotations):
    return parse_annotations(ingress(annotations=annotations), SECRETS)


@pytest.mark.parametrize(
    "annotations",
    [
        *({"auth-url": url} for url in ("", "auth.example", "http://a:99999/", "http://$args/", "http://$host.a/")),
        {"auth-url": "http://auth.example/$http_cookie"},
        {**AUTH, "auth-response-headers": "X-User;"},
        {**AUTH, "auth-method": "GET;"},
        {**AUTH, "auth-snippet": "deny all;"},
        {"auth-signin": "https://login.example"},
        {"auth-tls-secret": "shop/ca"},
        {"auth-tls-verify-client": "on"},
        {"configuration-snippet": "deny all;"},
        {"server-snippet": "deny all;"},
        {"satisfy": "any"},
        {"enable-modsecurity": "true"},
        {"ssl-passthrough": "true"},
        {"limit-rps": "5r/s"},
        *({"permanent-redirect": f"https://b.example/{text}"} for text in ("$uri", "$hostname", "$1", "a\nb", '"')),
        {"whitelist-source-ranges": "192.0.2.0/24"},
        {"whitelist-source-range": ""},
        {"whitelist-source-range": "192.0.2.0/24, office"},
        {"whitelist-source-range": "192.0.2.0/33"},
        {"whitelist-source-range": "192.0.2.0/24", "allowlist-source-range": "0.0.0.0/0"},
        {"denylist-source-range": "fe80::1%eth0;"},
        {"auth-type": "basic"},
        {"auth-secret": "users"},
        {**BASIC, "auth-type": "digest"},
        {**BASIC, "auth-secret-type": "file"},
        {**BASIC, "auth-secret": "other/users"},
        *({**BASIC, "auth-secret": name} for name in ("missing", "map", "empty", "no-hash")),
        {**BASIC, "auth-secret": "lines", "auth-secret-type": "auth-map"},
        {"rewrite-target": "/$http_cookie"},
        {"rewrite-target": "/a b"},
        {"force-ssl-redirect": "yes"},
    ],
    ids=str,
)
def test_a_restriction_that_cannot_be_enforced_closes_the_ingress(annotations):
    settings, (problem,) = parse(annotations)
    assert settings.access.closed
    assert problem.message.endswith("the Ingress is not served")
    assert "secret-hash" not in problem.message


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("enable-cors", "yes"),
        ("proxy-buffering", "true"),
        ("proxy-buffer-size", "1g"),
        ("affinity", "ip"),
        ("upstream-vhost", "$http_cookie"),
        ("server-alias", "~^.*$"),
        ("app-root", "app"),
        ("custom-http-errors", "404"),
        ("enable-modsecurity", "false"),
        ("proxy-read-timeout", "60s"),
        ("proxy-send-timeout", "0"),
        ("proxy-body-size", "1; }"),
        ("ssl-redirect", "no"),
    ],
)
def test_other_annotations_are_reported_and_change_nothing(name, value):
    settings, (problem,) = parse({name: value})
    assert settings == parse({})[0]
    assert name in problem.message


def test_timeouts_are_seconds():
    settings, problems = parse({"proxy-connect-timeout": "1", "proxy-send-timeout": "2", "proxy-read-timeout": "3600"})
    assert (settings.proxy, problems) == (Proxy("1m", 1, 2, 3600), [])


@pytest.mark.parametrize(
    "secret", [{"auth-secret": "shop/users"}, {"auth-secret": "map", "auth-secret-type": "auth-map"}], ids=str
)
def test_both_secret_types_give_a_clean_password_file(secret):
    settings, problems = parse({**BASIC, **secret})
    assert (settings.passwords, problems) == (b"ann:secret-hash\n", [])


@pytest.mark.parametrize(
    ("prefix", "is_slow"),
    [
        *((prefix, False) for prefix in ("$2y$05$", "$2a$14$", "$6$rounds=656000$", "$y$j9T$", "$apr1$", "{SHA}")),
        *((prefix, True) for prefix in ("$2y$15$", "$2b$31$", "$6$rounds=999999999$", "$y$jZT$", "$sha1$4000000$")),
    ],
)
def test_a_hash_that_would_block_nginx_closes_the_ingress(prefix, is_slow):
    secrets = {"shop/users": opaque_secret("users", auth=f"ann:{prefix}salt".encode())}
    settings, problems = parse_annotations(ingress(annotations=BASIC), secrets)
    assert settings.access.closed == is_slow
    assert ["too slow" in problem.message for problem in problems] == [True] * is_slow


@pytest.mark.parametrize(
    ("pattern", "prefix"),
    [("/app(/|$)(.*", "/app"), ("/admins?(", "/admin"), ("/a|/b(", "/"), ("/admin\n", "/admin"), ("/?(", "/")],
)
def test_literal_prefix(pattern, prefix):
    assert literal_prefix(pattern) == prefix


@pytest.mark.parametrize(
    ("ingresses", "reasons"),
    [
        ([ingress(tls=[{"hosts": ["typo.example"], "secretName": "tls"}])], ["UnusedTLSHost"]),
        ([ingress(tls=[{"hosts": ["a.example"]}])], ["BadCertificate"]),
        ([ingress(annotations={"server-alias": "b.example"}), ingress("b", host="b.example")], ["DuplicateHost"]),
        ([ingress(), ingress("new", annotations={"canary": "true", **AUTH})], ["CanaryRestricted"]),
        ([ingress(annotations={"force-ssl-redirect": "true"})], ["TLSUnavailable"]),
        (
            [ingress(tls=[{"secretName": "tls"}]), ingress("new", path("/b"), tls=[{"secretName": "second"}])],
            ["DuplicateTLSHost"],
        ),
        (
            [ingress(), ingress("new", annotations={"canary": "true"}, tls=[{"secretName": "tls"}])],
            ["CanaryRestricted"],
        ),
        ([ingress("main", path("/(?<host>.*)"), annotations={"use-regex": "true"})], ["InvalidPath"]),
    ],
)
def test_what_does_not_take_effect_is_reported(ingresses, reasons):
    found = plan(*ingresses, secrets=[make_secret(), make_secret("second")])
    assert [problem.reason for problem in found.problems] == reasons
