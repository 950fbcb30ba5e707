"""Commit wrappers and server controllers, as a third party uses them."""

import asyncio
import re
import sys
from contextlib import asynccontextmanager
from functools import partial
from importlib.metadata import EntryPoint
from types import ModuleType

import pytest
from falcon.testing import ASGIConductor

from tests.support.manual import text_of
from tests.support.pods import pod_manifest
from tests.support.server_parts import server_entry_points
from tests.support.waiting import eventually
from windlass import (
    AlreadyExistsError,
    ApiError,
    ConflictError,
    ForbiddenError,
    NotFoundError,
    UnknownOutcomeError,
    hookimpl,
)
from windlass.apis.resources import (
    CONFIGMAPS,
    DEPLOYMENTS,
    JOBS,
    PODS,
    RESOURCEQUOTAS,
    SERVICEACCOUNTS,
    SERVICECIDRS,
    SERVICES,
)
from windlass.apiserver import composition, lifespan
from windlass.apiserver.options import ServerOptions
from windlass.auth.pki import CertificateAuthority
from windlass.client import Client
from windlass.client.asgi import InProcessTransport
from windlass.client.messages import HttpRequest
from windlass.config import PluginsConfig
from windlass.kinds import ApiObject, KindDefinition, Strategy
from windlass.plugin.apiserver import ServerRegistration
from windlass.plugin.isolation.commit_wrappers import GuardedWrapper
from windlass.plugin.loading.manager import GROUP, PluginManager
from windlass.store.memory import MemoryStore
from windlass.testing.clock import FakeClock

PAGE = "reference/api_server_plugins.md"
NAMESPACE = "default"
SERVICE = {"metadata": {"name": "web"}, "spec": {"ports": [{"port": 80}]}}


class Running:
    def __init__(self, app, plugins, clock, store):
        self.transport = InProcessTransport(app, user="ann", groups=("system:masters",))
        self.client = Client(self.transport)
        self.plugins = plugins
        self.clock = clock
        self.store = store

    async def create(self, resource=CONFIGMAPS, name="a", **metadata):
        return await self.client.create(resource, {"metadata": {"name": name, **metadata}}, NAMESPACE)

    async def dry_run(self, method, path, body=None):
        headers = {"Content-Type": "application/json"}
        request = HttpRequest(method, f"/api/v1/namespaces/{NAMESPACE}/{path}", [("dryRun", "All")], headers, body)
        return (await self.transport.request(request)).status

    async def names(self, resource, namespace=NAMESPACE, **options):
        listed = await self.client.list(resource, namespace, **options)
        return [item["metadata"]["name"] for item in listed["items"]]

    @property
    def failure(self):
        return self.plugins.records["mine"].reason


@pytest.fixture
def serve(tmp_path, monkeypatch):
    @asynccontextmanager
    async def serving(module=None, **config):
        store, clock = MemoryStore(), FakeClock()
        monkeypatch.setattr(composition, "_store", lambda *_: store)
        CertificateAuthority(tmp_path / "pki")
        plugins = PluginManager(PluginsConfig(**config), probes_imports=False)
        monkeypatch.setitem(sys.modules, "mine", module or ModuleType("mine"))
        plugins.load([*server_entry_points(), EntryPoint("mine", "mine", GROUP)])
        plugins.check()
        app = composition.compose(ServerOptions(tmp_path, "memory://", ("127.0.0.1:6443",)), plugins, clock)
        async with ASGIConductor(app):
            running = Running(app, plugins, clock, store)

            async def is_ready():
                return (await running.transport.request(HttpRequest("GET", "/readyz"))).status == 200

            await eventually(is_ready)
            yield running

    return serving


def plugin(hook, *registrations, **options):
    module = ModuleType("mine")
    setattr(module, hook, hookimpl(lambda: list(registrations), **options))
    return module


class Wrapper:
    def __init__(self, wrap, resources, server):
        self.wrap = partial(asynccontextmanager(wrap), server)
        self.resources = resources

    def applies_to(self, kind):
        return kind.resource in self.resources


def wrapping(*generators, resources=(CONFIGMAPS,), **options):
    registrations = [ServerRegistration(wrap.__name__, partial(Wrapper, wrap, resources)) for wrap in generators]
    return plugin("register_commit_wrappers", *registrations, **options)


def documented_plugin():
    sections = re.search(r"## Commit wrappers\n.*?## Controllers\n.*?\n## ", text_of(PAGE), re.DOTALL)[0]
    module = ModuleType("mine")
    exec("\n".join(re.findall(r"```python\n(.*?)```", sections, re.DOTALL)), vars(module))
    return module


