"""nft as a library and as a command: the same transactions, the same errors, and what happens when one of them fails."""

import asyncio
import os
import signal
import subprocess
import sys

import pytest

from windlass.errors import NetworkDriverError
from windlass_network.nftables import library, nft
from windlass_network.nftables.nft import Nft

pytestmark = pytest.mark.root
TABLE = "inet windlass-test"


@pytest.fixture
def namespace():
    with subprocess.Popen(
        ["unshare", "--net", "sh", "-c", "echo in; exec sleep 600"], stdout=subprocess.PIPE
    ) as holder:
        assert holder.stdout.readline() == b"in\n"
        yield f"/proc/{holder.pid}/ns/net"
        holder.kill()


@pytest.fixture
async def table(namespace):
    table = Nft(table=TABLE, namespace=namespace)
    await table.commit([f"add table {TABLE}"])
    yield table
    await table.drop()
    assert await table.rules() is None


async def test_a_small_transaction_starts_no_process(table, monkeypatch):
    monkeypatch.setenv("PATH", "")
    await table.commit([f"add chain {TABLE} one", f"add chain {TABLE} two"])
    with pytest.raises(NetworkDriverError, match="cannot run nft"):
        await table.rules()
    monkeypatch.undo()
    assert await table.rules() == {"one": 0, "two": 0}


async def test_rules_are_listed_again_only_after_a_transaction(table, namespace, monkeypatch):
    assert await table.rules() == {}
    with monkeypatch.context() as without_nft:
        without_nft.setenv("PATH", "")
        assert await table.rules() == {}
    await Nft(table=TABLE, namespace=namespace).commit([f"add chain {TABLE} foreign"])
    assert await table.rules() == {"foreign": 0}


@pytest.mark.parametrize("small", [0, 1000], ids=["command", "library"])
async def test_an_error_has_nfts_message_and_changes_nothing(table, monkeypatch, small):
    monkeypatch.setattr(nft, "MAX_LIBRARY_CHARS", small)
    for wrong, words in (("delete chain {} none", "No such file or directory"), ("nonsense {}", "syntax error")):
        with pytest.raises(NetworkDriverError, match=words):
            await table.commit([f"add chain {TABLE} one", wrong.format(TABLE)])
    assert await table.rules() == {}


async def test_the_command_is_used_without_the_library(table, monkeypatch):
    monkeypatch.setattr(library, "NAME", "libnothing.so.1")
    library._load.cache_clear()
    await table.commit([f"add chain {TABLE} one"])
    monkeypatch.undo()
    library._load.cache_clear()
    assert await table.rules() == {"one": 0}


async def test_a_library_call_that_hangs_is_abandoned(table, monkeypatch):
    monkeypatch.setattr(nft, "TIMEOUT_SECONDS", 0.01)
    monkeypatch.setattr(library.Session, "run", lambda _self, _text: asyncio.Event().wait())
    with pytest.raises(NetworkDriverError, match=r"libnftables timed out after 0\.01 s"):
        await table.commit([f"add chain {TABLE} one"])
    monkeypatch.setattr(nft, "TIMEOUT_SECONDS", 60)
    await table.commit([f"add chain {TABLE} one"])
    assert await table.rules() == {"one": 0}


async def test_an_error_quotes_the_line_that_is_wrong(table):
    for wrong in (f"delete chain {TABLE} none", f"nonsense {TABLE}"):
        with pytest.raises(NetworkDriverError, match=wrong):
            await table.commit([f"add chain {TABLE} one", wrong])


COMMIT = """
import asyncio
from windlass_network.nftables.nft import Nft
asyncio.run(Nft().commit(["# 16 bytes each"] * 100_000))
"""
RUN_TOOL = """
from windlass_hostlib.hostnet.tools import run_tool
run_tool("nft", "-f", "-", stdin="# 16 bytes each\\n" * 100_000)
"""


@pytest.mark.parametrize("caller", [COMMIT, RUN_TOOL], ids=["commit", "run_tool"])
def test_the_command_reads_the_whole_transaction_if_its_caller_is_killed(tmp_path, caller):
    """nft would commit the first part, which deletes the table and restores only some of it."""
    count = tmp_path / "count"
    os.mkfifo(count)
    command = tmp_path / "nft"
    command.write_text(f"#!/bin/sh\nkill -KILL $PPID\nwc -l > {count}\n")
    command.chmod(0o755)
    environment = os.environ | {"PATH": f"{tmp_path}:{os.environ['PATH']}"}
    assert subprocess.call([sys.executable, "-c", caller], env=environment) == -signal.SIGKILL
    assert int(count.read_text()) == 100_000
