"""`delete` asks on a terminal before it deletes the data of a claim that the user has not named."""

import json

import pytest

from tests.support.terminal import on_terminal
from windlass import ForbiddenError
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES
from windlass.cli.data_loss import confirm_loss, may_take_claims
from windlass.cli.toolkit.scope import Scope

QUESTION = "Delete it? [y/N]"


def claim(name, volume=""):
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}, "volumeName": volume}
    return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name}, "spec": spec}


@pytest.fixture
def delete(user, tmp_path, monkeypatch):
    """Run `delete` on a terminal. Of the namespace's claims, only `data` has data to lose."""
    claims = [claim("unbound"), claim("lost", "absent")]
    for name, policy in (("data", "Delete"), ("retained", "Retain")):
        volume = f"{user.namespace}-{name}"
        spec = {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Mi"}, "hostPath": {"path": "/absent"}}
        spec["persistentVolumeReclaimPolicy"] = policy
        user.cluster.apply({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": volume}, "spec": spec})
        claims.append(claim(name, volume))
    user.create(*claims)
    monkeypatch.chdir(tmp_path)
    for one in claims:
        (tmp_path / f"{one['metadata']['name']}.json").write_text(json.dumps(one))

    def run(line, *replies, **options):
        words = f"delete {line.format(namespace=user.namespace)} -n {user.namespace} --no-wait"
        return on_terminal(words, *replies, fresh=True, **options)

    return run


def has_data(user):
    claims = user.cluster.list("persistentvolumeclaims", user.namespace)
    return any(one["metadata"]["name"] == "data" and "deletionTimestamp" not in one["metadata"] for one in claims)


@pytest.mark.long
@pytest.mark.parametrize("line", ["namespace {namespace}", "pvc --all", "-f .", "-f . --now"])
def test_the_claims_that_lose_data_are_named_first(user, delete, line):
    declined = delete(line, (QUESTION, "n\n"))
    assert f"claims:\n  {user.namespace}/data\n{QUESTION}" in declined.screen
    assert declined.exit_code != 0
    assert has_data(user)
    assert delete(line, (QUESTION, "y\n")).exit_code == 0
    assert not has_data(user) or "deletionTimestamp" in user.cluster.get("namespaces", user.namespace)["metadata"]


@pytest.mark.long
@pytest.mark.parametrize(
    ("line", "redirect"),
    [
        ("pvc data", ()),
        ("pvc --all --yes", ()),
        ("pvc --all --dry-run", ()),
        ("-f . --delete-data", ()),
        ("-f retained.json -f unbound.json", ()),
        ("pvc --all", ["stdin"]),
    ],
)
def test_nothing_is_asked_without_a_surprise_or_a_terminal(delete, line, redirect):
    session = delete(line, redirect=redirect)
    assert (session.exit_code, "deleted" in session.screen, QUESTION in session.screen) == (0, True, False)


def test_other_objects_cost_no_request():
    assert not may_take_claims({"a.yaml": b"{apiVersion: v1, kind: ConfigMap, metadata: {name: Namespace}}"})
    assert may_take_claims({"a.yaml": "{apiVersion: v1, kind: Namespace, metadata: {name: a}}".encode("utf-16")})
    confirm_loss(None, [(PERSISTENTVOLUMES, "", "data")])


def test_a_volume_that_the_user_cannot_read_counts_as_lost(monkeypatch):
    def get(scope, resource, name):
        if resource is PERSISTENTVOLUMES:
            raise ForbiddenError("forbidden")
        return claim(name, "volume") | {"metadata": {"name": name, "namespace": scope.namespace}}

    asked = []
    monkeypatch.setattr(Scope, "get", get)
    monkeypatch.setattr("windlass.cli.data_loss.confirm", lambda _question, details: asked.append(details))
    confirm_loss(Scope(None, ""), [(PERSISTENTVOLUMECLAIMS, "shop", "data")])
    assert asked[0].endswith("shop/data")


@pytest.mark.long
def test_a_claim_that_is_kept_is_not_named(user, delete):
    user.ok("apply -f data.json")  # which adopts it
    session = delete("-f data.json --only-created")
    assert (session.exit_code, QUESTION in session.screen, has_data(user)) == (0, False, True)
