"""What belongs to a process is divided among the servers that share one."""

import contextvars
import io
import logging
import subprocess
import sys
import threading
from contextlib import ExitStack

import pytest
from prometheus_client import REGISTRY, Gauge

from windlass import parts
from windlass.aio import liveness
from windlass.config.cluster_plugins import NODE_VARIABLE, own_node
from windlass.logs import configure_logging
from windlass.serving.process_metrics import ProcessMetrics, exporting


@pytest.fixture
def servers():
    parts.PARTS.extend(parts.Part(name, io.StringIO()) for name in ("apiserver", "hostagent", "manager"))
    yield {part.name: part for part in parts.PARTS}
    parts.PARTS.clear()


def run_in(part, function, *arguments):
    context = contextvars.copy_context()
    context.run(parts.CURRENT_PART.set, part)
    return context.run(function, *arguments)


@pytest.fixture
def beats(monkeypatch):
    sent = []
    monkeypatch.setattr(liveness, "beat", lambda: sent.append(None))
    return sent


def test_a_blocked_server_stops_the_heartbeat_of_the_process(servers, beats):
    for part in [*servers.values(), *servers.values()]:
        run_in(part, liveness.beat_for_server)
    run_in(servers["manager"], liveness.beat_for_server)
    for name in ("apiserver", "hostagent"):
        run_in(servers[name], liveness.beat_for_server)
    beats.clear()
    for name in ("apiserver", "hostagent") * 3:
        run_in(servers[name], liveness.beat_for_server)
    assert beats == []
    run_in(servers["manager"], liveness.beat_for_server)
    assert len(beats) == 1


def test_a_server_that_has_not_started_is_not_waited_for(servers, beats):
    run_in(servers["apiserver"], liveness.beat_for_server)
    assert len(beats) == 1


def test_each_server_has_its_own_log_and_level(servers, monkeypatch):
    root = logging.getLogger()
    monkeypatch.setattr(root, "handlers", [])
    level = root.level
    try:
        run_in(servers["apiserver"], configure_logging, "warning")
        run_in(servers["manager"], configure_logging, "debug")
        for name in ("apiserver", "manager"):
            run_in(servers[name], root.debug, f"detail of {name}")
        root.warning("from a thread of no server")
    finally:
        root.setLevel(level)
    assert [line.split('"')[3] for line in servers["apiserver"].log.getvalue().splitlines()] == [
        "from a thread of no server"
    ]
    assert [line.split('"')[3] for line in servers["manager"].log.getvalue().splitlines()] == ["detail of manager"]


def test_a_new_thread_can_keep_its_server(servers):
    seen = []
    thread = threading.Thread(
        target=run_in(servers["manager"], parts.in_current_part, lambda: seen.append(parts.current_part()))
    )
    thread.start()
    thread.join()
    assert seen == [servers["manager"]]


def test_only_the_agent_has_a_node(servers, monkeypatch):
    monkeypatch.setenv(NODE_VARIABLE, "node1")
    assert {name: run_in(part, own_node) for name, part in servers.items()} == {
        "apiserver": "",
        "hostagent": "node1",
        "manager": "",
    }


def test_the_metric_of_one_server_is_served_once(servers):
    gauge = Gauge("kubelet_of_this_test", "A metric of the agent")
    try:
        served = {name: run_in(part, ProcessMetrics).collect() for name, part in servers.items()}
        having = [name for name in served if "kubelet_of_this_test" in {family.name for family in served[name]}]
    finally:
        REGISTRY.unregister(gauge)
    assert having == ["hostagent"]


def test_an_exported_collector_is_served_by_its_server_while_it_is_exported(servers):
    def having():
        served = {name: run_in(part, ProcessMetrics).collect() for name, part in servers.items()}
        return [name for name in served if "exported" in {family.name for family in served[name]}]

    with ExitStack() as stack:
        run_in(servers["manager"], stack.enter_context, exporting(Gauge("exported", "A metric", registry=None)))
        assert having() == ["manager"]
    assert having() == []


@pytest.mark.long
def test_a_server_that_cannot_start_ends_the_process_and_is_named_in_every_log(tmp_path):
    commands = [f"apiserver --data-dir {tmp_path}", "manager --kubeconfig none"]
    result = subprocess.run([sys.executable, "-m", "windlass.cli.single_process", tmp_path, *commands], check=False)
    assert result.returncode == 1
    reason = f"windlass: apiserver: {tmp_path}/pki/apiserver.crt is missing; `windlass up` creates it\n"
    assert [(tmp_path / f"{name}.log").read_text() for name in ("apiserver", "manager")] == [reason, reason]
