"""An operator's handlers that are slow, fail, or meet objects of others. The clock is virtual."""

import asyncio
import sys
from contextlib import suppress
from types import ModuleType

import pytest

from tests.support.workloads import core, service, workload
from windlass import hookimpl
from windlass.apis.resources import CONFIGMAPS, DEPLOYMENTS, NAMESPACES, SECRETS, SERVICES
from windlass.errors import NotFoundError
from windlass.operators import Operator, PermanentError, marks, owning

SELECTOR = "handled"
USERS_SECRET = core("Secret", "shop", data={"password": "b2xk"})
OWN_SECRET = {"kind": "Secret", "data": {"token": "bmV3"}}


@pytest.fixture
def start(windlass_cluster_factory, monkeypatch):
    def start(operator):
        module = ModuleType("shops")
        module.register_controllers = hookimpl(lambda: [operator.registration()])
        monkeypatch.setitem(sys.modules, "shops", module)
        controllers = [operator.name, "garbagecollector"]
        return windlass_cluster_factory(
            plugins=[module], controllers=controllers, nodes=0, scheduler=False, virtual_clock=True
        )

    return start


def shop(name="shop", **data):
    return core("ConfigMap", name, {"labels": {SELECTOR: "yes"}}, data=data)


def name_of(it):
    return it.obj["metadata"]["name"]


def warnings(cluster, reason):
    return [event["message"] for event in cluster.list("events") if event["reason"] == reason]


def reported(cluster):
    cluster.advance(15)
    report = next(report for report in cluster.list("pluginreports") if report["spec"]["process"] == "manager")
    plugin = next(plugin for plugin in report["spec"]["plugins"] if plugin["name"] == "shops")
    return [(failure["subject"], failure["message"]) for failure in plugin.get("failures", ())]


def owning_operator(resource=SECRETS, manifest=OWN_SECRET, **options):
    operator = Operator("shops", CONFIGMAPS, owns=[resource], label_selector=SELECTOR)

    @operator.reconcile
    async def publish(it):
        await it.own(resource, manifest, **options)

    return operator


def test_a_users_object_is_neither_changed_nor_deleted(start):
    cluster = start(owning_operator())
    cluster.apply(USERS_SECRET)
    before = cluster.get("secrets", "shop")
    cluster.apply(shop())
    cluster.advance(5)
    assert "Secret shop already exists, and this operator has not created it" in warnings(cluster, "HandlerFailed")[0]
    cluster.delete("configmaps", "shop")
    cluster.advance(60)
    assert cluster.get("secrets", "shop") == before


def test_the_object_is_created_once_the_users_is_deleted(start):
    cluster = start(owning_operator())
    cluster.apply(USERS_SECRET, shop())
    cluster.advance(5)
    cluster.delete("secrets", "shop")
    cluster.advance(120)
    assert cluster.get("secrets", "shop")["data"] == OWN_SECRET["data"]


def test_an_adopted_object_is_deleted_with_its_owner(start):
    cluster = start(owning_operator(adopt=True))
    cluster.apply(USERS_SECRET, shop())
    cluster.wait_for("secrets", "shop", lambda it: it["data"] == USERS_SECRET["data"] | OWN_SECRET["data"])
    cluster.delete("configmaps", "shop")
    cluster.wait_for("secrets", "shop", lambda it: not it)
    assert warnings(cluster, "HandlerFailed") == []


@pytest.mark.parametrize("adopt", [False, True])
def test_the_object_of_another_owner_is_not_taken(start, adopt):
    cluster = start(owning_operator(manifest=OWN_SECRET | {"metadata": {"name": "shared"}}, adopt=adopt))
    for name in ("first", "second"):
        cluster.apply(shop(name))
        cluster.advance(5)
    assert cluster.get("secrets", "shared")["metadata"]["ownerReferences"][0]["name"] == "first"
    assert "belongs to ConfigMap first" in warnings(cluster, "HandlerFailed")[0]


