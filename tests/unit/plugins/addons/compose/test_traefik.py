"""Traefik's labels, from the Compose file to the sites that the ingress plans."""

import re

import pytest

from tests.support.compose import model_of, of_kind, translated
from windlass_compose.translation import TranslationError, translate
from windlass_compose.translation.inputs import Deployed, Facts, HostPort, ImageFacts
from windlass_compose.translation.traefik.rules import Match, RouterError, parse_rule
from windlass_network.ingress.certificates import read_certificate
from windlass_network.ingress.model import Cluster
from windlass_network.ingress.plan import plan_ingress

ENTRY_POINTS = ["--entrypoints.web.address=:80", "--entryPoints.websecure.address", ":443"]
SOCKET = "/var/run/docker.sock:/var/run/docker.sock:ro"
AUTH = {"middlewares.auth.basicAuth.users": "ann:{SHA}abc,bob:{SHA}def"}


def project(labels, /, *options, proxy=(), **web):
    """Return Traefik and a service, whose labels are given without `traefik.http.`."""
    labels = {"routers.web.rule": "Host(`a.test`)"} | labels
    web = {"image": "web:1", "expose": [9000, 8000], "depends_on": ["proxy"], **web}
    web["labels"] = {f"traefik.http.{key}": text for key, text in labels.items()} | web.get("labels", {})
    traefik = {"image": "traefik:v3.6", "command": [*ENTRY_POINTS, *options], "volumes": [SOCKET], **dict(proxy)}
    return {"x-windlass": {"traefik": True}, "services": {"proxy": traefik, "web": web}}


def served(source):
    """Return the ingress's locations by host and path."""
    translation = translated(source)
    services, secrets = (
        {f"shop/{k}": v for k, v in of_kind(translation, kind).items()} for kind in ("Service", "Secret")
    )
    plan = plan_ingress(Cluster([*of_kind(translation, "Ingress").values()], services, {}, secrets), read_certificate)
    assert {problem.reason for problem in plan.problems} <= {"BadCertificate"}
    return {site.host + location.path: location for site in plan.sites for location in site.locations}


@pytest.mark.parametrize(
    ("rule", "matches"),
    [
        ("Host(`A.test`, `b.test`)", [("a.test",), ("b.test",)]),
        ('Host("a.test") || Host(`b.test`) && Path(`/x`)', [("a.test",), ("b.test", "/x", True)]),
        ("PathPrefix(`/a`) &&\n (Host(`a.test`)||Host(`b.test`))", [("a.test", "/a"), ("b.test", "/a")]),
        ("HostRegexp(`^.+$`)", [()]),
    ],
)
def test_rules(rule, matches):
    assert parse_rule(rule) == [Match(*match) for match in matches]


@pytest.mark.parametrize(
    "rule",
    [
        "", "Host()", "Host(a)", "Host(`a.test`) && !PathPrefix(`/admin`)", "Host(`a.test`) && ClientIP(`192.0.2.1`)",
        "Host(`a.test`) && Host(`b.test`)", "Path(`/a`) && Path(`/b`)", "PathPrefix(`/{id:.*}`)", "Path(`/a/../b`)",
        "Host(`a;b`)", "Host(`192.0.2.1`)", "(" * 1000, "||".join(["Host(`a.test`)"] * 101),
    ],
    ids=lambda rule: rule[:50],
)  # fmt: skip
def test_a_rule_without_an_equivalent_is_an_error(rule):
    with pytest.raises(RouterError):
        parse_rule(rule)


def test_the_ingress_replaces_traefik():
    translation = translated(project({}))
    assert list(of_kind(translation, "Deployment")) == ["web"]
    assert [warning.partition(",")[0] for warning in translation.warnings] == [
        "services.proxy.image: the ingress replaces Traefik"
    ]
    assert {"ports": [{"port": 8000, "protocol": "TCP"}]} in of_kind(translation, "NetworkPolicy")["web"]["spec"][
        "ingress"
    ]
    location = served(project({}))["a.test/"]
    assert (location.backend.upstream.rpartition(".")[2], location.https_only) == ("8000", False)


def test_without_a_request_the_warnings_name_the_option():
    translation = translated({"services": project({})["services"]})
    assert not of_kind(translation, "Ingress")
    assert [line.partition(":")[0] for line in translation.warnings if "-O traefik=true" in line] == [
        "services.proxy.image",
        "services.web.labels",
    ]


def test_the_option_lasts_until_it_is_false():
    model, deployed = model_of({"services": project({})["services"]}), Deployed()
    for option, is_served in ((True, True), (None, True), (None, True), (False, False), (None, False)):
        translation = translate(model, facts=Facts(deployed, traefik=option))
        assert bool(of_kind(translation, "Ingress")) is is_served
        deployed = Deployed([*of_kind(translation, "Deployment").values()])


@pytest.mark.parametrize(
    ("options", "web", "is_served"),
    [
        ([], {"labels": {"traefik.enable": "false"}}, False),
        ([], {"x-windlass": {"traefik": False}}, False),
        (["--providers.docker.exposedByDefault=false"], {}, False),
        (["--providers.docker.exposedByDefault=false"], {"deploy": {"labels": {"traefik.enable": "true"}}}, True),
    ],
)
def test_only_enabled_services_are_served(options, web, is_served):
    assert bool(served(project({}, *options, **web))) is is_served


