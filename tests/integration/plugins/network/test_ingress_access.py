"""One real nginx with many Ingresses, some of them broken: no route is more open than its Ingress specifies."""

import os
from contextlib import ExitStack
from urllib.parse import unquote

import pytest
from cryptography.hazmat.primitives.asymmetric import rsa

from tests.support.ingresses import cluster, ingress, make_secret, opaque_secret, path, route, tls
from tests.support.nginx import backends, serve

pytestmark = pytest.mark.nginx

FRIEND, STRANGER = "127.0.0.2", "127.0.0.1"
ONLY_FRIEND = {"whitelist-source-range": f"{FRIEND}, 2001:db8::/32"}
BASIC = {"auth-type": "basic", "auth-secret": "users"}
REGEX = {"use-regex": "true"}
CANARY = {"canary": "true", "canary-weight": "100"}
UNSUPPORTED = {"auth-tls-secret": "shop/ca"}
REALM = 'Staff "$host"; } \\'
APR1_OF_PW = b"$apr1$windlass$e08M6GGfiZN/kaUexpwcO."
DEFAULT_BACKEND = path()["backend"]
RANGES = "127.0.1.0/24, 127.0.3.3, 127.0.5.0/24, 2001:db8::/32"
CHALLENGES = "/.well-known/acme-challenge"


INGRESSES = [
    route("", "/catch-all", tls=tls("tls", "unruled.test"), defaultBackend=DEFAULT_BACKEND),
    *(route(host) for host in ("paths.test", "regex.test", "broken.test")),
    route("paths.test", "/white", ONLY_FRIEND),
    route("paths.test", "/allow", {"allowlist-source-range": "127.0.0.3/30", "denylist-source-range": STRANGER}),
    route("paths.test", "/deny", {"denylist-source-range": STRANGER}),
    route("ranges.test", "/deny", {"denylist-source-range": RANGES}),
    route("ranges.test", "/allow", {"allowlist-source-range": RANGES}),
    route("ranges.test", "/nobody", {"denylist-source-range": "0.0.0.0/0, ::/0"}),
    route("ranges.test", "/everybody", {"allowlist-source-range": "0.0.0.0/0"}),
    route("limited.test", "/", {"limit-rps": "100", "app-root": "/app"}),
    ingress(
        "solver",
        path("/(.*)", "ImplementationSpecific"),
        path(f"{CHALLENGES}/token", "ImplementationSpecific", "next"),
        path(f"{CHALLENGES}/x|/admin", "ImplementationSpecific"),
        host="solver.test",
        annotations={**BASIC, **ONLY_FRIEND, "rewrite-target": "/$1"},
        tls=tls("tls"),
    ),
    route("directory.test", "/", BASIC, tls=tls("tls")),
    route("directory.test", f"{CHALLENGES}/", {**BASIC, **ONLY_FRIEND}, service="next"),
    route("paths.test", '/a "b\\;{', ONLY_FRIEND),
    route("paths.test", "/file", {**BASIC, "auth-realm": REALM}),
    route("paths.test", "/map", {**BASIC, "auth-secret": "map", "auth-secret-type": "auth-map", "auth-realm": "off"}),
    route("paths.test", "/both", {**BASIC, **ONLY_FRIEND}),
    route("paths.test", "/no-secret", {**BASIC, "auth-secret": "missing"}),
    route("paths.test", "/external", UNSUPPORTED),
    route("paths.test", "/external", CANARY, service="next"),
    route("paths.test", "/white", CANARY, service="next"),
    route("paths.test", "/", {**CANARY, **ONLY_FRIEND}, service="next"),
    route("paths.test", "/slow", {"proxy-read-timeout": "1"}),
    route("default.test", "/x", UNSUPPORTED, defaultBackend=DEFAULT_BACKEND),
    route("regex.test", "/app(/|$)(.*)", {**REGEX, "rewrite-target": "/$2"}),
    route("regex.test", "/app(/|$)(.*)", CANARY, service="next"),
    route("regex.test", r"/v\d{2}/(.*)", {"rewrite-target": '/"x;}/$1'}),
    route("regex.test", "/old", {"rewrite-target": "/new"}, "Exact"),
    route("regex.test", "/(.*)/?$", REGEX),
    route("regex.test", "/adm", ONLY_FRIEND),
    route("regex.test", "/users/[0-9]+", ONLY_FRIEND, "ImplementationSpecific"),
    route("root.test", "/", {"rewrite-target": "/"}),
    route("broken.test", "/open/(", REGEX, tls=tls("tls")),
    route("broken.test", "/private/(", {**REGEX, **ONLY_FRIEND}),
    route("broken.test", "/target(/|$)(.*)", {"rewrite-target": "/$nothing"}),
    route("broken.test", "/newline\n", ONLY_FRIEND),
    route("tls.test", "/plain", {"ssl-redirect": "false"}, tls=tls("tls", "tls.test")),
    route("tls.test", "/", tls=tls("tls", "tls.test")),
    route("missing.test", tls=tls("missing")),
    route("missing.test", "/.well-known/acme-challenge/token"),
    route("weak.test", tls=tls("weak")),
    route("www.covered.test", tls=tls("tls", "*.covered.test")),
    route("*.wild.test", tls=tls("tls")),
    route("private.wild.test", "/", ONLY_FRIEND),
]


