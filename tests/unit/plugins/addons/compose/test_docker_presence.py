"""Names and networks in Docker: from a Compose file, through the node's grants, to the renames and the warnings."""

from dataclasses import replace

import pytest

from tests.support.compose import model_of
from windlass.objects import annotations_of
from windlass_compose.facts.neighbours import Neighbour, Neighbourhood
from windlass_compose.neighbours import NeighbourCheck
from windlass_compose.translation import translate
from windlass_hostagent.presence.grants import REQUEST, is_granted, plan_presence
from windlass_hostagent.presence.hosts import write_hosts
from windlass_runtime.docker import translate as labels
from windlass_runtime.docker.presence.listing import POD_UID, Listing
from windlass_runtime.docker.presence.names import plan_renames

AROUND = Neighbourhood("one", "docker", drivers={"edge": "bridge"}, containers=[Neighbour("proxy", ["edge"])])


class Shop:
    def __init__(self, name="shop", namespace="", created="1", **keys):
        web = {"image": "a", "networks": {"default": {}, "edge": {"aliases": ["www"]}}, **keys}
        self.model = model_of({"services": {"web": web}, "networks": {"edge": {"external": True}}}, name=name)
        self.manifests = translate(self.model, namespace=namespace).manifests
        self.namespace = self.manifests[0]
        (self.service,) = (obj for obj in self.manifests if REQUEST in annotations_of(obj))
        self.service["metadata"]["creationTimestamp"] = created

    def pod(self, uid, owner="a", phase="Running", **metadata):
        """Pods are created in the order of their uids."""
        own = {"uid": uid, "name": uid, "creationTimestamp": uid, "ownerReferences": [{"uid": owner}]}
        return {"kind": "Pod", "metadata": self.service["metadata"] | own | metadata, "status": {"phase": phase}}

    def renames(self, pods, rows):
        wanted, _ = plan_presence([self.service], pods)
        renames, problems = plan_renames(wanted, Listing(rows, "one"))
        return [(found["Id"], name) for found, name in renames] + [problem.reason for problem in problems]

    def check(self, **around):
        return NeighbourCheck(self.model, self.namespace["metadata"]["name"], self.manifests, replace(AROUND, **around))


def original(uid, attempt=0):
    return f"k8s_web_-_-_{uid}_{attempt}"


def row(uid, name="", attempt=0, node="one", mode="container:s"):
    found = {POD_UID: uid, labels.NODE: node, labels.NAME: "web", labels.ATTEMPT: str(attempt), labels.SANDBOX_ID: "s"}
    names = ["/other/link", f"/{name or original(uid, attempt)}"]
    return {"Id": f"{uid}.{attempt}", "Names": names, "Labels": found, "HostConfig": {"NetworkMode": mode}}


def test_only_the_exact_request_is_granted():
    shop = Shop()
    assert is_granted(shop.service, shop.namespace)
    assert not is_granted(shop.service, None)
    assert not is_granted({"metadata": {}}, shop.namespace)
    assert not is_granted(Shop(container_name="postgres").service, shop.namespace)
    assert not is_granted(Shop(hostname="postgres").service, shop.namespace)


def test_a_request_covers_only_the_pods_of_its_service():
    shop = Shop()
    (presence,), _ = plan_presence(
        [shop.service], [shop.pod("1"), shop.pod("2", namespace="x"), shop.pod("3", labels={})]
    )
    assert [member.uid for member in presence.members] == ["1"]
    assert presence.networks == {"edge": ["shop-web-1", "web", "www"], "shop_default": ["shop-web-1", "web"]}


def test_a_copied_request_adds_nothing():
    shop = Shop()
    copy = shop.service | {"metadata": shop.service["metadata"] | {"name": "copy", "creationTimestamp": "2"}}
    wanted, _ = plan_presence([copy, shop.service], [shop.pod("1")])
    assert [presence.key for presence in wanted] == ["Service/shop/web"]


def test_a_task_gets_no_name_or_alias():
    (presence,), _ = plan_presence([Shop().pod("1")], [])
    assert (presence.names, presence.networks) == ({}, {"edge": [], "shop_default": []})


def test_a_copy_gets_neither_the_implicit_names_nor_the_implicit_networks():
    copy = Shop(namespace="staging")
    (presence,), _ = plan_presence([copy.service], [copy.pod("1")])
    assert (presence.names, list(presence.networks)) == ({}, ["edge"])


