"""The whole manager against the real API application: election, fence, controllers, scheduler."""

import asyncio

from windlass.apis.resources import DEPLOYMENTS, LEASES
from windlass.clock import SystemClock
from windlass.errors import ConflictError
from windlass.manager.manager import Manager, ManagerConfig
from windlass.manager.supervision import RESTARTS
from windlass_controllers.plugin import register_controllers


def manager(cluster, identity):
    return Manager(
        cluster.client,
        SystemClock(),
        ManagerConfig(identity),
        controllers=register_controllers(),
    )


async def test_one_manager_leads_and_the_next_takes_over_in_a_new_term(cluster):
    """What a former leader still writes is refused by the API server."""
    first, second = manager(cluster, "a"), manager(cluster, "b")
    restarts = RESTARTS.collect()
    running = cluster.start(first.run())

    async def leads(who=first):
        return who.elector.is_leader

    await cluster.eventually(leads)
    terms = []
    inner = second.lead

    async def noting(client):
        terms.append(client)
        await inner(client)

    second.lead = noting
    cluster.start(second.run())
    body = {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": "web", "namespace": "default"},
        "spec": {
            "replicas": 2,
            "selector": {"matchLabels": {"app": "web"}},
            "template": {
                "metadata": {"labels": {"app": "web"}},
                "spec": {"containers": [{"name": "c", "image": "v1"}]},
            },
        },
    }
    await cluster.client.create(DEPLOYMENTS, body)

    async def runs():
        return ((await cluster.client.get(DEPLOYMENTS, "web", "default")).get("status") or {}).get("readyReplicas") == 2

    await cluster.eventually(runs)

    async def is_ready():
        return not (await first.why_not_ready() or first.why_not_synced())

    await cluster.eventually(is_ready)
    assert RESTARTS.collect() == restarts
    lease = await cluster.client.get(LEASES, "windlass-manager", "kube-system")
    from windlass.client.client import Fence

    former = cluster.client.fenced(Fence("kube-system", "windlass-manager", "a", lease["spec"]["leaseTransitions"]))
    await former.patch(DEPLOYMENTS, "web", {"metadata": {"labels": {"x": "1"}}}, "default")
    running.cancel()
    await asyncio.gather(running, return_exceptions=True)
    await cluster.eventually(lambda: leads(second))
    try:
        await former.patch(DEPLOYMENTS, "web", {"metadata": {"labels": {"x": "2"}}}, "default")
    except ConflictError:
        refused = True
    else:
        refused = False
    assert refused
    await terms[0].patch(DEPLOYMENTS, "web", {"metadata": {"labels": {"x": "3"}}}, "default")
