"""Every verb on Ingresses and IngressClasses, as their users' controllers use them."""

import pytest

GROUP = "/apis/networking.k8s.io/v1"
INGRESSES = f"{GROUP}/namespaces/default/ingresses"
BACKEND = {"service": {"name": "web", "port": {"number": 80}}}
INGRESS = {
    "apiVersion": "networking.k8s.io/v1",
    "kind": "Ingress",
    "metadata": {"name": "web", "labels": {"for": "test"}},
    "spec": {"defaultBackend": BACKEND},
}
INGRESS_CLASS = {
    "apiVersion": "networking.k8s.io/v1",
    "kind": "IngressClass",
    "metadata": {"name": "web", "labels": {"for": "test"}},
    "spec": {"controller": "example.com/controller"},
}


async def _discovered(api, name):
    found = {one["name"]: one for one in (await api.get(GROUP))["resources"]}
    assert "networking.k8s.io" in [group["name"] for group in (await api.get("/apis"))["groups"]]
    return found[name]


async def test_ingresses(api):
    """C193: in discovery, every verb, in one namespace and in all."""
    assert (await _discovered(api, "ingresses"))["namespaced"]
    assert await _discovered(api, "ingresses/status")
    assert await api.live(INGRESSES, INGRESS) == []
    await api.ok("POST", INGRESSES, INGRESS)
    assert [one["metadata"]["name"] for one in (await api.get(f"{GROUP}/ingresses"))["items"]] == ["web"]


@pytest.mark.parametrize("verb", ["PUT", "PATCH"])
async def test_an_ingress_has_a_status_of_its_own(api, verb):
    """C193: PUT and patch of ingresses/status change nothing but the status."""
    made = await api.ok("POST", INGRESSES, INGRESS)
    status = {"loadBalancer": {"ingress": [{"ip": "192.0.2.7"}]}}
    if verb == "PUT":
        body = {**made, "status": status, "spec": {"defaultBackend": {"service": {"name": "x", "port": {"number": 1}}}}}
        changed = await api.ok("PUT", f"{INGRESSES}/web/status", body)
    else:
        changed = await api.patch(f"{INGRESSES}/web/status", {"status": status})
    assert changed["status"] == status
    assert changed["spec"] == made["spec"]
    assert (await api.get(f"{INGRESSES}/web/status"))["status"] == status


async def test_ingress_classes(api):
    """C194: in discovery, cluster-scoped, every verb."""
    assert not (await _discovered(api, "ingressclasses"))["namespaced"]
    assert await api.live(f"{GROUP}/ingressclasses", INGRESS_CLASS) == []