async def test_a_wrapper_sees_every_commit_of_its_kinds(serve):
    seen = []

    async def record(_server, write):
        yield
        seen.append((write.operation, write.subresource, write.old is not None, write.new is not None))
        assert (write.namespace, write.name, write.user.name) == (NAMESPACE, "a", "ann")

    pod = pod_manifest("a")
    template = {"metadata": {"labels": {"app": "a"}}, "spec": pod["spec"]}
    deployment = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "a", "namespace": NAMESPACE}}
    deployment["spec"] = {"selector": {"matchLabels": {"app": "a"}}, "template": template}
    async with serve(wrapping(record, resources=(DEPLOYMENTS, PODS))) as server:
        client = server.client
        patch = partial(client.patch, DEPLOYMENTS, "a", namespace=NAMESPACE)
        await server.create(SERVICEACCOUNTS, "default")
        await client.apply(DEPLOYMENTS, deployment, field_manager="test")
        await patch({"metadata": {"finalizers": ["example.org/wait"]}})
        await patch({})
        await patch({"status": {"replicas": 1}}, subresource="status")
        await patch({"spec": {"replicas": 2}}, subresource="scale")
        await client.delete(DEPLOYMENTS, "a", NAMESPACE)
        await patch({"metadata": {"finalizers": None}})
        await client.create(PODS, pod, NAMESPACE)
        binding = {"metadata": {"name": "a"}, "target": {"name": "node1"}}
        await client.create(PODS, binding, NAMESPACE, subresource="binding", name="a")
        await client.delete(PODS, "a", NAMESPACE, grace_period_seconds=0)
        assert not server.failure
    assert seen == [
        ("CREATE", "", False, True),
        ("UPDATE", "", True, True),
        ("UPDATE", "status", True, True),
        ("UPDATE", "scale", True, True),
        ("DELETE", "", True, True),
        ("UPDATE", "", True, False),
        ("CREATE", "", False, True),
        ("UPDATE", "binding", True, True),
        ("DELETE", "", True, False),
    ]


async def test_wrappers_nest_and_a_rejection_unwinds_the_outer_ones(serve):
    steps = []

    async def outer(_server, _write):
        steps.append("reserved")
        try:
            yield
        except ForbiddenError:  # suppressing it must not turn the response into a success
            steps.append("released")

    async def inner(_server, _write):
        steps.append("rejected")
        raise ForbiddenError("full")
        yield

    async with serve(wrapping(outer, inner)) as server:
        with pytest.raises(ForbiddenError, match=r"^full$"):
            await server.create()
        assert await server.names(CONFIGMAPS) == []
        assert not server.failure
    assert steps == ["reserved", "rejected", "released"]


@pytest.mark.parametrize("tryfirst", [False, True])
async def test_tryfirst_puts_a_wrapper_outside_the_built_in_ones(serve, tryfirst):
    has_address = {}

    async def observe(_server, write):
        has_address[write.name] = "clusterIP" in write.new["spec"]
        yield

    async with serve(wrapping(observe, resources=(SERVICES,), tryfirst=tryfirst)) as server:
        await server.client.create(SERVICES, SERVICE, NAMESPACE)
    assert has_address["web"] is not tryfirst


async def test_the_built_in_controllers_create_the_clusters_own_services(serve):
    async with serve() as server:
        assert await eventually(partial(server.names, SERVICES)) == ["kubernetes"]
        assert await eventually(partial(server.names, SERVICES, "kube-system")) == ["kube-dns"]
        assert await eventually(partial(server.names, SERVICECIDRS, "")) == ["kubernetes"]


async def test_each_generated_name_is_wrapped_with_the_unchanged_object(serve, monkeypatch):
    attempts = []

    async def label(_server, write):
        attempts.append((write.name, write.new["metadata"]["name"], write.new.get("data")))
        write.new["data"] = {"reserved-for": write.name}
        yield

    async with serve(wrapping(label)) as server:
        await server.create(name="a-taken")
        attempts.clear()
        monkeypatch.setattr("windlass.registry.generic.objectmeta.random_suffix", iter(["taken", "free"]).__next__)
        created = await server.create(name="", generateName="a-")
    assert attempts == [("a-taken", "a-taken", None), ("a-free", "a-free", None)]
    assert created["data"] == {"reserved-for": "a-free"}


