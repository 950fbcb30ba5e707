"""Both launchers against one contract, as local processes."""

import asyncio
import os
import random
import signal
import subprocess
import tempfile
from functools import partial
from types import SimpleNamespace

import pytest

from tests.support.local_pods import LocalPod, LocalRun, tree
from tests.support.python_images import write_files
from tests.support.waiting import TIMEOUT_SECONDS
from windlass_run.launching import Layout
from windlass_run.relay import Relay
from windlass_run.streams.inputs import Input, Upload

SHELLS = ["sh", pytest.param("busybox", marks=pytest.mark.busybox)]


@pytest.fixture(params=["py", *SHELLS])
def language(request):
    return request.param


@pytest.fixture
def pod(tmp_path, home, language):
    return LocalPod(LocalRun(tmp_path / "run", home, language))


def printed(pod, name="stdout"):
    return (pod.volume / name).read_text()


@pytest.mark.parametrize(("script", "code"), [("exit 255", 255), ("kill -KILL $$", 137), ("kill 0", 143)])
def test_the_exit_code_is_the_programs(pod, script, code):
    assert (pod.launch(script), pod.message.read_text(), printed(pod, "stderr")) == (code, "", "")


@pytest.mark.parametrize("language", ["py", "sh"])
def test_the_program_does_not_ignore_sigint(pod):
    assert pod.launch("kill -INT $$") == 130


@pytest.mark.parametrize("language", ["sh"])
def test_a_missing_tool_is_reported_before_the_program_starts(pod):
    assert (pod.launch("touch ran", tools="cat no-such-tool"), tree(pod.work)) == (125, {})
    assert pod.message.read_text() == "windlass: cannot use the launcher: its image has no no-such-tool"


@pytest.mark.parametrize("language", ["sh"])
def test_storage_without_modes_and_links_is_named(pod, tmp_path):
    write_files(tmp_path / "bin", {"chmod": "#!/bin/sh\n", "ln": "#!/bin/sh\nexit 1"})
    for program in (tmp_path / "bin").iterdir():
        program.chmod(0o755)
    pod.environment["PATH"] = f"{tmp_path}/bin:{os.environ['PATH']}"
    assert pod.launch("exit 126") == 126
    assert "StorageClass has no executable files" in printed(pod, "stderr")

    (pod.volume / "before").unlink()
    (pod.run.seeds.directory / "all.tar").write_text("an archive that tar cannot extract")
    assert pod.launch("true") == 125
    assert "StorageClass has no links" in pod.message.read_text()


def test_a_missing_command_is_named(pod):
    assert pod.start("no-such-command").wait(TIMEOUT_SECONDS) == 127
    assert pod.message.read_text() == "windlass: could not start: no-such-command: No such file or directory"


def test_merged_streams_keep_their_order_and_variables_their_values(pod):
    pod.environment |= {"state": "a", "input": "b"}
    assert pod.launch("echo $state; echo $input >/dev/stderr; echo c", streams="merged") == 0
    assert printed(pod) == "a\nb\nc\n"


def test_an_interruption_reaches_every_process_fails_and_keeps_the_directory(pod):
    idle = "sh -c 'echo ready; exec sleep 600' & wait"  # just after a fork, the parent's trap would swallow the signal
    saver = f"trap 'until [ -e parent-gone ]; do :; done; echo 5 >step; exit' TERM; {idle}"
    script = f"trap 'echo >parent-gone; exit 0' TERM; (setsid sh -c \"$0\" &); {idle}"
    with pod.start("sh", "-c", script, saver, log=subprocess.PIPE) as process:
        assert [process.stdout.readline(), process.stdout.readline()] == [b"ready\n"] * 2
        process.terminate()
        assert process.wait(TIMEOUT_SECONDS) == 143
    assert pod.message.read_text() == "windlass: was interrupted, and exited with 0"
    assert (pod.launch("cat step"), printed(pod)) == (0, "ready\nready\n5\n")


def test_cut_input_fails_the_run_but_a_closed_terminal_does_not(pod):
    write_files(pod.volume, {"input/0": "a\n"})
    assert pod.launch("cat", input="open", timeout=-1) == 125
    assert "only a part of its standard input" in pod.message.read_text()
    assert (pod.launch("cat", input="terminal", timeout=-1), printed(pod)) == (0, "a\na\n")


def test_output_that_cannot_be_stored_fails_the_run(pod):
    (pod.volume / "stdout").symlink_to("/dev/full")
    assert (pod.launch("echo a"), "lost output" in pod.message.read_text()) == (125, True)


