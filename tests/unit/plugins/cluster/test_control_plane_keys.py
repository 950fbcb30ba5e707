"""The keys for `join --control-plane` need both the token and the key of the join command."""

import base64
from dataclasses import replace

import pytest

from windlass import ConfigError, UserInfo
from windlass.cli.local.datadir import DataDir
from windlass.plugin.interfaces.authn import Attributes
from windlass.store.backup import encryption
from windlass_auth.authenticators.bootstrap_tokens import BootstrapAuthorizer
from windlass_cluster.cluster import Cluster, issue_identities
from windlass_cluster.joining import control_plane_keys as keys

CLUSTER = Cluster("zookeeper://192.0.2.9:2181/w", "docker", 7443, "n1", "192.0.2.1", "10.244.0.0/24")


def prepared(path):
    (made := DataDir(path)).prepare()
    return made


def test_only_the_shared_keys_travel_and_only_encrypted(tmp_path, monkeypatch):
    monkeypatch.setattr(encryption, "SCRYPT_COST", 2)
    issue_identities(first := prepared(tmp_path / "1"), CLUSTER)
    secret, key = keys.seal(CLUSTER, first, {"metadata": {"name": "bootstrap-token-abcdef", "uid": "u"}})
    assert (secret["metadata"]["name"], secret["metadata"]["ownerReferences"][0]["uid"]) == (
        "control-plane-keys-abcdef",
        "u",
    )
    assert b"PRIVATE KEY" not in base64.b64decode(secret["data"]["keys"])
    with pytest.raises(ConfigError, match="--certificate-key does not open"):
        keys.unseal(secret, "0" * 64)
    shared, files = keys.unseal(secret, key)
    assert (shared["store"], shared["port"], shared["cluster_cidrs"]) == (CLUSTER.store, 7443, ("10.244.0.0/16",))
    assert {name for name in files if name.endswith(".key")} == {
        "pki/ca.key",
        "pki/front-proxy/ca.key",
        "pki/service-account.key",
    }
    keys.install(prepared(tmp_path / "2"), files)
    assert (tmp_path / "2/pki/ca.key").read_bytes() == (first.pki / "ca.key").read_bytes()
    with pytest.raises(ConfigError, match="belongs to another cluster"):
        keys.install(first, {"pki/ca.key": b"another"})
    with pytest.raises(ConfigError, match="unexpected file"):
        keys.install(first, {"pki/ca./../../x": b""})


@pytest.mark.parametrize(
    "store", ["sqlite", "memory", "zookeeper://zk:2181,127.0.0.1:2181/w", "zookeeper://u:p@localhost:2181"]
)
def test_a_store_that_other_machines_cannot_use_is_rejected(store):
    keys.check_shareable(CLUSTER)
    with pytest.raises(ConfigError, match=r"shared store|cannot reach"):
        keys.check_shareable(replace(CLUSTER, store=store))


@pytest.mark.parametrize(
    ("verb", "name", "allowed"),
    [
        ("get", "control-plane-keys-abcdef", True),
        ("get", "control-plane-keys-other1", None),
        ("update", "control-plane-keys-abcdef", None),
    ],
)
def test_a_token_reads_only_its_own_keys(verb, name, allowed):
    user = UserInfo("system:bootstrap:abcdef", ("system:bootstrappers",))
    request = Attributes(user, verb, "", "v1", "secrets", "", "kube-system", name)
    assert BootstrapAuthorizer().authorize(request, None).allowed is allowed