def test_an_object_that_has_lost_its_reference_is_owned_again(start):
    cluster = start(owning_operator())
    cluster.apply(shop())
    cluster.wait_for("secrets", "shop", bool)
    cluster.patch("secrets", "shop", {"metadata": {"ownerReferences": None}})
    cluster.advance(5)
    assert cluster.get("secrets", "shop")["metadata"]["ownerReferences"][0]["name"] == "shop"


@pytest.mark.parametrize(("resource", "manifest"), [(SERVICES, service("shop")), (DEPLOYMENTS, workload(name="shop"))])
def test_what_the_server_fills_in_does_not_make_an_object_somebody_elses(start, resource, manifest):
    cluster = start(owning_operator(resource, manifest))
    cluster.apply(shop())
    cluster.advance(5)
    assert cluster.get(resource.plural, "shop")["metadata"]["ownerReferences"][0]["name"] == "shop"
    assert warnings(cluster, "HandlerFailed") == []


@pytest.mark.parametrize("data", [{"password": "b2xk"}, {"token": "b2xk"}])
def test_an_object_that_appears_during_the_call_is_not_adopted(start, monkeypatch, data):
    async def create_first(client, *arguments):
        await client.create(SECRETS, core("Secret", "shop", {"namespace": "default"}, data=data))
        return await create(client, *arguments)

    create = owning._create
    monkeypatch.setattr(owning, "_create", create_first)
    cluster = start(owning_operator())
    cluster.apply(shop())
    cluster.advance(5)
    secret = cluster.get("secrets", "shop")
    assert secret["data"] == data
    assert not secret["metadata"].get("ownerReferences")


def test_an_object_without_a_namespace_that_appears_during_the_call_is_not_adopted(start, monkeypatch):
    async def create_first(client, *arguments):
        await client.create(NAMESPACES, core("Namespace", "stock", {"labels": {"team": "a"}}))
        return await create(client, *arguments)

    create = owning._create
    monkeypatch.setattr(owning, "_create", create_first)
    operator = Operator("shops", NAMESPACES, label_selector=SELECTOR)

    @operator.on_create
    async def add_stock(it):
        await it.own(NAMESPACES, core("Namespace", "stock"))

    cluster = start(operator)
    cluster.apply(core("Namespace", "shop", {"labels": {SELECTOR: "yes"}}))
    cluster.advance(5)
    assert not cluster.get("namespaces", "stock")["metadata"].get("ownerReferences")


def test_a_delete_handler_does_not_run_for_an_object_that_is_gone(start):
    operator = Operator("shops", CONFIGMAPS, label_selector=SELECTOR)
    existed = []

    @operator.timer(seconds=1)
    async def tick(_it):
        pass

    @operator.on_delete
    async def free(it):
        try:
            existed.append(bool(await it.context.client.get(CONFIGMAPS, name_of(it), "default")))
        except NotFoundError:
            existed.append(False)
        await it.context.clock.sleep(3)

    cluster = start(operator)
    cluster.apply(shop())
    cluster.advance(5)
    cluster.delete("configmaps", "shop")
    cluster.advance(30)
    assert existed == [True]


def waiting_operator(**options):
    operator = Operator("shops", CONFIGMAPS, label_selector=SELECTOR, **options)
    started, finished = [], []

    @operator.on_create
    async def create(it):
        started.append(name_of(it))
        await it.context.clock.sleep(float(it.obj["data"]["seconds"]))
        finished.append(name_of(it))

    return operator, started, finished


def test_slow_handlers_are_reported_and_finish_while_others_are_served(start):
    operator, started, finished = waiting_operator()
    cluster = start(operator)
    cluster.apply(*(shop(f"slow{number}", seconds="600") for number in range(20)))
    cluster.advance(5)
    assert len(started) == 8
    cluster.apply(shop("quick", seconds="0"))
    cluster.advance(100)
    assert finished == ["quick"]
    assert warnings(cluster, "HandlerSlow") == ["shops: create: has been running for more than 30 s"] * 20
    assert reported(cluster)[0][1] == "controllers/shops create has been running for more than 30 s"
    cluster.advance(600)
    assert sorted(finished) == sorted(started)
    assert len(finished) == 21
    assert reported(cluster) == []