async def test_changes_of_every_kind_come_back(tmp_path, home, language):
    write_files(home, {"same": "1", "step": "1", "old/a": "a", "moved": "m", "file": "f", "folder/x": "x", "tool": ""})
    (home / "step").chmod(0o600)
    pod = LocalPod(LocalRun(tmp_path / "run", home, language, outputs=["out"]))
    script = r"""printf 2 >step; rm -r old folder file; mv moved out/new; mkdir file empty __pycache__; chmod 755 tool
        printf y >file/y; printf z >folder; ln folder twin; ln -s ../same out/link; printf c >__pycache__/c
        printf n >"$(printf './-a b\n\\n|\377')"; touch -t 200101010000 folder file"""
    assert pod.launch(script) == 0
    await pod.fetch()
    unusual = {os.fsdecode(b"-a b\n\\n|\xff"): "n", "out/link": "-> ../same", "tool": "", "twin": "z"}
    assert tree(home) == {"same": "1", "step": "2", "out/new": "m", "file/y": "y", "folder": "z", **unusual}
    assert [(home / name).stat().st_mode & 0o777 for name in ("step", "tool")] == [0o600, 0o755]
    assert (home / "folder").stat().st_mtime == (pod.work / "folder").stat().st_mtime
    assert (home / "file").stat().st_mtime == (pod.work / "file").stat().st_mtime
    assert ((home / "empty").is_dir(), (home / "old").exists(), (home / "twin").stat().st_nlink) == (True, False, 2)


async def test_the_streams_are_exact_although_connections_break(pod, home, tmp_path, monkeypatch, capfdbinary):
    data = random.Random(0).randbytes(1_200_000)
    (tmp_path / "input").write_bytes(data)
    limits = [1 << 60, 100_000, 40, 0]
    monkeypatch.setattr("windlass_run.relay.open_link", lambda *_: pod.link(limits.pop()))
    monkeypatch.setattr("windlass_run.relay.RETRY_SECONDS", 0)
    relay = Relay({"metadata": {}, "spec": {}}, Layout("sh", "/", [], "separate"), pod.run.delivery, print)
    status = {"containerStatuses": [{"name": "main", "state": {"running": {}}}]}

    async def until(_is_done):
        watcher.on_pod({"metadata": {"name": "r-0-a", "uid": "1"}, "spec": {}, "status": status}, is_deleted=False)
        await asyncio.wait_for(relay._tasks["1"], TIMEOUT_SECONDS)

    watcher = SimpleNamespace(until=until)
    with (tmp_path / "input").open("rb") as file, tempfile.TemporaryFile() as copy:
        relay.input = Input(file.fileno(), copy)
        process = pod.start("sh", "-c", "cat /dev/stdin; printf remark >&2; printf 1 >result", input="data")
        await relay.follow(None, watcher)
        assert file.tell() == 0
    assert (process.wait(TIMEOUT_SECONDS), limits, tree(home)) == (0, [], {"result": "1"})
    assert capfdbinary.readouterr() == (data, b"remark")


@pytest.mark.parametrize("language", SHELLS)
async def test_uploaded_seeds_reach_the_images_own_directory_and_its_changes_come_back(tmp_path, home, language):
    write_files(home, {"input": "a", "out/0/step": "b", "out/1/step": "other"})
    run = LocalRun(tmp_path / "run", home, language, outputs=["out"], trials=[0, 1])
    pod = LocalPod(run, kind="trial")
    settings = {"upload": "yes", "directory": write_files(tmp_path / "image", {"own": "c"})}
    settings["seeds"] = write_files(tmp_path / "config", {"directories": f"{run.code}/out\n", "mounts": ""})
    assert pod.launch("true", timeout=-1, **settings) == 125
    upload = Upload("seed", partial(run.seeds.read, 0, size=1500))
    async with pod.link() as link:
        while await upload.advance(link):
            pass
    assert pod.launch("cat input out/step own >result", **settings) == 0
    await pod.fetch()
    assert tree(home) == {"input": "a", "out/0/step": "b", "out/1/step": "other", "result": "abc"}


@pytest.mark.parametrize("language", SHELLS)
def test_the_images_own_directory_is_saved_before_a_kill(pod, tmp_path):
    saved = f"until [ -e {pod.work}/model/step ]; do sleep 0.05; done"
    script = f"mkdir model; printf 5 >model/step; {saved}; kill -KILL $PPID"
    assert pod.launch(script, directory=write_files(tmp_path / "image", {"own": "c"})) == -signal.SIGKILL
    assert tree(pod.work) == {"model/step": "5"}
    assert pod.launch("cat model/step", directory=write_files(tmp_path / "again", {"own": "c"})) == 0
    assert printed(pod) == "5"


@pytest.mark.parametrize("language", SHELLS)
def test_temporary_files_in_the_images_own_directory_do_not_come_back(pod, tmp_path):
    saved = f"until [ -e {pod.work}/tmp/a/part ] && [ -e {pod.work}/result ]; do sleep 0.05; done"
    script = f"mkdir -p tmp/a; printf 1 | tee result >tmp/a/part; {saved}; printf 2 >result; rm -r tmp"
    assert pod.launch(script, directory=write_files(tmp_path / "image", {"own": "c"})) == 0
    assert (tree(pod.work), (pod.work / "tmp").exists()) == ({"result": "2"}, False)
