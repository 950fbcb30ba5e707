"""kubectl's and the Python client's streams through a real API server and a real agent's server, over mutual TLS.

The containers are processes of this machine; what a real runtime does with streams is its own suite's to show.
"""

import gc
import hashlib
import os
import re
import shutil
import socket
import subprocess
import sys
import threading
import time
import urllib.request
import warnings
from contextlib import contextmanager
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import kubernetes
import pytest
from kubernetes.stream import portforward, stream

from tests.support.terminal import run_in_terminal
from tests.support.threaded_servers import in_thread
from tests.support.waiting import wait_until
from windlass.testing.ports import free_port

PATIENCE = 60
pytestmark = pytest.mark.kubectl


@pytest.fixture
def execute(kubectl):
    return partial(kubectl, "exec", "web", "-c", "main")


def until_stuck(pid):
    """Return when a process that writes without end finds no more room."""
    before, written = -1, 0
    while before != written or not written:
        time.sleep(0.2)
        before, written = written, int(re.search(r"wchar: (\d+)", Path(f"/proc/{pid}/io").read_text())[1])


class TestExec:
    def test_output_exit_code_and_errors(self, execute):
        done = execute("--", "sh", "-c", "echo out; echo err >&2; exit 7", check=False)
        assert (done.returncode, done.stdout) == (7, b"out\n")
        assert done.stderr.startswith(b"err\n")
        assert b"exit code 7" in done.stderr
        assert b"failed to start" in execute("--", "/no/such", check=False).stderr

    def test_it_runs_once_and_is_audited(self, execute, features, tmp_path):
        def events():
            return [one for one in features.events() if tmp_path.name in one["requestURI"]]

        execute("--", "sh", "-c", f"echo ran >>{tmp_path}/runs")
        assert (tmp_path / "runs").read_text() == "ran\n"
        wait_until(lambda: len(events()) > 1)
        assert [one["stage"] for one in events()] == ["ResponseStarted", "ResponseComplete"]
        assert {one["responseStatus"]["code"] for one in events()} == {101}

    def test_stdin_and_its_end(self, execute):
        data = os.urandom(2_000_000)
        done = execute("-i", "--", "sha256sum", data=data)
        assert done.stdout.split()[0].decode() == hashlib.sha256(data).hexdigest()

    def test_an_oidc_user(self, api, kubectl, features):
        user, server = f"{features.provider.url}#u1", f"--server=https://127.0.0.1:{api.port}"
        kubectl("create", "rolebinding", "oidc", "--clusterrole=cluster-admin", f"--user={user}")
        trust, token = f"--certificate-authority={api.data_dir.pki}/ca.crt", f"--token={features.provider.token()}"
        done = kubectl("--kubeconfig=/dev/null", server, trust, token, "exec", "web", "-c", "main", "--", "echo", "hi")
        assert done.stdout == b"hi\n"
        assert (user, 101) in [(one["user"]["username"], one["responseStatus"]["code"]) for one in features.events()]

    def test_large_output(self, execute):
        assert execute("--", "head", "-c", "30000000", "/dev/zero").stdout == bytes(30_000_000)

    def test_three_hundred_words(self, execute):
        words = [f"{n} $x '" for n in range(300)]
        done = execute("--", "printf", "%s\\n", *words)
        assert (done.stderr, done.stdout.decode().splitlines()) == (b"", words)

    def test_terminal(self, agent, environment):
        command = ["kubectl", "exec", "-it", "web", "-c", "main", "--", "bash", "--norc"]
        keys = b"until stty size | grep ^41; do :; done; echo $((40+2)); exit 5\r"
        seen, code = run_in_terminal(command, environment, [(b"$" if os.geteuid() else b"#", keys)], size=(41, 123))
        assert code == 5
        assert "41 123" in seen, seen
        assert "42" in seen
        agent.until_idle()

    def test_a_killed_client_ends_its_process(self, agent, environment):
        """Also one that does not read its stdin while the client has more for it."""
        for command, stdin in ((["sleep", "1000"], False), (["sleep", "1000"], True)):
            source = subprocess.Popen(["cat", "/dev/zero"], stdout=subprocess.PIPE) if stdin else None
            client = subprocess.Popen(
                ["kubectl", "exec", *(["-i"] if stdin else []), "web", "-c", "main", "--", *command],
                env=environment,
                stdin=source.stdout if source else subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
            )
            wait_until(lambda: agent.runtime.open, PATIENCE)
            if source:
                until_stuck(source.pid)
            client.kill()
            client.wait(PATIENCE)
            if source:
                source.stdout.close()
                source.kill()
                source.wait(PATIENCE)
            agent.until_idle()

    def test_rejections_are_reported(self, kubectl, execute):
        assert b'pods "gone" not found' in kubectl("exec", "gone", "--", "true", check=False).stderr
        ended = kubectl("exec", "web", "-c", "ended", "--", "true", check=False)
        assert b'container "ended" in pod "web" is not running' in ended.stderr


