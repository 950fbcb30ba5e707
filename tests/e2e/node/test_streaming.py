"""exec, cp, attach, port-forward, debug and logs with an unmodified kubectl, and the Python client's streams.

The tests share one pod. Those that reach the runtime driver's streams run on every runtime.
"""

import gc
import hashlib
import json
import os
import re
import socket
import subprocess
import threading
import urllib.request
import warnings

import kubernetes
import pytest
from kubernetes.stream import portforward, stream

from tests.support.containers import RUN
from tests.support.pods import pod_manifest
from tests.support.terminal import run_in_terminal

PATIENCE = 120
SETUP = "test -e /bin/sha256sum || /bin/busybox --install -s /bin"
SERVE = "mkdir -p /www && echo hello from the pod > /www/index.html && busybox httpd -p 8080 -h /www"
SCRIPT = f"{SETUP}; {SERVE}; echo started; {RUN}"


def pod(name, image, command=SCRIPT, **container):
    main = {"imagePullPolicy": "Never", "command": ["/bin/sh", "-c", command], **container}
    return pod_manifest(name, labels={"app": name}, image=image, container=main, terminationGracePeriodSeconds=1)


def run_pod(cluster, namespace, image, name="web", **options):
    cluster.create(namespace, pod(name, image, **options))
    cluster.wait_ready(namespace, name)


def run_server(cluster, namespace, image, name):
    """Start a web server, and return kubectl's arguments to run a command in it."""
    run_pod(cluster, namespace, image, name)
    cluster.wait(lambda: "started" in cluster.logs(namespace, name))
    return ["-n", namespace, "exec", name]


@pytest.fixture(scope="module")
def image(cluster):
    return "host" if cluster.runtime == "process" else "busybox:local"


@pytest.fixture(scope="module")
def namespace(cluster):
    with cluster.temporary_namespace() as name:
        yield name


@pytest.fixture(scope="module")
def web(cluster, namespace, image):
    return run_server(cluster, namespace, image, "web")


def in_terminal(cluster, *arguments, says):
    return run_in_terminal(["kubectl", *arguments], cluster.environment, says)


@pytest.mark.every_runtime
class TestExec:
    def test_output_and_exit_code(self, cluster, web):
        ok = cluster.run("kubectl", *web, "--", "sh", "-c", "echo out; echo err >&2")
        assert (ok.stdout, ok.stderr) == ("out\n", "err\n")
        failed = cluster.run("kubectl", *web, "--", "sh", "-c", "echo before; exit 7", check=False)
        assert (failed.returncode, failed.stdout) == (7, "before\n")
        assert "command terminated with exit code 7" in failed.stderr

    def test_a_command_that_is_not_there(self, cluster, web):
        failed = cluster.run("kubectl", *web, "--", "/no/such/command", check=False)
        assert failed.returncode != 0
        assert "no such file" in (failed.stderr + failed.stdout).lower() or "not found" in failed.stderr + failed.stdout

    def test_stdin_ends_where_the_input_ends(self, cluster, web):
        """Version 5 of the protocol can end stdin: `wc` answers only then."""
        data = "x" * 100_000 + "\n"
        assert cluster.kubectl(*web, "-i", "--", "wc", "-c", text=data).strip() == str(len(data))

    def test_many_words_and_no_shell_in_between(self, cluster, web):
        words = [f"word {n} $HOME \"'" for n in range(150)]
        assert cluster.kubectl(*web, "--", "printf", "%s\\n", *words).splitlines() == words

    def test_large_output_is_whole(self, cluster, web):
        done = subprocess.run(
            ["kubectl", *web, "--", "sh", "-c", "dd if=/dev/zero bs=1M count=64 2>/dev/null"],
            env=cluster.environment,
            capture_output=True,
            check=True,
            timeout=PATIENCE,
        )
        assert len(done.stdout) == 64 * 1024 * 1024
        assert not done.stdout.strip(b"\0")

    def test_terminal(self, cluster, web):
        """-it: a prompt, a window size, a job ended by ^C, and the shell's exit code."""
        seen, code = in_terminal(
            cluster,
            *web,
            "-it",
            "--",
            "sh",
            says=[
                (b"#", b"until stty size | grep ^37; do sleep 0.1; done; sh -c 'tty; exec sleep 1000'\r"),
                (b"/dev/pts", b"\x03"),  # one job, whenever ^C comes
                (b"^C", b"echo again $((40+2)); exit 5\r"),
            ],
        )
        assert "37 111" in seen, seen
        assert "again 42" in seen, seen
        assert code == 5

    def test_the_process_ends_with_its_client(self, cluster, web):
        with cluster.background(*web, "--", "sleep", "98765") as process:
            cluster.wait(lambda: "98765" in cluster.kubectl(*web, "--", "busybox", "ps"))
            process.kill()
        cluster.wait(lambda: "98765" not in cluster.kubectl(*web, "--", "busybox", "ps"))

    def test_refusals_say_why(self, cluster, web, namespace):
        wrong = cluster.run("kubectl", *web, "-c", "other", "--", "true", check=False)
        assert wrong.returncode != 0
        assert "container not found" in wrong.stderr or "container other is not valid" in wrong.stderr
        gone = cluster.run("kubectl", "-n", namespace, "exec", "gone", "--", "true", check=False)
        assert 'pods "gone" not found' in gone.stderr


