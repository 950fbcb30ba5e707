"""Flow control: what one user holds does not lock out the others."""

import asyncio
from contextlib import asynccontextmanager
from importlib.metadata import entry_points
from pathlib import Path
from types import ModuleType

import pytest

from tests.support.server_parts import server_entry_points
from tests.support.waiting import eventually
from windlass import DriverRegistration, hookimpl
from windlass.admission.chain import AdmissionChain
from windlass.aio import yield_to_loop
from windlass.api.config import ApiConfig
from windlass.config import PluginsConfig
from windlass.plugin.files import PluginFile
from windlass.plugin.loading.manager import PluginManager
from windlass.registry.backend import Backend, CacheReader
from windlass.store.cache.watcher import Watcher
from windlass.testing.kinds import builtin_scheme
from windlass_api.flowcontrol import defaults, middleware
from windlass_api.flowcontrol.controller import FlowControlObjects
from windlass_api.flowcontrol.levels import Level

GROUP = "/apis/flowcontrol.apiserver.k8s.io/v1"
SCHEMAS, LEVELS = f"{GROUP}/flowschemas", f"{GROUP}/prioritylevelconfigurations"
CMS = "/api/v1/namespaces/default/configmaps"
MANIFESTS = "/apis/windlass.dev/v1/manifests"
LEASE = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/one"
EVE, BOB = {"user": "eve", "groups": ()}, {"user": "bob", "groups": ()}
NODE = {"user": "system:node:one", "groups": ("system:nodes",)}
EVERYBODY = {"kind": "Group", "group": {"name": "*"}}
CONFIG_MAP = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "one"}}


def account(namespace, name):
    return {"user": f"system:serviceaccount:{namespace}:{name}", "groups": ("system:serviceaccounts",)}


class Demo:
    """A plugin's routes."""

    def __init__(self):
        self.started, self.release = [], asyncio.Semaphore(0)

    async def on_get_slow(self, req, _resp):
        self.started.append(req.context.user.name)
        await self.release.acquire()

    async def on_get_busy(self, req, _resp):
        for _ in range(5):
            self.clock.move(0.001)
            await yield_to_loop()
        self.started.append(req.context.user.name)

    async def on_get_stream(self, _req, resp):
        async def chunks():
            yield b"first"
            await asyncio.Event().wait()

        resp.stream = chunks()


@pytest.fixture
def demo():
    return Demo()


@pytest.fixture
def hooks(demo):
    routes = {f"/demo/{suffix}": (demo, suffix) for suffix in ("slow", "busy", "stream")}
    module = ModuleType("demo")
    module.register_routes = hookimpl(lambda: [DriverRegistration("demo", lambda _: routes)])

    class Source(PluginFile):
        def load(self):
            return module

    manager = PluginManager(PluginsConfig(), probes_imports=False)
    manager.load(
        [Source(Path("demo.py")), *server_entry_points(), *entry_points(group="windlass", name="windlass-api-metrics")]
    )
    return manager


@pytest.fixture
def config():
    """The level global-default has 3 seats, of which one user gets 2."""
    return ApiConfig(max_read_requests=20, max_write_requests=16, max_watches=18)


@pytest.fixture
async def api(api):
    """Everybody may do everything."""
    binding = {
        "metadata": {"name": "all"},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "cluster-admin"},
        "subjects": [{"kind": "Group", "name": "system:authenticated"}],
    }
    await api.ok("POST", "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", binding)
    await api.get(CMS)
    return api


@pytest.fixture
async def default_objects(api):
    scheme = builtin_scheme()
    backend = Backend(api.store, api.cache, scheme, api.clock, AdmissionChain(), CacheReader(api.cache, scheme))
    task = asyncio.create_task(FlowControlObjects(backend).run())

    async def exist():
        return len((await api.get(SCHEMAS))["items"]) == len(defaults.SCHEMAS)

    await eventually(exist)
    yield
    task.cancel()
    await asyncio.wait([task])


@asynccontextmanager
async def holding(api, count, method, target, who, *, reads=True):
    """Keep requests open whose clients send nothing after the headers. Yields the statuses so far."""
    statuses = []

    async def send(message):
        if "status" in message:
            statuses.append(message["status"])
        elif not reads:
            await asyncio.Event().wait()

    tasks = []
    for _ in range(count):
        tasks.append(asyncio.create_task(api.app(api.scope(method, target, **who), asyncio.Event().wait, send)))
        await api.clock.settle()
    try:
        yield statuses
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.wait(tasks)


