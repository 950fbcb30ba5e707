"""The records of releases: their limits, who can read and use them, and how another server continues one."""

import asyncio
import base64
import json

import pytest

from tests.unit.plugins.apiserver.api.test_manifests import URL, actions, allow, config_map, config_maps, send
from tests.unit.plugins.apiserver.releases.conftest import hook, secret, server
from windlass_api.releases import history, tasks
from windlass_api.releases.journal import RENEW_SECONDS
from windlass_api.releases.runner import Runner
from windlass_api.releases.services import services_of

RELEASES = "/apis/windlass.dev/v1/namespaces/default/releases"
CONTENTS = "/apis/windlass.dev/v1/namespaces/default/releasecontents"
JOB = "/apis/batch/v1/namespaces/default/jobs/migrate"
WEB = "/apis/apps/v1/namespaces/default/deployments/web"
SHOP = "applySet=shop"
EVE = {"user": "eve", "groups": ()}


async def release(api, *objects, query=SHOP, **who):
    documents = [obj if isinstance(obj, str) else json.dumps(obj) + "\n" for obj in objects]
    return await send(api, *documents, query=query, **who)


async def phases(api):
    return {record["metadata"]["name"]: record["status"]["phase"] for record in (await api.get(RELEASES))["items"]}


async def until(api, condition, seconds=1.0):
    """Move the clock in small steps until the condition holds."""
    async with asyncio.timeout(20):
        while not await condition():
            await api.clock.advance(seconds)
            await asyncio.sleep(0.005)


async def exists(api, path):
    return (await api.call("GET", path)).status == 200


async def end_job(api, condition="Complete"):
    now = "2030-01-01T00:00:00Z"
    types = ("SuccessCriteriaMet", "Complete") if condition == "Complete" else ("FailureTarget", "Failed")
    status = {"startTime": now, "conditions": [{"type": name, "status": "True"} for name in types]}
    await api.patch(f"{JOB}/status", {"status": status | ({"completionTime": now} if condition == "Complete" else {})})


async def start_migration(api, *objects, **options):
    """Return the request of a release that waits for its hook."""
    request = asyncio.create_task(release(api, server(1), hook(1), *objects, **options))
    await until(api, lambda: exists(api, JOB), seconds=0)
    return request


async def test_each_application_keeps_ten_releases(api):
    await release(api, config_map("other"), query="applySet=other")
    for number in range(12):
        await release(api, config_map(value=f"v{number}"))
    assert set(await phases(api)) == {"other.1", *(f"shop.{number}" for number in range(3, 13))}
    assert len((await api.get(CONTENTS))["items"]) == 11


async def test_failures_do_not_displace_the_last_good_release(api):
    await release(api, config_map())
    for number in range(11):
        await release(api, server(number), query=f"{SHOP}&rollbackOnFailure=true&timeoutSeconds=0")
    kept = await phases(api)
    assert (len(kept), kept["shop.1"], kept["shop.12"]) == (10, "Applied", "Undone")


@pytest.mark.parametrize(("limit", "value"), [("RELEASES_PER_NAMESPACE", 2), ("BYTES_PER_NAMESPACE", 1800)])
async def test_a_full_namespace_loses_the_releases_without_a_set_first(api, monkeypatch, limit, value):
    monkeypatch.setattr(history, limit, value)
    await release(api, config_map())
    await release(api, config_map("loose"), query="")
    await release(api, config_map(value="b"))
    assert set(await phases(api)) == {"shop.1", "shop.2"}


async def test_a_full_namespace_keeps_the_releases_in_progress_and_the_newest(api, monkeypatch):
    monkeypatch.setattr(history, "RELEASES_PER_NAMESPACE", 1)
    request = await start_migration(api)
    for value in "ab":
        await release(api, config_map(value=value), query="applySet=other")
    assert await phases(api) == {"shop.1": "Running", "other.2": "Applied"}
    await end_job(api)
    await until(api, lambda: asyncio.sleep(0, request.done()))


async def test_the_record_names_every_image(api):
    volumes = [{"name": "model", "image": {"reference": "model:1"}}, {"name": "scratch", "emptyDir": {}}]
    await release(api, server(1, pod={"volumes": volumes, "initContainers": [{"name": "init", "image": "init:1"}]}))
    assert (await api.get(f"{RELEASES}/shop.1"))["spec"]["images"] == ["shop:1", "init:1", "model:1"]


