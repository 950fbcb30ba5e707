"""The pods of a control plane do not depend on its own API server or ZooKeeper member. Its processes do nothing here."""

import json
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from unittest.mock import Mock

import pytest

from tests.support.command_line import run_windlass
from windlass.auth.pki import CertificateAuthority, CertificateRequest
from windlass.certificates import certified_hosts, read_validity, write_private
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.ready import NotReadyError
from windlass.errors import WindlassError
from windlass.serving.api_servers import MEMORY
from windlass.store.marker import StoreMarker
from windlass.testing.clock import FakeClock
from windlass_cluster import api
from windlass_cluster.cluster import Cluster, issue_identities, renew_node_certificate
from windlass_cluster.lifecycle import members, sequence
from windlass_cluster.processes import ProcessTable
from windlass_cluster.zookeeper.member_dir import MemberDir
from windlass_cluster.zookeeper.roster import Member, Roster, State

CLUSTER = Cluster("zookeeper", "hollow", 6443, "m1", "127.0.0.1", "")
OTHER_SERVER = "https://127.0.0.2:6443"
OWN, PEER = Member(2, "m1", "127.0.0.1", 6481), Member(1, "m2", "127.0.0.2", 6481)
ALL = {"zookeeper", "apiserver", "manager", "hostagent"}


class Machine:
    def __init__(self, root):
        self.data_dir = DataDir(root)
        self.data_dir.prepare()
        self.processes = ProcessTable(self.data_dir.run, self.data_dir.logs)
        self.others_respond = 200
        self.before_member = None
        self.member_fails = False
        CLUSTER.save(self.data_dir)
        issue_identities(self.data_dir, CLUSTER)
        write_private(self.data_dir.agent("m1") / MEMORY, json.dumps([CLUSTER.server, OTHER_SERVER]).encode())
        self.set_roster(OWN, PEER)

    def set_roster(self, own, *peers):
        MemberDir(self.data_dir).create(own, Roster((*peers, own), 3), [])

    def starter(self, name):
        return lambda *_, **__: self.processes.start(name, ["sleep", "infinity"])

    def start_member(self, *_):
        self.before_member = self.processes.running()
        if self.member_fails:
            raise NotReadyError("zookeeper was not ready")
        self.starter("zookeeper")()

    def fetch(self, server, *_):
        return self.others_respond if server == OTHER_SERVER else 503, b""

    def fail_to_start(self, cluster=CLUSTER, drivers=None):
        with pytest.raises(WindlassError, match="was not ready") as raised:
            sequence.start_cluster(cluster, self.data_dir, self.processes, drivers)
        assert set(self.processes.kept()) == self.processes.running()
        assert ("its pods keep running" in str(raised.value)) == ("hostagent" in self.processes.running())
        return self.processes.running()


@pytest.fixture
def machine(tmp_path, monkeypatch):
    def wait_for_api(*_, **_options):
        raise NotReadyError("apiserver was not ready")

    machine = Machine(tmp_path / "data")
    starters = {"apiserver": "apiserver", "manager": "manager", "agent": "hostagent", "ingress": "ingress"}
    for function, process in starters.items():
        monkeypatch.setattr(sequence, f"start_{function}", machine.starter(process))
    monkeypatch.setattr(sequence, "start_member", machine.start_member)
    monkeypatch.setattr(sequence, "wait_for_api", wait_for_api)
    monkeypatch.setattr(sequence, "roll_back_member", lambda *_: machine.processes.stop("zookeeper", 0))
    for module in (sequence, api):
        monkeypatch.setattr(module, "fetch", machine.fetch)
    yield machine
    for record in machine.processes.all():
        machine.processes.stop(record.name, 0)
    machine.processes.disconnect()


@pytest.mark.parametrize("others_respond", [200, 0])
def test_a_slow_api_server_stops_nothing(machine, others_respond):
    machine.others_respond = others_respond
    machine.data_dir.pods_kept.touch()
    assert machine.fail_to_start(replace(CLUSTER, ingress="80:443")) == {*ALL, "ingress"}
    assert not machine.data_dir.pods_kept.exists()


