"""How the servers of one process start and stop. Each is a function here; tests/e2e runs the real ones."""

import os
import stat
import sys
import threading
from types import SimpleNamespace

import pytest

from windlass import parts
from windlass.cli import single_process

NAMES = ("apiserver", "hostagent", "manager")


class Process:
    """Its servers run until they are asked to stop, and the last one until `stops_itself` has ended the process."""

    def __init__(self, log_dir):
        self.log_dir = log_dir
        self.steps = []
        self.exit_codes = []
        self.has_exited = threading.Event()
        self.stops_itself = None

    def run(self):
        thread = threading.Thread(target=single_process.run_together, args=(self.log_dir, [[name] for name in NAMES]))
        thread.start()
        thread.join()

    def serve(self, command, **_options):
        part = parts.current_part()
        is_asked = threading.Event()
        part.request_stop = is_asked.set
        self.steps.append(f"start {command[0]}")
        with (self.log_dir / f"{part.name}.log").open("a") as log:  # as the process's standard error does
            log.write("printed\n")
        part.has_started.set()
        if part is parts.PARTS[-1]:
            if self.stops_itself:
                self.has_exited.wait(10)
        elif part.name != self.stops_itself:
            is_asked.wait()
        self.steps.append(f"stop {command[0]}")

    def exit(self, code):
        self.exit_codes.append(code)
        self.has_exited.set()


@pytest.fixture
def process(tmp_path, monkeypatch):
    process = Process(tmp_path)
    monkeypatch.setattr(single_process, "cli", SimpleNamespace(main=process.serve))
    monkeypatch.setattr(single_process, "use_one_heap", lambda: None)
    monkeypatch.setattr(sys, "setswitchinterval", lambda _seconds: None)
    monkeypatch.setattr(os, "_exit", process.exit)
    yield process
    for part in parts.PARTS:
        part.log.close()
    parts.PARTS.clear()


def test_the_servers_stop_in_the_opposite_order_of_their_start(process):
    process.run()
    assert process.steps == [*(f"start {name}" for name in NAMES), *(f"stop {name}" for name in reversed(NAMES))]


def test_a_requested_stop_is_no_failure(process):
    process.run()
    assert process.exit_codes == []


def test_a_server_that_stops_by_itself_ends_the_process(process):
    process.stops_itself = "hostagent"
    process.run()
    assert process.exit_codes == [1]


def test_only_the_owner_can_read_the_logs(process):
    process.run()
    assert {stat.S_IMODE(log.stat().st_mode) for log in process.log_dir.glob("*.log")} == {0o600}


def test_a_log_keeps_what_others_have_written(process):
    log = process.log_dir / "hostagent.log"
    log.write_text("earlier\n")
    process.stops_itself = "hostagent"
    process.run()
    assert log.read_text() == "earlier\nprinted\nwindlass: hostagent: it has stopped\n"
