"""ServiceCIDRs and IPAddresses show the allocator's ranges and reservations, and an IPAddress reserves its address."""

import pytest

from tests.support.waiting import wait_until
from windlass.errors import InvalidError, NotFoundError
from windlass.testing.cluster import ClusterOptions, InProcessCluster

NETWORKING = "networking.k8s.io/v1"
LABELS = {"ipaddress.kubernetes.io/ip-family": "IPv4", "ipaddress.kubernetes.io/managed-by": "ipallocator.k8s.io"}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    options = ClusterOptions(nodes=0, controllers=("service-cidr",), scheduler=False)
    with InProcessCluster(tmp_path_factory.mktemp("cluster"), options) as running:
        yield running


def service(name, **spec):
    return {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {"name": name},
        "spec": {"ports": [{"port": 80}], **spec},
    }


def address_of(cluster, name):
    return cluster.apply(service(name))[0]["spec"]["clusterIP"]


def test_a_service_has_an_address_object_for_as_long_as_it_exists(cluster):
    address = address_of(cluster, "web")
    found = cluster.get("ipaddresses", address)
    assert found.keys() == {"apiVersion", "kind", "metadata", "spec"}
    assert found["spec"] == {"parentRef": {"resource": "services", "namespace": "default", "name": "web"}}
    assert found["metadata"]["labels"] == LABELS
    assert found in cluster.list("ipaddresses", label_selector="ipaddress.kubernetes.io/ip-family=IPv4")
    cluster.delete("services", "web")
    with pytest.raises(NotFoundError):
        cluster.get("ipaddresses", address)


def test_an_edited_address_is_still_released(cluster):
    address = address_of(cluster, "edited")
    uid = cluster.get("ipaddresses", address)["metadata"]["uid"]
    edited = cluster.patch("ipaddresses", address, {"metadata": {"labels": {"team": "a"}}})
    assert (edited["metadata"]["uid"], edited["metadata"]["labels"]) == (uid, {**LABELS, "team": "a"})
    cluster.delete("services", "edited")
    assert cluster.list("ipaddresses", label_selector="team=a") == []


def test_a_deleted_address_that_is_in_use_is_reserved_again(cluster):
    address = address_of(cluster, "kept")
    cluster.delete("ipaddresses", address)
    assert cluster.wait_for("ipaddresses", address)["spec"]["parentRef"]["name"] == "kept"


def test_no_service_gets_an_address_that_a_client_has_reserved(cluster):
    spec = {"parentRef": {"group": "example.org", "resource": "gateways", "namespace": "default", "name": "late"}}
    cluster.apply({"apiVersion": NETWORKING, "kind": "IPAddress", "metadata": {"name": "10.96.0.77"}, "spec": spec})
    with pytest.raises(InvalidError, match="already allocated"):
        cluster.apply(service("late", clusterIP="10.96.0.77"))
    cluster.delete("ipaddresses", "10.96.0.77")
    cluster.apply(service("late", clusterIP="10.96.0.77"))


def test_only_the_default_range_is_ready(cluster):
    default = cluster.wait_for("servicecidrs", "kubernetes")
    assert default["spec"] == {"cidrs": ["10.96.0.0/12"]}
    body = {"metadata": {"name": "more"}, "spec": {"cidrs": ["10.200.0.0/24"]}}
    response = cluster.run(lambda client: client.raw("POST", f"/apis/{NETWORKING}/servicecidrs", body=body))
    assert "does not allocate cluster IPs from this range" in str(response.headers)

    def states():
        found = {one["metadata"]["name"]: one["status"].get("conditions") for one in cluster.list("servicecidrs")}
        return all(found.values()) and {name: (one["status"], one["reason"]) for name, (one,) in found.items()}

    assert wait_until(states) == {"kubernetes": ("True", ""), "more": ("False", "NotUsed")}
