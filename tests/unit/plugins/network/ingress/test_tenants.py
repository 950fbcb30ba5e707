"""An Ingress of the namespace `other` does not change how the hosts of `shop` are served, or how much nginx loads."""

from dataclasses import replace

import pytest

from tests.support.ingresses import cluster, foreign, ingress, make_secret, path, plan, route, tls
from windlass_network.ingress.certificates import read_certificate
from windlass_network.ingress.config.main import render
from windlass_network.ingress.config.size import BUDGET_BYTES
from windlass_network.ingress.listen import Listen
from windlass_network.ingress.plan import plan_ingress

BACKEND = path(name="next")["backend"]
SECRETS = [make_secret(), foreign(make_secret())]
SHOP = [
    route("a.test", "/app"),
    route("*.wild.test", "/app"),
    route("secure.test", "/app", tls=tls("tls")),
    route("invalid.test", "/(?<named>.*)", {"use-regex": "true"}),
]
SHOP_HOSTS = ["a.test", "x.wild.test", "www.wild.test", "secure.test", "invalid.test"]
CANARY = {"canary": "true", "canary-weight": "100"}


def without_rules(name="fallback", **spec):
    return {**ingress(name), "spec": {"defaultBackend": BACKEND, **spec}}


def site_for(found, host):
    """Return the site that nginx chooses for a host."""
    by_name = {name: site for site in found.sites for name in (site.host, *site.aliases)}
    return by_name.get(host) or by_name.get(f"*.{host.partition('.')[2]}") or by_name[""]


def behaviour(found, host):
    site = site_for(found, host)
    shared = site_for(found, "").certificate if site.shares_certificate else ""
    return site.locations, site.wants_tls, site.certificate or shared


def upstreams(found, host):
    return {one.path: one.backend.upstream for one in site_for(found, host).locations if one.backend}


def reasons(found):
    return {problem.reason for problem in found.problems} - {"ServiceNotFound"}


INTRUDERS = {
    "default backend": route("b.test", defaultBackend=BACKEND),
    "only a default backend": without_rules(),
    "rule without a host": route("", defaultBackend=BACKEND),
    "default certificate": route("", tls=tls("tls")),
    "wildcard": route("*.test", tls=tls("tls"), defaultBackend=BACKEND),
    "tls hosts": route("b.test", tls=tls("tls", *SHOP_HOSTS, "*.wild.test")),
    "tls hosts and a default backend": without_rules(tls=tls("tls", *SHOP_HOSTS, "*.wild.test")),
    "aliases": route("b.test", annotations={"server-alias": ",".join([*SHOP_HOSTS, "*.wild.test"])}, tls=tls("tls")),
    "www redirect": route("wild.test", annotations={"from-to-www-redirect": "true"}),
    "reverse www redirect": route("www.invalid.test", annotations={"from-to-www-redirect": "true"}),
    "canary": route("a.test", "/app", CANARY),
    "error pages": route("b.test", annotations={"default-backend": "next", "custom-http-errors": "404"}),
    "alias of itself": route("b.test", "/.well-known/acme-challenge/token", {"server-alias": "b.test"}),
}


@pytest.mark.parametrize("is_older", [True, False])
@pytest.mark.parametrize("name", INTRUDERS)
def test_the_hosts_of_another_namespace_stay_as_they_are(name, is_older):
    intruder = foreign(INTRUDERS[name])
    alone = plan(*SHOP, secrets=SECRETS)
    together = plan(*([intruder, *SHOP] if is_older else [*SHOP, intruder]), secrets=SECRETS)
    for host in SHOP_HOSTS:
        assert behaviour(together, host) == behaviour(alone, host), host


@pytest.mark.parametrize(
    ("name", "reason"), [("tls hosts", "DuplicateTLSHost"), ("aliases", "DuplicateHost"), ("canary", "CanaryAlone")]
)
def test_the_ingress_that_yields_gets_the_reason(name, reason):
    found = plan(*SHOP, foreign(INTRUDERS[name]), secrets=SECRETS)
    assert reasons(found) == {reason, "InvalidPath"}
    assert {one.obj["metadata"]["namespace"] for one in found.problems if one.reason == reason} == {"other"}


def test_a_newer_wildcard_takes_no_name_away():
    annotations = {"server-alias": "alias.test", "from-to-www-redirect": "true"}
    shop = route("www.a.test", "/app", annotations, tls=tls("tls", "secure.test"), defaultBackend=BACKEND)
    newer = foreign(route("*.test", created="2026-01-02T00:00:00Z"))
    for host in ("alias.test", "a.test", "secure.test"):
        assert behaviour(plan(shop, newer, secrets=SECRETS), host) == behaviour(plan(shop, secrets=SECRETS), host)


def test_a_default_backend_alone_serves_unnamed_hosts_and_the_other_paths_of_its_namespace():
    found = plan(without_rules(), route("a.test", "/app"), foreign(route("b.test", "/app")))
    assert upstreams(found, "unnamed.test") == {"/": "shop.next.80"}
    assert upstreams(found, "a.test") == {"/": "shop.next.80", "/app": "shop.web.80"}
    assert upstreams(found, "b.test") == {"/app": "other.web.80"}


def test_rules_share_a_host_but_an_alias_leads_only_to_its_own_namespace():
    found = plan(route("a.test", "/app"), foreign(route("a.test", "/b", {"server-alias": "b.test"})))
    assert upstreams(found, "a.test") == {"/app": "shop.web.80", "/b": "other.web.80"}
    assert upstreams(found, "b.test") == {"/b": "other.web.80"}


