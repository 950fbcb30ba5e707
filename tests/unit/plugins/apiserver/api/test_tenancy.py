"""A user who may work in one namespace takes no host and no address of another."""

import asyncio
import json
from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from tests.unit.plugins.apiserver.api.test_manifests import send
from windlass import AdmissionRequest, Decision, ForbiddenError, UserInfo
from windlass.apimachinery.names import HOST_ADDRESS
from windlass_admission.pod_security.admission import PodSecurity, Policy
from windlass_api.tenancy import lock
from windlass_api.tenancy.writers import may_write_in
from windlass_kinds.rules.ingress_hosts import NGINX, SHARED_WITH
from windlass_kinds.rules.isolation import HAS_USERS

RBAC = "rbac.authorization.k8s.io"
ENFORCE = "pod-security.kubernetes.io/enforce"
ANN = {"user": "ann", "groups": ()}
BOB = {"user": "bob", "groups": ()}
MERGE = {"content-type": "application/merge-patch+json"}
BACKEND = {"service": {"name": "web", "port": {"number": 80}}}


def ingresses(namespace):
    return f"/apis/networking.k8s.io/v1/namespaces/{namespace}/ingresses"


def services(namespace):
    return f"/api/v1/namespaces/{namespace}/services"


def rule(host, *paths):
    entries = [{"path": path, "pathType": "Prefix", "backend": BACKEND} for path in paths or ["/"]]
    return {"host": host, "http": {"paths": entries}}


def ingress(*rules, name="web", annotations=None, **spec):
    return {"metadata": {"name": name, "annotations": annotations or {}}, "spec": {"rules": list(rules), **spec}}


def service(name="web", annotations=None, **spec):
    return {"metadata": {"name": name, "annotations": annotations or {}}, "spec": {"ports": [{"port": 80}], **spec}}


def alias(target, name="web"):
    return service(name, type="ExternalName", externalName=target)


async def bind(api, user, namespace):
    reference = {"apiGroup": RBAC, "kind": "ClusterRole", "name": "routing"}
    binding = {"metadata": {"name": user}, "roleRef": reference, "subjects": [{"kind": "User", "name": user}]}
    where = f"namespaces/{namespace}/rolebindings" if namespace else "clusterrolebindings"
    await api.ok("POST", f"/apis/{RBAC}/v1/{where}", binding)
    await api.get(f"/apis/{RBAC}/v1/{where}/{user}")


@pytest.fixture(autouse=True)
async def users(api):
    resources = ["ingresses", "services", "services/status", "endpoints", "endpointslices"]
    rules = [{"apiGroups": ["*"], "resources": resources, "verbs": ["*"]}]
    await api.ok("POST", f"/apis/{RBAC}/v1/clusterroles", {"metadata": {"name": "routing"}, "rules": rules})
    await api.ok("POST", "/api/v1/namespaces", {"metadata": {"name": "shop"}})
    for name in ("ann", "bob"):
        await api.ok("POST", "/api/v1/namespaces", {"metadata": {"name": name, "labels": {HAS_USERS: "true"}}})
        await bind(api, name, name)


async def create(api, where, body, **who):
    """Return the reason why a creation is forbidden, or ''. The next request sees the object."""
    answer = await api.call("POST", where, body, **who)
    assert answer.status in (201, 403), answer
    await api.get(where)
    return answer.json["message"] if answer.status == 403 else ""


async def patch(api, where, body, **who):
    answer = await api.call("PATCH", where, body, headers=MERGE, **who)
    assert answer.status in (200, 403), answer
    await api.get(where)
    return answer.json["message"] if answer.status == 403 else ""