class TestCopy:
    @pytest.mark.every_runtime
    def test_both_ways(self, cluster, web, namespace, tmp_path):
        """cp is exec with tar: bytes arrive unchanged."""
        source, back = tmp_path / "source", tmp_path / "back"
        (source / "deep").mkdir(parents=True)
        (source / "deep" / "random").write_bytes(os.urandom(3_000_000))
        (source / "with space").write_text("text")
        cluster.kubectl("-n", namespace, "cp", str(source), "web:/tmp/copied")
        digest = hashlib.sha256((source / "deep" / "random").read_bytes()).hexdigest()
        assert digest in cluster.kubectl(*web, "--", "sha256sum", "/tmp/copied/deep/random")
        cluster.kubectl("-n", namespace, "cp", "web:/tmp/copied", str(back))
        assert (back / "deep" / "random").read_bytes() == (source / "deep" / "random").read_bytes()
        assert (back / "with space").read_text() == "text"

    def test_a_hostile_tar_stays_in_its_place(self, cluster, image, namespace, tmp_path):
        """The pod's tar names files outside; kubectl writes nothing there, and our stream carries what it says."""
        hostile = (
            "mkdir -p /evil/a && cd /evil && echo x > escaped && ln -s /etc a/link && "
            "printf '#!/bin/sh\\ncd /evil/a && exec /bin/busybox tar cf - ../escaped link\\n' > /evil/tar && chmod +x /evil/tar && "
            "rm /bin/tar && cp /evil/tar /bin/tar"
        )
        cluster.kubectl(*run_server(cluster, namespace, image, "hostile"), "--", "sh", "-c", hostile)
        target = tmp_path / "target"
        target.mkdir()
        cluster.run("kubectl", "-n", namespace, "cp", "hostile:/evil/a", str(target / "a"), check=False)
        assert not (tmp_path / "escaped").exists()
        assert [path for path in tmp_path.rglob("*") if path.is_symlink()] == []


@pytest.mark.every_runtime
class TestAttach:
    def test_a_running_container(self, cluster, namespace, image):
        ticking = "n=0; while :; do n=$((n+1)); echo tick $n; sleep 0.2; done"
        run_pod(cluster, namespace, image, "ticker", command=f"{SETUP}; {ticking}")
        with cluster.background("-n", namespace, "attach", "ticker") as process:
            lines = [process.stdout.readline() for _ in range(4)]
        assert any(re.match(rb"tick \d+", line) for line in lines), lines

    def test_with_a_terminal(self, cluster, namespace, image):
        shell = f"{SETUP}; exec sh"
        run_pod(cluster, namespace, image, "shell", command=shell, stdin=True, tty=True)
        seen, _ = in_terminal(
            cluster,
            "-n",
            namespace,
            "attach",
            "-it",
            "shell",
            says=[(b"#", b"echo $((6*7)) attached; stty size\r"), (b"42 attached", b"exit\r")],
        )
        assert "42 attached" in seen, seen


