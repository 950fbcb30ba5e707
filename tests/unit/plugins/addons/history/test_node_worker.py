"""The history's worker in an agent, on a runtime without log files."""

import asyncio
from dataclasses import replace
from types import SimpleNamespace

import orjson
import pytest

from tests.support.agent import boxes, extension, make_pod  # noqa: F401
from windlass import NodeContext
from windlass.apis.resources import PODS
from windlass.errors import BadRequestError, NotFoundError, UnavailableError
from windlass_history.node import collector
from windlass_history.node.measurements import Usage
from windlass_history.node.worker import HistoryWorker
from windlass_history.settings import HistorySchema
from windlass_hostagent.pods.watching.watchers import RuntimeNode
from windlass_hostlib.workers import LogFiles, PodUsage, WorkerRequest


class Agent:
    """An agent with the worker, and the API server's side of the reports."""

    def __init__(self, box, directory):
        self.box, self.reports, self.is_reachable, self.erased, self.usage = box, [], True, [], None
        self.client = self
        self.worker = HistoryWorker(NodeContext(config=HistorySchema().load({}), state_dir=directory / "history"))
        node = RuntimeNode(box.runtime, box.clock)
        node.pod_usage = self.pod_usage
        self.node = node
        box.context.watchers.add([extension("node_workers/history", self.worker)], node)

    async def start(self):
        await self.box.start()
        self.box.tasks.append(asyncio.ensure_future(self.worker.run(self)))
        await self.box.advance(1)
        return self

    async def crash(self):
        await self.box.crash()
        self.worker._collector.archive.database.close()

    async def pod_usage(self, _sandbox_id):
        return self.usage

    async def eviction_thresholds(self, _path):
        return 0, 0

    def pods(self):
        return self.box.manager.pods()

    async def raw(self, _method, _path, body):
        if not self.is_reachable:
            raise UnavailableError("down")
        self.reports += body["pods"]
        return SimpleNamespace(body=orjson.dumps({"erased": [uid for uid in body["kept"] if uid in self.erased]}))

    async def run_pod(self, *lines):
        self.box.api.put(PODS, make_pod())
        await self.box.advance(1)
        return await self.print(*lines)

    async def print(self, *lines):
        (container,) = await self.box.runtime.list_containers()
        self.box.runtime.write_log(container.id, lines)
        return container

    async def delete(self):
        pod = self.box.api.stored("pods", "web")
        self.box.api.put(PODS, {**pod, "metadata": {**pod["metadata"], "deletionTimestamp": "2026-01-01T00:00:00Z"}})
        await self.box.advance(5)
        assert await self.box.runtime.list_pod_sandboxes() == []

    async def read(self, **params):
        response = await self.worker.serve(WorkerRequest("GET", ("logs", "uid-1", "main"), params))
        assert not response.headers
        return [line for line in b"".join([block async for block in response.body]).decode().split() if len(line) == 1]


@pytest.fixture
async def agents(boxes, tmp_path, monkeypatch):  # noqa: F811
    async def at_once(work, *arguments):
        return work(*arguments)

    monkeypatch.setattr(collector, "in_own_thread", at_once)  # the fake clock does not wait for threads
    monkeypatch.setattr(asyncio, "to_thread", at_once)
    monkeypatch.setattr("os.statvfs", lambda _path: SimpleNamespace(f_blocks=1 << 40, f_bavail=1 << 39, f_frsize=1))
    made = []

    def make():
        made.append(Agent(boxes(runtime=made[0].box.runtime, api=made[0].box.api) if made else boxes(), tmp_path))
        return made[-1]

    yield make
    for agent in made:
        await agent.crash()


async def test_a_pod_that_is_force_deleted_while_no_agent_runs_keeps_its_lines_and_usage(agents):
    first = await agents().start()
    container = await first.run_pod("a", "b")
    assert await first.read() == ["a", "b"]
    await first.print("c")
    await first.crash()
    del first.box.api.objects["pods", "default", "web"]
    second = agents()
    second.usage = PodUsage("g", 1.5, 7)
    await second.start()
    assert await second.box.runtime.list_containers() == []
    assert await second.read() == ["a", "b", "c"]
    (report,) = second.reports
    assert report.pop("finished") >= container.started_at
    assert report == {"uid": "uid-1", "started": container.started_at, "cpuSeconds": 1.5, "peakMemoryBytes": 7}


async def test_an_idle_pod_causes_no_writes_and_a_busy_one_is_reported(agents):
    agent = await agents().start()
    agent.usage = PodUsage("g", 9.0, 7)
    await agent.run_pod("a")
    await agent.box.advance(61)
    with agent.worker._collector.archive.database.use() as db:
        changes = db.total_changes
    await agent.box.advance(300)
    assert (db.total_changes, agent.reports) == (changes, [])
    agent.usage = PodUsage("replaced", 2.0, 5)
    await agent.box.advance(180)
    assert [(r["finished"], r["cpuSeconds"], r["peakMemoryBytes"]) for r in agent.reports] == [(None, 11.0, 7)]