async def test_no_way_to_name_a_host_takes_it(api):
    await create(api, ingresses("shop"), ingress(rule("shop.example.com"), rule("*.apps.example.com")))
    await create(api, ingresses("shop"), ingress(rule("www.ann.example.org"), name="www"))
    own = rule("ann.example.net")
    for body in (
        ingress(rule("shop.example.com", "/accounts")),
        ingress(own, {"host": "shop.example.com"}),
        ingress(rule("*.example.com")),
        ingress(rule("login.apps.example.com")),
        ingress(rule("", "/accounts")),
        ingress(defaultBackend=BACKEND),
        ingress(own, tls=[{"hosts": ["shop.example.com"]}]),
        ingress(own, annotations={NGINX + "server-alias": "a.example.net, Shop.Example.com."}),
        ingress(rule("ann.example.org"), annotations={NGINX + "from-to-www-redirect": "true"}),
        ingress(rule("www.shop.example.com"), annotations={NGINX + "from-to-www-redirect": "true"}),
    ):
        for query in ("", "?dryRun=All"):
            assert "namespace shop already serves" in await create(api, ingresses("ann") + query, body, **ANN), body

    wildcard_certificate = [{"hosts": ["*.example.com"]}]
    body = ingress(rule("ann.example.com"), rule("ann.example.org"), tls=wildcard_certificate, defaultBackend=BACKEND)
    assert not await create(api, ingresses("ann"), body, **ANN)
    assert not await create(api, ingresses("ann"), ingress(rule("ann.example.com", "/api"), name="api"), **ANN)
    assert await patch(api, ingresses("ann") + "/web", {"spec": {"rules": [rule("shop.example.com")]}}, **ANN)
    await api.ok("DELETE", ingresses("shop") + "/web")
    assert not await patch(api, ingresses("ann") + "/web", {"spec": {"rules": [rule("shop.example.com")]}}, **ANN)


async def test_a_catch_all_is_one_namespaces_and_leaves_named_hosts_free(api):
    assert not await create(api, ingresses("ann"), ingress(rule("")), **ANN)
    assert "hosts without a rule" in await create(api, ingresses("bob"), ingress(rule("", "/accounts")), **BOB)
    assert not await create(api, ingresses("bob"), ingress(rule("bob.example.com")), **BOB)
    assert not await create(api, ingresses("ann"), ingress(rule("", "/more"), name="more"), **ANN)


async def test_a_guest_keeps_what_an_administrator_gave_it_and_gets_no_more(api):
    await create(api, ingresses("bob"), ingress(rule("shop.example.com")))
    answer = await api.call("POST", ingresses("ann"), ingress(rule("shop.example.com", "/preview")))
    assert "shares the host shop.example.com with Ingress bob/web" in answer.warnings[0]
    guest = ingresses("ann") + "/web"
    assert not await patch(api, guest, {"metadata": {"labels": {"a": "b"}}}, **ANN)
    assert not await create(api, ingresses("ann"), ingress(rule("shop.example.com", "/preview"), name="canary"), **ANN)
    more = {"spec": {"rules": [rule("shop.example.com", "/preview", "/accounts")]}}
    for change in (
        more,
        {"spec": {"defaultBackend": BACKEND}},
        {"spec": {"tls": [{"secretName": "own"}]}},
        {"metadata": {"annotations": {NGINX + "use-regex": "true"}}},
        {"metadata": {"annotations": {NGINX + "app-root": "/preview"}}},
    ):
        assert await patch(api, guest, change, **ANN), change
    for allowed, is_rejected in (("carl", True), ("carl,ann", False)):
        await patch(api, ingresses("bob") + "/web", {"metadata": {"annotations": {SHARED_WITH: allowed}}}, **BOB)
        assert bool(await patch(api, guest, more, **ANN)) == is_rejected
    await api.ok("DELETE", guest, **ANN)


async def test_only_the_owners_ingress_for_a_host_shares_it(api):
    shared = {SHARED_WITH: "*"}
    await create(api, ingresses("bob"), ingress(rule("shop.example.com")))
    await create(api, ingresses("bob"), ingress(rule("blog.example.com"), name="blog", annotations=shared))
    await api.clock.advance(2)
    await create(api, ingresses("ann"), ingress(rule("shop.example.com", "/a"), name="blog", annotations=shared))
    assert await create(api, ingresses("ann"), ingress(rule("shop.example.com", "/accounts")), **ANN)


async def test_a_deletion_and_a_status_are_not_warned_of(api):
    body = ingress(rule("shop.example.com"))
    body["metadata"]["finalizers"] = ["example.com/keep"]
    for namespace in ("shop", "ann"):
        await create(api, ingresses(namespace), body)
    status = {"status": {"loadBalancer": {"ingress": [{"ip": "192.0.2.7"}]}}}
    patched = await api.call("PATCH", ingresses("ann") + "/web/status", status, headers=MERGE)
    deleted = await api.call("DELETE", ingresses("ann") + "/web")
    assert [(answer.status, list(answer.warnings)) for answer in (patched, deleted)] == [(200, [])] * 2


