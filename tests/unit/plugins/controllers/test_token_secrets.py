"""Secrets of type `kubernetes.io/service-account-token`, over an API server that signs and checks tokens."""

import base64

import pytest

from windlass import Resource
from windlass.apis.resources import SECRETS

pytestmark = pytest.mark.windlass(nodes=0, scheduler=False, controllers=("serviceaccount-token",))
NAME, UID = "kubernetes.io/service-account.name", "kubernetes.io/service-account.uid"
REVIEWS = Resource("authentication.k8s.io", "v1", "tokenreviews", namespaced=False)


@pytest.fixture
def cluster(windlass_module_cluster):
    return windlass_module_cluster


def secret(name, annotations):
    metadata = {"name": name, "annotations": annotations}
    return {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "type": "kubernetes.io/service-account-token"}


def filled(cluster, name):
    found = cluster.wait_for("secrets", name, lambda it: it.get("data", {}).get("token"))
    return {key: base64.b64decode(value).decode() for key, value in found["data"].items()} | found["metadata"][
        "annotations"
    ]


def issue(cluster, name):
    cluster.apply(
        {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": name}}, secret(name, {NAME: name})
    )
    return filled(cluster, name)


def user_of(cluster, token, *audiences):
    review = cluster.run(lambda client: client.create(REVIEWS, {"spec": {"token": token, "audiences": audiences}}))
    return review["status"].get("user", {}).get("username")


def patch(cluster, name, change):
    cluster.run(lambda client: client.patch(SECRETS, name, change, "default"))
    cluster.get("secrets", name)  # a read brings the API server's cache up to date


def test_a_token_works_until_its_account_is_deleted(cluster):
    found = issue(cluster, "app")
    assert (found["namespace"], found[UID]) == ("default", cluster.get("serviceaccounts", "app")["metadata"]["uid"])
    assert found["ca.crt"] == (cluster.kubeconfig.parent / "pki/ca.crt").read_text()
    assert user_of(cluster, found["token"]) == "system:serviceaccount:default:app"
    assert user_of(cluster, found["token"], "vault") is None
    cluster.delete("serviceaccounts", "app")
    cluster.wait_for("secrets", "app", lambda it: not it)
    assert user_of(cluster, found["token"]) is None


def test_a_token_works_only_while_its_secret_contains_it(cluster):
    first = issue(cluster, "rotated")["token"]
    patch(cluster, "rotated", {"data": {"token": None}})
    second = filled(cluster, "rotated")["token"]
    assert user_of(cluster, first) is None
    for since, works in (("2026-01-01", False), (None, True)):
        patch(cluster, "rotated", {"metadata": {"labels": {"kubernetes.io/legacy-token-invalid-since": since}}})
        assert bool(user_of(cluster, second)) is works
    patch(cluster, "rotated", {"metadata": {"finalizers": ["example.org/hold"]}})
    cluster.delete("secrets", "rotated")
    cluster.wait_for("secrets", "rotated", lambda it: it["metadata"].get("deletionTimestamp"))
    assert user_of(cluster, second) is None


def test_a_secret_without_its_account_is_deleted(cluster):
    issue(cluster, "exists")
    for name, annotations in {
        "a": {NAME: "none"},
        "b": {NAME: "exists", UID: "other"},
        "c": {NAME: "../a,b=c"},
    }.items():
        cluster.apply(secret(name, annotations))
        cluster.wait_for("secrets", name, lambda it: not it)