async def test_a_release_of_several_parts_can_be_restored(api, monkeypatch):
    monkeypatch.setattr(history, "PART_BYTES", 100)
    for value in "ab":
        await release(api, config_map(value=value))
    await api.ok("POST", f"{RELEASES}/shop.1/rollback")
    assert await config_maps(api) == {"one": "a"}


async def test_deleting_an_application_deletes_its_history(api):
    await release(api, config_map("a"), config_map("b"))
    await release(api, config_map("a"), method="DELETE")
    assert set(await phases(api)) == {"shop.1"}
    await release(api, config_map("a"), config_map("b"), method="DELETE")
    assert (await phases(api), (await api.get(CONTENTS))["items"]) == ({}, [])


async def test_the_history_reveals_no_secret(api):
    for value in ("first-password", "second-password"):
        await release(api, secret(value))
    contents = [base64.b64decode(content["data"]) for content in (await api.get(CONTENTS))["items"]]
    plan = await api.call("POST", f"{RELEASES}/shop.1/rollback?dryRun=All&secrets=true&includeObject=true")
    assert actions(plan) == [("Secret", "configured")]
    shown = b"".join((*contents, (await api.call("GET", RELEASES)).body, plan.body))
    assert b"first-password" not in shown
    assert base64.b64encode(b"first-password") not in shown
    await api.ok("DELETE", "/api/v1/namespaces/kube-system/secrets/windlass-releases")
    assert (await api.call("POST", f"{RELEASES}/shop.1/rollback")).status == 410
    assert (await release(api, secret("third-password"))).status == 200


async def test_a_record_cannot_be_forged(api):
    await release(api, config_map())
    for path in (RELEASES, CONTENTS):
        stored = (await api.get(path))["items"][0]
        copy = stored | {"metadata": {"name": "shop.2"}}
        assert (await api.call("POST", path, copy)).status == 422
        changed = stored | ({"data": "AAAA"} if "data" in stored else {"spec": stored["spec"] | {"number": 7}})
        assert (await api.call("PUT", f"{path}/{stored['metadata']['name']}", changed)).status == 422
    await api.patch(f"{RELEASES}/shop.1", {"status": {"phase": "Running"}})
    assert await phases(api) == {"shop.1": "Applied"}


async def test_a_rollback_has_the_permissions_of_its_caller(api):
    for value in "ab":
        await release(api, config_map(value=value))
    path = f"{RELEASES}/shop.1/rollback"
    assert (await api.call("POST", path, **EVE)).json["kind"] == "Status"
    await allow(api, "eve", ["create"], "releases/rollback", "windlass.dev")
    denied = await api.call("POST", path, **EVE)
    assert (denied.status, actions(denied)) == (403, [("ConfigMap", "failed")])
    assert (await config_maps(api), set(await phases(api))) == ({"one": "b"}, {"shop.1", "shop.2"})


async def test_a_user_who_can_write_nothing_leaves_no_record(api):
    await allow(api, "eve", ["get"], "namespaces")
    assert (await release(api, "apiVersion: v1\nkind: Namespace\nmetadata: {name: default}\n", **EVE)).status == 200
    assert (await api.get("/apis/windlass.dev/v1/releases"))["items"] == []


@pytest.mark.parametrize(("own_events", "code"), [("", 200), ("pre-install", 400)])
async def test_a_hook_that_is_never_checked_does_not_choose_the_namespace_of_the_record(api, own_events, code):
    def placed(namespace, events):
        metadata = {"name": "a", "namespace": namespace, "annotations": {"helm.sh/hook": events} if events else {}}
        return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata}

    objects = (placed("kube-public", own_events), placed("default", "pre-upgrade"))
    assert (await release(api, *objects)).status == code
    assert await phases(api) == {}


async def test_files_without_a_namespaced_object_are_recorded_in_kube_system(api):
    await release(api, "apiVersion: v1\nkind: Namespace\nmetadata: {name: shop}\n")
    assert await exists(api, "/apis/windlass.dev/v1/namespaces/kube-system/releases/shop.1")


async def test_a_second_release_waits_for_the_first(api):
    first = await start_migration(api)
    impatient = await release(api, server(2), query=f"{SHOP}&timeoutSeconds=0")
    assert (impatient.status, "shop.1 is still in progress" in impatient.json["message"]) == (409, True)
    second = asyncio.create_task(release(api, server(2)))
    await end_job(api)
    await until(api, lambda: asyncio.sleep(0, second.done()), seconds=0.25)
    assert (actions(await first)[0], actions(await second)) == (
        ("Deployment", "created"),
        [("Deployment", "configured")],
    )