async def metric(api, name, schema):
    lines = (await api.call("GET", "/metrics")).body.decode().splitlines()
    prefix = f'apiserver_flowcontrol_{name}{{flow_schema="{schema}"'
    assert any(line.startswith(prefix) for line in lines)
    return sum(float(line.split()[-1]) for line in lines if line.startswith(prefix))


async def confine(api, subject, response, shares=1, rule=None):
    """Give a subject a priority level of its own, which has one seat."""
    limited = {"nominalConcurrencyShares": shares, "limitResponse": response}
    await api.ok("POST", LEVELS, {"metadata": {"name": "own"}, "spec": {"type": "Limited", "limited": limited}})
    rule = rule or {"nonResourceRules": [{"verbs": ["get"], "nonResourceURLs": ["/demo/*"]}]}
    spec = {
        "priorityLevelConfiguration": {"name": "own"},
        "distinguisherMethod": {"type": "ByUser"},
        "rules": [{"subjects": [subject], **rule}],
    }
    await api.ok("POST", SCHEMAS, {"metadata": {"name": "own"}, "spec": spec})
    await api.get(SCHEMAS)


async def test_default_classification_is_reported_in_headers(api, default_objects):
    names = {
        obj["metadata"]["uid"]: obj["metadata"]["name"]
        for where in (SCHEMAS, LEVELS)
        for obj in (await api.get(where))["items"]
    }
    for who, target, expected in [
        ({"user": ""}, "/readyz/ping", ["probes", "exempt"]),
        ({"user": ""}, "/version", ["global-default", "global-default"]),
        (NODE, LEASE, ["system-node-high", "node-high"]),
        (NODE, "/api/v1/nodes/one/status", ["system-node-high", "node-high"]),
        (NODE, "/api/v1/nodes/one/proxy", ["system-nodes", "system"]),
        (account("kube-system", "a"), LEASE, ["system-leader-election", "leader-election"]),
        (account("kube-system", "a"), CMS, ["kube-system-service-accounts", "workload-high"]),
        (account("kube-system-2", "a"), LEASE, ["service-accounts", "workload-low"]),
        (EVE, LEASE, ["global-default", "global-default"]),
    ]:
        answer = await api.call("GET", target, **who)
        found = [names[answer.header(f"x-kubernetes-pf-{kind}-uid")] for kind in ("flowschema", "prioritylevel")]
        assert found == expected, (who, target)


@pytest.mark.parametrize("target", [CMS, MANIFESTS])
async def test_stalled_uploads_hold_no_seat(api, target):
    async with holding(api, 30, "POST", target, EVE) as statuses:
        await api.ok("POST", target, CONFIG_MAP, **EVE)
        assert statuses == []


async def test_unread_responses_hold_no_seat(api):
    async with holding(api, 10, "GET", CMS, EVE, reads=False) as statuses:
        await api.get(CMS, **EVE)
        assert statuses == [200] * 10


async def test_slow_requests_of_one_user_leave_seats_for_other_users(api, demo):
    async with holding(api, 10, "GET", "/demo/slow", EVE):
        for who in (BOB, NODE, account("default", "a"), {}):
            await api.get("/api/v1/services", **who)
        assert demo.started == ["eve"] * 2
        assert await metric(api, "current_executing_requests", "global-default") == 2
        assert await metric(api, "current_inqueue_requests", "global-default") == 8
    await api.get(CMS, **EVE)  # cancelled requests have freed their seats


async def test_a_level_that_rejects(api):
    await confine(api, {"kind": "User", "user": {"name": "eve"}}, {"type": "Reject"})
    async with holding(api, 1, "GET", "/demo/slow", EVE):
        answer = await api.call("GET", "/demo/slow", **EVE)
        assert (answer.status, answer.json["reason"], answer.header("retry-after")) == (429, "TooManyRequests", "1")
        assert "priority level own" in answer.json["message"]
        assert await metric(api, "rejected_requests_total", "own") == 1
        await api.get(CMS, **EVE)  # the schema does not match resources


async def test_a_level_serves_its_flows_in_turns_and_limits_their_queues(api, demo):
    await confine(api, EVERYBODY, {"type": "Queue", "queuing": {"handSize": 1, "queueLengthLimit": 3}})
    async with holding(api, 5, "GET", "/demo/slow", EVE) as statuses, holding(api, 1, "GET", "/demo/slow", BOB):
        assert statuses == [429]
        for _ in range(4):
            demo.release.release()
        await eventually(lambda: len(demo.started) == 5)
    assert demo.started == ["eve", "eve", "bob", "eve", "eve"]


