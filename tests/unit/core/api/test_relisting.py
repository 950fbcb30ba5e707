"""While the cache lists its store anew, what it lacks is not taken for absent."""

import asyncio

import pytest

from windlass.errors import CompactedError, StoreUnavailableError
from windlass.store.cache.watchcache import RETRY_SECONDS

CMS = "/api/v1/namespaces/default/configmaps"


@pytest.fixture
def empty_cache(api, monkeypatch):
    """Empty the cache, whose listing goes on only when somebody waits for it."""

    async def empty():
        emptied, awaited = asyncio.Event(), asyncio.Event()
        listing, barrier = api.store.list, api.store.barrier

        def lost(_item):
            raise CompactedError("history is lost")

        async def held(*arguments, **options):
            emptied.set()
            await awaited.wait()
            return await listing(*arguments, **options)

        async def noticed():
            awaited.set()
            return await barrier()

        await api.get(CMS)
        monkeypatch.setattr(api.store, "list", held)
        monkeypatch.setattr(api.store, "barrier", noticed)
        with monkeypatch.context() as patch:
            patch.setattr(api.cache, "_apply", lost)
            await api.store.create("test/changes/_/one", b'{"metadata":{"name":"one"}}')
            while not emptied.is_set():
                await api.clock.advance(RETRY_SECONDS[0])

    return empty


@pytest.fixture
def while_relisting(api, empty_cache):
    async def call(*request):
        await empty_cache()
        return await api.call(*request)

    return call


async def test_a_list_of_any_version_is_whole(api, make, while_relisting):
    await api.ok("POST", CMS, make.config_map())
    answer = await while_relisting("GET", f"{CMS}?resourceVersion=0")
    assert [item["metadata"]["name"] for item in answer.json["items"]] == ["one"]


@pytest.mark.parametrize("kind", ["Mutating", "Validating"])
async def test_no_write_slips_past_admission(api, make, webhook, while_relisting, kind):
    await api.ok("POST", CMS, make.config_map())
    webhook.answers["/x"] = webhook.refuse()
    await webhook.declare(api, kind)
    assert (await while_relisting("PUT", f"{CMS}/one", make.config_map(labels={"a": "b"}))).status == 403


async def test_a_custom_kind_is_not_denied_by_a_server_that_cannot_read_its_store(api, monkeypatch):
    async def away(_seconds):
        raise StoreUnavailableError("away")

    monkeypatch.setattr(api.cache, "read_barrier", away)
    monkeypatch.setattr(api.cache, "is_synced", False)
    assert (await api.call("GET", "/apis/example.com/v1/widgets")).status == 503


@pytest.mark.parametrize(("method", "path", "name"), [("POST", "", "two"), ("PUT", "/one", "one")])
async def test_no_write_slips_past_a_quota(api, webhook, empty_cache, method, path, name):
    """The cache is emptied at the last moment: while a validating webhook is asked."""

    async def allow(_asked):
        if len(webhook.asked) == 1:
            await empty_cache()
        return {"allowed": True}

    services, quotas = (f"/api/v1/namespaces/default/{plural}" for plural in ("services", "resourcequotas"))
    none, spec = {"services.nodeports": "0"}, {"ports": [{"port": 80}]}
    await api.ok("POST", services, {"metadata": {"name": "one"}, "spec": spec})
    await api.ok("POST", quotas, {"metadata": {"name": "q"}, "spec": {"hard": none}})
    await api.patch(f"{quotas}/q/status", {"status": {"hard": none, "used": none}})
    webhook.answers["/x"] = allow
    await webhook.declare(api, "Validating", rules=[{**webhook.rule, "resources": ["services"]}])
    answer = await api.call(method, services + path, {"metadata": {"name": name}, "spec": {**spec, "type": "NodePort"}})
    assert answer.status == 403
    assert "exceeded quota" in answer.json["message"]
