"""The monitor and a target's worker against scripted diagnoses: flapping, failures of the API, and storms."""

import asyncio
import json
from base64 import b64encode
from types import SimpleNamespace

import pytest

from windlass import UnavailableError
from windlass.apis.resources import SECRETS
from windlass.testing.clock import FakeClock
from windlass_notify import delivery
from windlass_notify.api import SCHEDULED_BACKUPS
from windlass_notify.incidents import MAX_PER_NAMESPACE
from windlass_notify.messages import count_of
from windlass_notify.monitor import Monitor
from windlass_notify.target_worker import TargetWorker

FIRED, RESOLVED = "deployment/web in shop: CrashLoop", "Resolved: deployment/web in shop: CrashLoop"


def problem(reason="CrashLoop", kind="Deployment", name="web", namespace="shop", severity="error", cause="It fails."):
    version = "apps/v1" if kind == "Deployment" else "v1"
    about = {"apiVersion": version, "kind": kind, "namespace": "" if kind == "Node" else namespace, "name": name}
    return {"object": about, "reason": reason, "severity": severity, "cause": cause, "fix": "Fix it."}


class World:
    """The API, its informers and one target. `narrow` overrides the diagnosis of a single object."""

    def __init__(self):
        self.clock, self.target = FakeClock(), {"metadata": {"name": "ops"}}
        self.problems, self.pending, self.narrow, self.pods = [], [], {}, {}
        self.backups = []
        self.failing, self.sent, self.pings = set(), [], 0
        pods = SimpleNamespace(wait_synced=lambda: asyncio.sleep(0), list=self.pods.values)
        pods.get = lambda _namespace, name: self.pods.get(name)
        informers = SimpleNamespace(informer=lambda _resource: pods)
        context = SimpleNamespace(client=self, clock=self.clock, informers=informers, config={"resolve_seconds": 300})
        self.monitor = Monitor(context, SimpleNamespace(list=lambda: [self.target]))
        self.worker = TargetWorker(context, "ops", lambda: self.monitor.is_blind)

    async def raw(self, _method, path, params=None):
        if path == SCHEDULED_BACKUPS:
            return SimpleNamespace(body=json.dumps({"items": [{"state": state} for state in self.backups]}))
        if "diagnosis" in self.failing:
            raise UnavailableError("down")
        found = {"problems": self.problems, "pending": self.pending, "skipped": []}
        return SimpleNamespace(body=json.dumps(found | (self.narrow if "kind" in params else {})))

    async def get(self, resource, *_):
        return {"data": {"url": b64encode(b"url")}} if resource == SECRETS else self.target

    async def update(self, _resource, target, subresource):
        if "update" in self.failing:
            raise UnavailableError("down")
        self.target = target
        self.worker.changed.set()

    async def send(self, _url, message):
        if "send" in self.failing:
            return "down"
        self.sent.append(message)
        return ""

    async def ping(self, _url):
        self.pings += 1
        return ""

    async def after(self, seconds, *problems):
        self.problems, self.sent = problems, []
        await self.clock.advance(seconds)
        return [message["title"].removeprefix("[ops] ") for message in self.sent]


@pytest.fixture
async def world(monkeypatch):
    world = World()
    monkeypatch.setattr(delivery.Sender, "send", world.send)
    monkeypatch.setattr(delivery, "ping", world.ping)
    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(part.run()) for part in (world.monitor, world.worker)]
        await world.clock.advance(1)
        yield world
        for task in tasks:
            task.cancel()


async def test_brief_problems_and_mere_warnings_give_no_message(world):
    warnings = problem("ReadinessProbeFailed", severity="warning"), problem("LatestTag", name="b", severity="warning")
    for _ in range(2):
        assert await world.after(30, problem()) == await world.after(135, *warnings) == []


async def test_flapping_is_one_incident_and_a_relapse_is_held_longer(world):
    assert await world.after(45, problem()) == [FIRED]
    for reason in ("OutOfMemory", "CrashLoop"):
        assert await world.after(270) == await world.after(60, problem(reason, cause=reason)) == []
    assert await world.after(315, problem("LatestTag", severity="warning")) == [RESOLVED]
    assert await world.after(45, problem()) == [FIRED]
    assert await world.after(3500) == []
    assert await world.after(120) == [RESOLVED]


@pytest.mark.parametrize("jump", [-1e8, 1e8])
async def test_the_wall_clock_does_not_matter(world, jump):
    await world.after(15, problem())
    world.clock.jump(jump)
    assert await world.after(30, problem()) == [FIRED]
    world.clock.jump(jump)
    assert (await world.after(200), await world.after(120)) == ([], [RESOLVED])


@pytest.mark.parametrize(
    "doubt",
    [
        {"failing": {"diagnosis"}},
        {"narrow": {"problems": [problem()]}},
        {"narrow": {"skipped": [{"resource": "pods"}]}},
        {"pending": [{"object": problem()["object"]}]},
    ],
)
async def test_nothing_is_resolved_in_doubt(world, doubt):
    await world.after(45, problem())
    before = {name: getattr(world, name) for name in doubt}
    vars(world).update(doubt)
    assert await world.after(700) == []
    vars(world).update(before)
    assert (await world.after(100), await world.after(220)) == ([], [RESOLVED])


