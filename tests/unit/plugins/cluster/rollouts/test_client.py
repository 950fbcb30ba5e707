"""What a command does with the API, and what a machine's requests and watch do."""

import asyncio
from dataclasses import replace
from itertools import count
from types import SimpleNamespace

import orjson
import pytest

from windlass.cli.local.datadir import DataDir
from windlass.errors import ForbiddenError, UnavailableError
from windlass_cluster.cluster import Cluster
from windlass_cluster.rollouts import client as module
from windlass_cluster.rollouts import trigger, wire
from windlass_cluster.rollouts.client import Rollouts
from windlass_cluster.rollouts.directory import KEY, RolloutDir
from windlass_cluster.rollouts.kinds import ReportStrategy, RolloutStrategy
from windlass_cluster.rollouts.machine import connection as connections
from windlass_cluster.rollouts.machine.connection import Connection, RequestError, known_servers
from windlass_cluster.rollouts.model import Change, File, Phase, Plugin, Progress, Report, Rollout, RolloutError, State
from windlass_cluster.rollouts.progress import show_progress

ACTIVE, FINISHED = Rollout("id", phase=Phase.ROLLING), Rollout("id")
CLUSTER = Cluster("sqlite", "hollow", 6443, "node", "127.0.0.1", "")


class Client:
    """Each read of the rollout takes the next of `states`, and the last one stays."""

    def __init__(self, *states):
        self.states, self.reports, self.nodes, self.events, self.writes = list(states), [], {}, [], []

    async def list(self, resource):
        if resource == wire.REPORTS:
            return {"items": [wire.report_object(report) for report in self.reports.pop(0)]}
        if resource != wire.ROLLOUTS:
            return {"items": [node(name, ready) for name, ready in self.nodes.items()]}
        state = self.states.pop(0) if self.states[1:] else self.states[0]
        if isinstance(state, Exception):
            raise state
        return {"items": [wire.rollout_object(state, {})], "metadata": {"resourceVersion": "1"}}

    async def raw(self, _method, _path, params, body):
        await self.update(wire.ROLLOUTS, body)

    async def update(self, _resource, obj):
        self.writes.append(obj)

    async def get(self, _resource, name):
        return node(name, "True")

    async def watch(self, _resource, **_options):
        while self.events:
            yield self.events.pop(0)

    create = update


def node(name, ready):
    return {"metadata": {"name": name}, "status": {"conditions": [{"type": "Ready", "status": ready}]}}


@pytest.fixture(autouse=True)
def no_waiting(monkeypatch):
    monkeypatch.setattr(module, "POLL_SECONDS", 0)
    monkeypatch.setattr(module, "time", SimpleNamespace(monotonic=iter(range(1000)).__next__))


async def test_a_survey_waits_only_for_ready_nodes_and_sorts_the_machines():
    control, worker = Report("z", ("z", "deleted"), True), Report("a", ("a",))
    off, removed = Report("off", ("off",), beat="old"), Report("removed", ("removed",))
    first, second = replace(control, beat="new"), replace(worker, beat="new")
    client = Client(FINISHED)
    client.nodes = {"z": "True", "a": "True", "off": "Unknown", "unreported": "False"}
    client.reports = [[control, worker, off, removed], [first, worker, off, removed], [first, second, off, removed]]
    machines = await Rollouts(client).query_machines()
    assert [(one.name, one.is_live, one.unready_nodes) for one in machines] == [
        ("z", True, ()),
        ("a", True, ()),
        ("off", False, ("off",)),
        ("unreported", False, ("unreported",)),
    ]
    started = await Rollouts(client).start(Change(), machines[1:3], after=FINISHED)
    assert started.machines == (Progress("a"), Progress("off", State.OFF, "it does not respond", "old"))


@pytest.mark.parametrize(
    ("current", "after", "message"),
    [(ACTIVE, ACTIVE, "in progress"), (Rollout("other"), FINISHED, "meanwhile"), (FINISHED, ACTIVE, "meanwhile")],
)
async def test_a_rollout_starts_only_from_the_state_that_the_command_has_read(current, after, message):
    with pytest.raises(RolloutError, match=message):
        await Rollouts(Client(current)).start(Change(), [], after=after)


async def test_only_stored_files_are_limited(tmp_path, monkeypatch):
    monkeypatch.setattr(module, "MAX_FILE_BYTES", 1)
    rollouts, large = Rollouts(Client(FINISHED)), File("a.whl", "0", module.MAX_STORED_BYTES + 1)
    await rollouts.start(Change(files=(replace(large, url="https://example.com/a.whl"),)), [], after=FINISHED)
    with pytest.raises(RolloutError, match="together"):
        await rollouts.start(Change(files=(large,)), [], after=FINISHED)
    (tmp_path / "a.whl").write_text("12")
    with pytest.raises(RolloutError, match="per file"):
        await rollouts.upload(tmp_path / "a.whl")


