"""Broken applications on a real runtime: `windlass why` and the dashboard name their causes, and raise no false alarm."""

import json
import re
import subprocess
import sys
from contextlib import ExitStack, contextmanager

import pytest
from playwright.sync_api import expect

from tests.support import broken_applications as broken
from tests.support.advice import run_advised_commands
from tests.support.browser import chromium, tab
from tests.support.manual import Shell
from tests.support.waiting import wait_until
from tests.support.workloads import core, service

ROUTE = "/windlass.dev/diagnosis"
PAGE = "operate/troubleshooting.md"


def names(problem, namespace, case):
    """Return whether a problem of the diagnosis is the expected one."""
    about, details = problem["object"], "\n".join([*problem["evidence"], problem["fix"]])
    is_about_it = (about["namespace"], about["kind"], about["name"]) == (namespace, *case.subject)
    return is_about_it and problem["reason"] == case.reason and case.says in problem["cause"] and case.shows in details


def run_now(cluster, namespace, name):
    """Start a run of a CronJob, as `kubectl create job --from` does."""
    cron_job = cluster.get("cronjob", name, "-n", namespace)
    owner = {"apiVersion": "batch/v1", "kind": "CronJob", "name": name, "uid": cron_job["metadata"]["uid"]}
    metadata = {"name": f"{name}-now", "ownerReferences": [owner | {"controller": True}]}
    spec = cron_job["spec"]["jobTemplate"]["spec"]
    cluster.create(namespace, {"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": spec})


