"""Informers feed a controller's queue."""

from windlass.apis.resources import PODS, SERVICES
from windlass.client.informer import Informer
from windlass.client.keyed import KeyedLoop, own_key


async def test_keys_are_computed_only_while_there_are_candidates(api, client, clock, background):
    pods, services, reconciled = Informer(client, PODS, clock=clock), Informer(client, SERVICES, clock=clock), []
    loop = KeyedLoop("test", clock)
    loop.feed(services, own_key)
    loop.feed(pods, own_key, among=services)

    async def reconcile(key):
        reconciled.append(key)

    for work in (pods.run(), services.run(), loop.run(reconcile)):
        background(work)
    await clock.settle()
    for plural, name in (("pods", "early"), ("services", "web"), ("pods", "late")):
        api.put(f"/api/v1/{plural}", {"metadata": {"name": name, "namespace": "default"}})
        await clock.settle()
    assert reconciled == ["default/web", "default/late"]


async def test_an_index_can_supply_the_candidates(api, client, clock, background):
    pods, services, reconciled = Informer(client, PODS, clock=clock), Informer(client, SERVICES, clock=clock), []
    services.add_index("selecting", lambda service: service["spec"].get("selector", ()))
    loop = KeyedLoop("test", clock)
    loop.feed(pods, own_key, among=services.index_values("selecting"))

    async def reconcile(key):
        reconciled.append(key)

    for work in (pods.run(), services.run(), loop.run(reconcile)):
        background(work)
    await clock.settle()
    for pod, spec in (("early", {}), ("meanwhile", {"selector": {"app": "web"}}), ("late", {})):
        api.put("/api/v1/services", {"metadata": {"name": "web", "namespace": "default"}, "spec": spec})
        await clock.settle()
        api.put("/api/v1/pods", {"metadata": {"name": pod, "namespace": "default"}})
        await clock.settle()
    assert reconciled == ["default/meanwhile"]
