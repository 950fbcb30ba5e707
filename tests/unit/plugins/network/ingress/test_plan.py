"""From Ingresses to sites and to nginx's text; what is wrong leaves out only itself."""

import base64
import re
from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.support.ingresses import cluster, ingress, make_secret, path, plan, service, slice_of
from windlass_network.ingress.certificates import read_certificate
from windlass_network.ingress.config.main import render
from windlass_network.ingress.listen import Listen
from windlass_network.ingress.model import served_by_us
from windlass_network.ingress.plan import plan_ingress


def site(found, host="a.example"):
    return next(one for one in found.sites if one.host == host)


def external(name):
    return {"type": "ExternalName", "externalName": name, "ports": []}


def reasons(found):
    return sorted(problem.reason for problem in found.problems)


def test_requests_go_straight_to_ready_endpoints():
    found = plan(ingress("main", path(), path("/admin", port={"name": "admin"})))
    assert found.upstreams == {
        "shop.web.80": ["10.0.0.1:8080", "10.0.0.2:8080"],
        "shop.web.admin": ["10.0.0.1:8081", "10.0.0.2:8081"],
    }
    assert [(one.path, one.backend.upstream) for one in site(found).locations] == [
        ("/", "shop.web.80"), ("/admin", "shop.web.admin"),
    ]  # fmt: skip
    assert found.problems == []


@pytest.mark.parametrize("conditions", [{"ready": False}, {"ready": True, "terminating": True}], ids=str)
def test_unready_and_terminating_endpoints_get_nothing(conditions):
    endpoints = {**slice_of("web"), "endpoints": [{"addresses": ["10.0.0.1"], "conditions": conditions}]}
    assert plan(ingress(), slices=[endpoints]).upstreams == {"shop.web.80": []}


def test_with_lua_the_configuration_does_not_depend_on_services_or_endpoints():
    ingresses = ingress(), ingress("new", path(name="next"), annotations={"canary": "true", "canary-weight": "20"})
    plans = plan(*ingresses), plan(*ingresses, slices=[]), plan(*ingresses, services=[])
    assert len({render(one, Listen(), ["lua.so"]) for one in plans}) == 1


@pytest.mark.parametrize(
    ("spec", "addresses", "problems"),
    [
        ({"clusterIP": "None"}, ["10.0.0.1:8080"], []),
        ({"clusterIP": "None", "ports": []}, ["10.0.0.1:80"], []),
        (
            {"ports": [{"name": "admin", "port": 80, "protocol": "UDP"}, {"name": "http", "port": 80}]},
            ["10.0.0.1:8080"],
            [],
        ),
        (external("out.example"), ["192.0.2.1:80"], []),
        ({**external("out.example"), "ports": [{"port": 80, "targetPort": 81}]}, ["192.0.2.1:81"], []),
        (external("next.shop.svc.cluster.local."), ["10.0.0.3:8080"], []),
        (external("web.shop.svc"), [], ["ServiceNotFound"]),
        (external("local.example"), [], ["InvalidEndpoint"]),
        (external("pod.example"), ["192.0.2.1:80"], ["InvalidEndpoint"]),
        (external("service.example"), [], ["InvalidEndpoint"]),
        (external("gone.example"), [], ["HostNotFound"]),
        (external("pending.example"), [], []),
    ],
)
def test_kinds_of_services(spec, addresses, problems):
    slices = [slice_of("web", "10.0.0.1"), slice_of("next", "10.0.0.3")]
    objects = cluster(ingress(), services=[service(**spec), service("next", clusterIPs=["fd00::5"])], slices=slices)
    known = {"out.example": ["192.0.2.1"], "local.example": ["127.0.0.1"], "gone.example": []}
    known |= {"pod.example": ["10.0.0.3", "192.0.2.1"], "service.example": ["fd00::5"]}
    found = plan_ingress(replace(objects, addresses=known, pod_cidrs=["10.0.0.0/24"]), read_certificate)
    assert (found.upstreams, reasons(found)) == ({"shop.web.80": addresses}, problems)


@pytest.mark.parametrize(
    ("of_users", "addresses", "problems"),
    [({"shop"}, ["192.0.2.9:80"], ["InvalidEndpoint"]), ({"other"}, ["192.0.2.1:80", "192.0.2.9:80"], [])],
)
def test_a_users_external_name_does_not_lead_to_a_node(of_users, addresses, problems):
    objects = replace(
        cluster(ingress(), services=[service(**external("both.example"))]),
        addresses={"both.example": ["192.0.2.1", "192.0.2.9"]},
        node_addresses=frozenset({"192.0.2.1"}),
        user_namespaces=frozenset(of_users),
    )
    found = plan_ingress(objects, read_certificate)
    assert (found.upstreams, reasons(found)) == ({"shop.web.80": addresses}, problems)


