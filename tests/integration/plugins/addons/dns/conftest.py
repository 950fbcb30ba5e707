import asyncio
import sys
from types import ModuleType, SimpleNamespace

import pytest

from tests.support.dns_zones import MemoryProvider
from windlass import DriverRegistration, hookimpl
from windlass.aio import first
from windlass_dns import controller, plugin, session


class World:
    """A cluster on a virtual clock, with the provider `memory`."""

    def __init__(self, factory, monkeypatch):
        self.provider = MemoryProvider()
        self.built = []
        self._crash = None
        run = controller.DnsController.run

        async def run_until_crash(instance):
            self._crash = asyncio.Event()
            await first(run(instance), self._crash.wait())

        async def without_thread(function, *arguments):
            return function(*arguments)  # the virtual clock would not wait for a thread

        monkeypatch.setattr(controller.DnsController, "run", run_until_crash)
        monkeypatch.setattr(session, "asyncio", SimpleNamespace(to_thread=without_thread))
        memory = ModuleType("memory_provider")
        monkeypatch.setitem(sys.modules, memory.__name__, memory)
        memory.register_dns_providers = hookimpl(optionalhook=True)(lambda: [DriverRegistration("memory", self._build)])
        self.cluster = factory(
            virtual_clock=True, nodes=0, scheduler=False, controllers=["windlass-dns"], plugins=[plugin, memory]
        )
        self.cluster.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "other"}})

    def _build(self, zone):
        self.built.append(zone)
        return self.provider

    def apply(self, *objects):
        self.cluster.apply(*objects)
        self.cluster.advance(3)

    def change_leader(self):
        """Replace the controller with a new one, which remembers nothing."""

        async def crash(_client):
            self._crash.set()

        self.cluster.run(crash)

    def events(self, reason, namespace="default"):
        return "\n".join(one["message"] for one in self.cluster.list("events", namespace) if one["reason"] == reason)


@pytest.fixture
def world(windlass_cluster_factory, monkeypatch):
    return World(windlass_cluster_factory, monkeypatch)
