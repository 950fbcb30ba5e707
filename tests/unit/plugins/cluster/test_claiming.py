"""A copy of a worker's disk gets the Node only when the original cannot be expected back."""

import json
from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from windlass.cli.local.datadir import DataDir
from windlass.clock import rfc3339
from windlass.errors import ConfigError
from windlass_cluster.cluster import Cluster
from windlass_cluster.joining import claiming, resuming
from windlass_cluster.joining.bootstrap import NotYetError
from windlass_cluster.joining.claiming import Absence, Claim, required_absence
from windlass_cluster.lifecycle.machine import Machine
from windlass_hostlib.node_claims import CLAIM, own_claim

WORKER = Cluster("", "hollow", 0, "worker", "192.0.2.20", "", joined="https://192.0.2.1:6443")
ORIGINAL = Machine("worker", "id", "uuid", "mac")
MOVED = replace(ORIGINAL, uuid="other", mac="other")
CLONE = replace(MOVED, host_name="other")


@pytest.mark.parametrize(
    ("recorded", "current", "has_address", "is_requested", "expected"),
    [
        (ORIGINAL, ORIGINAL, False, False, Absence.SILENT),
        (ORIGINAL, replace(ORIGINAL, host_name="renamed"), False, False, Absence.SILENT),
        (ORIGINAL, CLONE, True, False, Absence.SILENT),
        (ORIGINAL, MOVED, False, False, Absence.LOST),
        (ORIGINAL, replace(ORIGINAL, mac="other"), False, False, Absence.LOST),
        (Machine(), ORIGINAL, False, False, Absence.LOST),
        (ORIGINAL, CLONE, False, True, Absence.LONG),
        (ORIGINAL, CLONE, False, False, Absence.NEVER),
        (ORIGINAL, replace(MOVED, machine_id="other"), False, False, Absence.NEVER),
        (Machine("worker", "id"), Machine("other", "id"), False, False, Absence.NEVER),
        (replace(ORIGINAL, is_copy=True), ORIGINAL, True, True, Absence.NEVER),
    ],
)
def test_the_less_a_machine_resembles_the_record_the_longer_it_waits(
    recorded, current, has_address, is_requested, expected
):
    assert required_absence(recorded, current, has_address=has_address, is_requested=is_requested) is expected


class FakeApi:
    server = WORKER.joined

    def __init__(self):
        self.node = {"metadata": {"resourceVersion": "1"}, "status": {"conditions": []}}
        self.heartbeats = 0
        self.is_alive = False
        self.patches = []

    def lose(self, seconds):
        since = rfc3339(datetime.now(UTC) - timedelta(seconds=seconds))
        self.node["status"]["conditions"] = [{"type": "Ready", "status": "Unknown", "lastTransitionTime": since}]

    def fetch(self, path, _headers=None, body=None, method=""):
        if method == "PATCH":
            self.patches.append(json.loads(body))
        self.heartbeats += self.is_alive
        lease = {"spec": {"leaseDurationSeconds": 0.03, "renewTime": self.heartbeats}}
        return 200, json.dumps(lease if "/leases/" in path else self.node).encode()

    def close(self):
        pass


@pytest.fixture
def api(monkeypatch):
    fake = FakeApi()
    monkeypatch.setattr(claiming, "node_api", lambda *_: fake)
    monkeypatch.setattr(claiming, "POLL_SECONDS", 0.001)
    return fake


@pytest.fixture
def data_dir(tmp_path):
    return DataDir(tmp_path)


@pytest.mark.parametrize("absence", Absence)
def test_nobody_gets_a_node_with_heartbeats_and_the_copy_remembers(api, data_dir, absence, monkeypatch):
    monkeypatch.setattr(claiming, "WATCHED_PART", 1000)
    api.is_alive = True
    with pytest.raises(ConfigError, match=r"another machine runs that node.*down --purge.*--take-over"):
        Claim(WORKER, data_dir).make(absence)
    assert not api.patches
    assert Machine.load(data_dir).is_copy


@pytest.mark.parametrize(
    ("absence", "lost_seconds", "error"),
    [
        (Absence.LOST, None, NotYetError),
        (Absence.LONG, None, ConfigError),
        (Absence.LONG, 100, ConfigError),
        (Absence.NEVER, 10**6, ConfigError),
    ],
)
def test_a_node_is_kept_for_an_original_that_may_return(api, data_dir, absence, lost_seconds, error):
    if lost_seconds:
        api.lose(lost_seconds)
    with pytest.raises(error):
        Claim(WORKER, data_dir).make(absence)
    assert not api.patches


@pytest.mark.parametrize(("absence", "lost_seconds"), [(Absence.SILENT, None), (Absence.LOST, 1), (Absence.LONG, 400)])
def test_a_claim_raises_the_number_on_both_sides(api, data_dir, absence, lost_seconds):
    if lost_seconds:
        api.lose(lost_seconds)
    api.node["metadata"]["annotations"] = {CLAIM: "4"}
    Claim(WORKER, data_dir).make(absence)
    assert api.patches == [{"metadata": {"resourceVersion": "1", "annotations": {CLAIM: "5"}}}]
    assert own_claim(data_dir.agent("worker")) == 5


@pytest.mark.parametrize(
    ("follows", "is_same_network", "expected"),
    [(True, False, "192.0.2.21"), (False, True, ""), (None, True, "192.0.2.21"), (None, False, "")],
)
def test_only_an_address_that_join_chose_is_followed(data_dir, monkeypatch, follows, is_same_network, expected):
    replace(ORIGINAL, follows_address=follows).save(data_dir)
    monkeypatch.setattr(resuming, "source_address", lambda _server: "192.0.2.21")
    monkeypatch.setattr(resuming.host_network, "is_in_network_of", lambda *_: is_same_network)
    assert resuming.find_new_address(WORKER, data_dir) == expected


@pytest.mark.parametrize("content", ["", "[1]", "null", "{"])
def test_a_damaged_record_is_an_empty_one(data_dir, content):
    (data_dir.root / "machine.json").write_text(content)
    assert Machine.load(data_dir) == Machine()


@pytest.mark.parametrize("code", [401, 404])
def test_a_node_that_was_deleted_is_left_to_the_join(api, data_dir, code, monkeypatch):
    monkeypatch.setattr(api, "fetch", lambda *_: (code, b"{}"))
    Claim(WORKER, data_dir).make(Absence.NEVER)
    assert own_claim(data_dir.agent(WORKER.node_name)) is None