def test_each_router_has_its_own_service_and_middlewares():
    labels = AUTH | {
        "routers.web.service": "site",
        "services.site.loadbalancer.server.port": "80",
        "routers.api.rule": "Host(`a.test`) && PathPrefix(`/api`)",
        "routers.api.service": "api@docker",
        "routers.api.middlewares": "all@docker",
        "services.api.loadbalancer.server.port": "81",
        "services.api.loadbalancer.server.scheme": "https",
        "middlewares.all.chain.middlewares": "auth, office, strip",
        "middlewares.office.ipallowlist.sourcerange": "192.0.2.7, 10.0.0.0/8",
        "middlewares.strip.stripprefix.prefixes": "/other,/api",
    }
    api, site = served(project(labels)).values()
    assert (site.backend.upstream.rpartition(".")[2], site.access.is_restricted) == ("80", False)
    assert api.backend.upstream.endswith(".81~https")
    assert api.access.password_file
    assert set(api.access.allow.split()) == {"192.0.2.7/32", "10.0.0.0/8"}
    assert (api.rewrite, api.proxy.forwarded_prefix) == ("/$1", "/api")
    assert [re.match(api.pattern, path)[1] for path in ("/api", "/api/x", "/api2")] == ["", "x", "2"]


@pytest.mark.parametrize(
    ("labels", "options", "https_only"),
    [
        ({}, [], False),
        ({"routers.web.middlewares": "defined-elsewhere"}, [], True),
        ({"routers.web.middlewares": "up", "middlewares.up.redirectscheme.scheme": "https"}, [], True),
        ({"routers.safe.middlewares": "auth"} | AUTH, [], True),
        ({}, ["--entrypoints.web.http.redirections.entrypoint.to=websecure"], True),
    ],
)
def test_plain_http_is_served_only_as_https_is(labels, options, https_only):
    twins = {
        "routers.web.entrypoints": "web",
        "routers.safe.rule": "Host(`a.test`)",
        "routers.safe.entrypoints": "websecure",
        "routers.safe.tls.certresolver": "le",
    }
    source = project(twins | labels, *options)
    assert served(source)["a.test/"].https_only is https_only
    (ingress,) = of_kind(translated(source), "Ingress").values()
    assert ingress["metadata"]["annotations"]["windlass.dev/tls-acme"] == "true"


def test_a_renamed_router_replaces_its_ingress():
    before = project({})
    after = project({"routers.new.rule": "Host(`a.test`)", "routers.new.middlewares": "auth"} | AUTH)
    del after["services"]["web"]["labels"]["traefik.http.routers.web.rule"]
    assert of_kind(translated(before), "Ingress").keys() == of_kind(translated(after), "Ingress").keys()


def using(**settings):
    return {"routers.web.middlewares": "m"} | {f"middlewares.m.{k.replace('_', '.')}": v for k, v in settings.items()}


@pytest.mark.parametrize(
    ("source", "reason"),
    [
        (project(using(forwardauth_address="http://sso")), "no equivalent of its middleware m"),
        (project(using(basicauth_usersfile="/users")), "no equivalent"),
        (project(using(basicauth_users="ann")), "USER:HASH"),
        (project(using(ipallowlist_sourcerange="")), "CIDR"),
        (project(using(ipallowlist_sourcerange="10.0.0.0/8", ipallowlist_ipstrategy_depth="2")), "no equivalent"),
        (project(using(chain_middlewares="m")), "cycle"),
        (project(using(stripprefix_prefixes="/x")), "whole prefix"),
        (project({"routers.web.middlewares": "sso@file"}), "sso@file may restrict access"),
        (project({}, "--entrypoints.web.http.middlewares=sso@file"), "sso@file may restrict access"),
        (project({"routers.web.tls.options": "mtls@file"}), "tls.options"),
        (project({"routers.web.entrypoints": "vpn"}, "--entrypoints.vpn.address=10.8.0.1:443"), "open to all"),
        (project({"routers.web.entrypoints": "web"}, proxy={"ports": ["127.0.0.1:80:80"]}), "open to all"),
        (project({"routers.web.rule": "PathPrefix(`/a`)", "routers.web.middlewares": "auth"} | AUTH), "add `Host`"),
        (project({"routers.a.rule": "Host(`a.test`)", "routers.web.middlewares": "auth"} | AUTH), "also serves"),
        (project({"routers.web.service": "api@internal"}), "`service`"),
        (project({}, expose=[]), "server.port"),
    ],
)
def test_a_router_that_would_be_more_open_or_wrong_is_rejected(source, reason):
    with pytest.raises(TranslationError, match=f"services.web.labels: Traefik router web: .*{re.escape(reason)}"):
        translated(source)


def test_a_convenience_is_left_out_with_a_warning():
    warnings = translated(project(using(compress="true"))).warnings
    assert "services.web.labels: Traefik router web: its middleware m has no effect" in warnings


def test_the_default_port_may_be_the_images():
    model = model_of(project({}, expose=[]))
    assert translate(model, facts=Facts(is_preliminary=True))
    translation = translate(model, facts=Facts(images={"web": ImageFacts(image="web:1", id="web", ports=(3000, 9000))}))
    (ingress,) = of_kind(translation, "Ingress").values()
    assert ingress["spec"]["rules"][0]["http"]["paths"][0]["backend"]["service"]["port"] == {"number": 3000}


def test_the_error_for_traefiks_port_names_the_option():
    model = model_of({"services": project({}, proxy={"ports": ["80:80"]})["services"]})
    with pytest.raises(TranslationError, match="-O traefik=true"):
        translate(model, facts=Facts(ports={(80, "TCP"): [HostPort("0.0.0.0", "the ingress")]}))


def test_a_service_that_needs_traefiks_volumes_is_rejected():
    with pytest.raises(TranslationError, match="shares volumes or namespaces with proxy"):
        translated(project({}, volumes_from=["proxy:ro"]))