async def test_the_older_namespace_can_still_add_paths(api):
    await create(api, ingresses("bob"), ingress(rule("shop.example.com")))
    await api.clock.advance(2)
    await create(api, ingresses("ann"), ingress(rule("shop.example.com", "/preview"), rule("*.example.com")))
    assert not await create(api, ingresses("bob"), ingress(rule("shop.example.com", "/cart"), name="cart"), **BOB)


@pytest.mark.parametrize("namespace", ["shop", ""])
async def test_a_user_with_rights_in_both_namespaces_is_only_warned(api, namespace):
    await create(api, ingresses("shop"), ingress(rule("*.example.com")))
    await bind(api, "ann", namespace)
    answer = await api.call("POST", ingresses("ann"), ingress(rule("a.example.com"), rule("example.org")), **ANN)
    assert (answer.status, len(answer.warnings)) == (201, 1)
    assert not (await api.call("POST", ingresses("ann"), ingress(rule("example.org"), name="other"), **ANN)).warnings


async def test_one_of_two_simultaneous_creations_gets_a_host(api):
    body = ingress(rule("new.example.com"))
    reasons = await asyncio.gather(*(create(api, ingresses(who["user"]), body, **who) for who in (ANN, BOB)))
    assert sorted(map(bool, reasons)) == [False, True]
    assert await api.store.get(lock.KEY) is None


@pytest.mark.parametrize("has_died", [False, True])
async def test_a_write_waits_for_another_api_server(api, has_died):
    revision = await api.store.create(lock.KEY, lock.VALUE)
    waiting = asyncio.create_task(create(api, ingresses("ann"), ingress(rule("new.example.com")), **ANN))
    await create(api, ingresses("bob"), ingress(rule("other.example.com")))
    for _ in range(3):
        await api.clock.advance(1)
    assert not waiting.done()
    await create(api, ingresses("bob"), ingress(rule("new.example.com"), name="new"))
    if not has_died:
        await api.store.delete(lock.KEY, revision=revision)
    await api.clock.advance(lock.ABANDONED_SECONDS if has_died else 1)
    assert "namespace bob already serves" in await waiting


async def test_an_ingress_leads_into_no_other_namespace(api):
    assert not await create(api, services("ann"), alias("notebook.bob.svc.cluster.local."), **ANN)
    assert "Service bob/notebook" in await create(api, ingresses("ann"), ingress(rule("ann.example.com")), **ANN)
    await patch(api, services("ann") + "/web", {"spec": {"externalName": "next.ann.svc"}}, **ANN)
    assert not await create(api, ingresses("ann"), ingress(rule("ann.example.com")), **ANN)
    assert "Service shop/db" in await create(api, services("ann"), alias("db-0.db.shop.svc", "next"), **ANN)
    assert not await create(api, services("ann"), alias("web.ann.svc", "next"), **ANN)
    to_shop = {"spec": {"externalName": "db.shop.svc"}}
    await create(api, services("shop"), service("db"))
    assert await patch(api, services("ann") + "/next", to_shop, **ANN)
    await patch(api, services("shop") + "/db", {"metadata": {"annotations": {SHARED_WITH: "*"}}})
    assert not await patch(api, services("ann") + "/next", to_shop, **ANN)

    for target, is_rejected in (("notebook.bob.svc", True), ("login.shop.svc", False)):
        change = {"metadata": {"annotations": {NGINX + "auth-url": f"http://{target}:8888/auth"}}}
        assert bool(await patch(api, ingresses("ann") + "/web", change, **ANN)) == is_rejected


async def test_a_backend_that_an_administrator_chose_stays(api):
    await create(api, services("ann"), alias("api.shop.svc"))
    await create(api, ingresses("ann"), ingress(rule("ann.example.com")))
    assert not await create(api, ingresses("ann"), ingress(rule("ann.example.org"), name="second"), **ANN)


