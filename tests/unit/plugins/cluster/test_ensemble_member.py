"""The files and the checks of this machine's ZooKeeper member, without a JVM."""

import json
import os
import zipfile
from dataclasses import replace

import pytest

from tests.support.command_line import run_windlass
from windlass import ConfigError
from windlass.cli.local.datadir import DataDir
from windlass.plugin.interfaces.prerequisites import Level
from windlass.store.backup import encryption
from windlass.store.managed_metrics import EnsembleMetrics
from windlass.store.marker import StoreMarker
from windlass_cluster.cluster import Cluster, issue_identities
from windlass_cluster.doctor.ensemble import check_ensemble
from windlass_cluster.joining import control_plane_keys
from windlass_cluster.lifecycle.zookeeper import check_member
from windlass_cluster.zookeeper import jvm, membership
from windlass_cluster.zookeeper.member_dir import MemberDir
from windlass_cluster.zookeeper.roster import Member, Role, Roster

CLUSTER = Cluster("zookeeper", "hollow", 6443, "m2", "127.0.0.1", "")
OWN, PEER = Member(2, "m2", "127.0.0.1", 6481), Member(1, "m1", "127.0.0.2", 6481)
PAIR = Roster((PEER, OWN), 3)


def install_jar(directory, version):
    with zipfile.ZipFile(directory / "zookeeper.jar", "w") as jar:
        jar.writestr("META-INF/maven/org.apache.zookeeper/zookeeper/pom.properties", f"version={version}\n")


@pytest.fixture
def member_dir(tmp_path, monkeypatch):
    install_jar(tmp_path, "3.10.1")
    monkeypatch.setattr(jvm, "JARS", tmp_path)
    monkeypatch.setattr(jvm, "find_program", lambda name: f"/usr/bin/{name}")
    (data_dir := DataDir(tmp_path / "data")).prepare()
    CLUSTER.save(data_dir)
    member_dir = MemberDir(data_dir)
    member_dir.found(OWN)
    member_dir.issue_certificate(OWN.address, 3600)
    return member_dir


def run(member_dir, *arguments):
    result = run_windlass([*arguments, "--data-dir", str(member_dir.data_dir.root)])
    return result.output


def test_missing_or_old_packages_are_named(member_dir, tmp_path, monkeypatch):
    release = {"ID": "debian"}
    monkeypatch.setattr("platform.freedesktop_os_release", lambda: release)
    jvm.check_installed()
    install_jar(tmp_path, "3.4.13")
    with pytest.raises(ConfigError, match=r"needs ZooKeeper 3\.8 or later, but .* has 3\.4;"):
        jvm.check_installed()
    (tmp_path / "zookeeper.jar").unlink()
    assert "apt install libzookeeper-java default-jre-headless" in run(member_dir, "up")
    release["ID"] = "fedora"
    with pytest.raises(ConfigError, match=r"each control plane; use Debian .* your own ensemble"):
        jvm.check_installed()
    assert not list(member_dir.data_dir.run.iterdir())


@pytest.mark.parametrize(
    ("version", "defect", "copies_snapshots"),
    [
        ("3.8.0", "ZOOKEEPER-4785", True),
        ("3.8.4", "ZOOKEEPER-4394", False),
        ("3.9.1", "ZOOKEEPER-4785", True),
        ("3.9.2", "ZOOKEEPER-4394", False),
        ("3.9.3", "ZOOKEEPER-4925", True),
        ("3.9.4", "", False),
        ("3.10.0-SNAPSHOT", "", False),
    ],
)
def test_a_version_with_a_known_defect_gets_a_workaround_and_only_a_note(
    member_dir, tmp_path, version, defect, copies_snapshots
):
    install_jar(tmp_path, version)
    assert (jvm.SNAPSHOT_SYNC in jvm.command()) == copies_snapshots
    *notes, installed = check_ensemble(member_dir.data_dir, is_running=False)
    assert installed.level is Level.OK
    described = [(note.level, defect in note.detail, "3.9.4" in note.fix) for note in notes]
    assert described == [(Level.NOTE, True, True)] * bool(defect)


def test_the_configuration_that_zookeeper_has_rewritten_is_kept(member_dir):
    jvm.configure(member_dir)
    (member_dir.directory / "zoo.cfg.dynamic.1a").write_text(
        "\n".join(PAIR.config_lines({1: Role.VOTER, 2: Role.OBSERVER}))
    )
    (member_dir.directory / "zoo.cfg").write_text("dynamicConfigFile=/moved/elsewhere/zoo.cfg.dynamic.1a\n")
    jvm.configure(member_dir)
    assert member_dir.roles == {1: Role.VOTER, 2: Role.OBSERVER}
    assert "dynamicConfigFile=./zoo.cfg.dynamic.1a\n" in (member_dir.directory / "zoo.cfg").read_text()


