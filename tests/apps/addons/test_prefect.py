"""Prefect's server and its Kubernetes worker, which learns of a crash only by watching Jobs."""

from pathlib import Path

import pytest

from tests.apps.addons import pypi

pytestmark = pytest.mark.docker
NO_TELEMETRY = (
    "ENV DO_NOT_TRACK=1 PREFECT_SERVER_ANALYTICS_ENABLED=false PREFECT_CLOUD_ENABLE_ORCHESTRATION_TELEMETRY=false"
)
FLOWS = {"/opt/flows/flows.py": Path(__file__).with_name("prefect") / "flows.py"}
CRASH = "sh -c 'echo last words; exit 3'"


class Server:
    def __init__(self, rig):
        self.rig = rig
        self.url = rig.service_url("prefect", "server", 4200) + "/api"

    def post(self, path, body):
        return pypi.request(self.rig, "POST", self.url + path, body)

    def deploy(self):
        """Wait for the pool that the worker creates, and return the ID of a new deployment in it."""
        pypi.poll(lambda: any(pool["status"] == "READY" for pool in self.post("/work_pools/filter", {})))
        deployment = {
            "name": "multiply",
            "flow_id": self.post("/flows/", {"name": "multiply"})["id"],
            "work_pool_name": "pool",
            "path": "/opt/flows",
            "entrypoint": "flows.py:multiply",
            "enforce_parameter_schema": False,
            "job_variables": {"image": "example.com/prefect:1", "namespace": "prefect"},
        }
        return self.post("/deployments/", deployment)["id"]

    def start(self, deployment, **settings):
        return self.post(f"/deployments/{deployment}/create_flow_run", settings)["id"]

    def state(self, run):
        return pypi.request(self.rig, "GET", f"{self.url}/flow_runs/{run}")["state"]

    def wait_for_end(self, run):
        pypi.poll(lambda: self.state(run)["type"] not in ("SCHEDULED", "PENDING", "RUNNING"))
        return self.state(run)

    def wait_for_log(self, run, text):
        selector = {"logs": {"flow_run_id": {"any_": [run]}}}
        pypi.poll(lambda: any(text in entry["message"] for entry in self.post("/logs/filter", selector)))


def wait_for_job(rig, run, condition):
    selected = ("-n", "prefect", "-l", f"prefect.io/flow-run-id={run}")
    rig.kubectl("wait", "jobs", *selected, f"--for=condition={condition}", "--timeout=120s")


def check_runs(rig, server, deployment, factor):
    completing = server.start(deployment, parameters={"factor": factor})
    crashing = server.start(deployment, job_variables={"command": CRASH})

    state = server.wait_for_end(completing)
    assert state["type"] == "COMPLETED", state
    server.wait_for_log(completing, f"The product is {factor * 7}.")
    wait_for_job(rig, completing, "Complete")

    state = server.wait_for_end(crashing)
    assert state["type"] == "CRASHED", state
    server.wait_for_log(crashing, "last words")  # the worker reads it from the pod's log
    wait_for_job(rig, crashing, "Failed")


def test_runs_complete_or_are_reported_as_crashed_before_and_after_a_restart(rig):
    with pypi.installed(rig, "prefect", NO_TELEMETRY, files=FLOWS):
        server = Server(rig)
        deployment = server.deploy()
        check_runs(rig, server, deployment, factor=6)
        rig.restart()
        check_runs(rig, server, deployment, factor=9)
