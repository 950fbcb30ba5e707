"""The commands that stream, with real containers, pipes and terminals; and the output that must equal kubectl's."""

import json
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import termios
from contextlib import contextmanager
from pathlib import Path

import pytest
import yaml

from tests.support.cluster import COMMAND_TIMEOUT
from tests.support.containers import RUN
from tests.support.manual import Shell, sections
from tests.support.pods import pod_manifest
from tests.support.terminal import run_in_terminal
from windlass.testing.ports import free_port

WINDLASS = (sys.executable, "-m", "windlass.cli")
BINARY = bytes(range(256)) * 4096


@pytest.fixture
def command(namespace):
    """Return the arguments of a command line in the test's namespace."""
    return lambda verb, *more: [*WINDLASS, *verb.split(), "-n", namespace, *more]


@pytest.fixture
def run(cluster, command):
    def run(*arguments, **options):
        options = {"capture_output": True, "env": cluster.environment, "timeout": COMMAND_TIMEOUT, **options}
        return subprocess.run(command(*arguments), check=False, **options)

    return run


@pytest.fixture
def start(cluster, command):
    @contextmanager
    def start(*arguments, **streams):
        streams = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, **streams}
        # A shell starts background jobs with SIGINT ignored, and that is inherited.
        line = ["env", "--default-signal=INT", *command(*arguments)]
        with subprocess.Popen(line, env=cluster.environment, **streams) as process:
            try:
                yield process
            finally:
                process.kill()

    return start


@pytest.fixture
def run_pod(cluster, namespace):
    def run_pod(name, script, **fields):
        container = {"command": ["sh", "-c", script], "ports": [{"name": "echo", "containerPort": 7000}]}
        cluster.create(namespace, pod_manifest(name, container=container, labels={"app": "web"}, **fields))
        cluster.wait(lambda: cluster.logs(namespace, name))

    return run_pod


def read_until(stream, pattern):
    for line in stream:
        if found := re.search(pattern, line):
            return found
    raise AssertionError(f"no line matches {pattern}")


def interrupt(process):
    process.send_signal(signal.SIGINT)
    return process.wait(COMMAND_TIMEOUT), process.stderr.read()


def test_exec_passes_bytes_and_the_exit_code(cluster, namespace, manifest, run):
    workload = cluster.deploy(namespace, manifest(replicas=1))
    done = run("exec", "-i", workload, "--", "sh", "-c", "cat; echo end >&2; exit 7", input=BINARY)
    assert (done.returncode, done.stderr) == (7, b"end\ncommand terminated with exit code 7\n")
    assert done.stdout == BINARY


def test_exec_has_a_terminal_that_follows_the_local_one(run_pod, start):
    run_pod("web", f"echo up; {RUN}")
    script = 'for size in "37 111" "20 60"; do until [ "$(stty size)" = "$size" ]; do sleep 0.1; done; echo "is $size"; done; read x'
    terminal, its_end = os.openpty()
    termios.tcsetwinsize(terminal, (37, 111))
    before = termios.tcgetattr(its_end)
    with (
        open(terminal, "r+b", buffering=0) as screen,
        start("exec -it web", "--", "sh", "-c", script, stdin=its_end) as process,
    ):
        read_until(process.stdout, b"is 37 111")
        termios.tcsetwinsize(terminal, (20, 60))
        process.send_signal(signal.SIGWINCH)
        read_until(process.stdout, b"is 20 60")
        screen.write(b"\x03")
        assert process.wait(COMMAND_TIMEOUT) == 130
        assert b"exit code 130" in process.stderr.read()
        assert termios.tcgetattr(its_end) == before
    os.close(its_end)


def test_logs_are_raw_in_a_pipe_and_filtered_on_a_terminal(cluster, run_pod, run, command):
    run_pod("web", rf"printf '\033[31mred\033[0m \033]0;title\007 \377\n'; {RUN}")
    assert run("logs web").stdout == b"\x1b[31mred\x1b[0m \x1b]0;title\x07 \xff\n"
    shown, code = run_in_terminal(command("logs -l app=web"), {**cluster.environment, "TERM": "xterm"}, [])
    assert (shown.strip(), code) == ("\x1b[36m[pod/web/main] \x1b[0mred \\x1b]0;title\\x07 \\xff", 0)


def test_logs_follow_new_pods_and_restarts(cluster, namespace, run_pod, run, start):
    script = "echo started; until [ -e /tmp/stop ]; do sleep 0.1; done; rm /tmp/stop; echo stopped"
    run_pod("a", script)
    with start("logs -f -l app=web") as process:
        assert process.stdout.readline() == b"[pod/a/main] started\n"
        run_pod("b", script)
        assert process.stdout.readline() == b"[pod/b/main] started\n"
        run("exec a", "--", "sh", "-c", "touch /tmp/stop").check_returncode()
        assert [process.stdout.readline() for _ in range(2)] == [b"[pod/a/main] stopped\n", b"[pod/a/main] started\n"]
        assert interrupt(process) == (130, b"")
    assert run("logs -l app=web --previous --tail 1").stdout == b"[pod/a/main] stopped\n"


def test_following_ends_with_the_pod_or_the_pipe(run_pod, run, start):
    run_pod("count", "seq 50000", restartPolicy="Never")
    done = run("logs -f count")
    assert (done.returncode, done.stdout.split()) == (0, [b"%d" % number for number in range(1, 50001)])
    with start("logs -f count") as process:
        process.stdout.readline()
        process.stdout.close()
        assert (process.wait(COMMAND_TIMEOUT), process.stderr.read()) == (141, b"")


