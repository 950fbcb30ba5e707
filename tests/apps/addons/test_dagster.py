"""Dagster with PostgreSQL: the Kubernetes run launcher, the Kubernetes executor and Pipes."""

import pytest

from tests.apps.addons import pypi

pytestmark = pytest.mark.docker
REPOSITORIES = "{ repositoriesOrError { ... on RepositoryConnection { nodes { name location { name } } } } }"
LAUNCH = """
mutation ($selector: JobOrPipelineSelector!, $config: RunConfigData) {
  launchRun(executionParams: {selector: $selector, runConfigData: $config}) {
    __typename
    ... on LaunchRunSuccess { run { id } }
    ... on Error { message }
  }
}"""
STATUS = "query ($id: ID!) { runOrError(runId: $id) { ... on Run { status } } }"
EVENTS = """
query ($id: ID!) {
  logsForRun(runId: $id) { ... on EventConnection { events { ... on MessageEvent { message } } } }
}"""


def query(rig, text, **variables):
    url = rig.service_url("dagster", "webserver", 80) + "/graphql"
    response = pypi.request(rig, "POST", url, {"query": text, "variables": variables})
    [result] = response["data"].values()
    return result


def launch(rig, factor):
    [repository] = pypi.poll(lambda: query(rig, REPOSITORIES).get("nodes"))
    selector = {
        "repositoryLocationName": repository["location"]["name"],
        "repositoryName": repository["name"],
        "jobName": "arithmetic",
    }
    result = query(rig, LAUNCH, selector=selector, config={"ops": {"multiply": {"config": {"factor": factor}}}})
    assert "run" in result, result
    return result["run"]["id"]


def check_run(rig, factor):
    run = launch(rig, factor)
    pypi.poll(lambda: query(rig, STATUS, id=run)["status"] in ("SUCCESS", "FAILURE"))
    messages = [event["message"] for event in query(rig, EVENTS, id=run)["events"]]
    assert query(rig, STATUS, id=run)["status"] == "SUCCESS", messages
    product = f"The product is {factor * 7}."
    assert product in messages

    selected = ("-n", "dagster", "-l", f"dagster/run-id={run}")
    rig.kubectl("wait", "jobs", *selected, "--for=condition=Complete", "--timeout=120s")
    jobs = rig.cluster.get("jobs", *selected)["items"]
    names = {job["metadata"]["labels"]["app.kubernetes.io/component"]: job["metadata"]["name"] for job in jobs}
    assert names.keys() == {"run_worker", "step_worker"}
    assert product in rig.kubectl("logs", "-n", "dagster", f"job/{names['step_worker']}")


def test_a_run_and_its_step_become_jobs_before_and_after_a_restart(rig):
    with pypi.installed(rig, "dagster", "ENV DAGSTER_DISABLE_TELEMETRY=1"):
        check_run(rig, factor=6)
        rig.restart()
        check_run(rig, factor=9)
