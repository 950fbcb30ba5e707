"""When the connections of a service that stops first wait."""

from collections import defaultdict
from unittest.mock import AsyncMock, Mock

import pytest

from tests.support.compose import of_kind, translated
from windlass.testing.clock import FakeClock
from windlass_compose.markers import GATE_OPENED, HOLD_SECONDS, REVISION, WAITING
from windlass_compose.rollouts.gates import GateController
from windlass_compose.rollouts.holds import STALL_SECONDS, HoldController
from windlass_compose.rollouts.plan import Plan

WEB = {"image": "web:1", "ports": ["8080:80"], "x-windlass": {"host": "shop.test"}}
ALL = {"address", "published", "http"}


class Rollout:
    """A service whose pod listens on the ports 80 and 9000."""

    def __init__(self, monkeypatch, volumes=("data:/data",)):
        translation = translated({"services": {"web": WEB | {"volumes": list(volumes)}}, "volumes": {"data": {}}})
        self.services, self.deployment = of_kind(translation, "Service"), of_kind(translation, "Deployment")["web"]
        self.objects = defaultdict(dict, services=self.services, deployments={"web": self.deployment})
        self.pods, self.clock = self.objects["pods"], FakeClock()
        monkeypatch.setattr(
            "windlass_compose.rollouts.holds.open_ports", AsyncMock(side_effect=lambda _, pod: pod["ports"])
        )
        self.start_manager()
        self.pod("old", 80, 9000, is_ready=True)

    def start_manager(self):
        informers = Mock(informer=lambda resource: Mock(list=lambda _: [*self.objects[resource.plural].values()]))
        self.context = Mock(clock=self.clock, client=self, informers=informers)
        self.controller = HoldController(self.context)

    async def patch(self, _resource, name, patch, _namespace):
        metadata = self.services[name]["metadata"]
        metadata["labels"] = {k: v for k, v in (metadata["labels"] | patch["metadata"]["labels"]).items() if v}

    def pod(self, name, *ports, is_ready=False, state="running"):
        metadata = {"name": name, "uid": name, "namespace": "shop", "labels": self.deployment["metadata"]["labels"]}
        metadata["annotations"] = dict(self.deployment["spec"]["template"]["metadata"]["annotations"])
        conditions = [{"type": "Ready", "status": str(is_ready)}]
        status = {"conditions": conditions, "containerStatuses": [{"state": {state: {"startedAt": "then"}}}]}
        self.pods[name] = {"kind": "Pod", "metadata": metadata, "status": status, "ports": set(ports)}

    async def held(self):
        await self.controller.reconcile("shop/shop/web")
        return {
            name.removeprefix("web--") for name, one in self.services.items() if WAITING in one["metadata"]["labels"]
        }

    async def stop(self, name="old"):
        """Return what is held while a pod terminates."""
        self.pods[name]["metadata"]["deletionTimestamp"] = "now"
        held = await self.held()
        del self.pods[name]
        return held


@pytest.fixture
def rollout(monkeypatch):
    return Rollout(monkeypatch)


async def test_a_service_that_starts_first_waits_in_a_restart_and_not_in_an_update(monkeypatch):
    rollout = Rollout(monkeypatch, volumes=[])
    rollout.deployment["spec"]["template"]["metadata"]["annotations"][REVISION] = "next"
    assert await rollout.held() == set()
    rollout.pod("new", 80, 9000, is_ready=True)
    assert await rollout.stop() == set()
    rollout.pod("restarted", state="waiting")
    assert await rollout.stop("new") == ALL


async def test_each_way_waits_until_it_leads_to_the_new_pod(rollout):
    assert rollout.deployment["spec"]["template"]["spec"]["containers"][0]["lifecycle"]["preStop"]["sleep"]
    assert await rollout.held() == set()
    assert await rollout.stop() == await rollout.held() == ALL
    for ports, is_ready, held in (
        ((), True, ALL),
        ((80,), False, {"address", "http"}),
        ((80, 9000), False, {"http"}),
        ((80, 9000), True, set()),
        ((), False, set()),
    ):
        rollout.pod("new", *ports, is_ready=is_ready)
        assert await rollout.held() == held


@pytest.mark.parametrize(
    "change",
    [
        lambda it: it.clock.move(HOLD_SECONDS),
        lambda it: it.deployment["spec"].update(replicas=0),
        lambda it: it.objects["deployments"].clear(),
        lambda it: it.deployment.update(status={"conditions": [{"type": "Completed", "status": "True"}]}),
        lambda it: it.pod("new", state="terminated"),
        lambda it: it.pod("new", 81, is_ready=True),
    ],
    ids=["too long", "stopped", "deleted", "finished", "exited", "another port"],
)
async def test_a_hold_ends_when_waiting_is_useless(rollout, change):
    assert await rollout.stop() == ALL
    change(rollout)
    assert await rollout.held() == await rollout.held() == set()


@pytest.mark.parametrize(
    "change",
    [lambda it: it.deployment["spec"].update(replicas=0), lambda it: it.pod("old"), lambda it: it.pod("other", 80)],
    ids=["stopped", "listens on nothing", "another pod serves"],
)
async def test_no_hold_begins_without_need(rollout, change):
    change(rollout)
    await rollout.stop()
    assert await rollout.held() == set()


async def test_a_hold_survives_another_redeployment_and_the_manager(rollout):
    await rollout.stop()
    rollout.pod("second")
    assert await rollout.stop("second") == await rollout.held() == ALL
    rollout.start_manager()
    rollout.pod("third", is_ready=True)
    assert await rollout.held() == ALL
    rollout.pod("third", 80, is_ready=True)
    assert await rollout.held() == set()


async def test_a_hold_begins_before_the_gate_opens_and_ends_if_nothing_follows(rollout):
    await rollout.controller.prepare(rollout.deployment)
    assert await rollout.held() == set()
    rollout.deployment["spec"]["template"]["metadata"]["annotations"][REVISION] = "next"
    assert await rollout.held() == set()
    await rollout.controller.prepare(rollout.deployment)
    assert await rollout.held() == ALL
    rollout.clock.move(STALL_SECONDS)
    assert await rollout.held() == set()


async def test_the_gate_opens_only_after_the_services_are_held(rollout, monkeypatch):
    rollout.deployment["spec"]["template"]["metadata"]["annotations"][REVISION] = "next"
    rollout.deployment["metadata"]["resourceVersion"] = "1"
    plan = Plan(annotate=[(rollout.deployment, {GATE_OPENED: "next"})])
    monkeypatch.setattr("windlass_compose.rollouts.gates.plan_gates", lambda *_: plan)
    rollout.patch = AsyncMock()
    await GateController(rollout.context).reconcile("shop")
    assert [call.args[0].plural for call in rollout.patch.call_args_list] == ["services"] * len(ALL) + ["deployments"]
