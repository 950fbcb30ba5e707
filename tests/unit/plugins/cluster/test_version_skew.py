"""A running peer may be one release behind, but no more."""

from types import SimpleNamespace

import pytest

from tests.support.command_line import run_windlass
from windlass.errors import ConfigError
from windlass.version import PRECEDING_RELEASE, __version__
from windlass_cluster.api import Api
from windlass_cluster.joining.bootstrap import JoinError, Joining
from windlass_cluster.version_skew import check_takeover

CONTROL_PLANE = SimpleNamespace(joined="", node_name="first")
WORKER = SimpleNamespace(joined="https://127.0.0.1:1", node_name="worker")
PRECEDING = f"v1.36.0+windlass.{PRECEDING_RELEASE}"
CURRENT = f"v1.36.0+windlass.{__version__}"
TOO_OLD = "v1.36.0+windlass.0.5.0"


class Served(Api):
    def __init__(self, server, worker, ready="True"):
        status = {"nodeInfo": {"kubeletVersion": worker}, "conditions": [{"type": "Ready", "status": ready}]}
        node = {"metadata": {"name": "worker"}, "status": status}
        self.get = {
            "/version": {"gitVersion": server},
            "/api/v1/nodes": {"items": [node]},
            "/api/v1/nodes/worker": node,
        }.get


@pytest.mark.parametrize("machine", [CONTROL_PLANE, WORKER], ids=["control plane", "worker"])
@pytest.mark.parametrize(
    ("api", "expected"),
    [
        (Served(TOO_OLD, PRECEDING), "the API server runs Windlass 0.5.0, but"),
        (Served(PRECEDING, TOO_OLD), "node worker runs Windlass 0.5.0, but"),
        (Served("v1.32.0", "v1.32.0"), "the API server runs Windlass 0.1.0, node worker runs Windlass 0.1.0, but"),
    ],
)
def test_a_peer_that_is_too_old_is_named_with_the_way_forward(machine, api, expected):
    with pytest.raises(ConfigError) as caught:
        check_takeover(machine, api)
    assert str(caught.value).startswith(expected)
    assert f"one release at a time, up to {PRECEDING_RELEASE}. Or run `windlass down`" in str(caught.value)


@pytest.mark.parametrize(
    "api",
    [
        pytest.param(Served(PRECEDING, PRECEDING), id="preceding"),
        pytest.param(Served(PRECEDING, "v1.36.0+windlass.0.10.0"), id="later"),
        pytest.param(Served(PRECEDING, TOO_OLD, ready="Unknown"), id="off"),
        pytest.param(Served(PRECEDING, "v1.34.1"), id="kubelet"),
        pytest.param(Served(CURRENT, TOO_OLD), id="upgraded already"),
    ],
)
def test_other_peers_are_accepted(api):
    assert check_takeover(CONTROL_PLANE, api) is None


@pytest.mark.parametrize(("server", "expected"), [(TOO_OLD, "runs Windlass 0.5.0"), (PRECEDING, "the next request")])
def test_join_checks_the_api_server_first(tmp_path, monkeypatch, server, expected):
    def request(_joining, path, _context):
        if path != "/version":
            raise JoinError("the next request")
        return {"gitVersion": server}

    monkeypatch.setattr(Joining, "with_endorsed_ca", lambda joining: joining)
    monkeypatch.setattr(Joining, "_read_authority", lambda _joining: None)
    monkeypatch.setattr(Joining, "_request", request)
    command = ["join", "127.0.0.1:1", "--token", "a.b", "--ca-cert-hash", "sha256:0"]
    result = run_windlass([*command, "--data-dir", str(tmp_path / "data")])
    assert expected in str(result.error)
    assert not (tmp_path / "data/cluster.json").exists()
