"""A server gets the lowest `oom_score_adj` that it may have, and its commands the highest."""

import subprocess
import sys

import pytest

from tests.support.needs import not_applicable
from windlass.procfs import has_procfs
from windlass.serving import oom

SERVER = """
import asyncio, subprocess, uvloop
from windlass.serving import oom

SHOW = ["sh", "-c", "read _; cat /proc/self/oom_score_adj"]

async def start():
    child = await asyncio.create_subprocess_exec(*SHOW, stdin=subprocess.PIPE)
    await child.communicate(b"\\n")

def start_in_each_way():
    subprocess.run(SHOW, input=b"\\n")
    asyncio.run(start())
    uvloop.run(start())

with oom.as_command(), oom.as_server():
    print(oom.own_score(), flush=True)
    start_in_each_way()
    with oom.starting_daemon():
        start_in_each_way()
"""


@pytest.mark.parametrize("lowest", [-1000, -999, -500, 0, 100, 1000])
def test_the_lowest_permitted_value_is_found(lowest, monkeypatch):
    accepted = [oom.COMMAND]

    def set_score(value):
        if value >= lowest:
            accepted.append(value)
        return value >= lowest

    monkeypatch.setattr(oom, "own_score", lambda: accepted[-1])
    monkeypatch.setattr(oom, "_set_score", set_score)
    oom.protect()
    assert accepted[-1] == max(lowest, oom.SERVER)


@pytest.mark.long
def test_only_daemons_inherit_a_servers_protection():
    if not has_procfs():
        not_applicable("only Linux has the value")
    done = subprocess.run([sys.executable, "-c", SERVER], capture_output=True, check=True)
    server, *children = map(int, done.stdout.split())
    assert server <= oom.own_score()
    assert children == [oom.COMMAND] * 3 + [server] * 3
