"""`windlass restart` renews a Node's Lease and addresses while the agent cannot."""

import threading
from datetime import UTC, datetime
from types import SimpleNamespace

import orjson
import pytest

from windlass.cli.local.ready import RESTART_HOLDER, LeaseRenewal
from windlass_cluster.api_address.announced import extend_addresses
from windlass_cluster.lifecycle import node_lease, rolling_restart
from windlass_cluster.lifecycle.members import Member
from windlass_cluster.lifecycle.node_lease import LeaseKeeper
from windlass_network.services import link_addresses

MEMBER = Member("node", "192.0.2.1")


def service(address, node):
    condition = {"type": "windlass.dev/announced-by", "status": "True", "message": node}
    return {"metadata": {}, "status": {"conditions": [condition], "loadBalancer": {"ingress": [{"ip": address}]}}}


class Api:
    def __init__(self):
        self.spec = {"holderIdentity": "node", "renewTime": "2020-01-01T00:00:00.000000Z", "leaseDurationSeconds": 40}
        self.ready, self.code, self.written, self.extended = "True", 200, threading.Event(), []

    def get(self, path):
        if "/leases/" in path:
            return {"spec": dict(self.spec)} if self.code else {}
        if "/services" in path:
            return {"items": [service("192.0.2.50", "node"), service("192.0.2.51", "other")]}
        return {"status": {"conditions": [{"type": "Ready", "status": self.ready}]}}

    def fetch(self, _path, _headers, body, method):
        if self.code == 200:
            self.spec = orjson.loads(body)["spec"]
            self.written.set()
        return self.code, b""

    def close(self):
        pass


@pytest.fixture
def api(monkeypatch):
    api = Api()
    monkeypatch.setattr(link_addresses, "extend_announced", lambda *arguments: api.extended.append(arguments[1:3]))
    return api


def test_the_lease_is_renewed_without_a_longer_duration_and_does_not_pass_for_the_agents(api):
    keeper, agents = LeaseKeeper(api, MEMBER, extend_addresses), LeaseRenewal(api, "/leases/node", datetime.now(UTC))
    keeper.renew()
    assert (api.spec["holderIdentity"], api.spec["leaseDurationSeconds"]) == (RESTART_HOLDER, 40)
    assert api.extended == [({"192.0.2.50"}, 20)]
    assert not agents.has_happened()
    api.spec |= {"holderIdentity": "node", "renewTime": "2020-01-01T00:01:00.000000Z"}
    keeper.renew()
    assert agents.has_happened()


@pytest.mark.parametrize("code", [0, 503])
def test_a_machine_that_is_cut_off_lets_its_addresses_expire(api, code):
    keeper, api.code = LeaseKeeper(api, MEMBER, extend_addresses), code
    keeper.renew()
    assert not api.extended


def test_a_lost_node_is_not_revived(api):
    api.ready = "Unknown"
    assert not LeaseKeeper(api, MEMBER, extend_addresses).is_needed()


def test_a_restart_renews_while_the_agent_is_slow_to_start(api, monkeypatch):
    monkeypatch.setattr(node_lease, "RENEWALS_PER_DURATION", 4000)
    monkeypatch.setattr(rolling_restart, "Api", SimpleNamespace(of_agent=lambda *_: api))
    monkeypatch.setattr(rolling_restart, "members", lambda *_: [MEMBER])
    monkeypatch.setattr(rolling_restart, "_start", lambda *_: api.written.wait(60))
    processes = SimpleNamespace(running=lambda: {"hostagent"}, end=lambda *_: None, keep_running=lambda _: None)
    processes.sharing = dict
    rolling_restart.restart_processes(SimpleNamespace(single_process=False), None, processes, None, ["hostagent"])
    assert api.spec["holderIdentity"] == RESTART_HOLDER