async def test_only_cluster_wide_rights_add_an_address(api):
    body = service(externalIPs=["192.0.2.5"], type="LoadBalancer")
    assert "spec.externalIPs: 192.0.2.5" in await create(api, services("ann"), body, **ANN)
    assert not await create(api, services("ann"), body)
    own = services("ann") + "/web"
    assert not await patch(api, own, {"metadata": {"labels": {"a": "b"}}}, **ANN)
    assert "192.0.2.6" in await patch(api, own, {"spec": {"externalIPs": ["192.0.2.5", "192.0.2.6"]}}, **ANN)
    status = {"status": {"loadBalancer": {"ingress": [{"ip": "192.0.2.7"}]}}}
    assert "status.loadBalancer" in await patch(api, own + "/status", status, **ANN)
    await bind(api, "bob", "")
    assert not await patch(api, own + "/status", status, **BOB)
    await api.ok("DELETE", own, **ANN)


@pytest.mark.parametrize(("address", "is_rejected"), [("192.0.2.5", True), ("192.0.2.10", True), ("192.0.2.6", False)])
async def test_a_given_address_gets_more_ports_only_if_nobody_else_has_it(api, address, is_rejected):
    addresses = [{"type": "InternalIP", "address": "192.0.2.10"}, {"type": "Hostname", "address": "n1"}]
    await create(api, "/api/v1/nodes", {"metadata": {"name": "n1"}, "status": {"addresses": addresses}})
    await create(api, services("shop"), service(externalIPs=["192.0.2.5"], ports=[{"port": 443}]))
    await create(api, services("ann"), service(externalIPs=[address]))
    own = services("ann") + "/web"
    assert not await patch(api, own, {"spec": {"selector": {"app": "next"}}}, **ANN)
    assert ("may add port 443/TCP" in await patch(api, own, {"spec": {"ports": [{"port": 443}]}}, **ANN)) == is_rejected


async def test_a_shared_address_needs_rights_where_its_key_is_used(api):
    await create(api, services("shop"), service(annotations={"metallb.io/allow-shared-ip": "dns", "team": "own"}))
    taken = {"metallb.universe.tf/allow-shared-ip": "dns"}
    assert "Service shop/web" in await create(api, services("ann"), service(annotations=taken), **ANN)
    for name in ("tcp", "udp"):
        assert not await create(api, services("ann"), service(name, {"metallb.io/allow-shared-ip": "own"}), **ANN)


@pytest.mark.parametrize("on_nodes", [True, False])
async def test_an_older_load_balancer_takes_no_port_of_the_nodes(api, on_nodes):
    record = {"windlass.dev/node-addresses": "192.0.2.10"} if on_nodes else {}
    status = {"status": {"loadBalancer": {"ingress": [{"ip": "192.0.2.10"}]}}}
    for namespace, port in (("ann", 80), ("shop", 5432)):
        await create(api, services(namespace), service("web", record, type="LoadBalancer", ports=[{"port": port}]))
        await patch(api, services(namespace) + "/web/status", status)
    assert not await patch(api, services("ann") + "/web", {"spec": {"ports": [{"port": 81}]}}, **ANN)
    reason = await patch(api, services("ann") + "/web", {"spec": {"ports": [{"port": 5432}]}}, **ANN)
    assert ("has port 5432/TCP" in reason) == on_nodes


async def test_endpoints_in_the_cluster_are_the_namespaces_own_pods(api):
    await api.ok("POST", "/api/v1/nodes", {"metadata": {"name": "n1"}, "spec": {"podCIDRs": ["10.244.0.0/24"]}})
    addresses = [{"type": "InternalIP", "address": "192.0.2.1"}]
    await patch(api, "/api/v1/nodes/n1/status", {"status": {"addresses": addresses}})
    await api.get("/api/v1/nodes")
    pods = "/api/v1/namespaces/ann/pods"
    for name, ip, phase in (("own", "10.244.0.5", "Running"), ("ended", "10.244.0.6", "Succeeded")):
        await api.ok("POST", pods, {"metadata": {"name": name}, "spec": {"containers": [{"name": "c", "image": "i"}]}})
        await patch(api, f"{pods}/{name}/status", {"status": {"phase": phase, "podIP": ip, "podIPs": [{"ip": ip}]}})
    for ip, is_rejected in (("10.244.0.5", False), ("192.0.2.5", False), ("10.244.0.6", True), ("192.0.2.1", True)):
        metadata = {"generateName": "web-"}
        for where, body in (
            ("/api/v1/namespaces/ann/endpoints", {"subsets": [{"notReadyAddresses": [{"ip": ip}]}]}),
            (
                "/apis/discovery.k8s.io/v1/namespaces/ann/endpointslices",
                {"addressType": "IPv4", "endpoints": [{"addresses": [ip]}]},
            ),
        ):
            assert bool(await create(api, where, {"metadata": metadata, **body}, **ANN)) == is_rejected


