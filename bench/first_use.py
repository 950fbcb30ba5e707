"""How long the first use of each lazily loaded part of the API server delays another client. Target: 100 ms.

The API server is killed first, so that it is a new interpreter and has inherited no modules from the template. Needs
root.
"""

import os
import signal
import sys
import threading
import time
from functools import partial
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))  # the cluster's launcher is in `tests`

from harness.orchestrators import orchestrator
from harness.peers import Version
from servers import clean_up_on_sigterm

from tests.support.admin_client import AdminClient
from tests.support.repository import ROOT
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.processes.records import Records

TARGET_MS = 100
PAUSE_SECONDS = 0.002
AFTERMATH_SECONDS = 1
SCHEMA = {"type": "object", "x-kubernetes-validations": [{"rule": "self.metadata.name.size() > 1"}]}
CRD = {
    "apiVersion": "apiextensions.k8s.io/v1",
    "kind": "CustomResourceDefinition",
    "metadata": {"name": "things.example.org"},
    "spec": {
        "group": "example.org",
        "scope": "Cluster",
        "names": {"kind": "Thing", "plural": "things"},
        "versions": [{"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": SCHEMA}}],
    },
}
COMPOSE = {"name": "first", "services": {"web": {"image": "busybox:local"}}}
OPENAPI_PROTOBUF = "application/com.github.proto-openapi.spec.v2@v1.0+protobuf"


def slowest_ms(client, act):
    """Return the slowest of the requests that a client sends while `act` runs, and shortly afterwards."""
    times = []
    is_done = threading.Event()

    def probe():
        while not is_done.wait(PAUSE_SECONDS):
            began = time.perf_counter()
            client.request("GET", "/api/v1/namespaces/default")
            times.append(1000 * (time.perf_counter() - began))

    thread = threading.Thread(target=probe)
    thread.start()
    try:
        act()
        time.sleep(AFTERMATH_SECONDS)
    finally:
        is_done.set()
        thread.join()
    return max(times)


def uses(side):
    cluster = side.cluster

    def command(name, *arguments):
        return partial(cluster.windlass, name, "--data-dir", str(cluster.data_dir), *arguments)

    def request(path, body=None, **headers):
        def send():
            status, text = cluster.api.send("POST" if body else "GET", path, body, **headers)
            assert status < 300, text

        return send

    def first_pod():
        side.deploy("web", 1, Version().script)
        cluster.wait_rolled_out("default", "web")

    return {
        "An image import": side.load_image,
        "A pod, with its token and history": first_pod,
        "Logs": command("logs", "deployment/web"),
        "Exec": command("exec", "deployment/web", "--", "true"),
        "Manifests": command("apply", "-f", str(ROOT / "examples/hello/hello.yaml"), "--dry-run=server"),
        "A Compose file": request("/apis/windlass.dev/v1/manifests?dryRun=All", COMPOSE),
        "Diagnosis": command("why"),
        "History": command("history"),
        "A CRD with a CEL rule": partial(cluster.create, "", CRD),
        "OpenAPI v3": request("/openapi/v3"),
        "OpenAPI v2": request("/openapi/v2"),
        "The same as protobuf": request("/openapi/v2", Accept=OPENAPI_PROTOBUF),
        "The registry": request("/v2/"),
    }


def main():
    clean_up_on_sigterm()
    with orchestrator("process") as side:
        data_dir = DataDir(side.cluster.data_dir)
        side.start()
        os.kill(side.cluster.process("apiserver"), signal.SIGKILL)
        side.cluster.wait(lambda: Records(data_dir.run, data_dir.logs).get("apiserver").restarts)
        side.start()
        client = AdminClient(data_dir)
        time.sleep(10)  # the informers list again
        client.request("GET", "/version")
        print("| First use | Slowest other request, ms |\n|---|--:|")
        results = []
        for name, act in uses(side).items():
            results.append(slowest_ms(client, act))
            print(f"| {name} | {results[-1]:.0f} |", flush=True)
    if max(results) > TARGET_MS:
        sys.exit(f"a request took longer than {TARGET_MS} ms")


if __name__ == "__main__":
    main()
