"""The recorder of `tests/support/stalls` finds a slow callback, and tells work from other causes."""

import json
import os
import subprocess
import sys

import pytest

from tests.support.preloading import SITE
from tests.support.stalls import summary

SERVER = """
import asyncio, importlib, sys, time

async def crunch():
    await asyncio.sleep(0)
    time.sleep(0.06)
    await asyncio.sleep(0)
    end = time.thread_time() + 0.06
    while time.thread_time() < end:
        pass

asyncio.run(crunch(), loop_factory=importlib.import_module(sys.argv[1]).new_event_loop)
"""


@pytest.mark.long
@pytest.mark.unavailable(sys.platform != "linux", "another thread's CPU time can only be read on Linux")
@pytest.mark.parametrize("loop", ["asyncio", "uvloop"])
def test_a_server_records_computing_and_not_waiting(tmp_path, loop):
    path = tmp_path / "stalls.jsonl"
    environment = os.environ | {"WINDLASS_STALLS": str(path), "PYTHONPATH": str(SITE)}
    command = [sys.executable, "-c", SERVER, loop, "windlass.cli.single_process"]
    subprocess.run(command, env=environment, check=True, timeout=120)
    assert [json.loads(line)["callback"] for line in path.read_text().splitlines()].count("crunch") == 1


@pytest.mark.parametrize(
    ("stack", "gc_ms", "cause"),
    [
        (["windlass.a:serve:1"], 10, "work"),
        (["windlass.a:serve:1"], 60, "garbage collection"),
        (["windlass.a:serve:1", "importlib._bootstrap:_find_and_load:1"], 0, "imports"),
        (["windlass.manager.main:build_manager:1", "importlib._bootstrap:_find_and_load:1"], 0, "start-up"),
        (["tests.unit.test_a:test_b:1", "windlass.a:serve:1"], 0, "tests' own code"),
    ],
)
def test_causes(stack, gc_ms, cause):
    assert summary.cause_of({"ms": 100, "gc_ms": gc_ms, "stacks": [(stack, 0.1)]}) == cause


def test_the_stack_ends_where_the_time_is_spread():
    samples = [(["m:run:1", "m:plan:5", "m:a:7"], 0.04), (["m:run:1", "m:plan:6", "m:b:9"], 0.04), (["m:run:2"], 0.03)]
    assert summary.hot_stack(samples) == ["m:run:1", "m:plan:5"]