def test_watch_prints_changes(cluster, namespace, start):
    with start("get configmaps -w") as process:
        read_until(process.stdout, b"kube-root-ca.crt")
        cluster.create(namespace, {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "new"}})
        assert process.stdout.readline().startswith(b"new                0      ")
        assert interrupt(process) == (130, b"")


def test_a_template_is_exact_in_a_pipe_and_filtered_on_a_terminal(cluster, run, command):
    run("create configmap c", "--from-literal=a=\x1b]0;title\x07").check_returncode()
    assert run("get configmap c -o jsonpath={.data.a}").stdout == b"\x1b]0;title\x07"
    shown = run_in_terminal(command("get configmap c -o jsonpath={.data.a}"), cluster.environment, [])
    assert shown == ("\\x1b]0;title\\x07", 0)


def test_port_forward_to_a_service_outlives_its_pod(cluster, namespace, run_pod, start):
    def exchange(port):
        with socket.create_connection(("127.0.0.1", port), COMMAND_TIMEOUT) as connection:
            connection.sendall(BINARY)
            connection.shutdown(socket.SHUT_WR)
            with connection.makefile("rb") as response:
                return response.read().split()

    script = "nc -ll -p 7000 -e sh -c 'hostname; wc -c' & until netstat -ltn | grep 7000; do sleep 0.1; done; " + RUN
    spec = {"selector": {"app": "web"}, "ports": [{"port": 80, "targetPort": "echo"}]}
    cluster.create(namespace, {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"}, "spec": spec})
    run_pod("a", script)
    cluster.wait_ready(namespace, "a")
    with start("port-forward svc/web :80") as process:
        port = int(read_until(process.stdout, rb"^Forwarding from 127\.0\.0\.1:(\d+) -> 7000$")[1])
        assert exchange(port) == [b"a", b"1048576"]
        cluster.request("DELETE", f"{cluster.api.path('pod', namespace, 'a')}?gracePeriodSeconds=0")
        run_pod("b", script)
        cluster.wait_ready(namespace, "b")
        assert exchange(port) == [b"b", b"1048576"]
        assert interrupt(process) == (130, b"")


@pytest.mark.parametrize(
    "line", ["get deploy,rs,pods -o wide --show-labels", "get deploy/web -o yaml", "get pods -o json"]
)
def test_output_equals_kubectls(cluster, namespace, manifest, run, line):
    def without_ages(text):
        return re.sub(r"(?<=   )\d+[ms](\d+s)? +|(?<=   )AGE +", "AGE ", text)

    cluster.deploy(namespace, manifest(replicas=1))
    ours, theirs = run(line, text=True).stdout, cluster.kubectl(*line.split(), "-n", namespace)
    if "wide" in line:
        assert without_ages(ours) == without_ages(theirs)
    else:
        assert yaml.safe_load(ours) == yaml.safe_load(theirs)


@pytest.fixture
def as_nobody():
    """Run `windlass` as a user without privileges, in a home of its own."""
    home = tempfile.mkdtemp()  # only root may enter tmp_path
    shutil.chown(home, 65534, 65534)
    nobody = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"]

    def run(*arguments, check=True, **options):
        options |= {"cwd": home, "env": {"HOME": home, "PATH": "/usr/bin:/bin"}, "text": True}
        done = subprocess.run(
            [*nobody, *WINDLASS, *arguments], capture_output=True, check=False, timeout=COMMAND_TIMEOUT, **options
        )
        assert not (check and done.returncode), done.stderr
        return done

    if run("version", check=False).returncode:  # the checkout is in a private folder, such as root's home
        nobody += ["--inh-caps=+dac_read_search", "--ambient-caps=+dac_read_search"]
    yield run
    run("down", "--purge", "--grace", "1", check=False)
    shutil.rmtree(home)


@pytest.mark.root
@pytest.mark.long
def test_without_root_up_offers_a_runtime_that_runs_programs(as_nobody):
    up = ["up", "--port", str(free_port())]
    rejected = as_nobody(*up, check=False)
    assert (rejected.returncode, "sudo" in rejected.stderr) == (1, True)
    image, options = re.search(r"`image: (\w+)`.* add `(.*?)`", rejected.stderr).groups()
    as_nobody(*up, *options.split())
    pod = pod_manifest(image=image, container={"command": ["sh", "-c", f"id -u; {RUN}"]})
    as_nobody("apply", "-f", "-", "--wait", input=json.dumps(pod))
    done = as_nobody("exec", "web", "--", "id", "-u")
    assert (done.stdout, done.stderr, as_nobody("logs", "web").stdout) == ("65534\n", "", "65534\n")


def test_getting_started_works_without_kubectl(cluster, namespace, tmp_path):
    """Every section but the first runs: the cluster is already there, and stays."""
    config = yaml.safe_load(Path(cluster.environment["KUBECONFIG"]).read_text())
    config["contexts"][0]["context"]["namespace"] = namespace
    (tmp_path / "kubeconfig").write_text(yaml.safe_dump(config))
    address = cluster.get("node", "node1")["status"]["addresses"][0]["address"]
    replacements = {"10.243.0.1": address, "30080": "30931", "\nwindlass down\n": "\n"}
    shell = Shell({**cluster.environment, "KUBECONFIG": str(tmp_path / "kubeconfig")}, tmp_path, replacements)
    output = {
        name: shell.follow("start/getting_started.md", name) for name in list(sections("start/getting_started.md"))[1:]
    }
    assert re.search(r"^web-\w+-\w+$", output["Deploy an application"], re.MULTILINE)
    assert len(re.findall(r"^\[pod/web-.*/web\] listening$", output["Look at it"], re.MULTILINE)) == 2
    assert "+  replicas: 3" in output["Change it"]
    assert "successfully rolled out" in output["Change it"]
    assert cluster.get("deployments", "-n", namespace)["items"] == []
