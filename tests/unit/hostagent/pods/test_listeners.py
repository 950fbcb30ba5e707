"""Container listeners: the events that they receive, and that pods do not depend on them."""

import asyncio
import runpy
import sys
import threading
from queue import SimpleQueue
from types import ModuleType

import pytest

from tests.support.agent import extension, make_pod
from tests.support.repository import ROOT
from windlass import DriverRegistration, hookimpl
from windlass.apis.resources import PODS
from windlass.config import PluginsConfig
from windlass.errors import PluginError
from windlass.plugin import hookspecs
from windlass.plugin.files import find_files
from windlass.plugin.loading.manager import PluginManager
from windlass.testing.clock import FakeClock
from windlass.testing.conformance.lifecycle import ListenerConformance, container_event
from windlass_hostagent.extensions import build_extensions
from windlass_hostagent.pods import listeners
from windlass_hostagent.pods.listeners import ContainerListeners

EXAMPLE = ROOT / "examples/plugins/one-file/container_log.py"
BROKEN = """
from windlass import DriverRegistration, hookimpl


@hookimpl
def register_container_listeners():
    return [DriverRegistration("broken", lambda config: 1 / 0)]
"""


class Recorder:
    """Records each event, and then calls `then`."""

    def __init__(self, then=lambda: None):
        self.events, self._then = SimpleQueue(), then

    def on_container_event(self, event):
        self.events.put(event)
        return self._then()

    def take(self, count):
        return [self.events.get(timeout=120) for _ in range(count)]


@pytest.fixture
def listen():
    made = []

    def make(clock, *drivers):
        named = [extension(f"container_listeners/l{index}", driver) for index, driver in enumerate(drivers)]
        made.append(ContainerListeners(named, clock))
        return made[-1]

    yield make
    for one in made:
        one.close()


def summary(events):
    return [(event.container.name, event.container.attempt, event.type) for event in events]


async def test_each_container_starts_exits_and_is_removed_once(boxes, listen):
    box, recorder = boxes(), Recorder()
    box.context.listeners = listen(box.clock, recorder)
    await box.start()
    box.api.put(PODS, make_pod(annotations={"hollow.windlass.dev/run-seconds": "5"}))
    await box.advance(6)
    await box.api.delete(PODS, "web", "default", grace_period_seconds=0)
    await box.advance(3)
    events = recorder.take(6)
    for attempt in (0, 1):
        assert [kind for _, number, kind in summary(events) if number == attempt] == ["started", "exited", "removed"]
    assert events[0].pod_ips
    assert events[0].pod["spec"]["containers"][0]["name"] == "main"


async def test_a_new_agent_reports_a_pod_that_was_deleted_meanwhile(boxes, listen):
    first, recorder = boxes(), Recorder()
    await first.start()
    first.api.put(PODS, make_pod())
    await first.settle()
    await first.crash()
    await first.api.delete(PODS, "web", "default", grace_period_seconds=0)
    box = boxes(runtime=first.runtime, api=first.api)
    box.context.listeners = listen(box.clock, recorder)
    await box.start()
    events = recorder.take(2)
    assert summary(events) == [("main", 0, "started"), ("main", 0, "removed")]
    assert events[1].pod == {"metadata": {"name": "web", "namespace": "default", "uid": "uid-1"}}


async def test_a_hung_listener_is_reported_and_delays_nothing(boxes, listen, monkeypatch):
    box, release = boxes(), threading.Event()
    stuck, other = Recorder(release.wait), Recorder()
    box.context.listeners = listen(box.clock, stuck, other)
    await box.start()
    box.api.put(PODS, make_pod())
    await box.settle()
    stuck.take(1)
    await box.advance(11)
    other.take(1)
    slow = (await box.context.listeners.degradations())[0]
    assert slow.message.startswith("container_listeners/l0 of plugin toy has not returned within 10 s")
    await box.api.delete(PODS, "web", "default", grace_period_seconds=0)
    await box.advance(3)
    assert summary(other.take(2)) == [("main", 0, "exited"), ("main", 0, "removed")]
    assert not await box.runtime.list_pod_sandboxes()
    monkeypatch.setattr(listeners, "MAX_QUEUED", 2)
    box.context.listeners.observe(make_pod(), [container_event("started").container])
    assert "events were dropped" in (await box.context.listeners.degradations())[0].message
    release.set()
    assert summary(stuck.take(2)) == [("main", 0, "exited"), ("main", 0, "removed")]


@pytest.mark.parametrize(
    ("fault", "error"), [(lambda: 1 / 0, "ZeroDivisionError"), (lambda: asyncio.sleep(0), "TypeError")]
)
async def test_a_listener_that_raises_is_named_and_gets_the_next_event(listen, fault, error):
    release = threading.Event()
    steps = [fault, release.wait]
    recorder = Recorder(lambda: steps.pop(0)())  # noqa: PLW0108 - another step for each call
    found = listen(FakeClock(), recorder)
    found.observe(make_pod(), [container_event("exited").container])
    recorder.take(2)
    (degraded,) = await found.degradations()
    release.set()
    assert degraded.message.startswith(f"container_listeners/l0 of plugin toy raised {error}")


def test_a_listener_that_cannot_be_built_stops_the_agent_only_if_it_is_required(tmp_path):
    (tmp_path / "broken.py").write_text(BROKEN)
    plugins = PluginManager(PluginsConfig(required=("broken",)), probes_imports=False)
    plugins.load(find_files([str(tmp_path)]))
    assert build_extensions(plugins, hookspecs.register_container_listeners, "n1", tmp_path) == []
    with pytest.raises(PluginError, match=r"plugin broken .*container_listeners/broken cannot be built: ZeroDivision"):
        plugins.check_required()


def test_the_test_cluster_runs_listeners(windlass_cluster_factory, monkeypatch):
    recorder, module = Recorder(), ModuleType("recording")
    module.register_container_listeners = hookimpl(lambda: [DriverRegistration("recorder", lambda _: recorder)])
    monkeypatch.setitem(sys.modules, "recording", module)
    cluster = windlass_cluster_factory(plugins=[module])
    cluster.apply("{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {containers: [{name: main, image: a}]}}")
    assert summary(recorder.take(1)) == [("main", 0, "started")]


class TestExample(ListenerConformance):
    @pytest.fixture
    def listener(self):
        return runpy.run_path(str(EXAMPLE))["ContainerLog"]()
