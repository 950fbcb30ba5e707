"""A real agent's server behind the API server, over mutual TLS. Its containers are processes of this machine."""

import os
import subprocess

import pytest

from tests.support.agent_server import AgentServer
from tests.support.cluster import SHORT_LIVED_GO
from windlass_hostagent.pods.observation import LABEL_NAME, LABEL_NAMESPACE, LABEL_UID

PATIENCE = 60
PODS = "/api/v1/namespaces/default/pods"


@pytest.fixture(scope="module")
def agent(api):
    api.request("POST", "/api/v1/nodes", {"metadata": {"name": "one"}}).expect(201)
    containers = [{"name": name, "image": "i"} for name in ("main", "ended")]
    body = {"metadata": {"name": "web"}, "spec": {"nodeName": "one", "containers": containers}}
    made = api.request("POST", PODS, body).expect(201)
    labels = {LABEL_NAME: "web", LABEL_NAMESPACE: "default", LABEL_UID: made["metadata"]["uid"]}
    agent = AgentServer(api, labels)
    agent.start()
    status = {
        "addresses": [{"type": "InternalIP", "address": "127.0.0.1"}],
        "daemonEndpoints": {"kubeletEndpoint": {"Port": agent.port}},
    }
    api.patch("/api/v1/nodes/one/status", {"status": status}).expect(200)
    api.patch(f"{PODS}/web/status", {"status": {"phase": "Running", "podIP": "127.0.0.1"}}).expect(200)
    yield agent
    agent.stop()


@pytest.fixture
def environment(api):
    return {
        **os.environ,
        **SHORT_LIVED_GO,
        "KUBECONFIG": str(api.data_dir.root / "admin.kubeconfig"),
        "HOME": str(api.data_dir.root),
    }


@pytest.fixture
def kubectl(agent, environment):
    def call(*arguments, check=True, data=None):
        done = subprocess.run(
            ["kubectl", *arguments], env=environment, capture_output=True, check=False, timeout=PATIENCE, input=data
        )
        assert not check or done.returncode == 0, done.stderr
        return done

    yield call
    agent.until_idle()