def test_an_alias_is_not_authenticated_by_the_wrong_backend():
    private = route("a.test", "/private", {"auth-url": "http://$host/oauth2/auth", "server-alias": "b.test"})
    found = plan(private, route("a.test"), foreign(route("a.test", "/oauth2")))
    assert "/private" in upstreams(found, "a.test")
    assert [one.path for one in site_for(found, "b.test").locations if one.access.closed] == ["/private"]


def test_an_application_root_does_not_replace_the_path_of_another_namespace():
    found = plan(route("a.test", kind="Exact"), foreign(route("a.test", "/b", {"app-root": "/b"})))
    assert upstreams(found, "a.test")["/"] == "shop.web.80"


def test_a_tls_host_without_a_rule_gets_only_the_routes_of_its_namespace():
    catch_all = foreign(route("", "/login", defaultBackend=BACKEND))
    found = plan(catch_all, without_rules(tls=tls("tls", "a.test")), secrets=SECRETS)
    assert upstreams(found, "a.test") == {"/": "shop.next.80"}
    assert site_for(found, "a.test").certificate == "shop/tls"


def test_a_solver_does_not_take_a_host_from_its_own_wildcard():
    found = plan(route("*.wild.test", "/app"), route("x.wild.test", "/.well-known/acme-challenge/token"))
    assert upstreams(found, "x.wild.test").keys() == {"/app", "/.well-known/acme-challenge/token"}


@pytest.mark.parametrize(("key", "problems"), [("other/tls", set()), ("other/missing", {"BadCertificate"})])
def test_the_ingress_class_sets_the_default_certificate_of_every_namespace(key, problems):
    ingress_class = {"metadata": {"annotations": {"windlass.dev/default-certificate": key}}}
    found = plan_ingress(replace(cluster(ingress(), secrets=SECRETS), ingress_class=ingress_class), read_certificate)
    assert reasons(found) == problems
    assert ("placeholder" in render(found, Listen())) == bool(problems)


def paths(count):
    return [path(f"/p{number}") for number in range(count)]


def listed(template, count):
    return ",".join(template.format(*divmod(number, 256)) for number in range(count))


def test_aliases_and_source_ranges_are_rendered_once():
    ranges = listed("10.{}.{}.1", 500)
    annotations = {"server-alias": listed("a{1}", 200), "denylist-source-range": ranges, "limit-allowlist": ranges}
    found = plan(ingress("wide", *paths(400), annotations={**annotations, "limit-rps": "5"}))
    text = render(found, Listen(), ["lua.so"])
    assert (found.problems, text.count("10.1.7.1/32"), text.count('"/p7/"')) == ([], 1, 1)
    assert len(upstreams(found, "a199")) == 400


def with_hosts(count, annotations=None, **spec):
    rules = [{"host": f"h{number}.test", "http": {"paths": [path("/a")]}} for number in range(count)]
    return ingress("large", annotations=annotations, rules=rules, **spec)


HEADERS = {"auth-url": "http://auth.test", "auth-response-headers": listed("h{}{}", 350)}
ORIGINS = {"enable-cors": "true", "cors-allow-origin": listed("https://o{}-{}.test", 5000)}
NAMES = [f"n{number}.wild.test" for number in range(200)]
LARGE = {
    "paths": ingress("large", *paths(10000)),
    "restricted paths": ingress("large", *paths(10000), annotations={"denylist-source-range": "10.0.0.1"}),
    "long paths": ingress("large", *(path(f"/{number}" + '"' * 900) for number in range(1500))),
    "paths and headers": ingress("large", *paths(200), annotations=HEADERS),
    "paths and origins": ingress("large", *paths(200), annotations=ORIGINS),
    "paths and a rewrite": ingress("large", *paths(200), annotations={"rewrite-target": "/" + "x" * 100000}),
    "hosts": with_hosts(5000),
    "hosts and a default backend": with_hosts(25, ORIGINS, defaultBackend=BACKEND),
    "hosts and tls entries": with_hosts(500, tls=tls("tls") * 5000),
    "paths and certificates": ingress(
        "large", *paths(500), host="*.wild.test", tls=[{"hosts": [name], "secretName": name} for name in NAMES]
    ),
}


@pytest.mark.parametrize("name", LARGE)
def test_an_ingress_stays_within_its_budget_and_gets_the_reason(name):
    secrets = [make_secret(name) for name in ["tls", *NAMES]]
    found = plan(LARGE[name], foreign(route("b.test")), secrets=secrets)
    assert len(render(found, Listen(), ["lua.so"])) < BUDGET_BYTES * 1.1
    assert [problem.obj["metadata"]["name"] for problem in found.problems if problem.reason == "TooLarge"] == ["large"]
    assert upstreams(found, "b.test") == {"/": "other.web.80"}


@pytest.mark.parametrize(
    "obj", [ingress("large", *paths(1500)), with_hosts(500, tls=tls("tls"))], ids=["paths", "hosts"]
)
def test_a_large_plain_ingress_is_served(obj):
    assert plan(obj, secrets=SECRETS).problems == []


def test_a_restricted_ingress_beyond_its_budget_is_closed():
    found = plan(ingress(), ingress("large", *paths(200), annotations=HEADERS))
    assert upstreams(found, "a.example") == {"/": "shop.web.80"}
    assert sum(one.access.closed for one in site_for(found, "a.example").locations) == 200


def test_a_host_whose_tls_entry_exceeds_the_budget_is_not_served_over_plain_http():
    found = plan(with_hosts(2, tls=[*tls("tls", "h0.test") * 5000, *tls("tls", "h1.test")]), secrets=SECRETS)
    assert [one.https_only for one in site_for(found, "h1.test").locations] == [True]
