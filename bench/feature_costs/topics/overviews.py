"""What shows a whole cluster of simulated pods: the dashboard and `why -A`. It needs kubectl and Chromium."""

import subprocess
from contextlib import contextmanager
from functools import partial

from playwright.sync_api import expect

from feature_costs.clusters import WINDLASS, command_cpu_ms, cpu_ms_of, running_cluster, servers_of
from feature_costs.row import Row
from feature_costs.workloads import fill
from tests.support.browser import chromium, tab
from tests.support.dashboard_pages import visit

PODS = 200


@contextmanager
def cluster_with(pods):
    with running_cluster("hollow", ["--max-pods", str(2 * pods)]) as cluster:
        cluster.wait_untainted()
        fill(cluster, pods)
        yield cluster


def cost_of(cluster, *command):
    return partial(command_cpu_ms, *command, servers=servers_of(cluster), env=cluster.environment)


@contextmanager
def logged_in(cluster):
    """Yield a tab, and the process ID of `windlass dashboard`."""
    command = [WINDLASS, "dashboard", "--no-browser"]
    with subprocess.Popen(command, env=cluster.environment, stdout=subprocess.PIPE, text=True) as gateway:
        try:
            link = next(line.strip() for line in gateway.stdout if "#login=" in line)
            with chromium() as browser, tab(browser) as page:
                page.goto(link)
                expect(page.get_by_role("heading", name="Overview")).to_be_visible()
                yield page, gateway.pid
        finally:
            gateway.terminate()


@contextmanager
def pod_list(size):
    with cluster_with(size) as cluster, logged_in(cluster) as (page, gateway_pid):
        session = page.context.browser.new_browser_cdp_session()

        def used():
            processes = session.send("SystemInfo.getProcessInfo")["processInfo"]
            browser_ms = 1000 * sum(process["cpuTime"] for process in processes)
            return browser_ms + cpu_ms_of([gateway_pid, *servers_of(cluster)])

        def show():
            visit(page, "resources")
            page.reload(wait_until="networkidle")  # or the pods would still be in the tab's memory
            before = used()
            visit(page, "r/pods")
            expect(page.get_by_text(f"{size:,} total")).to_be_visible()
            return used() - before

        yield [show, cost_of(cluster, "kubectl", "get", "pods", "-A")]


@contextmanager
def diagnosis(size):
    with cluster_with(size) as cluster:
        yield [cost_of(cluster, WINDLASS, "why", "-A"), cost_of(cluster, "kubectl", "get", "all", "-A")]


def rows():
    yield Row("Dashboard: all pods, with the browser", PODS, "pods", "ms CPU", "`kubectl get pods -A`", pod_list)
    yield Row("`why -A`", PODS, "pods", "ms CPU", "`kubectl get all -A`", diagnosis)
