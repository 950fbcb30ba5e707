"""A node that has gained privileges no longer reports their lack."""

import pytest

from tests.support.privileges import simulate_root
from windlass.apis.resources import NODES
from windlass_hostagent.node.stale_conditions import withdraw_unprivileged_conditions

REASONS = {"NetworkDegraded": "NotRoot", "RuntimeDegraded": "NotIsolated", "Ready": "KubeletReady"}


@pytest.mark.long
@pytest.mark.windlass(nodes=0, scheduler=False, controllers=[])
def test_the_conditions_stay_until_the_agent_has_privileges(windlass_cluster, monkeypatch):
    conditions = [{"type": kind, "status": "True", "reason": reason} for kind, reason in REASONS.items()]
    wanted = {"metadata": {"name": "n1"}, "status": {"conditions": conditions}}
    node = windlass_cluster.run(lambda client: client.create(NODES, wanted))

    def remaining():
        windlass_cluster.run(lambda client: withdraw_unprivileged_conditions(client, node))
        return [condition["type"] for condition in windlass_cluster.get("nodes", "n1")["status"]["conditions"]]

    simulate_root(monkeypatch, without="CAP_SYS_ADMIN")
    assert remaining() == list(REASONS)
    simulate_root(monkeypatch)
    assert remaining() == ["Ready"]
