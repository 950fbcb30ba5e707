"""From a Service in the API, through the agent's proxier and nftables, to real connections."""

import asyncio

import pytest

from tests.support.nftables import node_config, running_proxy
from tests.support.server_parts import build_app, server_over
from tests.support.waiting import eventually
from windlass import AuthenticatorContext
from windlass.api.config import ApiConfig
from windlass.apis.resources import ENDPOINTSLICES, PODS, SERVICES
from windlass.apiserver.lifespan import prepare_store
from windlass.client.asgi import InProcessTransport
from windlass.client.client import Client
from windlass.client.informer import Informer
from windlass.client.recorder import EventRecorder
from windlass.clock import SystemClock
from windlass.registry.backend import CacheReader
from windlass.store.cache.watchcache import WatchCache
from windlass.store.memory import MemoryStore
from windlass.testing.conformance.proxy import (
    NODE,
    ONE,
    SERVICE_CIDR,
    TWO,
    endpoint,
    endpoint_slice,
)  # fmt: skip
from windlass.testing.kinds import builtin_scheme
from windlass_admission.plugin import register_admission_plugins
from windlass_auth.plugin import register_authenticators, register_authorizers
from windlass_hostagent.services.proxier import ServiceProxier

pytestmark = pytest.mark.root


@pytest.fixture
async def proxy(network):
    async with running_proxy(network) as proxy:
        yield proxy


@pytest.fixture
async def clients(tmp_path):
    """Clients of an API server in this process: an administrator's and node-1's."""
    clock, scheme, store = SystemClock(), builtin_scheme(), MemoryStore()
    await store.start()
    await prepare_store(server_over(store))
    cache = WatchCache(store, scheme, clock)
    following = asyncio.ensure_future(cache.run())
    await cache.wait_synced()
    identities = AuthenticatorContext(pki_dir=tmp_path, reader=CacheReader(cache, scheme), clock=clock)
    app = build_app(
        scheme=scheme, store=store, cache=cache, authenticators=[driver for one in register_authenticators() if (driver := one.build(identities))], clock=clock,
        authorizers=[driver for one in register_authorizers() if (driver := one.build(identities))],
        admission=[driver for one in register_admission_plugins() if (driver := one.build(identities))],
        config=ApiConfig(service_cidrs=(SERVICE_CIDR,)),
    )  # fmt: skip
    yield [
        Client(InProcessTransport(app, user="admin", groups=["system:masters"])),
        Client(InProcessTransport(app, user=f"system:node:{NODE}", groups=["system:nodes"])),
    ]
    following.cancel()
    await asyncio.gather(following, return_exceptions=True)
    await store.close()


async def test_from_the_api_to_the_wire(clients, proxy, network, reach):
    """A Service as a user writes it gets an address, the agent sees it with its node's rights, connections arrive."""
    admin, node = clients
    followed = (SERVICES, {}), (ENDPOINTSLICES, {}), (PODS, {"field_selector": f"spec.nodeName={NODE}"})
    informers = [Informer(node, one, clock=SystemClock(), **only) for one, only in followed]
    recorder = EventRecorder(node, "kube-proxy", SystemClock())
    proxier = ServiceProxier(proxy, informers, node_config, recorder=recorder, clock=SystemClock())
    tasks = [asyncio.ensure_future(one.run()) for one in (*informers, proxier)]

    async def until(expected, address):
        async def reached():
            return await reach(address, 80) == expected

        await eventually(reached, 60)

    try:
        body = {"metadata": {"name": "web"}, "spec": {"ports": [{"port": 80, "targetPort": 8080}]}}
        address = (await admin.create(SERVICES, body, "default"))["spec"]["clusterIP"]
        await until(None, address)
        meta = {"name": "web-1", "labels": {"kubernetes.io/service-name": "web"}}
        made = await admin.create(ENDPOINTSLICES, {"metadata": meta, **endpoint_slice(endpoint(ONE))}, "default")
        await until(f"{ONE}:8080", address)
        await admin.update(ENDPOINTSLICES, {**made, "endpoints": [endpoint(TWO)]})
        await until(f"{TWO}:8080", address)
        await admin.delete(SERVICES, "web", "default")
        await until(None, address)
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