async def test_a_deleted_object_is_resolved_although_the_history_explains_its_crash(world):
    await world.after(45, problem())
    world.narrow = {"problems": [problem()], "deleted": True}
    assert await world.after(320) == [RESOLVED]


async def test_a_problem_that_lacks_its_owner_is_no_new_incident(world):
    owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "web-abc", "controller": True}
    metadata = {"name": "p", "namespace": "shop", "labels": {"pod-template-hash": "abc"}, "ownerReferences": [owner]}
    world.pods["p"] = {"metadata": metadata, "spec": {"nodeName": "a"}}
    await world.after(45, problem())
    assert await world.after(400, problem(kind="Pod", name="p")) == []


async def test_a_node_s_conditions_are_separate_and_its_loss_resolves_none(world):
    filling, memory = problem("DiskFilling", "Node", "a", severity="warning"), problem("MemoryPressure", "Node", "a")
    assert await world.after(45, filling, memory) == ["node/a: DiskFilling", "node/a: MemoryPressure"]
    tainted = problem("UntoleratedTaint") | {"details": {"nodePressure": "true"}}
    assert await world.after(45, problem("DiskPressure", "Node", "a"), memory, tainted) == []
    lost = problem("NodeNotReady", "Node", "a")
    assert await world.after(400, lost, problem("NoReadyNode")) == ["node/a: NodeNotReady"]


async def test_a_repository_that_is_down_is_one_message(world):
    down = problem("BackupRepositoryFailed", "BackupRepository", "main", "") | {"details": {"condition": "Ready"}}
    failed = problem("BackupFailed", "PersistentVolumeClaim", severity="warning")
    assert await world.after(45, down, failed) == ["backuprepository/main: BackupRepositoryFailed"]


@pytest.mark.parametrize(("condition", "pressure", "count"), [("Ready", "true", 1), ("Pruned", "false", 3)])
async def test_details_decide_what_is_a_consequence(world, condition, pressure, count):
    down = problem("BackupRepositoryFailed", "BackupRepository", "main", "") | {"details": {"condition": condition}}
    failed = problem("BackupFailed", "PersistentVolumeClaim", severity="warning")
    tainted = problem("UntoleratedTaint") | {"details": {"nodePressure": pressure}}
    assert len(await world.after(45, down, failed, tainted)) == count


async def test_a_sent_message_is_not_repeated_while_the_api_is_down(world):
    world.failing = {"send"}
    await world.after(45, problem())
    world.failing = {"update"}
    assert await world.after(200, problem()) == [FIRED]
    world.failing = set()
    assert await world.after(60, problem()) == []
    assert world.target["status"].keys() == {"incidents"}


async def test_a_storm_is_summarized_and_a_node_stays_visible(world):
    storm = [problem(name=f"web-{number}") for number in range(300)]
    assert len(await world.after(45, *storm)) == 20
    assert count_of(world.sent) == len(world.target["status"]["incidents"]) == MAX_PER_NAMESPACE
    storm += [problem(namespace=f"other-{number}") for number in range(100)]
    assert await world.after(75, *storm, problem("NodeNotReady", "Node", "a")) == [
        "101 notifications, of which up to 30 are listed"
    ]
    assert world.sent[0]["lines"][0] == "node/a: NodeNotReady"


async def test_the_heartbeat_stops_while_the_diagnosis_fails(world):
    world.monitor._targets = SimpleNamespace(list=lambda: [{"metadata": {"name": "other"}}])
    world.target["spec"] = {"heartbeat": True}
    world.worker.changed.set()
    await world.after(130)
    world.failing = {"diagnosis"}
    await world.after(300)
    assert world.pings == 3


async def test_a_heartbeat_alone_needs_no_diagnosis(world):
    world.target["spec"], world.failing = {"heartbeat": True}, {"diagnosis"}
    world.worker.changed.set()
    await world.after(130)
    assert world.pings == 3


async def test_only_a_lost_node_explains_other_problems(world):
    filling = problem("DiskFilling", "Node", "a", severity="warning")
    assert await world.after(45, filling, problem("NoReadyNode")) == [
        "node/a: DiskFilling",
        "deployment/web in shop: NoReadyNode",
    ]


async def test_a_problem_that_returns_much_later_is_no_relapse(world):
    for _ in range(2):
        assert (await world.after(45, problem()), await world.after(330)) == ([FIRED], [RESOLVED])
        await world.after(3700)


@pytest.mark.parametrize("states", [["due"], ["current", "unknown"], ["off"]])
async def test_a_failed_backup_is_resolved_only_by_a_success(world, states):
    failed = problem("ClusterBackupFailed", "Namespace", "kube-system", "", "warning")
    lost = problem("NodeNotReady", "Node", "first")
    assert len(await world.after(60, failed, lost)) == 2
    world.backups = states
    assert await world.after(400, lost) == []
    world.backups = ["current", "off"]
    assert await world.after(400, lost) == ["Resolved: namespace/kube-system: ClusterBackupFailed"]