@pytest.fixture(scope="module")
def served(tmp_path_factory):
    directory = tmp_path_factory.mktemp("ingress")
    (directory / "openssl.cnf").write_text(
        "openssl_conf=a\n[a]\nssl_conf=b\n[b]\nsystem_default=c\n[c]\nCipherString=DEFAULT@SECLEVEL=2\n"
    )
    secrets = [
        make_secret(),
        make_secret("weak", key=rsa.generate_private_key(65537, 1024)),
        opaque_secret("users", auth=b"ann:" + APR1_OF_PW),
        opaque_secret("map", bob=APR1_OF_PW),
    ]
    with ExitStack() as stack:
        endpoints = {name: [address] for name, address in stack.enter_context(backends("web", "next")).items()}
        with pytest.MonkeyPatch.context() as patch, ExitStack() as umask:
            patch.setenv("OPENSSL_CONF", str(directory / "openssl.cnf"))
            umask.callback(os.umask, os.umask(0o077))
            served = stack.enter_context(serve(directory / "nginx", endpoints, lua=False))
            served.apply(cluster(*INGRESSES, secrets=secrets))
        yield served


@pytest.mark.parametrize(
    ("url", "friend_gets"),
    [
        ("http://paths.test/white/x", "next /white/x"),
        ("http://paths.test/allow", "web /allow"),
        ("http://paths.test/deny", "web /deny"),
        ("http://paths.test/x//../%64eny", "web /x//../%64eny"),
        ("http://paths.test/a%20%22b%5C;%7B", "web /a%20%22b%5C;%7B"),
        ("http://regex.test/adm/x", "web /adm/x"),
        ("http://regex.test/users/7", "web /users/7"),
    ],
)
def test_source_ranges(served, url, friend_gets):
    assert (served.get(url), served.get(url, source=FRIEND)) == (403, friend_gets)


@pytest.mark.parametrize("source", ["127.0.1.9", "127.0.3.3", "127.0.5.255"])
def test_every_range_of_a_list_is_enforced(served, source):
    assert served.get("http://ranges.test/deny", source=source) == 403
    assert served.get("http://ranges.test/allow", source=source) == "web /allow"


@pytest.mark.parametrize(
    ("target", "expected"),
    [("/deny", "web /deny"), ("/allow", 403), ("/nobody", 403), ("/everybody", "web /everybody")],
)
def test_a_client_between_the_ranges(served, target, expected):
    assert served.get(f"http://ranges.test{target}", source="127.0.3.4") == expected