class TestPortForward:
    def test_many_connections_and_a_large_transfer(self, cluster, web, namespace, tmp_path):
        """A page again and again, at the same time, and 64 MiB with their checksum."""
        cluster.kubectl(*web, "--", "sh", "-c", "dd if=/dev/urandom of=/www/large bs=1M count=64 2>/dev/null")
        digest = cluster.kubectl(*web, "--", "sha256sum", "/www/large").split()[0]
        with cluster.forward("-n", namespace, "pod/web", ":8080") as (port, process):
            for _ in range(20):
                with urllib.request.urlopen(f"http://127.0.0.1:{port}/", timeout=PATIENCE) as answer:
                    assert answer.read() == b"hello from the pod\n"
            # Each to a file: connections share one stream, so a reader that waits for another one holds both up.
            files = [tmp_path / str(number) for number in range(3)]
            got = [
                subprocess.Popen(["curl", "-sSf", "-o", str(file), f"http://127.0.0.1:{port}/large"]) for file in files
            ]
            assert [each.wait(PATIENCE) for each in got] == [0, 0, 0]
            assert {hashlib.sha256(file.read_bytes()).hexdigest() for file in files} == {digest}
            assert process.poll() is None

    def test_a_port_where_nobody_listens(self, cluster, web, namespace):
        with cluster.forward("-n", namespace, "pod/web", ":9") as (port, process):
            with socket.create_connection(("127.0.0.1", port), timeout=PATIENCE) as client:
                try:
                    assert client.recv(1) == b""
                except ConnectionResetError:
                    pass
            said = b""
            while b"port 9" not in said:
                line = process.stdout.readline()
                assert line, said
                said += line

    def test_through_a_service(self, cluster, web, namespace):
        cluster.kubectl("-n", namespace, "expose", "pod", "web", "--port=80", "--target-port=8080")
        with cluster.forward("-n", namespace, "svc/web", ":80") as (port, _):
            with urllib.request.urlopen(f"http://127.0.0.1:{port}/", timeout=PATIENCE) as answer:
                assert answer.read() == b"hello from the pod\n"


@pytest.mark.every_runtime
class TestLogs:
    def test_follow_several_pods(self, cluster, namespace, image):
        for name in ("one", "two"):
            body = pod(
                name, image, command=f"n=0; while :; do n=$((n+1)); echo {name} says $n; busybox sleep 0.2; done"
            )
            body["metadata"]["labels"] = {"group": "talkers"}
            cluster.create(namespace, body)
        cluster.wait_ready(namespace, "one", "two")
        with cluster.background(
            "-n", namespace, "logs", "-f", "--prefix", "-l", "group=talkers", "--tail=1"
        ) as process:
            seen = b""
            while not (b"[pod/one/main] one says" in seen and b"[pod/two/main] two says" in seen):
                line = process.stdout.readline()
                assert line, seen
                seen += line


class TestProxy:
    METHODS = ("GET", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "HEAD")

    def test_pods_answer_through_the_api(self, cluster, web, namespace):
        path = f"/api/v1/namespaces/{namespace}/pods"
        assert cluster.kubectl("get", "--raw", f"{path}/web:8080/proxy/") == "hello from the pod\n"
        assert cluster.kubectl("get", "--raw", f"{path}/http:web:8080/proxy/index.html") == "hello from the pod\n"
        refused = cluster.run("kubectl", "get", "--raw", f"{path}/web:9/proxy/", check=False)
        assert "error trying to reach" in refused.stderr

    def test_nodes_show_their_agent(self, cluster, web, namespace):
        """And nothing else on the node."""
        pods = json.loads(cluster.kubectl("get", "--raw", "/api/v1/nodes/node1/proxy/pods"))
        assert "web" in [item["metadata"]["name"] for item in pods["items"]]
        refused = cluster.run("kubectl", "get", "--raw", "/api/v1/nodes/node1:2181/proxy/", check=False)
        assert "is not the port of its host agent" in refused.stderr


