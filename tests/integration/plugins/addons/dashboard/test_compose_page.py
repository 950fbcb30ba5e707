"""The page of Compose projects, and how their Services appear on the other pages."""

import json

import pytest
import yaml
from playwright.sync_api import expect

from tests.support.compose import translated
from tests.support.dashboard import gateway_thread, user_kubeconfig
from tests.support.dashboard_pages import MARKUP, SECONDS, button, confirm, link, logged_in, visit
from windlass import ForbiddenError

pytestmark = pytest.mark.chromium

WEB = {"image": "web:1", "ports": ["8080:80"], "x-windlass": {"host": "shop.example.com"}, "stop_grace_period": "0s"}
DB = {"image": "db:1", "volumes": ["data:/var/lib/<b>data"], "container_name": "postgres", "stop_grace_period": "0s"}
PROJECT = {"services": {"web": WEB, "db": DB, "my_cache": {"image": "cache:1"}}, "volumes": {"data": {}}}


@pytest.fixture(scope="module")
def shop(cluster):
    for manifest in translated(PROJECT).manifests:
        cluster.apply(manifest)


@pytest.mark.usefixtures("shop")
def test_a_project_is_shown_stopped_and_started(page, cluster):
    link(page, "Compose projects").click()
    project = page.get_by_role("region", name="shop")
    web, db = (project.get_by_role("row").filter(has=link(page, name)) for name in ("web", "db"))
    expect(project.locator("tbody .badge")).to_have_text(["running"] * 3)
    expect(link(project, "my_cache")).to_be_visible()
    expect(link(web, "https://shop.example.com/")).to_be_visible()
    (pod,) = cluster.list("pods", namespace="shop", label_selector="compose.windlass.dev/service=web")
    expect(link(web, "0.0.0.0:8080->80/tcp")).to_have_attribute("href", f"http://{pod['status']['hostIP']}:8080/")
    expect(db).to_contain_text("data → /var/lib/<b>data")

    button(db, "Stop").click()
    confirm(page, "Stop")
    expect(db.locator(".badge")).to_have_text("stopped")
    button(project.locator(".toolbar"), "Restart").click()
    expect(page.get_by_role("dialog")).to_contain_text("Not restarted: db.")
    confirm(page, "Cancel")
    button(project.locator(".toolbar"), "Start").click()
    confirm(page, "Start")
    expect(db.locator(".badge")).to_have_text("running")
    button(web, "Restart").click()
    confirm(page, "Restart")
    cluster.wait_for(
        "deployments", "web", lambda it: "restartedAt" in str(it["spec"]), namespace="shop", seconds=SECONDS
    )

    link(db, "Logs").click()
    expect(page.locator(".console")).to_contain_text(MARKUP)
    expect(page.locator(".console")).not_to_contain_text("web")


@pytest.mark.usefixtures("shop")
def test_three_services_have_three_rows_and_no_link_to_a_placeholder_port(page):
    visit(page, "r/services?namespace=shop")
    expect(page.get_by_text("3 total")).to_be_visible()
    expect(page.locator("a[href*=':8080/']")).to_have_count(1)
    expect(page.locator("a[href*=':9/']")).to_have_count(0)
    link(page, "db").click()
    link(page, "db--address").click()
    expect(page.get_by_role("heading", name="db--address")).to_be_visible()
    expect(page.get_by_role("region", name="Addresses")).to_contain_text("on every port")
    expect(page.locator("a[href*=':9/']")).to_have_count(0)
    visit(page, "r/deployments.apps/shop/web")
    expect(page.locator(".topology a[href*='/services/']")).to_have_count(1)
    expect(page.locator(".topology a[href*='/ingresses']")).to_have_count(1)


@pytest.mark.usefixtures("shop")
def test_the_route_reads_as_the_caller(cluster):
    options = {"params": {"namespace": "shop"}, "headers": {"Impersonate-User": "stranger"}}
    with pytest.raises(ForbiddenError, match='"stranger" cannot list'):
        cluster.run(lambda client: client.raw("GET", "/compose.windlass.dev/projects", **options))


def test_a_user_with_one_namespace_submits_a_project_and_removes_a_service(browser, cluster, namespace):
    def preview(**services):
        page.get_by_label("Manifests").fill(yaml.safe_dump({"name": "blog", "services": services}))
        button(page, "Preview").click()

    def deployed():
        return sorted(found["metadata"]["name"] for found in cluster.list("deployments", namespace))

    role = {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "edit"}
    binding = {"metadata": {"name": "jane", "namespace": namespace}, "roleRef": role, "subjects": [{"kind": "User", "name": "jane"}]}  # fmt: skip
    cluster.apply({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "RoleBinding", **binding})
    cluster.wait_for("clusterroles", "edit", lambda it: "deployments" in json.dumps(it["rules"]), seconds=SECONDS)
    service = {"image": "app:1", "restart": "always", "stop_grace_period": "0s"}
    with (
        gateway_thread(user_kubeconfig(cluster, "jane"), namespace=namespace) as gateway,
        logged_in(browser, gateway) as page,
    ):
        report = page.locator("main")
        visit(page, "submit")
        preview(web=service, worker=service)
        expect(report).to_contain_text(f"goes to the namespace {namespace}, because you may not deploy to blog.")
        button(page, "Apply").click()
        expect(report).to_contain_text("Applied ")
        assert deployed() == ["web", "worker"]

        preview(web=service)
        expect(page.get_by_text("No longer in the files")).to_contain_text("Deployment worker")
        button(page, "Apply").click()
        expect(report).to_contain_text("Applied ")
        expect(report).to_contain_text("workloads keep running")
        assert deployed() == ["web", "worker"]
        button(page, "Preview").click()
        page.get_by_label("Delete them").check()
        expect(page.locator(".result", has_text=f"Deployment {namespace}/worker")).to_contain_text("Delete")
        button(page, "Apply").click()
        expect(report).to_contain_text("Applied ")
        assert deployed() == ["web"]
