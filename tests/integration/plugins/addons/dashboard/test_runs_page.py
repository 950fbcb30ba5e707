"""Runs in the dashboard, and the overview of a cluster in which they fail."""

import json
import re

import pytest
from playwright.sync_api import expect

from tests.support.dashboard_pages import MARKUP, SECONDS, button, call, confirm, deployment, link, status, visit
from tests.support.device_objects import create_devices
from tests.support.waiting import wait_until
from windlass_run import names, results, states

pytestmark = pytest.mark.chromium


def submit(cluster, namespace, name, exit_code=None, annotations=None):
    """Create a run's Job. Without an exit code, it keeps running."""
    labels = {names.LABEL: name}
    ending = {"hollow.windlass.dev/run-seconds": "0.01", "hollow.windlass.dev/exit-code": str(exit_code)}
    template = {
        "metadata": {"labels": labels, "annotations": {} if exit_code is None else ending},
        "spec": {"restartPolicy": "Never", "containers": [{"name": names.CONTAINER, "image": "app:1"}]},
    }
    annotations = {names.COMMAND: f"echo {MARKUP}", names.OUTPUT: "tar", **(annotations or {})}
    metadata = {"name": name, "namespace": namespace, "labels": labels, "annotations": annotations}
    spec = {"completionMode": "Indexed", "completions": 1, "parallelism": 1, "backoffLimit": 0, "template": template}
    cluster.apply({"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": spec})


def test_a_cancelled_run_keeps_its_log_and_warns_of_its_files(page, cluster, namespace):
    submit(cluster, namespace, "train")
    visit(page, f"runs?namespace={namespace}")
    expect(page.get_by_role("row", name="train")).to_contain_text(f"Runningecho {MARKUP}on node")
    link(page, "train").click()
    expect(page.locator(".lines")).to_contain_text(MARKUP)
    button(page, "Cancel run").click()
    confirm(page, "Stop the run")
    job = cluster.wait_for("jobs", "train", states.is_finished, namespace=namespace, seconds=SECONDS)
    assert results.state_of(job, [])[0] == "Cancelled"
    wait_until(lambda: not cluster.list("pods", namespace), SECONDS)
    for route in ("r/jobs.batch", "runs"):
        visit(page, f"{route}/{namespace}/train")
        expect(status(page)).to_have_text("Cancelled")
        button(page, "Delete").click()
        expect(page.get_by_role("dialog")).to_contain_text(f"first run windlass runs fetch train -n {namespace}")
        confirm(page, "Cancel")
    expect(page.get_by_label("Files")).to_contain_text("Not fetched")
    expect(page.locator("main")).to_contain_text("listening")
    expect(page.locator("main img")).to_have_count(0)
    visit(page, f"r/jobs.batch/{namespace}/train?tab=logs")
    expect(page.locator("main pre")).to_contain_text("listening")
    cluster.delete("jobs", "train", namespace)
    page.reload()
    expect(page.get_by_text("Job train does not exist")).to_be_visible()
    page.get_by_role("link", name="train-").click()
    expect(page.locator("main pre")).to_contain_text("listening")


def test_fetched_files_are_listed_and_need_no_warning(page, cluster, namespace):
    submit(cluster, namespace, "done", 0, {"windlass.dev/run-fetched": json.dumps({"count": 3, "names": [MARKUP]})})
    submit(cluster, namespace, "malformed", 0, {"windlass.dev/run-fetched": "null"})
    visit(page, f"runs/{namespace}/done")
    expect(status(page)).to_have_text("Succeeded")
    expect(page.get_by_label("Files")).to_contain_text(f"Fetched 3 files:{MARKUP}and 2 more")
    visit(page, f"r/namespaces/{namespace}")
    button(page, "Delete").click()
    expect(page.get_by_role("dialog")).to_contain_text(f"1 run have not been fetched: {namespace}/malformed.")
    confirm(page, "Cancel")


def test_failed_runs_share_the_last_row_of_the_overview(page, cluster, namespace):
    for name in ("a", "b", "c"):
        submit(cluster, namespace, name, 3)
    cluster.apply(deployment(namespace, replicas=1, container={"envFrom": [{"configMapRef": {"name": "absent"}}]}))
    visit(page, f"?namespace={namespace}")
    rows = page.get_by_label("Needs attention").locator("> ul > li")
    expect(rows).to_contain_text(["MissingConfigMap", "JobFailed3 runs"])
    expect(page.locator(".heading .badge")).to_contain_text(["1 problem"])
    expect(link(rows, f"{namespace}/b")).to_be_hidden()
    rows.get_by_text("3 runs").click()
    link(rows, f"{namespace}/b").click()
    expect(page.get_by_role("region", name="Run")).to_contain_text("Failed: exited with 3")


def test_devices_on_a_node_that_accepts_no_pods_are_not_free(page, cluster, namespace):
    nodes = [{"level": level, "amounts": {"gpu": {"total": 4, "requested": 1.5}}} for level in ("ok", "busy", "bad")]
    sums = call(page, "cluster/capacity", "totalOf", nodes, "gpu")
    assert sums == {"total": 12, "requested": 1.5, "free": 2.5, "unavailable": 8}
    create_devices(cluster, namespace)
    visit(page, f"?namespace={namespace}")
    expect(page.get_by_role("region", name="GPUs")).to_have_text(re.compile(r"0 free of 2\s*2 unavailable"))
    cluster.delete("nodes", "gpus")


def test_usage_is_stacked_by_user(page):
    series = [
        {"name": name, "pods": [1, 1], "cpu": [0, 0], "devices": {"nvidia.com/gpu": gpus}}
        for name, gpus in (("ada", [0, 1]), (MARKUP, [2, 3]))
    ]
    usage = {"since": "2026-01-01T00:00:00Z", "until": "2026-01-02T00:00:00Z", "series": series}
    usage["peaks"] = {"pods": 10, "devices": {"nvidia.com/gpu": 6}}
    page.route("**/v1/usage?*", lambda route: route.fulfill(json=usage))
    visit(page, "?usage")
    card = page.get_by_label("Usage in the last day")
    captions = ["GPUsmean 3 · peak 6", "CPU coresmean 0 · highest bar 0", "Running podsmean 2 · peak 10"]
    expect(card.locator("figcaption")).to_have_text(captions)
    expect(card).to_contain_text("Each bar is the mean of 12h.")
    bars = card.get_by_label("GPUs over time").locator("rect")
    boxes = bars.evaluate_all("all => all.map(bar => [bar.x, bar.y, bar.height].map(size => size.baseVal.value))")
    assert boxes == [[0, 50, 50], [1, 25, 75], [1, 0, 25]]
    expect(card.locator(".legend span")).to_have_text([MARKUP, "ada"])
    page.unroute_all(behavior="wait")