async def test_concurrent_requests_get_one_number_each(api):
    requests = asyncio.gather(
        *(release(api, config_map("a", value=value), config_map("b", value=value)) for value in "uvwx")
    )
    await until(api, lambda: asyncio.sleep(0, requests.done()), seconds=0.25)
    assert sorted(answer.json["release"] for answer in await requests) == [f"shop.{number}" for number in range(1, 5)]
    assert len(set((await config_maps(api)).values())) == 1


async def test_a_release_goes_on_without_its_client(api):
    (await start_migration(api)).cancel()
    await end_job(api)
    await until(api, lambda: exists(api, WEB))


async def test_deleting_the_record_stops_a_release(api):
    request = await start_migration(api)
    await api.ok("DELETE", f"{RELEASES}/shop.1")
    await end_job(api)
    await until(api, lambda: asyncio.sleep(0, request.done()))
    assert ((await request).status, await exists(api, WEB)) == (503, False)


async def test_a_user_has_a_limited_number_of_releases_in_progress(api, monkeypatch):
    monkeypatch.setattr(tasks, "BYTES_PER_USER", tasks.MIN_BYTES)
    request = await start_migration(api)
    assert (await release(api, config_map(), query="applySet=other")).status == 429
    await end_job(api)
    await until(api, lambda: asyncio.sleep(0, not any(task.get_name() == "release" for task in asyncio.all_tasks())))
    assert (await request).status == 200
    assert (await release(api, config_map(), query="applySet=other")).status == 200


@pytest.fixture
async def other_server(api):
    task = asyncio.create_task(Runner(api.server).run())
    yield
    task.cancel()
    await asyncio.gather(task, return_exceptions=True)


async def stop_releases(api):
    await services_of(api.server).tasks.stop()


async def has_ended(api):
    return "Running" not in (await phases(api)).values() and "Undoing" not in (await phases(api)).values()


@pytest.mark.parametrize(("condition", "phase"), [("Complete", "Applied"), ("Failed", "Undone")])
async def test_another_server_finishes_or_undoes_a_release(api, other_server, condition, phase):
    migration = hook(1, envFrom=[{"configMapRef": {"name": "one"}}])
    await release(api, config_map())
    request = asyncio.create_task(release(api, server(1), migration, config_map(value="b")))
    await until(api, lambda: exists(api, JOB), seconds=0)
    uid = (await api.get(JOB))["metadata"]["uid"]
    await stop_releases(api)
    assert (await request).status == 503
    await end_job(api, condition)
    await until(api, lambda: has_ended(api))
    is_applied = phase == "Applied"
    assert ((await phases(api))["shop.2"], await exists(api, WEB)) == (phase, is_applied)
    assert (await config_maps(api), (await api.get(JOB))["metadata"]["uid"]) == (
        {"one": "b" if is_applied else "a"},
        uid,
    )


async def test_a_release_that_is_being_worked_on_is_not_taken_over(api, other_server):
    request = await start_migration(api)
    for _ in range(20):
        await api.clock.advance(RENEW_SECONDS)
        await asyncio.sleep(0.005)
    await end_job(api)
    await until(api, lambda: asyncio.sleep(0, request.done()))
    assert (await request).status == 200


async def test_a_continued_release_has_only_the_permissions_that_its_user_has_then(api, other_server):
    await allow(api, "eve", ["*"], "*", "*")
    await start_migration(api, **EVE)
    await stop_releases(api)
    await end_job(api)
    await api.ok("DELETE", "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/eve")
    await until(api, lambda: has_ended(api))
    assert (await phases(api), await exists(api, WEB)) == ({"shop.1": "Undone"}, False)


@pytest.mark.parametrize("query", ["timeoutSeconds=-1", "timeoutSeconds=999999", "commit=a%0Ab", f"commit={'a' * 65}"])
async def test_invalid_parameters(api, query):
    assert (await api.call("POST", f"{URL}?{query}", config_map().encode())).status == 400


async def test_a_request_can_wait_for_readiness(api):
    answer = await release(api, server(1), query="wait=true&timeoutSeconds=0")
    assert (answer.status, answer.json["message"].splitlines()[0]) == (424, "timed out after 0s:")