@pytest.mark.parametrize("is_queued", [False, True])
async def test_a_cancelled_request_frees_its_seat(api, demo, is_queued):
    await confine(api, EVERYBODY, {"type": "Queue", "queuing": {}})
    async with holding(api, 1 + is_queued, "GET", "/demo/slow", EVE):
        assert demo.started == ["eve"]
    async with holding(api, 1, "GET", "/demo/slow", BOB):
        assert demo.started[-1] == "bob"


@pytest.mark.parametrize("is_granted", [False, True])
async def test_a_request_that_is_cancelled_in_the_queue_passes_its_seat_on(api, is_granted):
    """With `is_granted`, the seat becomes free just before the cancellation, and the request has not resumed yet."""
    level = Level("own", None, wait_seconds=600)
    level.seats = 1
    level.max_queued = level.max_queued_per_flow = 10
    first, second, third = (level.join(("own", user)) for user in "abc")
    assert level.try_seat(first)
    waiting = asyncio.create_task(level.wait_for_seat(second))
    await api.clock.settle()
    if is_granted:
        level.release_seat(first)
    waiting.cancel()
    await asyncio.wait([waiting])
    if not is_granted:
        level.release_seat(first)
    assert second.seats == 0
    assert level.try_seat(third)


async def test_a_level_without_shares_serves_nothing_until_it_is_deleted(api, monkeypatch):
    monkeypatch.setattr("windlass_api.flowcontrol.schemas.QUEUE_TIME_SHARE", 0.01 / 60)
    rule = {"resourceRules": [{"verbs": ["list"], "apiGroups": [""], "resources": ["*"], "namespaces": ["default"]}]}
    subject = {"kind": "ServiceAccount", "serviceAccount": {"namespace": "jail", "name": "*"}}
    await confine(api, subject, {"type": "Queue", "queuing": {}}, shares=0, rule=rule)
    assert "no free seat for 0.01 s" in (await api.call("GET", CMS, **account("jail", "a"))).json["message"]
    await api.get("/api/v1/configmaps", **account("jail", "a"))
    await api.ok("DELETE", f"{LEVELS}/own")
    await api.get(LEVELS)
    await api.get(CMS, **account("jail", "a"))


async def test_subrequests_use_the_seat_of_their_parent(api):
    rule = {"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"], "namespaces": ["*"], "clusterScope": True}
    await confine(api, EVERYBODY, {"type": "Reject"}, rule={"resourceRules": [rule]})
    await api.ok("POST", MANIFESTS, CONFIG_MAP, **EVE)
    await api.get(f"{CMS}/one")


async def test_manifests_in_progress_are_limited_per_user(api):
    async def never(*_args, **_kwargs):
        await asyncio.Event().wait()

    api.store.create = never
    calls = [asyncio.create_task(api.call("POST", MANIFESTS, CONFIG_MAP, **account("a", "a"))) for _ in range(3)]
    (done,), pending = await asyncio.wait(calls, return_when=asyncio.FIRST_COMPLETED)
    assert "2 open manifests requests" in done.result().json["message"]
    await api.ok("POST", f"{MANIFESTS}?dryRun=All", CONFIG_MAP)
    for call in pending:
        call.cancel()
    await asyncio.wait(pending)


@pytest.mark.parametrize("target", [f"{CMS}?watch=1", "/demo/stream"])
async def test_a_user_gets_a_share_of_the_streams(api, target):
    for _ in range(2):  # the places come back
        async with holding(api, 13, "GET", target, EVE) as eve, holding(api, 1, "GET", target, BOB) as bob:
            assert (eve, bob) == ([200] * 12 + [429], [200])
            await api.get(CMS, **EVE)


async def test_many_accounts_leave_streams_for_nodes_and_administrators(api):
    watch = "/api/v1/services?watch=1"
    async with (
        holding(api, 12, "GET", watch, account("a", "a")),
        holding(api, 4, "GET", watch, account("a", "b")),
        holding(api, 1, "GET", watch, account("a", "c")) as third,
        holding(api, 1, "GET", watch, NODE) as node,
        holding(api, 5, "GET", watch, {}) as admin,
    ):
        assert (third, node, admin) == ([429], [200], [200] * 5)


