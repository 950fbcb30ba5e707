"""Managers that are frozen, held up from within, and killed: another goes on, and nothing is done twice."""

import json
import os
import signal
import subprocess
import sys
import textwrap
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.support.waiting import wait_until

LEASE_SECONDS = 6  # with less, a healthy manager on a busy machine cannot renew in time
LEASE = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/windlass-manager"
REPLICAS = 200
DEPLOYMENT = {
    "metadata": {"name": "many"},
    "spec": {
        "replicas": REPLICAS,
        "selector": {"matchLabels": {"app": "many"}},
        "template": {
            "metadata": {"labels": {"app": "many"}},
            "spec": {"containers": [{"name": "main", "image": "busybox:local"}]},
        },
    },
}
HOLDER = """
    import asyncio, ctypes, os
    from windlass.plugin.hookspecs import hookimpl
    from windlass.plugin.interfaces.controller import ControllerRegistration

    class Holder:
        async def run(self):
            while not os.path.exists(os.environ["HOLD"]):
                await asyncio.sleep(0.02)
            # Opening a FIFO blocks until the test opens the other end, and PyDLL keeps the interpreter's lock.
            ctypes.PyDLL(None).open(os.environb[b"HOLD"], os.O_RDONLY)
            await asyncio.Event().wait()

    @hookimpl
    def register_controllers():
        return [ControllerRegistration("holder", lambda context: Holder())]
"""


class ManagerProcess:
    """A real `windlass manager`."""

    def __init__(self, api, root, name, environment):
        self.log = root / f"{name}.log"
        command = [sys.executable, "-m", "windlass.cli", "manager", "--port", "0"]
        options = ["--kubeconfig", str(api.data_dir.kubeconfig("manager")), "--lease-seconds", str(LEASE_SECONDS)]
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(
                [*command, *options], stdout=log, stderr=log, env={**os.environ, **environment}
            )

    def events(self):
        """Names of what it has logged, in order."""
        lines = self.log.read_text(errors="replace").split("\n")[:-1]  # the last one may be incomplete
        return [json.loads(line).get("event") for line in lines if line.startswith("{")]

    def wait(self, event):
        def look():
            assert self.process.poll() is None, self.log.read_text()[-3000:]
            return event in self.events()

        wait_until(look)

    def kill(self):
        if self.process.poll() is None:
            self.process.send_signal(signal.SIGCONT)
            self.process.kill()
        self.process.wait(30)


@pytest.fixture
def managers(api, tmp_path):
    started = []

    def start(name, **environment):
        started.append(ManagerProcess(api, tmp_path, name, environment))
        return started[-1]

    yield start
    for manager in started:
        manager.kill()
    api.request("DELETE", LEASE)


@pytest.fixture
def holder(tmp_path):
    """An installed distribution with a controller that keeps the interpreter's lock when told to; its environment."""
    (tmp_path / "holder_plugin.py").write_text(textwrap.dedent(HOLDER))
    info = tmp_path / "holder-1.0.dist-info"
    info.mkdir()
    (info / "METADATA").write_text("Metadata-Version: 2.1\nName: holder\nVersion: 1.0\n")
    (info / "entry_points.txt").write_text("[windlass]\nholder = holder_plugin\n")
    return {"PYTHONPATH": str(tmp_path), "HOLD": str(tmp_path / "hold")}


def version(obj):
    return int(obj["metadata"]["resourceVersion"])


@pytest.mark.parametrize("how", ["stopped", pytest.param("holds-the-lock", marks=pytest.mark.long)])
def test_a_frozen_leader_does_nothing_twice(api, namespace, managers, holder, how):
    """Frozen in the middle of a rollout; the stand-by finishes it; the old leader's writes are refused."""
    pods = f"/api/v1/namespaces/{namespace}/pods"
    since = api.revision()
    old = managers("old", **holder)
    old.wait("leading")
    held = api.request("GET", LEASE).expect(200)["spec"]
    new = managers("new")
    new.wait("manager_started")
    api.request("POST", f"/apis/apps/v1/namespaces/{namespace}/deployments", DEPLOYMENT).expect(201)
    wait_until(lambda: left(api, pods) >= 20)
    if how == "stopped":
        old.process.send_signal(signal.SIGSTOP)
    else:
        os.mkfifo(holder["HOLD"])
    new.wait("leading")
    if how == "stopped":
        old.process.send_signal(signal.SIGCONT)
    else:
        with open(holder["HOLD"], "r+b", buffering=0):
            Path(holder["HOLD"]).unlink()
    old.wait("leading_ended")
    wait_until(lambda: left(api, pods) >= REPLICAS)
    claim = f"kube-system/windlass-manager/{held['holderIdentity']}/{held['leaseTransitions']}"
    stale = {"metadata": {"name": "stale"}}
    refused = api.request(
        "POST", f"/api/v1/namespaces/{namespace}/configmaps", stale, headers={"Windlass-Fence": claim}
    )
    assert "fenced off" in refused.expect(409)["message"]
    stream = api.watch(pods, f"resourceVersion={since}")
    listed = api.request("GET", pods).expect(200)["items"]
    newest = max(map(version, listed))
    seen = stream.take(1)
    while version(seen[-1]["object"]) < newest:
        seen.append(stream.next())
    stream.close()
    kinds = Counter(event["type"] for event in seen)
    assert kinds["ADDED"] == len(listed) == REPLICAS
    assert kinds["DELETED"] == 0


@pytest.mark.long
def test_a_large_namespace_is_deleted_although_managers_are_killed(api, namespace, managers):
    """5,000 objects; SIGKILL in the middle; whoever comes next goes on where it was."""
    configmaps = f"/api/v1/namespaces/{namespace}/configmaps"
    with ThreadPoolExecutor(8) as writers:
        list(writers.map(lambda part: fill(api, configmaps, part), range(8)))
    assert left(api, configmaps) == 5_000
    last = f"{configmaps}/c7-99"  # held, so that the first manager cannot finish while this process waits for the CPU
    api.patch(last, {"metadata": {"finalizers": ["example.org/hold"]}}).expect(200)
    api.request("DELETE", f"/api/v1/namespaces/{namespace}").expect(200)
    manager = managers("first")
    wait_until(lambda: left(api, configmaps) < 5_000)
    manager.kill()
    api.patch(last, {"metadata": {"finalizers": None}}).expect(200)
    managers("last")
    wait_until(lambda: api.request("GET", f"/api/v1/namespaces/{namespace}").status == 404)
    assert left(api, configmaps) == 0


def left(api, path):
    listed = api.request("GET", f"{path}?limit=1")
    if listed.status == 404:
        return 0
    return len(listed.json["items"]) + listed.json["metadata"].get("remainingItemCount", 0)


def fill(api, path, part):
    """Make an eighth of the objects over one connection."""
    with api.connect() as connection:
        for number in range(625):
            body = json.dumps({"metadata": {"name": f"c{part}-{number}"}}).encode()
            fields = {"Host": "api", "Content-Type": "application/json", "Content-Length": str(len(body))}
            connection.sendall(api.head("POST", path, fields) + body)
            api.read_answer(connection).expect(201)