def test_a_number_of_workers_is_a_strict_limit(start):
    operator, started, _ = waiting_operator(workers=2)
    cluster = start(operator)
    cluster.apply(*(shop(f"slow{number}", seconds="600") for number in range(5)))
    cluster.advance(300)
    assert len(started) == 2


@pytest.mark.parametrize("seconds", [5, 100])
def test_a_handler_is_cancelled_at_its_timeout_and_retried(start, seconds):
    operator, started, finished = waiting_operator(timeout_seconds=seconds)
    cluster = start(operator)
    cluster.apply(shop(seconds="600"))
    cluster.advance(seconds - 2)
    assert started == ["shop"]
    cluster.advance(4)
    assert started == ["shop", "shop"]
    assert finished == []
    assert warnings(cluster, "HandlerFailed") == [f"shops: create: timed out after {seconds} s"]


async def exit_in_a_task():
    async def parse():
        sys.exit(2)

    await asyncio.gather(parse())


async def cancel_own_task():
    asyncio.current_task().cancel()
    await asyncio.sleep(0)


@pytest.mark.parametrize(("fail", "text"), [(exit_in_a_task, "SystemExit: 2"), (cancel_own_task, "CancelledError")])
def test_a_failure_is_reported_until_the_object_is_corrected(start, fail, text):
    operator = Operator("shops", CONFIGMAPS, label_selector=SELECTOR)

    @operator.reconcile
    async def check(it):
        if it.obj["data"]["state"] == "bad":
            await fail()

    cluster = start(operator)
    cluster.apply(shop(state="bad"))
    ((subject, message),) = reported(cluster)
    assert subject == "ConfigMap default/shop"
    assert message.startswith(f"controllers/shops check raised {text}")
    assert warnings(cluster, "HandlerFailed")[0].startswith(f"shops: check: {text}")
    cluster.apply(shop(state="good"))
    assert reported(cluster) == []


def test_a_failure_is_forgotten_with_its_object(start):
    operator = Operator("shops", CONFIGMAPS, label_selector=SELECTOR)

    @operator.reconcile
    async def check(_it):
        raise KeyError("size")

    cluster = start(operator)
    cluster.apply(shop())
    assert len(reported(cluster)) == 1
    cluster.delete("configmaps", "shop")
    assert reported(cluster) == []


def remembering_operator(**options):
    operator = Operator("shops", CONFIGMAPS, label_selector=SELECTOR, **options)
    seen = []

    async def note(it):
        seen.append(it.former and it.former["data"])
        if it.obj["data"]["host"] == "failing":
            raise KeyError("host")
        if it.obj["data"]["host"] == "rejected":
            raise PermanentError("host")

    for decorator in (operator.on_create, operator.on_update, operator.on_delete):
        decorator(note)
    return operator, seen


def test_handlers_get_the_state_that_was_last_handled(start):
    operator, seen = remembering_operator(keep_former=True)
    cluster = start(operator)
    for host in ("a", "b", "failing", "c"):
        cluster.apply(shop(host=host))
        cluster.advance(1)
    cluster.delete("configmaps", "shop")
    cluster.advance(1)
    assert seen[:2] == [None, {"host": "a"}]
    assert {data["host"] for data in seen[2:-1]} == {"b"}
    assert seen[-1] == {"host": "c"}


def test_a_state_that_a_handler_gave_up_on_is_not_the_former_one(start):
    operator, seen = remembering_operator(keep_former=True)
    cluster = start(operator)
    for host in ("a", "rejected", "c"):
        cluster.apply(shop(host=host))
        cluster.advance(1)
    assert seen == [None, {"host": "a"}, {"host": "a"}]


