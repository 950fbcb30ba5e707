"""Which machines give up their keys and their member when they join again, and what the commands report."""

import json
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest

from tests.support.command_line import run_windlass
from tests.support.terminal import on_terminal
from windlass.auth.pki import certificate_key_hash
from windlass.cli.local.datadir import DataDir
from windlass.errors import WindlassError
from windlass_cluster.api import Api
from windlass_cluster.cluster import Cluster, issue_identities
from windlass_cluster.commands import ensemble
from windlass_cluster.commands.starting import describe_readiness
from windlass_cluster.growth import returning
from windlass_cluster.joining.bootstrap import JoinError, Joining
from windlass_cluster.processes import ProcessTable
from windlass_cluster.store import recovery
from windlass_cluster.zookeeper.member_dir import MemberDir
from windlass_cluster.zookeeper.plan import View
from windlass_cluster.zookeeper.roster import Member, Role

CLUSTER = Cluster("zookeeper", "hollow", 6443, "m2", "127.0.0.1", "")
OWN_ENSEMBLE = "zookeeper://192.0.2.21:2181/windlass"


@pytest.fixture
def data_dir(tmp_path):
    data_dir = DataDir(tmp_path)
    data_dir.prepare()
    issue_identities(data_dir, CLUSTER)
    CLUSTER.save(data_dir)
    MemberDir(data_dir).found(Member(2, "m2", "127.0.0.1", 6481))
    return data_dir


@pytest.fixture
def joining(data_dir):
    return Joining("https://127.0.0.2:1", "a.b", certificate_key_hash((data_dir.pki / "ca.crt").read_bytes()))


@pytest.mark.parametrize(
    ("serving", "reason", "node_status", "is_lost"),
    [
        ({1, 2}, "", 200, False),
        ({1, 2}, "", 404, False),
        ({1}, "it was removed", 200, True),
        (set(), "", 200, False),
        (set(), "", 0, False),
        (set(), "", 404, True),
    ],
)
def test_a_member_is_given_up_only_on_evidence(
    data_dir, joining, monkeypatch, *, serving, reason, node_status, is_lost
):
    monkeypatch.setattr(returning, "observe", lambda _: SimpleNamespace(serving=serving))
    monkeypatch.setattr(returning, "why_removed", lambda *_: reason)
    monkeypatch.setattr(returning, "fetch", lambda *_: (node_status, b""))
    assert returning.has_lost_its_role(joining, CLUSTER, data_dir) == is_lost


@pytest.mark.parametrize(("store", "is_lost"), [("zookeeper", True), (OWN_ENSEMBLE, True), ("sqlite", False)])
def test_the_keys_of_a_replaced_ca_are_given_up_unless_the_store_is_local(data_dir, joining, store, is_lost):
    rotated = replace(joining, ca_hash="sha256:0")
    assert returning.has_lost_its_role(rotated, replace(CLUSTER, store=store), data_dir) == is_lost


def test_with_your_own_ensemble_the_node_decides_unless_the_machine_joins_itself(data_dir, joining, monkeypatch):
    known = replace(CLUSTER, store=OWN_ENSEMBLE)
    assert not returning.has_lost_its_role(joining, known, data_dir)
    monkeypatch.setattr(returning, "fetch", lambda *_: (404, b""))
    assert returning.has_lost_its_role(joining, known, data_dir)
    assert not returning.has_lost_its_role(replace(joining, server=known.server), known, data_dir)


def return_as_worker(joining, data_dir):
    processes = ProcessTable(data_dir.run, data_dir.logs)
    returning.return_as_worker(joining, Cluster.load(data_dir), CLUSTER, data_dir, processes)


def test_a_rejected_machine_keeps_everything(data_dir, joining):
    with pytest.raises(JoinError):
        return_as_worker(joining, data_dir)
    assert (Cluster.load(data_dir), MemberDir(data_dir).exists, (data_dir.pki / "ca.key").exists()) == (
        CLUSTER,
        True,
        True,
    )


def test_an_interrupted_return_is_finished_by_the_next_join(data_dir, joining, monkeypatch):
    volume = data_dir.agent("m2") / "volumes/local/pvc-1"
    volume.mkdir(parents=True)
    monkeypatch.setattr(Joining, "become_node", lambda *_: None)
    with monkeypatch.context() as interrupted:
        interrupted.setattr(returning, "delete_keys", lambda *_: None)
        return_as_worker(joining, data_dir)
    assert returning.has_lost_its_role(joining, Cluster.load(data_dir), data_dir)
    backups = data_dir.root / "store-backups"
    backups.mkdir()
    return_as_worker(joining, data_dir)
    assert not backups.exists()
    assert not returning.has_lost_its_role(joining, Cluster.load(data_dir), data_dir)
    assert (MemberDir(data_dir).directory.exists(), volume.exists()) == (False, True)