def test_a_name_with_a_scoped_address_is_skipped():
    objects = cluster(ingress(), services=[service(**external("near.example"))])
    found = plan_ingress(replace(objects, addresses={"near.example": ["fe80::1%eth0"]}), read_certificate)
    assert (found.upstreams, reasons(found)) == ({"shop.web.80": []}, ["InvalidEndpoint"])


def test_an_invalid_trusted_proxy_trusts_nobody():
    ingress_class = {"metadata": {"annotations": {"windlass.dev/trusted-proxies": "10.0.0.0/8, lb"}}}
    found = plan_ingress(replace(cluster(), ingress_class=ingress_class), read_certificate)
    assert (found.options.trusted_proxies, reasons(found)) == ((), ["InvalidAnnotation"])


@pytest.mark.parametrize("address", ["127.0.0.1", "169.254.169.254", "224.0.0.1", "0.0.0.0", "::1", "no address"])
def test_invalid_endpoint_addresses_are_skipped_and_reported(address):
    found = plan(ingress(), slices=[slice_of("web", address, "10.0.0.1")])
    assert found.upstreams["shop.web.80"] == ["10.0.0.1:8080"]
    assert reasons(found) == ["InvalidEndpoint"]


def test_errors_are_reported_and_the_rest_works():
    found = plan(
        ingress("one", path("/a", name="none"), path("/b", port={"name": "none"}), path("/c\n}"), path("/d")),
        ingress("two", host="no host", created="2026-01-02T00:00:00Z"),
        ingress("three", path("/d", name="next"), created="2026-01-03T00:00:00Z"),
        ingress("four", {"path": "/e", "backend": {"resource": {}}}, created="2026-01-04T00:00:00Z"),
    )
    wanted = [
        "DuplicatePath",
        "InvalidHost",
        "InvalidPath",
        "ServiceNotFound",
        "ServicePortNotFound",
        "UnsupportedBackend",
    ]
    assert reasons(found) == wanted
    backends = {one.path: one.backend.upstream for one in site(found).locations if one.backend}
    working = {where: upstream for where, upstream in backends.items() if found.upstreams[upstream]}
    assert working == {"/d": "shop.web.80"}
    assert {problem.obj["metadata"]["name"] for problem in found.problems if problem.reason == "DuplicatePath"} == {
        "three"
    }


def test_tls_needs_a_certificate_that_fits_its_key():
    secrets = [make_secret("good"), make_secret("bad", other_key=True)]
    tls = [{"hosts": ["a.example"], "secretName": "good"}]
    found = plan(
        ingress("one", tls=tls),
        ingress("two", host="b.example", tls=[{"secretName": "bad"}]),
        ingress("three", host="c.example", tls=[{"secretName": "missing"}]),
        secrets=secrets,
    )
    assert [(one.host, one.certificate) for one in found.sites if one.host] == [
        ("a.example", "shop/good"), ("b.example", ""), ("c.example", ""),
    ]  # fmt: skip
    assert reasons(found) == ["BadCertificate", "BadCertificate"]
    assert any("tls.key does not match tls.crt" in problem.message for problem in found.problems)
    assert "PRIVATE" not in "".join(problem.message for problem in found.problems)


@pytest.mark.parametrize("field", ["tls.crt", "tls.key"])
@pytest.mark.parametrize("value", ["", "!!!", base64.b64encode(b"noise").decode()])
def test_a_damaged_secret_names_the_error(field, value):
    secret = make_secret()
    secret["data"][field] = value
    with pytest.raises(ValueError, match="tls"):
        read_certificate(secret)


def test_a_canary_takes_its_share():
    canary = ingress("new", path(name="next"), annotations={"canary": "true", "canary-weight": "20"})
    found = plan(canary, ingress())
    location = site(found).locations[0]
    assert (location.backend.upstream, location.canary.upstream, location.weight) == ("shop.web.80", "shop.next.80", 20)
    text = render(found, Listen())
    assert "20% shop.next.80; * shop.web.80; }" in text
    alone = plan(canary)
    assert reasons(alone) == ["CanaryAlone"]
    wrong = plan(ingress(), ingress("new", annotations={"canary": "true", "canary-weight": "20; }"}))
    assert reasons(wrong) == ["InvalidAnnotation"]
    assert site(wrong).locations[0].weight == 0


def test_the_default_backend_takes_the_other_paths_of_its_own_hosts():
    backend = {"service": {"name": "next", "port": {"number": 80}}}
    found = plan(ingress("one", path("/a"), defaultBackend=backend))
    assert {one.path: one.backend.upstream for one in site(found).locations} == {
        "/": "shop.next.80",
        "/a": "shop.web.80",
    }
    assert site(found, "").locations == []