class TestCopyAttachForward:
    def test_cp_both_ways(self, kubectl, tmp_path):
        there = Path("/tmp") / f"cp-{os.urandom(4).hex()}"
        source = tmp_path / "source"
        source.mkdir()
        (source / "random").write_bytes(os.urandom(1_000_000))
        try:
            kubectl("cp", "-c", "main", str(source), f"web:{there}")
            assert (there / "random").read_bytes() == (source / "random").read_bytes()
            kubectl("cp", "-c", "main", f"web:{there}", str(tmp_path / "back"))
            assert (tmp_path / "back" / "random").read_bytes() == (source / "random").read_bytes()
        finally:
            shutil.rmtree(there, ignore_errors=True)

    def test_attach(self, kubectl):
        assert kubectl("attach", "-i", "web", "-c", "main", data=b"hello\n").stdout == b"attached\nhello\n"

    def test_port_forward(self, kubectl, environment, files):
        with forward(environment, files.port) as (port, process):
            for _ in range(30):
                assert fetch(port, "small") == b"small"
            wanted = hashlib.sha256(files.large).digest()
            results = []
            threads = [threading.Thread(target=lambda: results.append(fetch(port, "large"))) for _ in range(4)]
            for thread in threads:
                thread.start()
            for thread in threads:
                thread.join(PATIENCE)
            assert [hashlib.sha256(result).digest() for result in results] == [wanted] * 4
            assert process.poll() is None

    def test_a_port_without_a_listener(self, kubectl, environment):
        with forward(environment, free_port()) as (port, process):
            with socket.create_connection(("127.0.0.1", port), timeout=PATIENCE) as client:
                try:
                    assert client.recv(1) == b""
                except ConnectionResetError:
                    pass
            said = b""
            while b"refused" not in said:
                line = process.stdout.readline()
                assert line, said
                said += line

    def test_a_client_that_does_not_read(self, kubectl, environment, files):
        """One stuck connection is no reason for the others to wait, as long as its share of the buffers lasts."""
        with forward(environment, files.port) as (port, _):
            assert fetch(port, "small") == b"small"
            with socket.create_connection(("127.0.0.1", port), timeout=PATIENCE) as stuck:
                stuck.sendall(b"GET /small HTTP/1.0\r\n\r\n")
                assert fetch(port, "small") == b"small"


class TestSpdy:
    """The same kubectl, made to use SPDY as versions up to 1.29 do."""

    @pytest.fixture
    def environment(self, environment):
        return environment | {"KUBECTL_REMOTE_COMMAND_WEBSOCKETS": "false", "KUBECTL_PORT_FORWARD_WEBSOCKETS": "false"}

    test_output_exit_code_and_errors = TestExec.test_output_exit_code_and_errors
    test_it_runs_once_and_is_audited = TestExec.test_it_runs_once_and_is_audited
    test_stdin_and_its_end = TestExec.test_stdin_and_its_end
    test_terminal = TestExec.test_terminal
    test_a_killed_client_ends_its_process = TestExec.test_a_killed_client_ends_its_process
    test_rejections_are_reported = TestExec.test_rejections_are_reported
    test_cp_both_ways = TestCopyAttachForward.test_cp_both_ways
    test_attach = TestCopyAttachForward.test_attach

    def test_port_forward(self, kubectl, environment, files):
        with forward(environment, files.port) as (port, _):
            assert [fetch(port, "small"), fetch(port, "large")] == [b"small", files.large]

    def test_a_stopping_server_is_no_success(self, api, agent, environment):
        command = ["kubectl", "exec", "web", "-c", "main", "--", "sh", "-c", "echo started; exec sleep 1000"]
        with subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as client:
            assert client.stdout.readline() == b"started\n"
            api.stop()
            api.start()
            assert b"the API server ended the session" in client.communicate(timeout=PATIENCE)[1]
        assert client.returncode == 1
        agent.until_idle()