def test_the_agent_starts_before_the_member_and_outlives_its_failure(machine):
    machine.member_fails = True
    assert machine.fail_to_start() == {"hostagent"}
    assert machine.before_member == {"hostagent"}


def test_the_agent_of_a_removed_machine_is_not_started(machine):
    machine.member_fails = True
    machine.others_respond = 404
    assert machine.fail_to_start() == set()


@pytest.mark.parametrize(("others_respond", "expected"), [(200, {"hostagent"}), (404, set())])
def test_up_starts_the_agent_although_the_member_is_lost(machine, others_respond, expected):
    machine.others_respond = others_respond
    StoreMarker(machine.data_dir.root, CLUSTER.store).set()
    MemberDir(machine.data_dir).delete()
    error = str(run_windlass(["up", "--data-dir", str(machine.data_dir.root)]).error)
    assert "is missing, but this data directory has a cluster" in error
    assert machine.processes.running() == set(machine.processes.kept()) == expected


def test_a_removal_right_after_the_check_revokes_the_agent_that_starts_early(machine, monkeypatch):
    path = machine.data_dir.pki / "node-m1.crt"
    removed = datetime.now(UTC).replace(microsecond=0)
    an_hour_ago = FakeClock(removed - timedelta(hours=1))
    path.unlink()
    CertificateAuthority(path.parent, an_hour_ago).issue("node-m1", CertificateRequest("system:node:m1"))
    monkeypatch.setattr(sequence, "start_agent", members.start_agent)
    monkeypatch.setattr(members, "command_line", lambda *_: ["sleep", "infinity"])
    drivers = Mock(of_runtime=lambda *_: Mock(daemon=None, endpoint_variable=""))
    machine.member_fails = True
    assert machine.fail_to_start(drivers=drivers) == {"hostagent"}
    assert read_validity(path).issued < removed


def test_a_failed_promotion_keeps_only_the_agent(machine):
    machine.set_roster(replace(OWN, state=State.JOINING), PEER)
    assert machine.fail_to_start() == {"hostagent"}


def test_the_only_control_plane_is_still_rolled_back(machine):
    assert machine.fail_to_start(replace(CLUSTER, store="sqlite")) == set()
    machine.set_roster(OWN)  # as after a recovery
    assert machine.fail_to_start() == set()


@pytest.mark.parametrize(("others_respond", "server"), [(200, OTHER_SERVER), (0, CLUSTER.server)])
def test_a_restarted_agent_is_awaited_through_a_server_that_is_ready(machine, others_respond, server):
    machine.others_respond = others_respond
    assert api.Api.of_agent(CLUSTER, machine.data_dir).server == server


def test_status_names_the_processes_that_are_not_supervised(machine):
    machine.starter("hostagent")()
    machine.processes.keep_running()
    machine.starter("apiserver")()
    result = run_windlass(["status", "-o", "json", "--data-dir", str(machine.data_dir.root)])
    assert "apiserver will not be restarted after an exit; run `windlass up`" in json.loads(result.stdout)["warnings"]


@pytest.mark.parametrize("name", ["kubernetes", "api.example.org"])
def test_a_node_is_not_certified_for_a_name_that_it_shares_with_the_api_server(machine, name):
    issue_identities(machine.data_dir, replace(CLUSTER, node_name=name, tls_sans=("*.example.org",)))
    assert certified_hosts((machine.data_dir.pki / f"node-{name}.crt").read_bytes()) == [CLUSTER.node_ip]


def test_a_node_loses_a_name_that_is_added_to_the_api_servers_certificate(machine):
    path = machine.data_dir.pki / "node-m1.crt"
    assert "m1" in certified_hosts(path.read_bytes())
    renew_node_certificate(machine.data_dir, replace(CLUSTER, tls_sans=("m1",)), "m1")
    assert certified_hosts(path.read_bytes()) == [CLUSTER.node_ip]