def test_reverting_a_failed_update_calls_the_update_handlers(start):
    operator = Operator("shops", CONFIGMAPS, label_selector=SELECTOR)
    hosts = []

    @operator.on_update
    async def move(it):
        hosts.append(it.obj["data"]["host"])
        if hosts[-1] == "failing":
            raise KeyError("host")

    cluster = start(operator)
    for host in ("a", "failing", "a"):
        cluster.apply(shop(host=host))
        cluster.advance(1)
    cluster.advance(600)
    assert hosts[-2:] == ["failing", "a"]
    assert reported(cluster) == []


def test_a_status_that_cannot_be_written_is_reported(start):
    operator = Operator("shops", CONFIGMAPS, label_selector=SELECTOR)

    @operator.on_create
    async def create(it):
        it.status["hosts"] = {"a", "b"}

    cluster = start(operator)
    cluster.apply(shop())
    ((_, message),) = reported(cluster)
    assert message.startswith("controllers/shops status raised TypeError")
    assert warnings(cluster, "HandlerFailed")[0].startswith("shops: status: ")


def test_a_handler_that_ignores_its_timeout_is_reported_and_not_called_again(start):
    operator = Operator("shops", CONFIGMAPS, label_selector=SELECTOR, timeout_seconds=5)
    calls = []

    @operator.on_create
    async def create(it):
        calls.append(name_of(it))
        with suppress(asyncio.CancelledError):
            await it.context.clock.sleep(600)
        await it.context.clock.sleep(600)

    cluster = start(operator)
    cluster.apply(shop())
    cluster.advance(60)
    assert warnings(cluster, "HandlerSlow") == ["shops: create: has been running for more than 30 s"]
    assert calls == ["shop"]
    cluster.delete("configmaps", "shop")
    cluster.advance(600)


def test_a_copy_of_an_object_has_no_former_state(start):
    operator, seen = remembering_operator(keep_former=True)
    cluster = start(operator)
    cluster.apply(shop(host="a"))
    cluster.advance(1)
    copy = shop("copy", host="b")
    copy["metadata"]["annotations"] = cluster.get("configmaps", "shop")["metadata"]["annotations"]
    cluster.apply(copy)
    cluster.advance(1)
    assert seen == [None, None]


def test_an_object_that_is_too_large_to_keep_gets_an_event(start):
    operator, seen = remembering_operator(keep_former=True)
    cluster = start(operator)
    for host in ("a", "b" * marks.MAX_COPY_BYTES, "c"):
        cluster.apply(shop(host=host))
        cluster.advance(1)
    assert seen == [None, {"host": "a"}, None]
    assert len(warnings(cluster, "FormerNotKept")) == 1


def test_the_former_state_needs_its_option(start):
    operator, _ = remembering_operator()
    cluster = start(operator)
    cluster.apply(shop(host="a"))
    cluster.advance(1)
    assert warnings(cluster, "HandlerFailed") == ["shops: note: `former` needs Operator(..., keep_former=True)"]


@pytest.mark.parametrize("state", ["not json", "[]", '[{"data": {"host": "other"}, "kind": "ConfigMap"}, {}]'])
def test_a_state_that_does_not_match_its_digest_is_unknown(state):
    obj = core("ConfigMap", "shop", {"uid": "1"}, data={"host": "a"})
    assert marks.former_of(obj, marks.with_copy(obj))["data"] == {"host": "a"}
    assert marks.former_of(obj, f"\n{marks.digest_of(obj)}\n{state}") is None


@pytest.mark.parametrize(
    ("resource", "options", "text"),
    [
        (CONFIGMAPS, {"timeout_seconds": 0}, "timeout_seconds must be positive"),
        (CONFIGMAPS, {"workers": 0}, "workers must be a whole number"),
        (SECRETS, {"keep_former": True}, "would copy each Secret's data"),
    ],
)
def test_invalid_options_are_rejected(resource, options, text):
    with pytest.raises(ValueError, match=text):
        Operator("shops", resource, **options)