@contextmanager
def broken_cluster(cluster):
    """Apply all broken applications at once, and yield (namespace, case) for each."""
    with ExitStack() as stack:
        main, limited, restricted = (stack.enter_context(cluster.temporary_namespace()) for _ in range(3))
        for namespace in (main, limited, restricted):  # their Ingresses and claims would be problems in later tests
            stack.callback(cluster.request, "DELETE", f"/api/v1/namespaces/{namespace}")
        labels = {"pod-security.kubernetes.io/enforce": "restricted"}
        cluster.apply("", {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": restricted, "labels": labels}})
        cluster.create(limited, core("ResourceQuota", "small", spec={"hard": {"pods": "0"}}))
        wait_until(lambda: cluster.get("resourcequota", "small", "-n", limited).get("status", {}).get("hard"))
        cases = [(main, case) for case in (*broken.BROKEN, broken.CRON_JOB, broken.FINALIZER)]
        cases += [(limited, broken.QUOTA), (restricted, broken.POD_SECURITY)]
        cluster.create(main, *broken.SHARED)
        for namespace, case in cases:
            cluster.create(namespace, *case.objects)
        run_now(cluster, main, "nightly")
        held = f"/api/v1/namespaces/{main}/configmaps/held"
        cluster.request("DELETE", held)
        merge = {"Content-Type": "application/merge-patch+json"}
        stack.callback(cluster.api.request, "PATCH", held, {"metadata": {"finalizers": None}}, **merge)
        yield cases


def carry_out_fixes(cluster, namespace):
    """Apply the fixes for `BROKEN`, and wait until its applications are ready and have no problem."""
    for obj in broken.FIXES:
        path = cluster.api.path(obj["kind"], namespace, obj["metadata"]["name"])
        cluster.api.send("DELETE", f"{path}?propagationPolicy=Background")
        wait_until(lambda path=path: cluster.api.send("GET", path)[0] == 404)
        cluster.create(namespace, obj)
    subjects = {case.subject for case in broken.BROKEN}

    def remaining():
        diagnosis = cluster.request("GET", f"{ROUTE}?namespace={namespace}")
        entries = [
            entry
            for entry in diagnosis["problems"] + diagnosis["pending"]
            if entry.get("reason") not in broken.NOT_FIXED
        ]
        return [entry for entry in entries if (entry["object"]["kind"], entry["object"]["name"]) in subjects]

    wait_until(lambda: not remaining(), interval=2, details=remaining)


@contextmanager
def overview(cluster):
    command = [sys.executable, "-m", "windlass.cli", "dashboard", "--no-browser"]
    options = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "text": True}
    with subprocess.Popen(command, env=cluster.environment, **options) as process:
        try:
            with chromium() as browser, tab(browser) as page:
                page.goto(next(line.strip() for line in process.stdout if "#login=" in line))
                yield page
        finally:
            process.terminate()
            process.communicate()


@pytest.mark.chromium
@pytest.mark.long
def test_why_and_the_overview_name_the_cause_of_each_broken_application(cluster):
    with broken_cluster(cluster) as cases:
        unnamed, namespaces = list(cases), {namespace for namespace, _ in cases}
        seen = []

        def name_all(problems):
            seen[:] = [one for one in problems if one["object"]["namespace"] in namespaces]
            unnamed[:] = [pair for pair in cases if not any(names(one, *pair) for one in seen)]
            return not unnamed

        def details():
            return f"not named: {[case.subject for _, case in unnamed]}\n{json.dumps(seen, indent=1)}"

        def why():
            done = cluster.windlass("why", "-A", "-o", "json", check=False)
            assert done.returncode == 1, done.stderr
            return name_all(json.loads(done.stdout)["problems"])

        # The route is much cheaper to poll than the command.
        wait_until(lambda: name_all(cluster.request("GET", ROUTE)["problems"]), interval=2, details=details)
        wait_until(why, interval=2, details=details)
        blamed = {(one["object"]["kind"], one["object"]["name"]) for one in seen}
        assert blamed == {case.subject for _, case in cases}

        with overview(cluster) as page:
            listed = page.get_by_label("Needs attention").locator("li.problem")
            for namespace, case in cases:
                kind, name = case.subject
                own = listed.filter(has_text=f"{kind} {namespace}/{name}").filter(has_text=case.reason)
                expect(own.filter(has_text=case.says)).not_to_have_count(0)

        for problem in seen:
            run_advised_commands(cluster, problem)
        carry_out_fixes(cluster, cases[0][0])


def test_a_start_and_a_rollout_raise_no_alarm(cluster, namespace):
    def version(number):
        script = f"sleep 2; echo {number} > /tmp/index.html; httpd -p 8080 -h /tmp; {broken.RUN}"
        probes = {"readinessProbe": broken.probe(periodSeconds=1), "startupProbe": broken.probe(failureThreshold=600)}
        return broken.app("web", script, spec={"replicas": 2}, **probes)

    def is_settled(generation):
        diagnosis = cluster.request("GET", f"{ROUTE}?namespace={namespace}")
        assert (diagnosis["problems"], diagnosis["skipped"]) == ([], [])
        status = cluster.get("deployment", "web", "-n", namespace).get("status", {})
        counts = {status.get(count) for count in ("replicas", "updatedReplicas", "availableReplicas")}
        return status.get("observedGeneration") == generation and counts == {2} and not diagnosis["pending"]

    cluster.create(namespace, service())
    for generation in (1, 2):
        cluster.apply(namespace, version(generation))
        wait_until(lambda generation=generation: is_settled(generation), interval=0.5)
    assert cluster.windlass("why", "-n", namespace).stdout == f"No problems found in namespace {namespace}.\n"


@pytest.mark.long
def test_the_commands_of_the_troubleshooting_page_work_without_kubectl(cluster, tmp_path):
    shell = Shell(
        {**cluster.environment, "WINDLASS_DATA_DIR": str(cluster.data_dir)}, tmp_path, varying=(r", \d+ restarts?",)
    )
    shell.follow_example("operate/troubleshooting.md")
    output = shell.follow(PAGE, "Check the machine")
    assert re.search(r"^problems: ", output, re.MULTILINE)
    assert re.search(r"^ok +nodes ", output, re.MULTILINE)