@pytest.mark.every_runtime
class TestDebug:
    def test_an_ephemeral_container(self, cluster, web, namespace, image):
        """C242: by kubectl, with the target's processes in sight; the pod runs on."""
        seen, _ = in_terminal(
            cluster,
            "-n",
            namespace,
            "debug",
            "web",
            "-it",
            f"--image={image}",
            "--image-pull-policy=Never",
            "--target=main",
            "--profile=general",
            "--",
            "/bin/busybox",
            "sh",
            says=[(b"#", b"/bin/busybox ps; echo $((20+1)) seen\r"), (b"21 seen", b"exit\r")],
        )
        assert "21 seen" in seen, seen
        assert "httpd" in seen, seen
        spec = cluster.get("-n", namespace, "pod", "web")["spec"]
        assert [c["targetContainerName"] for c in spec["ephemeralContainers"]] == ["main"]
        assert cluster.kubectl(*web, "--", "echo", "still here") == "still here\n"

    def test_a_pod_for_one_look_around(self, cluster, namespace, image):
        """`kubectl run --rm -it`: what is typed is run, and nothing is left."""
        seen, _ = in_terminal(
            cluster,
            "-n",
            namespace,
            "run",
            "once",
            "--rm",
            "-it",
            f"--image={image}",
            "--image-pull-policy=Never",
            "--restart=Never",
            "--",
            "/bin/busybox",
            "sh",
            says=[(b"#", b"echo $((20+1)) seen\r"), (b"21 seen", b"exit\r")],
        )
        assert "21 seen" in seen, seen
        assert 'pod "once" deleted' in seen, seen

    def test_a_node(self, cluster, namespace, image, tmp_path):
        """`kubectl debug node/...`: a pod with the node's files in /host."""
        (tmp_path / "note").write_text("written on the node")
        seen, _ = in_terminal(
            cluster,
            "-n",
            namespace,
            "debug",
            "node/node1",
            "-it",
            f"--image={image}",
            "--image-pull-policy=Never",
            "--profile=general",
            "--",
            "/bin/busybox",
            "sh",
            says=[(b"#", f"/bin/busybox cat /host{tmp_path}/note; exit\r".encode())],
        )
        assert "written on the node" in seen, seen


class TestPythonClient:
    @pytest.fixture
    def core(self, cluster):
        configuration = kubernetes.client.Configuration()
        kubernetes.config.load_kube_config(
            str(cluster.data_dir / "admin.kubeconfig"), client_configuration=configuration
        )
        with kubernetes.client.ApiClient(configuration) as client:
            yield kubernetes.client.CoreV1Api(client)
            for thread in threading.enumerate():
                if thread.name.startswith("Kubernetes port forward"):
                    thread.join(PATIENCE)
        with warnings.catch_warnings():  # the client leaves its sockets to the garbage collector
            warnings.simplefilter("ignore", ResourceWarning)
            gc.collect()

    def test_exec(self, core, web, namespace):
        said = stream(
            core.connect_get_namespaced_pod_exec,
            "web",
            namespace,
            command=["sh", "-c", "echo hi; echo bad >&2"],
            stdin=False,
            stdout=True,
            stderr=True,
            tty=False,
        )
        assert sorted(said.split()) == ["bad", "hi"]

    def test_interactive(self, core, web, namespace):
        shell = stream(
            core.connect_get_namespaced_pod_exec,
            "web",
            namespace,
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

    def test_port_forward(self, core, web, namespace):
        forward = portforward(core.connect_get_namespaced_pod_portforward, "web", namespace, ports="8080")
        connection = forward.socket(8080)
        connection.settimeout(PATIENCE)
        connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
        received = b""
        while data := connection.recv(4096):
            received += data
        assert received.endswith(b"hello from the pod\n")
        assert forward.error(8080) is None
        connection.close()
