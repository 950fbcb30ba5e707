"""What a cluster does all day leaves no reference cycle.

Daemons seldom run a full collection (see `windlass.gc_tuning`), so a cycle that outlives the young generations keeps
its memory until the process has grown. The API server, the manager and the agent run in this process.
"""

import asyncio
import gc
import json
import os
import ssl
import subprocess
from collections import Counter
from contextlib import closing, contextmanager
from http.client import HTTPSConnection

import pytest

from tests.support.cluster import SHORT_LIVED_GO
from tests.support.pods import pod_manifest
from tests.support.waiting import TIMEOUT_SECONDS, wait_until
from windlass.serving.http import Exchange
from windlass.serving.spdy.upgrade import SpdyUpgrade
from windlass.serving.websocket_protocol import PeerWebSocketProtocol

PODS, CONFIG_MAPS = "/api/v1/namespaces/default/pods", "/api/v1/namespaces/default/configmaps"
SERVING = {serve.__qualname__ for serve in (Exchange.serve, PeerWebSocketProtocol.run_asgi, SpdyUpgrade._run)}
ATTEMPTS = 3
"""A first use may import modules and fill caches. A leak shows in every attempt."""


@pytest.fixture(scope="module")
def cluster(windlass_module_cluster):
    start_pod(windlass_module_cluster, "web")
    return windlass_module_cluster


def start_pod(cluster, name):
    cluster.apply(pod_manifest(name, image="web:1"))
    cluster.wait_for("pods", name, lambda pod: pod["status"]["phase"] == "Running")


@contextmanager
def response_to(cluster, method, path, body=None, content_type="application/json"):
    pki = cluster.kubeconfig.parent / "pki"
    context = ssl.create_default_context(cafile=pki / "ca.crt")
    context.load_cert_chain(pki / "admin.crt", pki / "admin.key")
    address = cluster.server.removeprefix("https://")
    with closing(HTTPSConnection(address, timeout=TIMEOUT_SECONDS, context=context)) as connection:
        connection.request(method, path, body and json.dumps(body), {"Content-Type": content_type})
        with connection.getresponse() as response:
            yield response


def status_of(cluster, *request):
    with response_to(cluster, *request) as response:
        response.read()
        return response.status


def requests(cluster):
    body = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "one"}}
    applied = f"{CONFIG_MAPS}/one?fieldManager=test", {**body, "data": {"a": "1"}}, "application/apply-patch+yaml"
    assert status_of(cluster, "POST", CONFIG_MAPS, body) == 201
    assert status_of(cluster, "PATCH", *applied) == 200
    assert status_of(cluster, "PUT", f"{CONFIG_MAPS}/one", body) == 200
    assert status_of(cluster, "GET", CONFIG_MAPS) == 200
    assert status_of(cluster, "DELETE", f"{CONFIG_MAPS}/one") == 200


def failed_requests(cluster):
    assert status_of(cluster, "GET", f"{CONFIG_MAPS}/missing") == 404
    assert status_of(cluster, "POST", CONFIG_MAPS, {"metadata": {"name": "kube-root-ca.crt"}}) == 409
    assert status_of(cluster, "POST", CONFIG_MAPS, {"metadata": {"name": "no name"}}) == 422


def large_failed_requests(cluster):
    """They are decoded, merged and validated in threads."""
    data = {f"key{number}": "a" for number in range(1500)}
    body = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "large"}, "data": data}
    other = {**body, "data": dict.fromkeys(data, "b")}
    apply = "application/apply-patch+yaml"
    assert status_of(cluster, "PATCH", f"{CONFIG_MAPS}/large?fieldManager=a", body, apply) in (200, 201)
    assert status_of(cluster, "PATCH", f"{CONFIG_MAPS}/large?fieldManager=b", other, apply) == 409
    assert status_of(cluster, "POST", CONFIG_MAPS, {**body, "metadata": {"name": "no name"}}) == 422
    assert status_of(cluster, "POST", "/apis/windlass.dev/v1/manifests", {**body, "immutable": 3}) == 400


def dropped_watch(cluster):
    with response_to(cluster, "GET", f"{PODS}?watch=1") as response:
        assert json.loads(response.readline())["type"] == "ADDED"


def dropped_log(cluster):
    with response_to(cluster, "GET", f"{PODS}/web/log?follow=1") as response:
        assert response.status == 200


def kubectl_exec(cluster, *arguments, **environment):
    environment |= {"KUBECONFIG": str(cluster.kubeconfig), "KUBECACHEDIR": str(cluster.kubeconfig.parent / "cache")}
    command, pipe = ["kubectl", "exec", "web", *arguments, "--", "cat"], subprocess.PIPE
    return subprocess.Popen(command, env=os.environ | SHORT_LIVED_GO | environment, stdin=pipe, stdout=pipe)


def websocket_exec(cluster):
    with kubectl_exec(cluster) as process:
        assert process.wait(TIMEOUT_SECONDS) == 0


def spdy_exec(cluster):
    with kubectl_exec(cluster, KUBECTL_REMOTE_COMMAND_WEBSOCKETS="false") as process:
        assert process.wait(TIMEOUT_SECONDS) == 0


def dropped_exec(cluster):
    with kubectl_exec(cluster, "--stdin") as process:
        os.write(process.stdin.fileno(), b"echo\n")
        assert process.stdout.readline() == b"echo\n"
        process.kill()


def diagnoses(cluster):
    """Diagnose a broken pod, also as a user whose reads are all forbidden."""
    assert status_of(cluster, "POST", PODS, pod_manifest("broken", nodeSelector={"disk": "none"})) in (201, 409)

    async def diagnose(client):
        for headers in ({}, {"Impersonate-User": "nobody"}):
            for params in ({}, {"namespace": "default", "kind": "Pod", "name": "broken"}):
                await client.raw("GET", "/windlass.dev/diagnosis", params=params, headers=headers)

    cluster.run(diagnose)


def life_of_a_pod(cluster):
    start_pod(cluster, "brief")
    cluster.delete("pods", "brief")
    cluster.wait_for("pods", "brief", lambda pod: not pod)


async def open_requests(_client):
    """Return the tasks that serve a connection. The manager's and the agent's own requests use none."""
    return [task for task in asyncio.all_tasks() if task.get_coro().__qualname__ in SERVING]


def garbage_of(action, cluster):
    """Count by type what only the cycle collector can free after an action."""
    gc.collect()
    gc.set_debug(gc.DEBUG_SAVEALL)
    try:
        action(cluster)
        action(cluster)  # meanwhile, the cluster finishes cleaning up after the first
        wait_until(lambda: not cluster.run(open_requests), details=lambda: cluster.run(open_requests))
        gc.collect()
        return Counter(type(one).__qualname__ for one in gc.garbage)
    finally:
        gc.set_debug(0)
        gc.garbage.clear()


@pytest.mark.parametrize(
    "action",
    [
        requests,
        failed_requests,
        large_failed_requests,
        dropped_watch,
        dropped_log,
        pytest.param(websocket_exec, marks=pytest.mark.kubectl),
        pytest.param(spdy_exec, marks=pytest.mark.kubectl),
        pytest.param(dropped_exec, marks=pytest.mark.kubectl),
        life_of_a_pod,
        diagnoses,
    ],
)
def test_no_cycle_is_left(cluster, action):
    for _ in range(ATTEMPTS):
        if not (garbage := garbage_of(action, cluster)):
            break
    assert not garbage