@pytest.fixture
def remove(data_dir, monkeypatch):
    """Run `windlass remove m3` against an API server that lists the volumes with these status codes, in turn."""
    pinned = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["m3"]}]}
    spec = {"claimRef": {"namespace": "a", "name": "b"}, "nodeAffinity": {"required": {"nodeSelectorTerms": [pinned]}}}
    monkeypatch.setattr(ensemble, "remove_member", lambda *_, before: False)
    monkeypatch.setattr(ensemble, "RETRY_SECONDS", 0)

    def remove(*codes, phase="Bound"):
        volume = {"metadata": {"name": "pvc-1"}, "spec": spec, "status": {"phase": phase}}
        remaining, deleted = iter(codes), []

        def fetch(_api, path, method="GET", **_):
            if method == "DELETE":
                deleted.append(path)
                return 200, b"{}"
            if "persistentvolumeclaims" in path:
                return 200, b'{"items": []}'
            return next(remaining), json.dumps({"items": [volume], "message": "no quorum"}).encode()

        monkeypatch.setattr(Api, "fetch", fetch)
        return run_windlass(["remove", "m3", "--data-dir", str(data_dir.root)]), deleted

    return remove


def test_remove_names_the_claims_although_the_lost_machine_caused_an_election(remove):
    result, deleted = remove(503, 503, 200)
    assert "these claims have their data on m3: a/b" in result.stderr
    assert deleted == ["/api/v1/nodes/m3"]


def test_remove_does_not_advise_deleting_a_claim_that_has_moved(remove):
    result, _ = remove(200, phase="Released")
    assert result.stderr == "warning: these volumes, which no claim uses any more, have their data on m3: pvc-1\n"


def test_remove_deletes_nothing_while_the_api_server_is_unavailable(remove, monkeypatch):
    monkeypatch.setattr(ensemble, "ELECTION_SECONDS", 0)
    result, deleted = remove(503)
    assert "no quorum; check `windlass status`" in str(result.error)
    assert deleted == []


def test_recover_deletes_the_node_of_a_member_that_joined_after_the_roster_was_saved(data_dir, monkeypatch):
    member_dir, deleted = MemberDir(data_dir), []
    joined = Member(3, "m3", "127.0.0.3", 6481)
    member_dir.dynamic_config.write_text(
        f"{member_dir.member.config_line(Role.VOTER)}\n{joined.config_line(Role.VOTER)}\n"
    )
    nodes = [
        {
            "metadata": {"name": f"m{number}"},
            "status": {"addresses": [{"type": "InternalIP", "address": f"127.0.0.{number}"}]},
        }
        for number in (3, 4)
    ]

    def fetch(_api, path, method="GET", **_):
        if method == "DELETE":
            deleted.append(path)
        return 200, json.dumps({"items": nodes if path == "/api/v1/nodes" else []}).encode()

    monkeypatch.setattr(Api, "fetch", fetch)
    monkeypatch.setattr(recovery, "observe", lambda _: View(member_dir.roster, member_dir.roles, {}))
    monkeypatch.setattr(ensemble, "recover_store", lambda *_: None)
    monkeypatch.setattr(ensemble, "up", MagicMock())
    result = run_windlass(["recover", "--yes", "--data-dir", str(data_dir.root)])
    assert deleted == ["/api/v1/nodes/m3"]
    assert result.stdout.startswith("Removed m3.")


@pytest.mark.parametrize(("status", "described"), [("True", "Ready"), ("False", "not Ready yet")])
def test_a_node_is_called_ready_only_if_it_is(data_dir, monkeypatch, status, described):
    monkeypatch.setattr(Api, "get", lambda *_: {"status": {"conditions": [{"type": "Ready", "status": status}]}})
    assert describe_readiness(CLUSTER, data_dir) == described


@pytest.mark.parametrize(("reply", "outcome"), [("y\n", "the store is next"), ("n\n", "Aborted!")])
def test_recover_asks_before_it_changes_the_store(data_dir, monkeypatch, reply, outcome):
    monkeypatch.setattr(ensemble, "machines_to_drop", lambda _: ["m3"])
    monkeypatch.setattr(ensemble, "recover_store", MagicMock(side_effect=WindlassError("the store is next")))
    line = f"recover --data-dir {data_dir.root}"
    assert outcome in on_terminal(line, ("Remove m3 and continue", reply), redirect=["stderr"]).redirected
    assert outcome in run_windlass(line, stdin=reply).stderr