def test_a_name_stays_with_the_oldest_service_while_that_is_stopped():
    shop = Shop(container_name="db")
    blog = Shop("blog", created="2", container_name="db")
    (presence,), (problem,) = plan_presence([blog.service, shop.service], [blog.pod("1")])
    assert (presence.names, problem.message) == ({}, "the name db belongs to Service/shop/web")
    assert "a service in namespace shop" in blog.check(services=[blog.service, shop.service]).warnings()[0]
    assert shop.check(services=[blog.service, shop.service]).warnings() == []


@pytest.mark.parametrize(
    "text", ["{", "[]", '{"names": {"a": 1}}', '{"names": {"a": "k8s_a"}}', '{"networks": {"a": [1]}}']
)
def test_an_invalid_request_is_reported(text):
    wanted, (problem,) = plan_presence([Shop().pod("1", annotations={REQUEST: text})], [])
    assert (wanted, problem.reason) == ([], "InvalidDockerPresence")


def test_a_name_passes_to_the_next_attempt_and_the_next_revision():
    shop = Shop()
    pods = [shop.pod("1"), shop.pod("2", owner="b")]
    holder = row("1", "shop-web-1")
    assert shop.renames(pods, [holder]) == []
    assert shop.renames(pods, [holder, row("1", attempt=1)]) == [("1.0", original("1")), ("1.1", "shop-web-1")]
    assert shop.renames(pods, [holder, row("2")]) == [("1.0", original("1")), ("2.0", "shop-web-1")]


def test_replicas_keep_their_numbers_and_close_gaps():
    shop = Shop()
    rows = [row("1", "shop-web-1"), row("2")]
    assert shop.renames([shop.pod("1"), shop.pod("2")], rows) == [("2.0", "shop-web-2")]
    assert shop.renames([shop.pod("1"), shop.pod("2")], [row("1"), row("2", "shop-web-1")]) == [("1.0", "shop-web-2")]
    for ended in (shop.pod("1", deletionTimestamp="3"), shop.pod("1", phase="Failed")):
        assert shop.renames([ended], rows) == []
        assert shop.renames([ended, shop.pod("2")], rows) == [("1.0", original("1")), ("2.0", "shop-web-1")]


@pytest.mark.parametrize(
    "other", [row("9", "db") | {"Labels": None}, row("9", "db", node="two"), row("1", "db", mode="bridge")]
)
def test_the_containers_of_others_are_never_renamed(other):
    shop = Shop(container_name="db")
    assert shop.renames([shop.pod("1")], [other, row("1")]) == ["DockerNameInUse"]


def test_only_the_marked_hosts_are_replaced(tmp_path):
    path = tmp_path / "hosts"
    path.write_text("127.0.0.1 localhost")
    write_hosts(path, [("database", "172.18.0.2")])
    write_hosts(path, [("db", "172.18.0.3")])
    assert path.read_text() == "127.0.0.1 localhost\n172.18.0.3\tdb\t# Docker network\n"


def test_a_connected_network_is_no_warning():
    assert Shop().check().warnings() == []
    assert Shop().check().connections() == ["Docker network edge: connects web with proxy"]
    assert Shop().check(runtime="process").connections() == []
    assert Shop().check(drivers={}, services=[Shop("blog").service]).warnings() == []
    assert (
        Shop(deploy={"placement": {"constraints": ["node.hostname == one"]}}).check(has_other_nodes=True).warnings()
        == []
    )


@pytest.mark.parametrize(
    ("keys", "around", "expected"),
    [
        ({}, {"runtime": "process"}, "web will be cut off from proxy on the Docker network edge, because this node"),
        ({}, {"drivers": {"edge": "macvlan"}, "containers": []}, "it has the driver macvlan"),
        ({}, {"has_other_nodes": True}, "on any node but one, web will be cut off from proxy"),
        ({"labels": {"traefik.enable": "true"}}, {}, "network edge (proxy) will not find web"),
        ({"environment": {"VIRTUAL_HOST": "a"}}, {}, "network edge (proxy) will not find web"),
        ({"namespace": "x"}, {"containers": [Neighbour("cron", ["shop_default"])]}, "cut off from cron"),
        ({}, {"drivers": {}, "services": [Shop().service]}, "the external network edge was not found"),
        ({}, {"drivers": {}, "services": None}, "you lack the rights to check"),
        ({}, {"containers": [Neighbour("a", ["b"], "shop"), Neighbour("c", ["b"])]}, "the file does not list"),
        ({}, {"containers": [Neighbour("shop-web-1", project="shop")]}, "`docker rename shop-web-1 shop-web-1-old`"),
        ({"container_name": "proxy"}, {}, "the name proxy belongs to another container"),
    ],
)
def test_what_is_lost_is_named(keys, around, expected):
    (warning,) = Shop(**keys).check(**around).warnings()
    assert expected in warning
