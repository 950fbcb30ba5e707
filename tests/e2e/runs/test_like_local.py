"""`windlass run X` leaves the same files, streams and exit code as X. Both sides have the same Python and BusyBox."""

import hashlib
import os
import re
import shutil
import signal
import stat
import subprocess
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

import pytest
import yaml

from tests.support.disconnects import run_and_disconnect
from tests.support.python_images import write_files
from tests.support.repository import ROOT
from tests.support.run_user import RunUser, busybox_tools
from tests.support.waiting import TIMEOUT_SECONDS

pytestmark = [pytest.mark.root, pytest.mark.busybox]


@dataclass(frozen=True)
class Program:
    """An entry of programs.yaml.

    A project gets `sh` as job.sh or `python` as job.py, and the shell commands `before` prepare it. The user then types
    `line`, in which $RUN is empty or `windlass run` with the `options`. `code` is the local exit code. `notice` is a
    pattern for lines that Windlass must add to the standard error.

    A known difference lists exactly what is `different`, and quotes its `limit` from the manual.
    """

    sh: str = ""
    python: str = ""
    before: str = ""
    line: str = ""
    options: str = ""
    code: int = 0
    notice: str = ""
    different: Sequence[str] = ()
    limit: str = ""


PROGRAMS = yaml.safe_load(Path(__file__).with_name("programs.yaml").read_bytes())


@pytest.fixture(scope="module")
def user(process_cluster, tmp_path_factory):
    tools = tmp_path_factory.mktemp("tools")
    for name in busybox_tools():
        (tools / name).symlink_to(shutil.which("busybox"))
    (tools / "python").symlink_to(Path(sys._base_executable).resolve())
    with process_cluster.temporary_namespace() as name:
        labels = {"pod-security.kubernetes.io/enforce": "restricted"}
        process_cluster.apply(
            "", {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": labels}}
        )
        user = RunUser(process_cluster, name, tmp_path_factory.mktemp("home"))
        user.environment["PATH"] = f"{tools}:{user.environment['PATH']}"
        yield user


@pytest.fixture(autouse=True)
def deleted_runs(user):
    """Release each run's claim, so that the tests do not depend on the disk's free space."""
    yield
    user.cluster.request("DELETE", f"{user.cluster.api.path('jobs', user.namespace)}?propagationPolicy=Background")


def shell(line, directory, environment):
    with subprocess.Popen(
        ["sh", "-c", line],
        cwd=directory,
        env=environment,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        start_new_session=True,
        preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),  # noqa: PLW1509 - a background job ignores it
    ) as process:
        try:
            out, err = process.communicate(timeout=TIMEOUT_SECONDS)
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, signal.SIGKILL)
            raise
    code = process.returncode if process.returncode >= 0 else 128 - process.returncode
    return {"exit code": code, "standard output": out, "standard error": err}


def shortened(value):
    """Keep pytest from comparing megabytes character by character."""
    if isinstance(value, bytes) and len(value) > 2000:
        return (len(value), hashlib.sha256(value).hexdigest(), value[-200:])
    return value


def describe(path):
    status = path.lstat()
    if path.is_symlink():
        return f"-> {path.readlink()}"
    if path.is_file():
        return (stat.filemode(status.st_mode), status.st_nlink, shortened(path.read_bytes()))
    return stat.filemode(status.st_mode)


def outcome(program, directory, environment):
    script = {"job.py": program.python} if program.python else {"job.sh": program.sh}
    write_files(directory, {"requirements.txt": "", **script})
    prepared = shell(f"set -e; {program.before}", directory, environment)
    assert prepared["exit code"] == 0, prepared
    default = "$RUN python job.py" if program.python else "$RUN sh job.sh"
    streams = shell(program.line or default, directory, environment)
    paths = [path for path in directory.rglob("*") if "__pycache__" not in path.parts]
    files = {f"./{path.relative_to(directory)}": describe(path) for path in paths}
    return {name: shortened(value) for name, value in streams.items()} | files


@pytest.mark.parametrize("name", PROGRAMS)
def test_a_run_equals_the_local_command(user, tmp_path, name):
    program = Program(**PROGRAMS[name])
    local = outcome(program, tmp_path / "local/project", {"PATH": user.environment["PATH"]})
    assert local["exit code"] == program.code, local

    run = " ".join([*user.run, "--quiet", program.options])
    remote = outcome(program, tmp_path / "remote/project", user.environment | {"RUN": run})
    if program.notice:
        remote["standard error"], count = re.subn(f"(?m)^{program.notice}\n".encode(), b"", remote["standard error"])
        assert count, remote
    different = [key for key in local | remote if local.get(key) != remote.get(key)]
    lines = [f"{key!r}: {local.get(key)} locally, but {remote.get(key)}" for key in different]
    assert set(different) == set(program.different), "\n".join(lines)
    assert bool(program.limit) == bool(different)
    assert program.limit in " ".join((ROOT / "docs/python/limits.md").read_text().split())


@pytest.fixture
def endless(user, tmp_path):
    """Write a program that prints until /tmp/go exists, and return the options for a command in its project."""
    script = "until [ -e /tmp/go ]; do echo step; usleep 100000; done; echo weights >model"
    write_files(tmp_path, {"requirements.txt": "", "job.sh": script})
    return {"cwd": tmp_path, "env": user.environment}


def test_a_run_continues_after_its_connections_are_lost(user, endless, tmp_path):
    submitted = run_and_disconnect([*user.run, "sh", "job.sh"], "both sockets", user.running_pod, **endless)
    assert submitted.exit_code == 141
    pod = user.running_pod()["metadata"]
    attach = [*user.windlass, "runs", "attach", pod["labels"]["windlass.dev/run"]]
    for way in ("both pipes", "hang-up without a signal"):
        assert run_and_disconnect(attach, way, user.running_pod, **endless).exit_code
    for command in ([*user.windlass, "exec", pod["name"], "--", "touch", "/tmp/go"], attach):
        subprocess.run(command, check=True, capture_output=True, timeout=TIMEOUT_SECONDS, **endless)
    assert (tmp_path / "model").read_text() == "weights\n"


def test_a_reader_that_exits_cancels_the_run_with_a_message(user, endless):
    outcome = run_and_disconnect([*user.run, "sh", "job.sh"], "stdout pipe", lambda: None, **endless)
    assert outcome.exit_code == 141
    assert "cancelled, and the reader of its output has exited" in outcome.remaining


def test_a_run_continues_after_a_connection_with_merged_streams_is_lost(user, endless, tmp_path):
    outcome = run_and_disconnect([*user.run, "sh", "job.sh"], "shared pipe", user.running_pod, **endless)
    assert outcome.exit_code == 141
    pod = user.running_pod()["metadata"]
    attach = [*user.windlass, "runs", "attach", pod["labels"]["windlass.dev/run"]]
    for command in ([*user.windlass, "exec", pod["name"], "--", "touch", "/tmp/go"], attach):
        subprocess.run(command, check=True, capture_output=True, timeout=TIMEOUT_SECONDS, **endless)
    assert (tmp_path / "model").read_text() == "weights\n"
