"""`up --encrypt` against nodes that respond at once, and the advice that leads to it."""

import json
from types import SimpleNamespace

import pytest

from windlass import WindlassError
from windlass_cluster.encryption import switching
from windlass_cluster.encryption.host import advice, describe
from windlass_hostlib.encryption import REPORT, SETTING, TRUSTED, Report, Setting, Stage, Tunnel

CLUSTER = SimpleNamespace(port=6443, has_pod_network=True, network="bridge", joined="")


class Api:
    """`reports` has the fields that each node adds to its report, or None for one that never reports."""

    def __init__(self, stage=None, off=(), **reports):
        self.stored, self.stages, self.off, self.reports = stage and str(Setting(stage)), [], off, reports
        self.annotations = {}

    def node(self, name):
        text = "" if Setting.parse(self.stored or "").stage is Stage.OFF else self.stored
        annotations = {SETTING: text} if text else {}
        if text and self.reports[name] is not None:
            annotations[REPORT] = str(Report("key", applied=text, **self.reports[name]))
        conditions = [{"type": "Ready", "status": str(name not in self.off)}]
        return {"metadata": {"name": name, "annotations": annotations}, "status": {"conditions": conditions}}

    def fetch(self, path, _headers, body, method):
        if path == "/api/v1/nodes":
            return 200, json.dumps({"items": list(map(self.node, self.reports))})
        if path == switching.NAMESPACE_PATH:
            self.annotations |= json.loads(body)["metadata"]["annotations"]
            return 200, "{}"
        if method != "POST" and not self.stored:
            return 404, b""
        if body:
            self.stored = json.loads(body)["data"]["setting"]
            self.stages.append(Setting.parse(self.stored).stage.value)
        return 200, json.dumps({"data": {"setting": self.stored}})


@pytest.fixture(autouse=True)
def no_waiting(monkeypatch):
    monkeypatch.setattr(switching, "STAGE_SECONDS", -1)


@pytest.mark.parametrize(
    ("stage", "method", "stages"),
    [
        (None, "turn_on", ["prepared", "switched", "on"]),
        (Stage.SWITCHED, "turn_on", ["switched", "on"]),
        (Stage.ON, "turn_on", ["on"]),
        (Stage.ON, "turn_off", ["switched", "prepared", "off"]),
        (None, "turn_off", []),
    ],
)
def test_no_stage_is_skipped_and_a_node_that_is_off_is_not_awaited(stage, method, stages):
    api = Api(stage, off=["b"], a={}, b=None)
    getattr(switching.Switch(api, CLUSTER), method)()
    assert api.stages == stages


@pytest.mark.parametrize(
    ("report", "problem"), [({"problem": "no tunnel"}, "no tunnel"), (None, "does not respond; it must run as root")]
)
def test_a_node_without_tunnels_keeps_the_network_plain(report, problem):
    api = Api(a={}, b=report)
    with pytest.raises(WindlassError, match=f"(?s)stays unencrypted.*node b: .*{problem}.*UDP port 8473"):
        switching.Switch(api, CLUSTER).turn_on()
    assert api.stages == ["prepared", "off"]
    assert not api.annotations


def test_only_an_encrypted_network_gets_new_keys():
    with pytest.raises(WindlassError, match="needs an encrypted network"):
        switching.Switch(Api(a={}), CLUSTER).rotate()
    switching.Switch(api := Api(Stage.ON, a={}), CLUSTER).rotate()
    assert Setting.parse(api.stored) == Setting(Stage.ON, 1)


@pytest.mark.parametrize(("stage", "expected"), [(Stage.OFF, 0), (Stage.ON, 0), (Stage.SWITCHED, 1)])
def test_an_interrupted_change_gets_advice(stage, expected):
    found = [text.partition(";")[0] for text in advice(CLUSTER, [Api(stage, a={}).node("a")])]
    assert found == ["the network is not fully encrypted"] * expected


@pytest.mark.parametrize("stage", [None, Stage.ON])
def test_turning_it_off_declares_the_network_as_trusted(stage):
    api = Api(stage, a={})
    switching.Switch(api, CLUSTER).turn_off()
    assert api.annotations == {TRUSTED: "true"}


def test_a_tunnel_that_is_down_names_what_to_open():
    finding = describe("a", Tunnel("b", False, "", "", 0, ["203.0.113.1:8473"]))
    assert (finding.detail, finding.fix) == (
        "a to b: down, no handshake",
        "if b is running, open UDP at 203.0.113.1:8473",
    )