def test_only_our_class_is_served_and_the_default_class_where_none_is_named():
    def ingress_class(name, controller="windlass.dev/nginx", default=False):
        annotations = {"ingressclass.kubernetes.io/is-default-class": "true"} if default else {}
        return {"metadata": {"name": name, "annotations": annotations}, "spec": {"controller": controller}}

    unnamed, ours = ingress("unnamed"), ingress("ours", ingressClassName="nginx")
    other = ingress("other", ingressClassName="traefik")
    everything = [other, unnamed, ours]
    classes = [ingress_class("nginx"), ingress_class("traefik", "traefik.io/controller")]
    assert [one["metadata"]["name"] for one in served_by_us(everything, classes)] == ["ours"]
    classes = [ingress_class("nginx", default=True), ingress_class("traefik", "traefik.io/controller")]
    assert [one["metadata"]["name"] for one in served_by_us(everything, classes)] == ["ours", "unnamed"]


ANNOTATIONS = {
    "affinity": "cookie", "app-root": "/a", "auth-method": "GET", "auth-request-redirect": "/a", "auth-response-headers": "A",
    "auth-signin": "https://a/", "auth-signin-redirect-param": "a", "auth-url": "http://a/", "backend-protocol": "HTTP",
    "client-body-buffer-size": "1", "cors-allow-headers": "a", "cors-allow-methods": "a", "cors-allow-origin": "https://a",
    "cors-expose-headers": "a", "cors-max-age": "1", "enable-cors": "true", "limit-rps": "1", "limit-whitelist": "::/0",
    "permanent-redirect": "", "proxy-body-size": "1", "proxy-buffer-size": "1", "proxy-buffering": "on", "server-alias": "a",
    "session-cookie-domain": "a", "session-cookie-name": "a", "session-cookie-path": "/", "session-cookie-samesite": "Lax",
    "temporal-redirect": "", "upstream-vhost": "a", "x-forwarded-prefix": "/",
}  # fmt: skip


@pytest.mark.parametrize("text", ["$MARK", "${MARK}", '" MARK;', "; MARK;", "\nMARK;", "} MARK {", '\\" MARK;'])
def test_no_annotation_becomes_a_directive_or_a_variable(text):
    for name, value in ANNOTATIONS.items():
        annotations = {**ANNOTATIONS, name: (value or "https://a/") + text}
        assert "MARK" not in render(plan(ingress(annotations=annotations)), Listen(), ["lua.so"]), name


@given(st.text(), st.text())
def test_no_host_or_path_leaves_its_quotes(host, where):
    plain = render(plan(ingress("i", path("/x"), host="h")), Listen())
    text = render(plan(ingress("i", path("/" + where, "Exact"), host=host or "h")), Listen())
    assert text.count("\n") <= plain.count("\n")
    for line in text.splitlines():
        assert re.sub(r"\\.", "", line).count('"') % 2 == 0


def test_an_overlong_weight_is_reported():
    canary = ingress("new", annotations={"canary": "true", "canary-weight": "1" * 5000})
    assert reasons(plan(ingress(), canary)) == ["InvalidAnnotation"]


@pytest.mark.parametrize(
    ("field", "known", "unknown"),
    [
        ("tls.crt", "a003020102", "a003020107"),
        ("tls.crt", "2a8648ce3d030107", "2a8648ce3d03017f"),
        ("tls.key", "2a8648ce3d030107", "2a8648ce3d03017f"),
    ],
    ids=["version", "certificate's curve", "key's curve"],
)
def test_a_certificate_of_an_unknown_type_is_reported(field, known, unknown):
    secret = make_secret()
    first, *body, last = base64.b64decode(secret["data"][field]).splitlines(keepends=True)
    changed = base64.b64decode(b"".join(body)).replace(bytes.fromhex(known), bytes.fromhex(unknown))
    secret["data"][field] = base64.b64encode(first + base64.encodebytes(changed) + last).decode()
    assert reasons(plan(ingress(tls=[{"secretName": "tls"}]), secrets=[secret])) == ["BadCertificate"]


@pytest.mark.parametrize("address", ["::ffff:127.0.0.1", "::ffff:169.254.169.254"])
def test_no_request_goes_to_an_ipv4_mapped_address(address):
    found = plan(ingress(), slices=[{**slice_of("web", address), "addressType": "IPv6"}])
    assert (found.upstreams["shop.web.80"], reasons(found)) == ([], ["InvalidEndpoint"])


def test_a_dual_stack_service_is_reached_over_its_first_family_with_endpoints():
    four, six = slice_of("web", "10.0.0.1"), {**slice_of("web", "fd00::1"), "addressType": "IPv6"}
    six["metadata"] = {**six["metadata"], "name": "web-6"}

    def upstream(families, *slices):
        found = plan(ingress("main", path()), services=[service(ipFamilies=families)], slices=slices)
        return found.upstreams["shop.web.80"]

    assert upstream(["IPv4", "IPv6"], four, six) == ["10.0.0.1:8080"]
    assert upstream(["IPv6", "IPv4"], four, six) == ["[fd00::1]:8080"]
    assert upstream(["IPv4", "IPv6"], slice_of("web"), six) == ["[fd00::1]:8080"]