def test_a_member_outside_the_configuration_starts_without_a_quorum_of_its_own(member_dir):
    member_dir.create(OWN, PAIR, PAIR.config_lines({1: Role.VOTER}))
    jvm.configure(member_dir)
    assert member_dir.roles == {1: Role.VOTER, 2: Role.VOTER}
    assert member_dir.files.servers.read_text().split() == [OWN.server, PEER.server]


def test_a_member_that_joined_just_before_a_power_failure_is_known(member_dir):
    member_dir.dynamic_config.write_text("\n".join(PAIR.config_lines({1: Role.VOTER, 2: Role.OBSERVER})))
    assert [(one.id, one.server) for one in member_dir.peers] == [(1, PEER.server)]


def test_a_renewed_certificate_is_noticed(member_dir):
    jvm.configure(member_dir)
    assert member_dir.has_current_certificates
    member_dir.issue_certificate(OWN.address, 60)
    assert not member_dir.has_current_certificates


def test_only_the_sole_member_may_move(member_dir):
    moved = replace(CLUSTER, node_ip="127.0.0.3")
    check_member(moved, member_dir.data_dir)
    member_dir.remember(PAIR, OWN)
    check_member(CLUSTER, member_dir.data_dir)
    with pytest.raises(ConfigError, match="windlass remove m2"):
        check_member(moved, member_dir.data_dir)


def test_up_rejects_a_member_that_is_removed_half_recovered_or_lost(member_dir):
    member_dir.recovering.touch()
    assert "run `windlass recover` again" in run(member_dir, "up")
    member_dir.removed.write_text("this machine was removed from the cluster")
    assert "this machine was removed from the cluster" in run(member_dir, "up")
    StoreMarker(member_dir.data_dir.root, "zookeeper").set()
    member_dir.delete()
    assert "is missing, but this data directory has a cluster" in run(member_dir, "up")
    assert "there is no ZooKeeper member" in run(member_dir, "backup", str(member_dir.data_dir.root / "backup"))
    assert not member_dir.directory.exists()


def test_ports_in_use_are_skipped(monkeypatch):
    monkeypatch.setattr(membership, "is_port_free", lambda _address, port: port != 6483)
    assert membership.free_port("127.0.0.1") == 6484


@pytest.mark.parametrize(("earlier_store", "kept"), [("sqlite", False), ("zookeeper://127.0.0.1:2181/w", True)])
def test_purge_keeps_the_credentials_only_for_an_ensemble_of_the_users_own(member_dir, earlier_store, kept):
    member_dir.remember(PAIR, OWN)
    member_dir.data_dir.zookeeper_credentials.write_text("user:password")
    StoreMarker(member_dir.data_dir.root, earlier_store).set()
    assert "run `windlass remove m2`" in run(member_dir, "down", "--purge")
    assert [path.name for path in member_dir.data_dir.root.glob("*")] == ["zookeeper.credentials"] * kept


def test_a_joining_machine_gets_the_ca_and_the_roster_but_keeps_a_newer_roster(member_dir, tmp_path, monkeypatch):
    monkeypatch.setattr(encryption, "SCRYPT_COST", 2)
    issue_identities(member_dir.data_dir, CLUSTER)
    sealed = control_plane_keys.seal(
        CLUSTER, member_dir.data_dir, {"metadata": {"name": "bootstrap-token-a", "uid": "u"}}
    )
    _, files = control_plane_keys.unseal(*sealed)
    (other := DataDir(tmp_path / "other")).prepare()
    control_plane_keys.install(other, files)
    assert {path.name for path in MemberDir(other).files.pki.iterdir()} == {"ca.crt", "ca.key"}
    assert (MemberDir(other).exists, MemberDir(other).roster) == (False, member_dir.roster)
    member_dir.remember(PAIR, OWN)
    control_plane_keys.install(member_dir.data_dir, files)
    assert member_dir.roster == PAIR


def test_metrics_come_from_a_recent_check_only(tmp_path):
    metrics = EnsembleMetrics()
    metrics.path = tmp_path / "health.json"
    assert list(metrics.collect()) == []
    members = [{"name": "m1", "role": "voter", "serving": True}, {"name": "m2", "role": "observer", "serving": False}]
    metrics.path.write_text(json.dumps({"members": members, "leader": "m1", "toleratedFailures": 0}))
    samples = [(one.name, *one.labels.values(), one.value) for family in metrics.collect() for one in family.samples]
    assert samples == [
        ("windlass_zookeeper_member_serving", "m1", "voter", 1),
        ("windlass_zookeeper_member_serving", "m2", "observer", 0),
        ("windlass_zookeeper_member_leader", "m1", 1),
        ("windlass_zookeeper_member_leader", "m2", 0),
        ("windlass_zookeeper_tolerated_failures", 0),
    ]
    os.utime(metrics.path, (0, 0))
    assert list(metrics.collect()) == []