async def test_a_conflict_fails_the_attempt_and_wraps_the_next(serve):
    outcomes = []

    async def compete(server, write):
        if write.operation != "UPDATE" or write.user.name != "ann":
            yield
            return
        if not outcomes:
            await server.client.patch(CONFIGMAPS, "a", {"data": {"theirs": "1"}}, NAMESPACE)
        try:
            yield
        except Exception as error:
            outcomes.append(type(error).__name__)
            raise
        outcomes.append(write.old["data"])

    async with serve(wrapping(compete)) as server:
        await server.create()
        patched = await server.client.patch(CONFIGMAPS, "a", {"data": {"ours": "1"}}, NAMESPACE)
    assert outcomes == ["RevisionMismatchError", {"theirs": "1"}]
    assert patched["data"] == {"ours": "1", "theirs": "1"}


async def test_a_cancelled_request_is_shown_to_the_outer_wrapper(serve):
    entered, cancelled = asyncio.Event(), asyncio.Event()

    async def outer(_server, _write):
        try:
            yield
        except asyncio.CancelledError:
            cancelled.set()
            raise

    async def inner(_server, _write):
        entered.set()
        await asyncio.Event().wait()
        yield

    async with serve(wrapping(outer, inner)) as server:
        request = asyncio.create_task(server.create())
        await eventually(entered.is_set)
        request.cancel()
        await eventually(cancelled.is_set)
        assert not server.failure


async def test_failures_name_the_plugin_and_only_those_on_entering_reject(serve):
    async def faulty(_server, write):
        if write.name == "raises":
            raise KeyError("pool")
        if write.name == "renames":
            write.new["metadata"]["name"] = "other"
        try:
            yield
        finally:
            if write.name == "leaves":
                raise SystemExit(3)

    causes = {"raises": "raised KeyError: 'pool'", "renames": "may not change"}
    async with serve(wrapping(faulty)) as server:
        for name, cause in causes.items():
            with pytest.raises(ApiError, match=f"plugin mine: wrap {cause}") as raised:
                await server.create(name=name)
            assert raised.value.code == 500
        await server.create(name="leaves")
        assert server.failure == "wrap (after the commit) raised SystemExit: 3"
        with pytest.raises(AlreadyExistsError):
            await server.create(name="leaves")
        assert await server.names(CONFIGMAPS) == ["leaves"]


async def test_a_wrapper_that_hangs_on_entering_is_cancelled(serve, monkeypatch):
    async def hang(_server, _write):
        await asyncio.Event().wait()
        yield

    monkeypatch.setattr(
        "windlass.apiserver.app.GuardedWrapper", lambda wrapper, calls, **_: GuardedWrapper(wrapper, calls, 0)
    )
    async with serve(wrapping(hang)) as server:
        with pytest.raises(ApiError, match="plugin mine: wrap timed out after 0 s"):
            await server.create()
        assert await server.names(CONFIGMAPS) == []


async def test_a_quota_needs_only_public_names(serve):
    async def change_usage(server, change, *, dry_run):
        while True:
            ledger = await server.client.get(CONFIGMAPS, "ledger", NAMESPACE)
            used = int(ledger["data"]["used"]) + change
            if used > 2:
                raise ForbiddenError("at most 2 accounts")
            try:
                if not dry_run:
                    await server.client.update(CONFIGMAPS, {**ledger, "data": {"used": str(used)}})
            except ConflictError:
                continue
            return

    async def quota(server, write):
        if write.old is None:
            await change_usage(server, 1, dry_run=write.dry_run)
        try:
            yield
        except AlreadyExistsError:
            await change_usage(server, -1, dry_run=write.dry_run)
            raise
        if write.new is None:
            await change_usage(server, -1, dry_run=write.dry_run)

    async with serve(wrapping(quota, resources=(SERVICEACCOUNTS,))) as server:
        await server.client.create(CONFIGMAPS, {"metadata": {"name": "ledger"}, "data": {"used": "0"}}, NAMESPACE)
        await server.create(SERVICEACCOUNTS)
        with pytest.raises(AlreadyExistsError):
            await server.create(SERVICEACCOUNTS)
        assert await server.dry_run("POST", "serviceaccounts", b'{"metadata":{"name":"b"}}') == 201
        assert await server.dry_run("DELETE", "serviceaccounts/a") == 200
        results = await asyncio.gather(
            *(server.create(SERVICEACCOUNTS, name) for name in "bcd"), return_exceptions=True
        )
        assert sorted(type(result).__name__ for result in results) == ["ForbiddenError", "ForbiddenError", "dict"]
        assert await server.dry_run("POST", "serviceaccounts", b'{"metadata":{"name":"e"}}') == 403
        await server.client.delete(SERVICEACCOUNTS, "a", NAMESPACE)
        await server.create(SERVICEACCOUNTS, "e")


