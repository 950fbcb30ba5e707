"""Cluster DNS responds between two agents, from the journal that the first has written."""

import asyncio

import pytest

from tests.support.waiting import eventually
from windlass.apis.resources import ENDPOINTSLICES, NAMESPACES, SERVICES
from windlass.client.informer import Informer
from windlass.plugin.interfaces.dns import NodeDnsConfig
from windlass.testing.clock import FakeClock
from windlass.testing.conformance.dns import query, serving
from windlass.testing.ports import free_port
from windlass_hostagent.dns_server.driver import JOURNAL, BuiltinDns, stop_standby
from windlass_hostagent.dns_server.journal import SavedView
from windlass_hostagent.dns_server.view import InformerView


class Cache:
    def __init__(self):
        self.services, self.slices = (Informer(None, one, clock=FakeClock()) for one in (SERVICES, ENDPOINTSLICES))
        self.namespaces = Informer(None, NAMESPACES, clock=FakeClock())
        self.view = InformerView(self.services, self.slices, self.namespaces)

    def put(self, name, cluster_ip, *endpoints):
        metadata = {"name": name, "namespace": "shop", "uid": name, "resourceVersion": cluster_ip}
        self.services._set({"metadata": metadata, "spec": {"clusterIP": cluster_ip}})
        self.slices._set(
            {
                "metadata": {**metadata, "labels": {"kubernetes.io/service-name": name}},
                "addressType": "IPv4",
                "endpoints": [{"addresses": [one], "hostname": f"{name}-0"} for one in endpoints],
            }
        )

    def sync(self):
        self.services._synced.set()
        self.slices._synced.set()
        self.namespaces._synced.set()


@pytest.fixture
def config(tmp_path):
    (tmp_path / "resolv.conf").write_text("")
    yield NodeDnsConfig(
        ["127.0.0.1"], "test", ["10.244.0.0/16"], ["10.96.0.0/12"], tmp_path / "resolv.conf", free_port()
    )
    stop_standby(tmp_path)


async def test_names_resolve_without_an_agent_and_until_the_next_has_synced(config, tmp_path):
    journal, first, second = tmp_path / JOURNAL, Cache(), Cache()
    first.put("web", "10.96.0.20")
    first.put("gone", "10.96.0.21")
    first.sync()
    async with serving(BuiltinDns(tmp_path), config, first.view):
        await eventually(journal.exists)
        first.services._drop(("shop", "gone"), None)
        assert await query(config, "10-244-0-7.empty.pod.test") == ("NXDOMAIN", [])
        first.namespaces._set({"metadata": {"name": "empty", "uid": "empty", "resourceVersion": "1"}})
        assert await query(config, "10-244-0-7.empty.pod.test") == ("NOERROR", ["10.244.0.7"])
        first.put("db", "None", "10.244.0.7")
        await eventually(lambda: SavedView(journal).slices("shop", "db"))
    assert await query(config, "web.shop.svc.test") == ("NOERROR", ["10.96.0.20"])
    assert await query(config, "db-0.db.shop.svc.test", tcp=True) == ("NOERROR", ["10.244.0.7"])
    assert await query(config, "7.0.244.10.in-addr.arpa", "PTR") == ("NOERROR", ["db-0.db.shop.svc.test."])
    assert await query(config, "gone.shop.svc.test") == ("NXDOMAIN", [])
    assert await query(config, "10-244-0-7.empty.pod.test") == ("NOERROR", ["10.244.0.7"])

    async with serving(BuiltinDns(tmp_path), config, second.view):
        assert await query(config, "web.shop.svc.test") == ("NOERROR", ["10.96.0.20"])
        second.put("web", "10.96.0.22")
        second.sync()

        async def is_current():
            return await query(config, "web.shop.svc.test") == ("NOERROR", ["10.96.0.22"])

        await eventually(is_current)
        await eventually(lambda: SavedView(journal).service("shop", "db") is None)
    await asyncio.to_thread(stop_standby, tmp_path)
    assert not journal.exists()


def test_a_journal_is_read_up_to_a_torn_line_and_a_missing_one_denies_nothing(tmp_path):
    assert not SavedView(tmp_path / JOURNAL).ready()
    (tmp_path / JOURNAL).write_text('["shop","web",{"clusterIP":"10.96.0.20"},[]]\n["shop","web",nu')
    view = SavedView(tmp_path / JOURNAL)
    assert (view.ready(), view.services_at("10.96.0.20")) == (True, [view.service("shop", "web")])