async def test_following_outlasts_an_outage_and_yields_each_change_once():
    client = Client(ACTIVE, UnavailableError("restarting"), ACTIVE, FINISHED)
    assert [rollout async for rollout in Rollouts(client).follow("id")] == [ACTIVE, FINISHED]


@pytest.mark.parametrize(
    ("state", "message"),
    [
        (ForbiddenError("denied"), "cannot follow"),
        (Rollout("other"), "has replaced this one"),
        (Rollout("id", phase=Phase.ROLLED_BACK, message="a: it exited"), "was rolled back: a: it exited"),
    ],
)
async def test_a_command_fails_unless_its_rollout_has_succeeded(state, message):
    with pytest.raises(RolloutError, match=message):
        await show_progress(Rollouts(Client(state, FINISHED)), ACTIVE)


async def test_only_a_rollout_that_moves_forward_is_cancelled():
    for rollout in (FINISHED, replace(ACTIVE, phase=Phase.RETURNING, message="first")):
        assert await Rollouts(Client(rollout)).cancel("cancelled") == rollout
    assert (await Rollouts(Client(ACTIVE)).cancel("cancelled")).phase is Phase.RETURNING


def test_objects_round_trip_and_only_unsafe_names_are_rejected():
    safe, unsafe = File("a.whl", "0" * 64), File("../a.whl", "0" * 64)
    rollout = replace(ACTIVE, change=Change(parameters={"file": safe.name}, files=(safe, unsafe)))
    obj = wire.rollout_object(rollout, {"metadata": {"name": "cluster", "managedFields": []}})
    assert (wire.rollout_of(orjson.loads(orjson.dumps(obj))), obj["metadata"]) == (rollout, {"name": "cluster"})
    assert len(RolloutStrategy().validate(obj)) == 1
    report = Report("a", environment={"abis": ["cp311", "--index-url"]})
    assert len(ReportStrategy().validate(wire.report_object(report))) == 1
    assert wire.encode({"file": safe})["file"]["name"] == "a.whl"
    with pytest.raises(AttributeError):
        wire.report_of({"metadata": {"name": "a"}, "spec": {"plugins": ["ab"]}})


async def test_only_a_control_plane_that_has_chosen_records_its_choice(tmp_path):
    client, directory = Client(Rollout(accepts_new_machines=True)), RolloutDir(DataDir(tmp_path))
    await trigger._announce_choice(client, directory, {})
    assert not client.writes
    await trigger._announce_choice(client, directory, {KEY: False})
    assert not wire.rollout_of(client.writes[0]).accepts_new_machines


async def test_the_watch_ignores_bookmarks_and_restarts_once_labels_matter(tmp_path):
    selective = Rollout("next", plugins=(Plugin("sample", "1", node_selector="gpu"),))
    client, wakes = Client(FINISHED), count()
    bookmark = SimpleNamespace(type="BOOKMARK", object={"spec": {"id": "none"}})
    client.events = [bookmark, SimpleNamespace(type="MODIFIED", object=wire.rollout_object(selective, {})), bookmark]
    watcher = trigger.Trigger(client, RolloutDir(DataDir(tmp_path)), "node")
    watcher._wake = lambda: asyncio.sleep(0, next(wakes))
    await watcher.watch()
    assert (next(wakes), client.events) == (2, [bookmark])


@pytest.fixture
def connect(tmp_path, monkeypatch):
    """Return a connection to servers that respond with these codes, and the list of the servers that were called."""

    def connect(*codes):
        called, clock = [], iter(range(0, 100, 10))

        def api(server, _context):
            def fetch(*_arguments, **_options):
                called.append(server)
                return codes[server], b'{"metadata": {}}'

            return SimpleNamespace(fetch=fetch, close=lambda: called.append("closed") if codes[server] == 200 else None)

        monkeypatch.setattr(connections, "Api", api)
        monkeypatch.setattr(connections, "admin_context", lambda *_: None)
        monkeypatch.setattr(connections, "time", SimpleNamespace(monotonic=clock.__next__, sleep=bool))
        return Connection(CLUSTER, DataDir(tmp_path), range(len(codes))), called

    return connect


def test_the_server_that_has_responded_is_tried_first(connect):
    connection, called = connect(0, 200)
    connection.request("/")
    connection.request("/")
    connection.close()
    assert called == [0, 1, 1, "closed"]


def test_a_failure_has_the_status_of_a_server_that_has_responded(connect):
    connection, called = connect(503, 0)
    with pytest.raises(RequestError) as caught:
        connection.request("/", retry_seconds=15)
    assert (caught.value.code, called) == (503, [0, 1, 0, 1])


def test_only_a_missing_node_has_no_labels(connect):
    assert connect(404)[0].labels() == {"node": {}}
    with pytest.raises(RequestError):
        connect(503)[0].labels()


def test_a_worker_also_uses_the_servers_that_its_agent_remembers(tmp_path, monkeypatch):
    monkeypatch.setattr(connections, "remembered_servers", lambda _path: ["https://b", "https://a"])
    assert known_servers(replace(CLUSTER, joined="https://a"), DataDir(tmp_path)) == ["https://a", "https://b"]