async def test_the_first_start_is_reported_when_a_pod_s_containers_are_replaced(agents):
    agent = await agents().start()
    agent.usage = PodUsage("g", 6.0, 7)
    first = await agent.run_pod("a")
    await agent.box.advance(30)
    await agent.box.runtime.stop_container(first.id, 0)
    await agent.box.advance(30)
    assert {(r["started"], r["finished"], r["cpuSeconds"]) for r in agent.reports} == {(first.started_at, None, 6.0)}


async def test_a_report_outlives_the_agent_and_an_erasure_reaches_it_later(agents):
    first = await agents().start()
    first.is_reachable = False
    await first.run_pod("a")
    await first.delete()
    assert await first.read() == ["a"]
    await first.crash()
    second = agents()
    second.erased = ["uid-1"]
    await second.start()
    await second.box.advance(120)
    assert [(r["finished"] is not None, r["cpuSeconds"]) for r in second.reports] == [(True, None)]
    with pytest.raises(NotFoundError):
        await second.read()


async def test_a_failing_disk_does_not_block_a_deletion(agents, tmp_path):
    agent = await agents().start()
    (tmp_path / "history" / "archive.db").mkdir()
    await agent.run_pod("a")
    await agent.delete()
    with pytest.raises(UnavailableError):
        await agent.read()


async def test_an_erasure_covers_what_a_running_pod_has_printed(agents):
    agent = await agents().start()
    await agent.run_pod("a")
    await agent.worker.serve(WorkerRequest("POST", ("erasures",), body=b'{"uids": ["uid-1"]}'))
    with pytest.raises(NotFoundError, match="administrator"):
        await agent.read()
    for body in (b"", b"[]", b'{"uids": "uid-1"}', b'{"uids": [1]}'):
        with pytest.raises(BadRequestError, match="uids"):
            await agent.worker.serve(WorkerRequest("POST", ("erasures",), body=body))
    with pytest.raises(BadRequestError, match="tailLines"):
        await agent.read(tailLines="-1")


async def test_an_exit_that_nobody_saw_has_no_time(agents):
    agent = await agents().start()
    running, usage = await agent.run_pod(), Usage()
    usage.add_times([replace(running, state="exited", finished_at=running.started_at, reason="ContainerStatusUnknown")])
    assert not usage.is_exit_known


def test_samples_count_only_without_a_cgroup():
    usage = Usage()
    for attempt in range(30):
        usage.add_counters({str(attempt): 1.0}, attempt, is_exact=False)
    assert (usage.cpu, usage.peak, len(usage.counters)) == (30.0, 29, 10)
    usage.add_counters({"g": 31.0}, None, is_exact=True)
    usage.add_counters({"29": 2.0}, 99, is_exact=False)
    assert (usage.cpu, usage.peak) == (31.0, 29)


async def test_an_archive_that_cannot_be_written_degrades_the_node_until_it_is_repaired(agents, tmp_path):
    agent = await agents().start()
    assert await agent.worker.degradations() == []
    (tmp_path / "history/archive.db").mkdir()
    await agent.run_pod("line")
    await agent.worker._collector.catch_up(agent.pods()[0]["metadata"]["uid"])
    (state,) = await agent.worker.degradations()
    assert (state.condition, "archive.db" in state.message) == ("StorageDegraded", True)
    (tmp_path / "history/archive.db").rmdir()
    for _ in range(2):
        await agent.box.advance(collector.FAILURE_SECONDS)
        states = await agent.worker.degradations()
    assert states == []


@pytest.fixture
async def logging_agent(agents, tmp_path, monkeypatch):
    """An agent with a pod whose log is a file, and to which the events of that file's rotation are lost."""
    path = tmp_path / "0.log"
    path.write_text("2026-01-01T00:00:00.000000000Z stdout F a\n")
    monkeypatch.setattr(collector.Collector, "_on_close", lambda _self, _uid: None)
    agent = await agents().start()
    agent.node.log_files = lambda _container: LogFiles(str(path), "cri", 3)
    agent.usage = PodUsage("g", 1.0, 7)
    await agent.run_pod()
    await agent.box.advance(61)
    return agent


async def test_an_unchanged_log_is_not_read(logging_agent, monkeypatch):
    reads = []
    monkeypatch.setattr(collector.sources, "copy_files", lambda *arguments, **_options: reads.append(arguments) or True)
    await logging_agent.box.advance(300)
    assert reads == []


async def test_a_pod_with_an_unchanged_log_is_measured(logging_agent):
    logging_agent.usage = PodUsage("g", 20.0, 7)
    await logging_agent.box.advance(61)
    assert [report["cpuSeconds"] for report in logging_agent.reports] == [20.0]


async def test_a_rotation_whose_event_is_lost_is_copied_in_the_next_round(logging_agent, tmp_path):
    (tmp_path / "0.log").rename(tmp_path / "0.log.1")
    (tmp_path / "0.log").touch()
    await logging_agent.box.advance(60)
    assert len(logging_agent.worker._collector.archive.rows("SELECT id FROM chunks")) == 1
