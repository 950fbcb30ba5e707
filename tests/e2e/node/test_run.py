"""`windlass run` with real containers."""

import re
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.manual import FILE, sections
from tests.support.runnable_python import runnable_base
from tests.support.saved_images import Saved, docker_archive, entry, layer
from tests.support.terminal import run_in_terminal
from tests.support.waiting import TIMEOUT_SECONDS

BUSYBOX = ("--image", "busybox:local")


class User:
    def __init__(self, cluster, namespace, folder):
        self.folder = folder
        self.command = [sys.executable, "-m", "windlass.cli", "-n", namespace]
        self.environment = cluster.environment | {"XDG_CACHE_HOME": f"{folder}/.c", "XDG_STATE_HOME": f"{folder}/.s"}

    def start(self, *arguments):
        streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
        return subprocess.Popen(
            [*self.command, *arguments],
            cwd=self.folder,
            env=self.environment,
            text=True,
            preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),  # noqa: PLW1509 - a background job ignores it
            **streams,
        )

    def run(self, *arguments):
        with self.start(*arguments) as process:
            return *process.communicate(timeout=TIMEOUT_SECONDS), process.returncode


@pytest.fixture
def user(cluster, namespace, tmp_path):
    labels = {"pod-security.kubernetes.io/enforce": "restricted"}
    cluster.apply("", {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace, "labels": labels}})
    return User(cluster, namespace, tmp_path)


def test_the_first_example_of_the_guide(user, tmp_path):
    text = sections("python/run.md")["Run a script"]
    [(name, script)] = FILE.findall(text)
    (tmp_path / name).write_text(script)
    (tmp_path / "base.tar").write_bytes(runnable_base())
    line, shown, _, content = re.search(r"\$ windlass run (.*?)\n(.*?)\$ cat (.*?)\n(.*?)```", text, re.DOTALL).groups()
    out, err, code = user.run("run", "--base", "./base.tar", *line.split())
    assert (code, out.count("\n"), out in shown) == (0, 2, True), err
    assert err.endswith(" succeeded\nfetched 1 file into checkpoints\n")
    assert (tmp_path / "checkpoints/last.txt").read_text() == content
    account = "import os, pwd; print(pwd.getpwuid(os.getuid()).pw_dir)"
    assert user.run("run", "--base", "./base.tar", "python", "-c", account)[0] == "/home/run\n"


@pytest.mark.every_runtime
def test_arguments_stay_text_and_a_failure_returns_its_code_and_its_files(user, tmp_path):
    script = 'echo "$@" "$TEXT"; echo kept >out/file; exit 3'
    words = ("sh", "-c", script, "-", "--help", "$(HOME)", "$$", "-n=1")
    out, err, code = user.run("run", *BUSYBOX, "--output", "out", "-e", "TEXT=$(HOME)", *words)
    assert (out, code) == ("--help $(HOME) $$ -n=1 $(HOME)\n", 3), err
    assert (tmp_path / "out/file").read_text() == "kept\n"


def test_ctrl_c_cancels_a_gang_and_the_files_of_its_deleted_pods_come_back(user, tmp_path):
    script = "echo $RANK >out/same; echo >out/own-$RANK; echo $WORLD_SIZE; exec sleep 600"
    with user.start("run", *BUSYBOX, "--nodes", "2", "--output", "out", "sh", "-c", script) as process:
        assert {process.stdout.readline(), process.stdout.readline()} == {"[0] 2\n", "[1] 2\n"}
        process.send_signal(signal.SIGINT)
        _, err = process.communicate(timeout=TIMEOUT_SECONDS)
    assert (process.returncode, "was cancelled" in err) == (130, True), err
    assert {path.name: path.read_text() for path in tmp_path.glob("out/*")} == {
        "same": "0\n",
        "own-0": "\n",
        "own-1": "\n",
    }


def test_a_detached_sweep_is_listed_attached_and_summed_up(user, tmp_path):
    script = "echo {index} of $WINDLASS_COUNT | tee out/n; exit $((WINDLASS_INDEX * 5))"
    name = user.run("run", *BUSYBOX, "-d", "--array=2", "--cpus=0.1", "--output=out", "sh", "-c", script)[0].strip()
    out, err, code = user.run("runs", "attach", name)
    assert (sorted(out.splitlines()), code) == (["[0] 0 of 2", "[1] 1 of 2"], 5), err
    assert "1 of 2 trials succeeded\n  trial 1: exited with 5\n" in err
    assert (tmp_path / "out/1/n").read_text() == "1 of 2\n"
    assert user.run("runs")[0].splitlines()[1].split()[:2] == [name, "Failed"]


def test_a_program_that_exits_with_0_at_its_time_limit_has_failed_and_is_not_restarted(user, cluster, namespace):
    _, err, code = user.run("run", *BUSYBOX, "--time=3s", "sh", "-c", "trap 'exit 0' TERM; sleep 600 & wait")
    assert (bool(code), "was stopped at its time limit" in err) == (True, True), err
    assert len(cluster.get("pods", "-n", namespace)["items"]) == 1


def test_an_image_without_a_shell_runs_with_or_without_its_client(user, cluster, tmp_path):
    program = entry("echo", Path(shutil.which("busybox")).read_bytes(), mode=0o755)
    archive = tmp_path / "bare.tar"
    archive.write_bytes(docker_archive(Saved([layer(program)], ["bare:1"])))
    cluster.windlass("images", "import", str(archive), "--data-dir", str(cluster.data_dir))
    with user.start("run", "--image", "bare:1", "/echo", "alone") as process:
        submitted = next(line for line in process.stderr if line.startswith("submitted "))
        process.kill()
    out, err, code = user.run("run", "--image", "bare:1", "/echo", "attached")
    assert (out, code, err.count("submitted ")) == ("attached\n", 0, 1), err
    assert "starts without the launcher" in err
    out, err, code = user.run("runs", "attach", submitted.split()[1])
    assert (out, code) == ("alone\n", 0), err


def test_a_failed_rank_ends_a_gang_with_its_exit_code(user):
    _, err, code = user.run("run", *BUSYBOX, "--nodes", "2", "sh", "-c", "[ $RANK = 0 ] || exit 7; exec sleep 600")
    assert code == 7, err


def test_a_shell_has_a_terminal_and_returns_its_exit_code(user):
    steps = [(b"$ ", b"test -t 0 && echo $((6 * 7)); exit 4\r")]
    text, code = run_in_terminal([*user.command, "run", *BUSYBOX, "--shell"], user.environment, steps)
    assert ("42\r\n" in text, code) == (True, 4), text
