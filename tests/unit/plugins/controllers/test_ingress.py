"""The Ingress controller on a whole control plane, with an nginx that pretends: what is served and reported."""

import asyncio

import pytest

from tests.support import ingresses as objects
from tests.support import reachability
from tests.support.loop_work import places_of_calls
from windlass import NetworkDriverError
from windlass.apis.resources import (
    ENDPOINTSLICES,
    EVENTS,
    INGRESSCLASSES,
    INGRESSES,
    NAMESPACES,
    NODES,
    SECRETS,
    SERVICES,
)
from windlass_hostlib.reachability.verdicts import read_verdicts
from windlass_kinds.objects.access import HAS_USERS
from windlass_network.ingress import controller, resolver
from windlass_network.ingress.controller import IngressController
from windlass_network.ingress.listen import Listen


class Nginx:
    """Rejects whatever contains a text of its list. It is its own `files`."""

    lua_modules = ("lua.so",)
    has_http2_directive = True

    def __init__(self):
        self.refused, self.used, self.reloads, self.tests = {"refused.example"}, "", 0, 0
        self.files, self.plan, self.drained = self, None, asyncio.Event()
        self.drained.set()

    def write(self, plan):
        self.plan = plan

    def remove_unused(self, *_plans):
        pass

    async def test(self, text):
        self._tested, self.tests = text, self.tests + 1
        return next((f"[emerg] {host}" for host in self.refused if host in text), "")

    async def use_tested(self, _ports):
        await self.drained.wait()
        self.used, self.reloads = self._tested, self.reloads + 1

    async def run(self):
        await asyncio.Event().wait()


@pytest.fixture
async def nginx(cluster):
    nginx = Nginx()
    listen = Listen("192.0.2.1")
    await cluster.client.create(SERVICES, {"metadata": {"name": "web"}, "spec": {"ports": [{"port": 80}]}}, "default")
    await cluster.client.create(ENDPOINTSLICES, endpoints("10.0.0.1"), "default")
    cluster.start(IngressController(cluster.client, nginx, listen, cluster.clock, class_name="nginx").run())
    return nginx


def endpoints(address):
    return {
        "metadata": {"name": "web-1", "labels": {"kubernetes.io/service-name": "web"}},
        "addressType": "IPv4",
        "endpoints": [{"addresses": [address]}],
        "ports": [{"name": "", "port": 8080}],
    }


async def create(cluster, name, host, annotations=None, **spec):
    backend = {"service": {"name": "web", "port": {"number": 80}}}
    rule = {"host": host, "http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": backend}]}}
    metadata = {"name": name, "annotations": annotations or {}}
    body = {"metadata": metadata, "spec": {"ingressClassName": "nginx", "rules": [rule], **spec}}
    await cluster.client.create(INGRESSES, body, "default")


async def told(cluster, name, reason):
    events = await cluster.items(EVENTS)
    return [e["message"] for e in events if (e["involvedObject"]["name"], e["reason"]) == (name, reason)]


async def test_an_ingress_is_served(cluster, nginx):
    await create(cluster, "good", "a.example")
    await cluster.eventually(lambda: '"a.example"' in nginx.used)
    assert nginx.plan.upstreams == {"default.web.80": ["10.0.0.1:8080"]}
    assert (await cluster.client.get(INGRESSCLASSES, "nginx"))["spec"]["controller"] == "windlass.dev/nginx"


@pytest.mark.parametrize("address", ["192.0.2.7", "198.51.100.1"], ids=["listed by a Node", "of this host"])
async def test_a_users_auth_url_does_not_lead_to_a_node(cluster, nginx, monkeypatch, address):
    monkeypatch.setattr(resolver, "read_own_addresses", lambda: frozenset({"198.51.100.1"}))
    status = {"addresses": [{"type": "InternalIP", "address": "192.0.2.7"}]}
    await cluster.client.create(NODES, {"metadata": {"name": "other"}, "status": status})
    await create(cluster, "good", "a.example", {"nginx.ingress.kubernetes.io/auth-url": f"http://{address}:81/"})
    upstream = f"url_{address}_81"
    await cluster.eventually(lambda: nginx.plan and nginx.plan.upstreams.get(upstream) == [f"{address}:81"])
    await cluster.client.patch(NAMESPACES, "default", {"metadata": {"labels": {HAS_USERS: "true"}}})
    await cluster.eventually(lambda: nginx.plan.upstreams[upstream] == [])