async def test_the_documented_allocator_and_its_repair(serve, monkeypatch):
    module = documented_plugin()
    async with serve(module) as server:
        reserved = partial(server.names, CONFIGMAPS, "kube-system", label_selector=module.USER_ID)
        accounts = await asyncio.gather(*(server.create(SERVICEACCOUNTS, name) for name in "ab"))
        assert {account["metadata"]["annotations"][module.USER_ID] for account in accounts} == {"2000", "2001"}
        with pytest.raises(AlreadyExistsError):
            await server.create(SERVICEACCOUNTS)
        assert await server.dry_run("POST", "serviceaccounts", b'{"metadata":{"name":"c"}}') == 201
        assert await reserved() == ["user-id-2000", "user-id-2001"]

        create = server.store.create

        async def lose_accounts(key, *arguments, **options):
            if key.startswith("core/serviceaccounts/"):
                raise UnknownOutcomeError("connection lost")
            return await create(key, *arguments, **options)

        monkeypatch.setattr(server.store, "create", lose_accounts)
        with pytest.raises(ApiError):
            await server.create(SERVICEACCOUNTS, "lost")
        assert len(await reserved()) == 3

        async def is_repaired():
            server.clock.move(module.MIN_AGE.total_seconds())
            await server.clock.advance(0)
            return await reserved() == ["user-id-2000", "user-id-2001"]

        await eventually(is_repaired)
        assert not server.failure


async def test_a_failing_controller_is_reported_and_restarted(serve):
    runs = []

    class Flaky:
        def __init__(self, server):
            self.server = server

        async def run(self):
            runs.append(self.server.reader.get("namespaces", "", NAMESPACE) is not None)
            if len(runs) == 1:
                raise KeyError("first")

    async with serve(plugin("register_server_controllers", ServerRegistration("flaky", Flaky))) as server:
        await eventually(lambda: server.failure)
        assert server.failure.endswith("Flaky.run raised KeyError: 'first'")
        await server.create()
        assert runs == [True]
        await server.clock.advance(lifespan.RESTART_SECONDS)
        await eventually(lambda: runs == [True, True])


@pytest.mark.parametrize(
    "config",
    [
        {"blocked": ("windlass-api-quota", "windlass-api-services")},
        {"disabled": ("commit_wrappers/quota", "commit_wrappers/service-addresses")},
        {"disabled": ("kinds/ResourceQuota", "kinds/Service")},
    ],
)
async def test_quotas_and_services_are_not_served_without_their_wrappers(serve, config):
    async with serve(**config) as server:
        await server.create()
        for resource in (RESOURCEQUOTAS, SERVICES):
            with pytest.raises(NotFoundError):
                await server.names(resource)
        assert "server_controllers/dns-service" not in server.plugins.built


async def test_a_wrapper_with_a_built_in_name_replaces_it_and_keeps_the_kind(serve):
    async def fixed(_server, write):
        write.new["spec"]["clusterIP"] = "192.0.2.9"
        yield

    registration = ServerRegistration("service-addresses", partial(Wrapper, fixed, (SERVICES,)))
    async with serve(plugin("register_commit_wrappers", registration)) as server:
        assert (await server.client.create(SERVICES, SERVICE, NAMESPACE))["spec"]["clusterIP"] == "192.0.2.9"


async def test_a_quota_rejects_before_an_address_is_allocated_and_never_rejects_a_deletion(serve):
    async with serve() as server:
        client = server.client
        waiting = {**SERVICE, "metadata": {"name": "waiting", "finalizers": ["example.org/wait"]}}
        await client.create(SERVICES, waiting, NAMESPACE)
        await server.create(RESOURCEQUOTAS)
        await client.patch(
            RESOURCEQUOTAS, "a", {"status": {"hard": {"services": "1"}}}, NAMESPACE, subresource="status"
        )
        await client.get(RESOURCEQUOTAS, "a", NAMESPACE)
        outside = {**SERVICE, "spec": {**SERVICE["spec"], "clusterIP": "192.0.2.9"}}
        with pytest.raises(ForbiddenError, match="status unknown for quota"):
            await client.create(SERVICES, outside, NAMESPACE)
        assert (await client.delete(SERVICES, "waiting", NAMESPACE))["metadata"]["deletionTimestamp"]


@pytest.mark.parametrize("overrides", [False, True])
async def test_a_kind_inherits_the_conventions_of_the_built_in_one_that_it_replaces(serve, overrides):
    class Job(ApiObject):
        pass

    class Rules(Strategy):
        if overrides:
            orphans_dependents_by_default = False

    kind = KindDefinition.of(JOBS, Job, strategy=Rules(), replaces="kinds/Job")
    async with serve(plugin("register_kinds", kind)) as server:
        await server.create(JOBS)
        deleted = await server.client.delete(JOBS, "a", NAMESPACE)
    assert deleted["metadata"].get("finalizers") == (None if overrides else ["orphan"])
