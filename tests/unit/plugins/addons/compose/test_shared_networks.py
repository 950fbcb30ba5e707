"""Projects on one network: their manifests, as the cluster DNS and the NetworkPolicies read them."""

import itertools

import pytest
from dnslib import DNSRecord

from tests.support.compose import model_of
from tests.support.dns import POD_RANGE, endpoint, slice_of
from windlass.apis.resources import ENDPOINTSLICES, NAMESPACES, SERVICES
from windlass.client.informer import Informer
from windlass.objects import from_label_selector
from windlass.testing.clock import FakeClock
from windlass_compose.translation import translate
from windlass_hostagent.dns_server.journal import Journal, SavedView
from windlass_hostagent.dns_server.records import Zone
from windlass_hostagent.dns_server.resolver import Resolver
from windlass_hostagent.dns_server.server import DnsServer
from windlass_hostagent.dns_server.upstream import UpstreamError
from windlass_hostagent.dns_server.view import InformerView
from windlass_kinds.objects.access import HAS_USERS

EXTERNAL, NAMED = {"external": True, "name": "web"}, {"name": "web"}


class NoUpstream:
    async def query(self, _data, **_options):
        raise UpstreamError("no upstream")


class Cluster:
    """Each service has one pod, which is called NAMESPACE/SERVICE. Nothing is pruned."""

    def __init__(self):
        informers = [Informer(None, kind, clock=FakeClock()) for kind in (SERVICES, ENDPOINTSLICES, NAMESPACES)]
        for informer in informers:
            informer._synced.set()
        self.services, self.slices, self.namespaces = informers
        self.attached, self.addresses, self.labels, self.policies = {}, {}, {}, {}
        self.versions = map(str, itertools.count(1))
        self.view = InformerView(*informers, self.attached)
        self.serve(self.view)

    def serve(self, view):
        self.server = DnsServer(Resolver(view, Zone()), NoUpstream(), [POD_RANGE])
        view.on_change(self.server.forget)

    def put(self, informer, obj):
        informer._set(obj | {"metadata": obj["metadata"] | {"uid": "1", "resourceVersion": next(self.versions)}})

    def apply(self, name, services, networks=None, namespace="", is_tenant=False):
        services = {service: {"image": "a", **keys} for service, keys in services.items()}
        model = model_of({"services": services, "networks": networks or {}}, name=name)
        space, *manifests = translate(model, namespace=namespace).manifests
        namespace = space["metadata"]["name"]
        self.put(self.namespaces, {"metadata": {"name": namespace}} if is_tenant else space)
        for manifest in reversed(manifests):
            key = f"{namespace}/{manifest['metadata']['name']}"
            if manifest["kind"] == "Deployment":
                address = self.addresses.setdefault(key, f"10.244.0.{len(self.addresses) + 2}")
                self.labels[key] = manifest["spec"]["template"]["metadata"]["labels"]
                self.attached[address] = namespace, list(self.labels[key])
            elif manifest["kind"] == "NetworkPolicy":
                self.policies[key] = manifest["spec"]
            elif manifest["kind"] == "Service":
                self.put(self.services, manifest)
                pods = self.selected(namespace, {"podSelector": {"matchLabels": manifest["spec"].get("selector")}})
                endpoints = [endpoint(self.addresses[pod]) for pod in pods if "selector" in manifest["spec"]]
                self.put(self.slices, slice_of(endpoints, manifest["metadata"]["name"], namespace))

    def selected(self, namespace, peer):
        def is_in_scope(other):
            if "namespaceSelector" not in peer:
                return other == namespace
            return from_label_selector(peer["namespaceSelector"]).matches(self.view.namespace_labels(other))

        selector = from_label_selector(peer["podSelector"])
        return [
            pod for pod, labels in self.labels.items() if is_in_scope(pod.split("/")[0]) and selector.matches(labels)
        ]

    def admits(self, server, client):
        peers = (peer for rule in self.policies[server].get("ingress", ()) for peer in rule["from"])
        return any(client in self.selected(server.split("/")[0], peer) for peer in peers)

    async def resolve(self, client, host):
        """Return the pods of a name. The search list, nginx's resolver, TCP and the cache must all agree."""
        source, results = self.addresses[client], []
        for name in (f"{host}.{client.split('/')[0]}.svc.cluster.local", host):
            query = bytes(DNSRecord.question(name).pack())
            for reply in (self.server.respond_now(query, source), await self.server.respond(query, source)):
                data = reply if isinstance(reply, bytes) else await self.server.respond_later(query, reply, source)
                found = {str(record.rdata) for record in DNSRecord.parse(data).rr}
                results.append(sorted(pod for pod, address in self.addresses.items() if address in found))
        assert results == [results[0]] * 4
        return results[0]


@pytest.fixture
def cluster():
    return Cluster()


def on(*networks, **keys):
    return {"networks": list(networks), **keys}


