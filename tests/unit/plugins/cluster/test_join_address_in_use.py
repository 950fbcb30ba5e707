"""A machine that takes the address of a lost control plane waits until the cluster has released it."""

import json
from dataclasses import replace
from types import SimpleNamespace

import pytest

from windlass.cli.local.datadir import DataDir
from windlass_cluster.cluster import Cluster
from windlass_cluster.joining import bootstrap
from windlass_cluster.joining.bootstrap import JoinError, Joining

NODE = Cluster("", "hollow", 0, "third", "192.0.2.3", "", service_cidrs=("10.96.0.1/16",))
IN_USE = (422, json.dumps({"message": 'Invalid value: "192.0.2.3": it is in use by the cluster'}).encode())
ACCEPTED = (201, b'{"status": {"certificate": "Y2VydGlmaWNhdGU="}}')


@pytest.fixture
def pauses(monkeypatch):
    """Replace the clock with one that only its own pauses advance."""
    pauses = []
    monkeypatch.setattr(bootstrap, "time", SimpleNamespace(sleep=pauses.append, monotonic=lambda: sum(pauses)))
    return pauses


@pytest.fixture
def join(tmp_path, monkeypatch):
    """Join a server that sends these responses in turn, and return the node's certificate."""
    data_dir = DataDir(tmp_path)
    data_dir.prepare()
    monkeypatch.setattr(Joining, "_read_authority", lambda _: b"authority")
    monkeypatch.setattr(bootstrap, "client_context", lambda _: None)

    def join(responses, node=NODE):
        remaining = iter(responses)
        monkeypatch.setattr(bootstrap, "fetch", lambda *_, **__: next(remaining))
        Joining("https://192.0.2.1:6443", "a.b", "hash").become_node(node, data_dir)
        return (data_dir.pki / "node-third.crt").read_bytes()

    return join


def test_a_join_waits_for_the_address_and_reports_that_once(join, pauses, capsys):
    assert join([IN_USE, IN_USE, ACCEPTED]) == b"certificate"
    assert len(pauses) == 2
    assert capsys.readouterr().err == "waiting until the cluster no longer lists an API server at 192.0.2.3\n"


def test_a_join_fails_if_the_address_stays_in_use(join, pauses):
    with pytest.raises(JoinError, match="in use by the cluster; choose another address with --node-ip"):
        join([IN_USE] * 100)
    assert 60 <= sum(pauses) < 65


@pytest.mark.parametrize("address", ["192.0.2.1", "10.96.0.7"], ids=["the server's", "a Service's"])
def test_a_join_does_not_wait_for_an_address_that_is_never_released(join, pauses, address):
    with pytest.raises(JoinError, match="--node-ip"):
        join([IN_USE], replace(NODE, node_ip=address))
    assert pauses == []


def test_a_join_is_not_repeated_after_another_error(join, pauses):
    with pytest.raises(JoinError, match=r"Unauthorized$"):
        join([(401, b'{"message": "Unauthorized"}')])
    assert pauses == []