async def test_an_endpoint_may_be_a_name(api):
    body = {"metadata": {"name": "web"}, "addressType": "FQDN", "endpoints": [{"addresses": ["db.example.com"]}]}
    assert not await create(api, "/apis/discovery.k8s.io/v1/namespaces/ann/endpointslices", body, **ANN)


async def test_a_posted_manifest_is_checked_and_warned_of_too(api):
    await create(api, ingresses("shop"), ingress(rule("shop.example.com")))
    body = {"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", **ingress(rule("shop.example.com", "/accounts"))}
    body["metadata"]["namespace"] = "ann"
    assert b"namespace shop already serves" in (await send(api, json.dumps(body), **ANN)).body
    assert b"shares the host shop.example.com" in (await send(api, json.dumps(body))).body


@pytest.mark.parametrize(
    ("change", "is_rejected"),
    [
        ({}, True),
        ({"subresource": "attach"}, True),
        ({"subresource": "portforward"}, False),
        ({"labels": {ENFORCE: "restricted"}}, False),
        ({"labels": {HAS_USERS: "true"}}, True),
        ({"labels": {HAS_USERS: "true", ENFORCE: "privileged"}}, False),
        ({"spec": {}}, False),
        ({"is_administrator": True}, False),
    ],
)
def test_a_user_does_not_enter_a_pod_that_is_root_on_its_node(change, is_rejected):
    stored = {
        "namespaces": {"metadata": {"labels": change.get("labels", {HAS_USERS: "true", ENFORCE: "restricted"})}},
        "pods": {"spec": change.get("spec", {"hostPID": True})},
    }
    reader = SimpleNamespace(get=lambda resource, *_: stored[resource])
    target = ("", "v1", "PodExecOptions", "pods", change.get("subresource", "exec"), "ann", "app")
    request = AdmissionRequest("CONNECT", *target, {}, None, UserInfo("ann"), False, reader, [])
    request.authorize = lambda attributes: Decision(bool(attributes.namespace) or change.get("is_administrator"))
    with pytest.raises(ForbiddenError, match="hostPID") if is_rejected else nullcontext():
        PodSecurity().validate(request)


@pytest.mark.parametrize("mode", ["enforce", "warn"])
@pytest.mark.parametrize(
    ("configured", "labels", "level"),
    [
        ("privileged", {HAS_USERS: "true"}, "baseline"),
        ("restricted", {HAS_USERS: "true"}, "restricted"),
        ("privileged", {HAS_USERS: "true", ENFORCE: "privileged"}, "privileged"),
        ("privileged", {}, "privileged"),
    ],
)
def test_a_users_namespace_without_a_level_has_at_least_baseline(configured, labels, level, mode):
    assert PodSecurity({"enforce": Policy(configured)}).policy(labels, mode).level == level


@pytest.mark.parametrize(("level", "count"), [("baseline", 1), ("privileged", 0)])
def test_a_new_level_names_the_services_that_lose_their_host_ports(level, count):
    stored = {"pods": [], "services": [service(annotations={HOST_ADDRESS: ""}), service("inner")]}
    reader = SimpleNamespace(list=lambda resource, _: stored[resource])
    old, new = ({"metadata": {"labels": {ENFORCE: value}}} for value in ("restricted", level))
    target = ("", "v1", "Namespace", "namespaces", "", "", "shop")
    request = AdmissionRequest("UPDATE", *target, new, old, UserInfo("admin"), False, reader, [])
    PodSecurity().validate(request)
    assert request.warnings == ["service web loses its ports on the nodes when it is next updated"] * count


async def test_a_user_updates_a_load_balancer_that_has_only_a_host_name(api):
    assert not await create(api, services("ann"), service(type="LoadBalancer"), **ANN)
    status = {"loadBalancer": {"ingress": [{"hostname": "balancer.example.org"}]}}
    assert not await patch(api, f"{services('ann')}/web/status", {"status": status})
    assert not await patch(api, f"{services('ann')}/web", {"metadata": {"labels": {"a": "b"}}}, **ANN)


def test_a_server_without_authorization_limits_no_writer():
    assert may_write_in(SimpleNamespace(backend=SimpleNamespace(access=None)), "")