@pytest.mark.parametrize("is_proxy_first", [True, False])
@pytest.mark.parametrize(
    ("proxy_key", "proxy_network", "app_key", "app_network"),
    [
        ("web", EXTERNAL, "front", EXTERNAL),
        ("web", NAMED, "front", EXTERNAL),
        ("web", NAMED, "front", NAMED),
        ("web", NAMED, "web", {"external": True}),
        ("default", {}, "front", {"external": True, "name": "proxy_default"}),
        ("web", {}, "default", {"external": True, "name": "proxy_web"}),
        ("default", EXTERNAL, "default", EXTERNAL),
    ],
)
async def test_a_network_connects_however_it_is_declared(
    cluster, is_proxy_first, proxy_key, proxy_network, app_key, app_network
):
    wiki = {
        "networks": {app_key: {"aliases": ["Docs.local"]}, "back": {"aliases": ["inner"]}},
        "container_name": "my_wiki",
    }
    projects = [
        ("proxy", {"nginx": on(proxy_key)}, {proxy_key: proxy_network}),
        ("app", {"wiki": wiki, "db": on("back")}, {app_key: app_network, "back": {}}),
    ]
    for project in projects if is_proxy_first else projects[::-1]:
        cluster.apply(*project)
    for host in ("wiki", "my_wiki", "docs.local"):
        assert await cluster.resolve("proxy/nginx", host) == ["app/wiki"]
    for host in ("nginx", "proxy-nginx-1"):
        assert await cluster.resolve("app/wiki", host) == ["proxy/nginx"]
    for client, host in (("proxy/nginx", "db"), ("proxy/nginx", "inner"), ("app/db", "nginx")):
        assert await cluster.resolve(client, host) == []
    assert cluster.admits("app/wiki", "proxy/nginx")
    assert cluster.admits("proxy/nginx", "app/wiki")
    assert not cluster.admits("app/db", "proxy/nginx")
    assert not cluster.admits("proxy/nginx", "app/db")


async def test_own_names_win_if_they_are_on_a_network_of_the_client(cluster):
    for name in ("one", "two"):
        cluster.apply(name, {"web": on("web", "default"), "db": on("web", "default")}, {"web": EXTERNAL})
    services = {"nginx": on("web"), "db": on("default"), "web": {"network_mode": "none"}}
    cluster.apply("proxy", services, {"web": EXTERNAL})
    assert await cluster.resolve("one/web", "db") == ["one/db"]
    assert await cluster.resolve("two/db", "web") == ["two/web"]
    assert await cluster.resolve("proxy/nginx", "db") == ["one/db", "two/db"]
    assert await cluster.resolve("proxy/nginx", "web") == ["one/web", "two/web"]
    assert await cluster.resolve("proxy/nginx", "two-web-1") == ["two/web"]


async def test_names_follow_the_files_without_pruning(cluster):
    cluster.apply("proxy", {"nginx": on("web")}, {"web": NAMED})
    assert await cluster.resolve("proxy/nginx", "docs") == []
    for networks, expected in (({"web": {"aliases": ["docs"]}}, ["app/wiki"]), (["web"], []), (["default"], [])):
        cluster.apply("app", {"wiki": {"networks": networks}}, {"web": EXTERNAL})
        assert await cluster.resolve("proxy/nginx", "docs") == expected
    assert await cluster.resolve("proxy/nginx", "wiki") == []


async def test_links_are_private_and_external_links_name_a_container(cluster):
    cluster.apply("app", {"db": on("web", container_name="my_db"), "api": on("web", links=["db:sql"])}, {"web": NAMED})
    cluster.apply("tool", {"dump": on("web", external_links=["my_db:database", "my_db"])}, {"web": NAMED})
    assert await cluster.resolve("tool/dump", "database") == await cluster.resolve("app/api", "sql") == ["app/db"]
    assert await cluster.resolve("tool/dump", "sql") == []


async def test_a_copy_of_a_project_has_its_own_default_network(cluster):
    cluster.apply("shop", {"web": {}, "db": {}})
    for namespace in ("test", "staging"):
        cluster.apply("shop", {"web": {}, namespace: {}}, namespace=namespace)
    for one, other in itertools.permutations(("shop", "test", "staging"), 2):
        assert not cluster.admits(f"{one}/web", f"{other}/web")
    assert await cluster.resolve("test/web", "db") == await cluster.resolve("shop/web", "test") == []


async def test_projects_in_one_namespace_need_no_label_on_it(cluster):
    cluster.apply("proxy", {"nginx": {}}, namespace="team", is_tenant=True)
    networks = {"front": {"external": True, "name": "proxy_default"}}
    cluster.apply("app", {"wiki": on("front")}, networks, namespace="team", is_tenant=True)
    assert cluster.admits("team/nginx", "team/wiki")
    assert await cluster.resolve("team/nginx", "wiki") == ["team/wiki"]


@pytest.mark.parametrize("definition", [{}, NAMED])
async def test_a_tenant_neither_joins_a_network_nor_adds_names_to_it(cluster, definition):
    cluster.apply("shop", {"web": {}}, {"default": definition})
    theirs = {"external": True, "name": definition.get("name", "shop_default")}
    cluster.apply("eve", {"db": {}}, {"default": theirs}, is_tenant=True)
    cluster.labels["eve/db"] |= cluster.labels["shop/web"]
    assert not cluster.admits("shop/web", "eve/db")
    assert await cluster.resolve("shop/web", "db") == await cluster.resolve("eve/db", "web") == []