@pytest.mark.parametrize("host", ["solver.test", "directory.test"])
def test_a_solver_gets_its_token_past_every_restriction_and_nothing_else(served, host):
    assert served.get(f"http://{host}{CHALLENGES}/token") == f"next {CHALLENGES}/token"
    for target in ("/admin", f"/admin/..{CHALLENGES}/token", f"{CHALLENGES}/..;/admin", f"{CHALLENGES}/../../admin"):
        assert served.get(f"https://{host}{target}") in (401, 403, 404)


@pytest.mark.parametrize(("target", "user"), [("/file", "ann"), ("/map", "bob"), ("/both", "ann")])
def test_basic_auth(served, target, user):
    logins = ["", f"{user}:wrong", "eve:pw", f"{user}:pw"]
    responses = [served.get(f"http://paths.test{target}", source=FRIEND, login=login) for login in logins]
    assert responses == [401, 401, 401, f"web {target}"]


def test_a_password_does_not_replace_the_source_range(served):
    assert served.get("http://paths.test/both", login="ann:pw") == 403


def test_the_realm_stays_text(served):
    assert (
        served.request("http://paths.test/file").headers["WWW-Authenticate"] == r'Basic realm="Staff \"$host\"; } \\"'
    )


@pytest.mark.parametrize(
    "url",
    [
        "http://paths.test/no-secret",
        "http://paths.test/external/x",
        "http://default.test/x",
        "http://default.test/other",
        "https://broken.test/private/x",
        "https://broken.test/target/x",
        "https://broken.test/newline",
    ],
)
def test_a_closed_route_reaches_no_other_backend(served, url):
    assert served.get(url, source=FRIEND, login="ann:pw") == 503


@pytest.mark.parametrize(
    ("url", "expected"),
    [
        ("http://paths.test/", "web /"),
        ("http://paths.test/slow", 504),
        ("http://regex.test/app", "next /"),
        ("http://regex.test/APP/a%20b?x=1", "next /a%20b?x=1"),
        ("http://regex.test/apple", "web /apple"),
        ("http://regex.test/old", "web /new"),
        ("http://regex.test/older", "web /older"),
        ("http://limited.test/app", "web /app"),
        ("http://root.test/a/b", "web /a/b"),
        ("https://broken.test/open/x", "web /open/x"),
        ("http://tls.test/", 308),
        ("http://tls.test/plain", "web /plain"),
        ("https://tls.test/", "web /"),
        ("http://www.covered.test/", 308),
        ("https://www.covered.test/", "web /"),
        ("http://unruled.test/catch-all", 308),
        ("https://unruled.test/catch-all", "web /catch-all"),
        ("http://missing.test/", 308),
        ("https://missing.test/", "web /"),
        ("https://weak.test/", "web /"),
        ("http://missing.test/.well-known/acme-challenge/token", "web /.well-known/acme-challenge/token"),
    ],
)
def test_routing(served, url, expected):
    assert served.get(url) == expected


def test_a_rewrite_target_stays_text(served):
    assert unquote(served.get("http://regex.test/v12/a")) == 'web /"x;}/a'


def test_a_host_without_tls_does_not_get_the_routes_of_a_wildcard(served):
    assert served.get("https://private.wild.test/", server_name="other.wild.test") == 403


def test_only_the_broken_ingresses_get_nginx_errors(served):
    rejected = {
        one.obj["metadata"]["name"]: one.message for one in served.plan.problems if "nginx rejects" in one.message
    }
    assert rejected.keys() == {"broken.test/open/(web", "broken.test/private/(web", "weak.test/web"}
    assert "compile() failed: missing" in rejected["broken.test/open/(web"]
    assert "candidate.conf" not in rejected["broken.test/open/(web"]


def test_only_the_master_can_read_keys(served):
    assert {one.stat().st_mode & 0o777 for one in (served.prefix / "certificates").iterdir()} == {0o600}