@pytest.mark.parametrize("config", [ApiConfig()])
async def test_a_busy_user_does_not_take_the_event_loop(api, demo):
    demo.clock = api.clock
    calls = [api.call("GET", "/demo/busy", **who) for who in [*[EVE] * 30, BOB, {}]]
    await asyncio.gather(*calls)
    assert demo.started[:2] == ["admin", "bob"]


@pytest.mark.parametrize("config", [ApiConfig()])
async def test_the_manager_takes_turns_only_after_a_late_heartbeat(api, demo, monkeypatch):
    manager = {"user": defaults.MANAGER_USER, "groups": ("system:masters",)}
    demo.clock = api.clock

    async def first_to_finish():
        demo.started.clear()
        await asyncio.gather(*(api.call("GET", "/demo/busy", **who) for who in [*[manager] * 30, NODE]))
        return demo.started[0]

    assert await first_to_finish() == manager["user"]
    monkeypatch.setattr(middleware, "LATE_SECONDS", 0)
    await api.ok("POST", "/apis/coordination.k8s.io/v1/namespaces/default/leases", {"metadata": {"name": "one"}})
    assert await first_to_finish() == NODE["user"]
    api.clock.move(middleware.CONGESTED_SECONDS)
    assert await first_to_finish() == manager["user"]


async def test_rejected_requests_take_turns_too(api):
    finished = []

    async def slow_send(message):
        api.clock.move(0.001)
        await yield_to_loop()
        if "status" in message:
            finished.append(message["status"])

    async def administrate():
        for _ in range(3):
            await yield_to_loop()
        finished.append("admin")

    calls = [api.app(api.scope("GET", CMS, user=""), asyncio.Event().wait, slow_send) for _ in range(50)]
    await asyncio.gather(*calls, administrate())
    assert finished.count(401) == 50
    assert finished.index("admin") < 25


async def test_the_watches_of_a_large_flow_are_filtered_outside_the_cache(api, monkeypatch):
    monkeypatch.setattr("windlass.api.resources.watch.EAGER_WATCHES", 2)
    filtered_by, select = [], Watcher._selects
    monkeypatch.setattr(Watcher, "_selects", lambda *args: filtered_by.append(asyncio.current_task()) or select(*args))
    async with (
        holding(api, 5, "GET", f"{CMS}?watch=1&labelSelector=a", EVE),
        holding(api, 2, "GET", "/api/v1/namespaces/other/configmaps?watch=1", BOB),
    ):
        await api.ok("POST", CMS, CONFIG_MAP)
        await eventually(lambda: len(filtered_by) >= 5)
    assert (len(filtered_by), len(set(filtered_by))) == (5, 4)


async def test_default_objects_are_valid_and_in_normal_form(api):
    for where, objects in ((SCHEMAS, defaults.SCHEMAS), (LEVELS, defaults.LEVELS)):
        for obj in objects:
            answer = await api.call("POST", where, obj)
            assert (answer.json.get("spec"), answer.warnings) == (obj["spec"], [])


async def test_default_objects_are_restored_unless_taken_over(api, default_objects):
    async def has(path, precedence):
        return (await api.call("GET", path)).json.get("spec", {}).get("matchingPrecedence") == precedence

    merge, change = {"content-type": "application/merge-patch+json"}, {"spec": {"matchingPrecedence": 77}}
    taken_over = change | {"metadata": {"annotations": {defaults.AUTO_UPDATE: "false"}}}
    assert (await api.call("PATCH", f"{SCHEMAS}/probes", taken_over, headers=merge)).warnings == []
    for name, body, precedence in (("system-nodes", change, 500), ("catch-all", taken_over, 10_000)):
        assert "reverted" in (await api.call("PATCH", f"{SCHEMAS}/{name}", body, headers=merge)).warnings[0]
        await eventually(lambda name=name, precedence=precedence: has(f"{SCHEMAS}/{name}", precedence))
    await api.ok("DELETE", f"{SCHEMAS}/global-default")
    await eventually(lambda: has(f"{SCHEMAS}/global-default", 9900))
    assert await has(f"{SCHEMAS}/probes", 77)


async def test_a_schema_without_its_level_is_dangling(api, default_objects):
    async def is_dangling(status):
        conditions = (await api.get(f"{SCHEMAS}/own"))["status"].get("conditions", ())
        return [(one["type"], one["status"]) for one in conditions] == [("Dangling", status)]

    await confine(api, EVERYBODY, {"type": "Reject"})
    await eventually(lambda: is_dangling("False"))
    await api.ok("DELETE", f"{LEVELS}/own")
    await eventually(lambda: is_dangling("True"))