async def test_no_name_is_resolved_while_the_hosts_addresses_are_unknown(cluster, monkeypatch):
    def fail():
        raise NetworkDriverError("ip is not installed")

    names = resolver.Resolver(cluster.clock, lambda: None)
    names.want(frozenset({"192.0.2.7"}))
    with monkeypatch.context() as patch:
        patch.setattr(resolver, "read_own_addresses", fail)
        await names.refresh()
    assert names.addresses == {}
    await names.refresh()
    assert names.addresses == {"192.0.2.7": ["192.0.2.7"]}
    assert "127.0.0.1" in names.own_addresses


async def test_endpoints_change_while_a_reload_waits_and_cause_none(cluster, nginx):
    await create(cluster, "good", "a.example")
    await cluster.eventually(lambda: '"a.example"' in nginx.used)
    nginx.drained.clear()
    tests = nginx.tests
    await create(cluster, "next", "b.example")
    await cluster.eventually(lambda: nginx.tests > tests)
    await cluster.client.patch(ENDPOINTSLICES, "web-1", {"endpoints": [{"addresses": ["10.0.0.2"]}]}, "default")
    await cluster.eventually(lambda: nginx.plan.upstreams == {"default.web.80": ["10.0.0.2:8080"]})
    nginx.drained.set()
    await create(cluster, "last", "c.example")
    await cluster.eventually(lambda: '"c.example"' in nginx.used)
    assert nginx.tests == tests + 2


async def test_an_unreachable_node_gets_no_requests_unless_probing_is_off(cluster, tmp_path, monkeypatch):
    nginx, network = Nginx(), reachability.SimulatedNetwork(reachability.addresses_of(2, 3))
    monkeypatch.setattr("windlass_hostlib.reachability.monitor.Probes", network.probes)
    monkeypatch.setattr("windlass_hostlib.reachability.monitor.ROUND_SECONDS", 0.01)
    for number in (2, 3):
        await cluster.client.create(NODES, reachability.node(number))
    pods = reachability.endpoint_slice("web", map(reachability.pod_on, (2, 3)))
    await cluster.client.create(ENDPOINTSLICES, pods, "default")
    await cluster.client.create(SERVICES, {"metadata": {"name": "web"}, "spec": {"ports": [{"port": 80}]}}, "default")
    await create(cluster, "good", "a.example")
    listen = Listen("192.0.2.1")
    cluster.start(
        IngressController(cluster.client, nginx, listen, cluster.clock, class_name="nginx", data_dir=tmp_path).run()
    )
    await cluster.eventually(lambda: read_verdicts(tmp_path).get("n2") == ("reachable", "10.0.2.1"))
    network.responding = reachability.addresses_of(3)
    await cluster.eventually(lambda: nginx.plan and nginx.plan.upstreams == {"default.web.80": ["10.0.3.2:8080"]})
    off = {"metadata": {"annotations": {"windlass.dev/probe-nodes": "false"}}}
    await cluster.client.patch(INGRESSCLASSES, "nginx", off)
    await cluster.eventually(lambda: nginx.plan.upstreams == {"default.web.80": ["10.0.2.2:8080", "10.0.3.2:8080"]})


async def test_an_external_name_is_resolved_unless_it_leads_to_a_pod(cluster, nginx):
    spec = {"type": "ExternalName", "externalName": "192.0.2.7"}
    await cluster.client.delete(SERVICES, "web", "default")
    await cluster.client.create(SERVICES, {"metadata": {"name": "web"}, "spec": spec}, "default")
    await create(cluster, "good", "a.example")
    await cluster.eventually(lambda: nginx.plan and nginx.plan.upstreams == {"default.web.80": ["192.0.2.7:80"]})
    await cluster.client.patch(NODES, "n1", {"spec": {"podCIDRs": ["192.0.2.0/24"]}})
    await cluster.eventually(lambda: nginx.plan.upstreams == {"default.web.80": []})