def test_kr8s_forwards_a_port(api, agent, environment, files):
    """kr8s offers no subprotocol."""
    script = """if True:
        import sys, urllib.request, kr8s.objects
        with kr8s.objects.Pod.get("web").portforward(int(sys.argv[1]), local_port=int(sys.argv[2])) as port:
            print(urllib.request.urlopen(f"http://127.0.0.1:{port}/small").read().decode())
    """
    command = [sys.executable, "-c", script, str(files.port), str(free_port())]
    done = subprocess.run(command, env=environment, capture_output=True, timeout=PATIENCE, check=False)
    assert done.stdout == b"small\n", done.stderr


@contextmanager
def forward(environment, remote):
    process = subprocess.Popen(
        ["kubectl", "port-forward", "pod/web", f":{remote}", "--address=127.0.0.1"],
        env=environment,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
    )
    try:
        line = process.stdout.readline().decode()
        found = re.search(r"127\.0\.0\.1:(\d+) ->", line)
        assert found, line + process.stdout.read().decode()
        yield int(found[1]), process
    finally:
        process.terminate()
        process.wait(PATIENCE)
        process.stdout.close()


def fetch(port, name):
    with urllib.request.urlopen(f"http://127.0.0.1:{port}/{name}", timeout=PATIENCE) as answer:
        return answer.read()


class Quiet(SimpleHTTPRequestHandler):
    def log_message(self, *_arguments):
        """Say nothing."""


@pytest.fixture
def files(tmp_path):
    """A web server that listens on loopback, as a pod might."""
    (tmp_path / "small").write_bytes(b"small")
    large = os.urandom(20_000_000)
    (tmp_path / "large").write_bytes(large)
    server = ThreadingHTTPServer(("127.0.0.1", 0), partial(Quiet, directory=str(tmp_path)))
    server.port, server.large = server.server_address[1], large
    with in_thread(server):
        yield server


class TestPythonClient:
    @pytest.fixture
    def core(self, api, agent):
        configuration = kubernetes.client.Configuration()
        path = str(api.data_dir.root / "admin.kubeconfig")
        kubernetes.config.load_kube_config(path, client_configuration=configuration)
        with kubernetes.client.ApiClient(configuration) as client:
            yield kubernetes.client.CoreV1Api(client)
            for thread in threading.enumerate():
                if thread.name.startswith("Kubernetes port forward"):
                    thread.join(PATIENCE)
        with warnings.catch_warnings():  # the client leaves its sockets to the garbage collector
            warnings.simplefilter("ignore", ResourceWarning)
            gc.collect()
        agent.until_idle()

    def test_exec(self, core):
        command = ["sh", "-c", "echo hi; echo bad >&2"]
        said = stream(
            core.connect_get_namespaced_pod_exec,
            "web",
            "default",
            container="main",
            command=command,
            stdin=False,
            stdout=True,
            stderr=True,
            tty=False,
        )
        assert sorted(said.split()) == ["bad", "hi"]

    def test_interactive(self, core):
        shell = stream(
            core.connect_get_namespaced_pod_exec,
            "web",
            "default",
            container="main",
            command=["sh"],
            stdin=True,
            stdout=True,
            stderr=True,
            tty=False,
            _preload_content=False,
        )
        shell.write_stdin("echo $((1+2))\n")
        assert shell.readline_stdout(timeout=PATIENCE) == "3"
        shell.write_stdin("exit 4\n")
        shell.run_forever(timeout=PATIENCE)
        assert shell.returncode == 4
        shell.close()

    def test_port_forward(self, core, files):
        forwarded = portforward(core.connect_get_namespaced_pod_portforward, "web", "default", ports=str(files.port))
        connection = forwarded.socket(files.port)
        connection.settimeout(PATIENCE)
        connection.sendall(b"GET /small HTTP/1.0\r\n\r\n")
        received = b""
        while data := connection.recv(4096):
            received += data
        assert received.endswith(b"small")
        assert forwarded.error(files.port) is None
        connection.close()