@pytest.mark.parametrize(
    ("labels", "is_admitted"),
    [
        ({}, True),
        ({HAS_USERS: "true"}, False),
        ({HAS_USERS: "true", "external.network.compose.windlass.dev/web": "true"}, True),
    ],
)
def test_a_user_joins_an_external_network_only_with_the_administrators_label(cluster, labels, is_admitted):
    for name in ("shop", "eve"):
        cluster.apply(name, {"web": {}, "db": {}}, {"default": EXTERNAL}, is_tenant=True)
    cluster.put(cluster.namespaces, {"metadata": {"name": "eve", "labels": labels}})
    assert cluster.admits("shop/db", "eve/web") == is_admitted
    assert cluster.admits("eve/db", "eve/web")
    assert cluster.admits("eve/web", "shop/web")


def test_services_on_dockers_default_bridge_reach_each_other(cluster):
    for name in ("one", "two"):
        cluster.apply(name, {"web": {"network_mode": "bridge"}, "db": {}})
    assert cluster.admits("one/web", "two/web")
    assert not cluster.admits("one/web", "one/db")


def test_only_a_named_network_is_worth_a_warning_about_its_label():
    model = model_of({"services": {"web": {"image": "a", **on("web", "default")}}, "networks": {"web": NAMED}})
    annotations = translate(model).manifests[0]["metadata"]["annotations"]
    network, grant = annotations["windlass.dev/adds-labels"].split()
    assert network == "external.network.compose.windlass.dev/web"
    assert grant.startswith("docker.windlass.dev/")


def test_other_pods_get_the_responses_of_the_specification(cluster):
    cluster.apply("shop", {"web": {}})
    cluster.attached["10.244.0.99"] = "shop", ["app"]
    assert Resolver(cluster.view, Zone()).scope_of("10.244.0.99") is None


def test_pods_of_the_previous_release_stay_connected(cluster):
    cluster.apply("new", {"web": on("web", "default")}, {"web": EXTERNAL})
    external, own = (
        {"external.network.compose.windlass.dev/web": "true"},
        {"network.compose.windlass.dev/default": "true"},
    )
    cluster.labels |= {"old/web": external, "new/earlier": own}
    assert cluster.admits("new/web", "old/web")
    assert cluster.admits("new/web", "new/earlier")
    assert external.items() <= cluster.labels["new/web"].items()


async def test_names_resolve_without_the_agent(cluster, tmp_path):
    cluster.apply("proxy", {"nginx": on("web")}, {"web": NAMED})
    cluster.apply("app", {"wiki": on("web"), "db": {}}, {"web": NAMED})
    path = tmp_path / "journal"
    path.write_bytes(await Journal(path, cluster.view)._encode(cluster.view.all_keys()))
    cluster.serve(SavedView(path))
    assert await cluster.resolve("proxy/nginx", "wiki") == ["app/wiki"]
    assert await cluster.resolve("app/db", "nginx") == []


async def test_a_pod_resolves_names_before_it_is_an_endpoint(cluster):
    cluster.apply("proxy", {"nginx": on("web")}, {"web": NAMED})
    cluster.apply("app", {"wiki": on("web")}, {"web": NAMED})
    cluster.addresses["proxy/next"] = "10.244.0.99"
    assert await cluster.resolve("proxy/next", "wiki") == []
    cluster.attached["10.244.0.99"] = "proxy", list(cluster.labels["proxy/nginx"])
    assert await cluster.resolve("proxy/next", "wiki") == ["app/wiki"]


async def test_an_address_that_two_namespaces_claim_gets_no_names(cluster):
    cluster.apply("shop", {"web": {}})
    cluster.apply("eve", {"db": {}}, is_tenant=True)
    cluster.attached.clear()
    cluster.put(cluster.slices, slice_of([endpoint(cluster.addresses["shop/web"])], "db", "eve"))
    assert await cluster.resolve("shop/web", "db") == []


async def test_a_plain_service_and_another_namespaces_name_resolve_as_ever(cluster):
    cluster.apply("proxy", {"nginx": on("web")}, {"web": NAMED})
    aliases = {"web": {"aliases": ["nginx.proxy.svc.cluster.local", "db.app.svc.cluster.local"]}}
    cluster.apply("app", {"wiki": {"networks": aliases}, "db": {}}, {"web": NAMED})
    query = bytes(DNSRecord.question("db.app.svc.cluster.local").pack())
    (record,) = DNSRecord.parse(cluster.server.respond_now(query, cluster.addresses["proxy/nginx"])).rr
    assert str(record.rdata) == cluster.addresses["app/db"]
    cluster.put(cluster.services, {"metadata": {"name": "wiki", "namespace": "proxy"}, "spec": {"clusterIP": "None"}})
    cluster.put(cluster.slices, slice_of([endpoint(cluster.addresses["proxy/nginx"])], "wiki", "proxy"))
    assert await cluster.resolve("proxy/nginx", "wiki") == ["proxy/nginx"]