async def test_our_class_is_the_default_unless_there_is_one(cluster, nginx):
    """An Ingress that names no class is served, by one controller."""
    await create(cluster, "plain", "a.example", ingressClassName=None)

    async def served():
        return '"a.example"' in nginx.used

    await cluster.eventually(served)
    second = IngressController(cluster.client, Nginx(), Listen("192.0.2.2"), cluster.clock, class_name="second")
    cluster.start(second.run())

    async def made():
        return {
            one["metadata"]["name"]: one["metadata"].get("annotations") for one in await cluster.items(INGRESSCLASSES)
        }

    async def both():
        return len(await made()) == 2

    await cluster.eventually(both)
    assert await made() == {"nginx": {"ingressclass.kubernetes.io/is-default-class": "true"}, "second": None}


async def test_an_ingress_that_nginx_rejects_is_skipped_alone(cluster, nginx):
    await create(cluster, "bad", "b.example", {"nginx.ingress.kubernetes.io/upstream-vhost": "refused.example"})
    assert await cluster.eventually(lambda: told(cluster, "bad", "Refused")) == [
        "nginx rejects the configuration, so the Ingress is not served: [emerg] refused.example"
    ]
    tests = nginx.tests
    await create(cluster, "good", "a.example")

    async def served():
        return '"a.example"' in nginx.used

    await cluster.eventually(served)
    assert "refused.example" not in nginx.used
    assert nginx.tests == tests + 1, "the verdict is remembered"
    nginx.refused = set()
    await cluster.client.patch(INGRESSES, "bad", {"metadata": {"annotations": {"edited": "yes"}}}, "default")
    await cluster.eventually(lambda: "refused.example" in nginx.used)


async def test_the_previous_configuration_stays_if_nginx_rejects_everything(cluster, nginx):
    await create(cluster, "good", "a.example")

    async def served():
        return '"a.example"' in nginx.used

    await cluster.eventually(served)
    reloads, tests = nginx.reloads, nginx.tests
    nginx.refused = {"daemon off"}
    await create(cluster, "next", "b.example")
    await cluster.eventually(lambda: nginx.tests >= tests + 3)
    assert (nginx.reloads, '"a.example"' in nginx.used) == (reloads, True)
    nginx.refused = set()
    await create(cluster, "last", "c.example")
    await cluster.eventually(lambda: '"b.example"' in nginx.used)


async def test_a_certificate_that_does_not_match_its_key_is_reported(cluster, nginx):
    secret = objects.make_secret("tls", "a.example", other_key=True)
    await cluster.client.create(SECRETS, {**secret, "metadata": {"name": "tls"}}, "default")
    await create(cluster, "good", "a.example", tls=[{"hosts": ["a.example"], "secretName": "tls"}])
    (message,) = await cluster.eventually(lambda: told(cluster, "good", "BadCertificate"))
    assert "tls.key does not match tls.crt" in message
    assert nginx.plan.certificates == {}


async def test_a_route_opens_when_its_auth_secret_appears(cluster, nginx):
    annotations = {"nginx.ingress.kubernetes.io/auth-type": "basic", "nginx.ingress.kubernetes.io/auth-secret": "users"}
    await create(cluster, "private", "a.example", annotations)
    await cluster.eventually(lambda: told(cluster, "private", "BadAuthSecret"))
    assert "proxy_pass" not in nginx.used
    await cluster.client.create(SECRETS, {"metadata": {"name": "users"}, "stringData": {"auth": "ann:hash"}}, "default")

    async def protected():
        return "auth_basic " in nginx.used

    await cluster.eventually(protected)
    assert list(nginx.plan.password_files.values()) == [b"ann:hash\n"]


async def test_sites_are_planned_rendered_and_written_in_threads(cluster, nginx, monkeypatch):
    steps = ((controller, "plan_ingress"), (controller, "render"), (nginx, "write"))
    places = [places_of_calls(monkeypatch, *step) for step in steps]
    await create(cluster, "good", "a.example")
    await cluster.eventually(lambda: '"a.example"' in nginx.used)
    assert list(map(set, places)) == [{"thread"}] * len(steps)
