"""The dashboard in headless Chromium."""

import base64
import json
import re
from collections import Counter

import pytest
import yaml
from playwright.sync_api import Error, expect

from tests.support.browser import tab
from tests.support.dashboard import gateway_thread, user_kubeconfig
from tests.support.dashboard_pages import (
    MARKUP,
    SECONDS,
    button,
    call,
    confirm,
    deployment,
    link,
    log_in,
    logged_in,
    status,
    visit,
)
from tests.support.device_objects import create_devices
from tests.support.pods import pod_manifest
from tests.support.waiting import wait_until
from windlass.testing.ports import free_port

pytestmark = pytest.mark.chromium

OVERVIEW_WATCHES = 10  # namespaces, nodes, ResourceSlices, pods, warnings and five kinds of workload
CUT_OFF = """cells => cells
    .filter(cell => cell.scrollWidth > cell.clientWidth + 1 || cell.getBoundingClientRect().right > innerWidth)
    .map(cell => cell.textContent)"""


def application(namespace, version):
    secret = {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {"name": "db"},
        "stringData": {"password": f"pw{version}"},
    }
    return [deployment(namespace, replicas=1, image=f"web:{version}"), secret]


def preview(page, *objects):
    page.get_by_label("Manifests").fill(yaml.safe_dump_all(objects))
    button(page, "Preview").click()


def test_a_link_logs_in_one_browser_and_leaves_no_credential_in_the_url(browser, gateway):
    address = gateway.login_link()
    with tab(browser) as page, tab(browser) as stranger:
        page.goto(address)
        expect(page.locator(".user span")).to_have_text("admin")
        expect(page).to_have_url(f"{gateway.origin}/#/")
        assert page.context.cookies() == []
        page.reload()
        expect(page.get_by_role("heading", name="Overview")).to_be_visible()
        stranger.goto(address)
        expect(stranger.get_by_text("already used or has expired")).to_be_visible()


def test_submit_shows_a_diff_and_the_workload_becomes_ready(page, cluster, namespace):
    service = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "front"}}
    service["spec"] = {"selector": {"app": "web"}, "ports": [{"port": 80}]}
    visit(page, f"submit?namespace={namespace}")

    preview(page, deployment(namespace, replicas=-1))
    expect(page.get_by_text(re.compile(r"Line \d+: .*spec.replicas"))).to_be_visible()
    expect(button(page, "Apply")).to_be_disabled()
    preview(page, deployment(namespace, image="web:1"), service)
    expect(page.locator(".diff .added", has_text="image: web:1")).to_be_visible()
    assert cluster.list("deployments", namespace) == []
    button(page, "Apply").click()
    expect(page.get_by_text("Applied 2 objects.")).to_be_visible()

    is_settled = lambda it: it["metadata"]["annotations"] and it["status"]["readyReplicas"] == 2
    cluster.wait_for("deployments", "web", is_settled, namespace=namespace, seconds=SECONDS)
    preview(page, deployment(namespace, image="web:2"))
    expect(page.locator(".diff :is(.added, .removed)")).to_have_text(
        [re.compile(r"^- .*web:1"), re.compile(r"^\+ .*web:2")]
    )
    button(page, "Apply").click()
    expect(page.get_by_text("Applied 1 object.")).to_be_visible()
    link(page, f"{namespace}/web").click()
    expect(status(page)).to_have_text("Ready")
    expect(page.locator(".topology a", has_text="Pod · Running")).to_have_count(2)
    expect(page.locator(".topology a", has_text="Service")).to_contain_text("front")


def test_a_rollback_shows_its_plan_and_restores_secrets_only_on_request(page, cluster, namespace):
    def deployed():
        (container,) = cluster.get("deployments", "web", namespace)["spec"]["template"]["spec"]["containers"]
        return container["image"], base64.b64decode(cluster.get("secrets", "db", namespace)["data"]["password"])

    visit(page, f"submit?namespace={namespace}")
    page.get_by_label("Application").fill("shop")
    for version in (1, 2):
        preview(page, *application(namespace, version))
        button(page, "Apply").click()
        expect(page.get_by_text("Applied 2 objects.")).to_be_visible()
    link(page.locator("main"), "Releases").click()
    rows = page.locator("tbody tr")
    expect(rows.locator("[data-label=Images]")).to_have_text(["web:2", "web:1"])
    expect(rows.first).to_contain_text("Current")
    expect(rows.first).to_contain_text("admin")

    dialog = page.get_by_role("dialog")
    button(page, "Roll shop back to release 1").click()
    expect(dialog.locator(".facts dd")).to_have_text(["web:2", "web:1"])
    expect(dialog.locator(".result", has_text="Deployment")).to_contain_text("Change")
    expect(dialog.locator(".result", has_text="Secret")).to_contain_text("Keep")
    expect(dialog).to_contain_text("it has changed since")
    assert deployed() == ("web:2", b"pw2")
    button(dialog, "Roll back").click()
    expect(dialog).to_contain_text("Rolled back.")
    confirm(page, "Close")
    assert deployed() == ("web:1", b"pw2")
    expect(rows.first).to_contain_text("Rollback to 1")

    button(page, "Roll shop back to release 1").click()
    dialog.get_by_label("Secrets", exact=True).select_option("restore")
    expect(dialog.locator(".result", has_text="Secret")).to_contain_text("Change")
    button(dialog, "Roll back").click()
    expect(dialog).to_contain_text("Rolled back.")
    confirm(page, "Close")
    assert deployed() == ("web:1", b"pw1")


def test_submit_shows_a_running_hook_and_what_its_failure_skips(page, cluster, namespace):
    metadata = {"name": "migrate", "annotations": {"argocd.argoproj.io/hook": "PreSync"}}
    template = {"spec": pod_manifest(restartPolicy="Never")["spec"]}
    hook = {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": metadata,
        "spec": {"backoffLimit": 0, "template": template},
    }
    visit(page, f"submit?namespace={namespace}")
    page.get_by_label("Application").fill("shop")
    page.get_by_label("Wait, and roll back on failure").check()
    preview(page, hook, deployment(namespace))
    with page.expect_request("**/manifests?*wait=true&rollbackOnFailure=true*"):
        button(page, "Apply").click()
    expect(page.locator(".state.loading")).to_contain_text("job.batch/migrate")
    expect(button(page, "Preview")).to_be_disabled()
    cluster.wait_for(
        "jobs", "migrate", lambda job: job and job["status"].get("ready"), namespace=namespace, seconds=SECONDS
    )
    (pod,) = cluster.list("pods", namespace)
    cluster.fail_pod(pod["metadata"]["name"], exit_code=3, namespace=namespace)
    expect(page.locator(".result .badge")).to_have_text(["Failed", "Skipped"])
    expect(page.locator(".callout.bad")).to_contain_text("The release was undone")
    assert cluster.list("deployments", namespace) == []
    link(page.locator("main"), "Releases").click()
    expect(page.locator("[data-label=Result] .badge")).to_have_text("Undone")
    page.locator(".excerpt").click()
    expect(page.get_by_role("dialog")).to_contain_text("container main exited with code 3")
    expect(page.get_by_role("dialog")).not_to_contain_text(MARKUP)  # the log, which the history must not keep
    confirm(page, "Close")


def test_a_pending_pod_is_explained(page, cluster, namespace):
    visit(page, f"?namespace={namespace}")
    expect(page.get_by_text("No problems found.")).to_be_visible()
    cluster.apply(pod_manifest("huge", namespace=namespace, container={"resources": {"requests": {"cpu": "100"}}}))
    problems = page.get_by_label("Needs attention")
    expect(problems).to_contain_text("Did you mean 100m?")
    link(problems, "Why?").click()
    filters = page.get_by_label("Filters")
    expect(filters.locator("th")).to_have_text(["Node", "Result", "NodeResourcesFit"])
    expect(filters.locator("tbody tr")).to_have_text([f"node{n}RejectedInsufficient cpu" for n in (1, 2)])


def test_markup_in_annotations_events_and_logs_stays_text(page, cluster, namespace):
    (pod,) = cluster.apply(pod_manifest(namespace=namespace, annotations={"note": MARKUP}))
    metadata = {"name": "note", "namespace": namespace}
    about = {"kind": "Pod", "name": "web", "namespace": namespace, "uid": pod["metadata"]["uid"]}
    cluster.apply(
        {"apiVersion": "v1", "kind": "Event", "metadata": metadata, "involvedObject": about, "message": MARKUP}
    )
    cluster.wait_for("pods", "web", lambda it: it["status"]["phase"] == "Running", namespace=namespace, seconds=SECONDS)
    visit(page, f"r/pods/{namespace}/web")
    for view, regions in (("Overview", ["[aria-label=Details]", "[aria-label=Events]"]), ("Logs", [".lines"])):
        link(page.get_by_label("Views"), view).click()
        for region in regions:
            expect(page.locator(region)).to_contain_text(MARKUP)
        assert (page.locator("main img").count(), page.title()) == (0, "web · Windlass")
    expect(page.get_by_text("Following")).to_be_visible()
    page.get_by_label("Filter lines").fill("listen")
    expect(page.locator(".lines div:visible")).to_have_text(["listening"])


def test_the_namespace_filter_and_the_url_follow_each_other(page, namespace):
    visit(page, "r/services")
    page.get_by_label("Namespace").select_option(namespace)
    expect(page.get_by_text(f"No Services in the namespace {namespace}.")).to_be_visible()
    page.go_back()
    expect(link(page, "kubernetes")).to_be_visible()
    expect(page.get_by_label("Namespace")).to_have_value("")


def test_the_security_policy_forbids_parsing_html(page):
    other = page.context.new_page()  # without the check for violations
    other.goto(page.url.partition("#")[0] + "#/submit")
    with pytest.raises(Error, match="TrustedHTML"):
        other.evaluate("markup => document.body.innerHTML = markup", MARKUP)
    other.close()


def test_secret_values_are_hidden_until_requested(page, cluster, namespace):
    annotations = {"kubectl.kubernetes.io/last-applied-configuration": '{"stringData":{"password":"hunter2"}}'}
    metadata = {"name": "db", "namespace": namespace, "annotations": annotations}
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": {"password": "hunter2"}}
    cluster.apply(secret)
    visit(page, "submit")
    page.get_by_label("Force conflicts").check()
    page.get_by_label("Manifests").fill(json.dumps({**secret, "stringData": {"password": "other"}}))
    button(page, "Preview").click()
    expect(page.locator(".diff .added")).to_have_text(['+   password: "(hidden, changed)"'])
    for view, shown in (("?tab=yaml", 'password: "(hidden)"'), ("", "password")):
        visit(page, f"r/secrets/{namespace}/db{view}")
        expect(page.locator("main")).to_contain_text(shown)
        assert not re.search("hunter2|aHVudGVyMg", page.content())
    button(page, "Show password").click()
    expect(page.get_by_label("Data")).to_contain_text("hunter2")


def test_actions_need_confirmation(page, cluster, namespace):
    cluster.apply(deployment(namespace, replicas=1, nodeSelector={"kubernetes.io/hostname": "node1"}))
    visit(page, f"r/deployments.apps/{namespace}/web")
    button(page, "Delete").click()
    confirm(page, "Cancel")
    button(page, "Scale").click()
    page.get_by_label("Replicas").fill("2")
    confirm(page, "Scale")
    button(page, "Restart").click()
    confirm(page, "Restart")
    spec = cluster.get("deployments", "web", namespace)["spec"]
    assert (spec["replicas"], list(spec["template"]["metadata"]["annotations"])) == (
        2,
        ["kubectl.kubernetes.io/restartedAt"],
    )

    cluster.patch("deployments", "web", {"spec": {"paused": True}}, namespace)
    target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
    limits = {"scaleTargetRef": target, "minReplicas": 2, "maxReplicas": 5}
    metadata = {"name": "load", "namespace": namespace}
    cluster.apply(
        {"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler", "metadata": metadata, "spec": limits}
    )
    page.reload()
    dialog = page.get_by_role("dialog")
    button(page, "Scale").click()
    expect(dialog).to_contain_text("The autoscaler load overrides this number with one from 2 to 5.")
    confirm(page, "Cancel")
    button(page, "Restart").click()
    expect(dialog).to_contain_text("paused, so no pod would be replaced")
    button(dialog, "Restart").click()
    expect(dialog.get_by_role("status")).to_contain_text("Nothing was changed.")
    assert cluster.get("deployments", "web", namespace)["spec"]["template"] == spec["template"]
    confirm(page, "Cancel")
    button(page, "Delete").click()
    confirm(page, "Delete")
    expect(page.get_by_text("This Deployment was deleted.")).to_be_visible()


def test_drain_waits_for_disruption_budgets(page, cluster, namespace):
    cluster.apply(pod_manifest("guarded", namespace=namespace, labels={"app": "guarded"}, nodeName="node2"))
    spec = {"minAvailable": 1, "selector": {"matchLabels": {"app": "guarded"}}}
    metadata = {"name": "one", "namespace": namespace}
    cluster.apply({"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": metadata, "spec": spec})
    is_healthy = lambda budget: budget["status"]["currentHealthy"] == 1
    cluster.wait_for("poddisruptionbudgets", "one", is_healthy, namespace=namespace, seconds=SECONDS)
    visit(page, "r/nodes/node2")
    expect(link(page, "guarded")).to_be_visible()
    button(page, "Drain").click()
    dialog = page.get_by_role("dialog")
    expect(dialog).to_contain_text(re.compile(rf"No controller will recreate .*{namespace}/guarded"))
    button(dialog, "Drain").click()
    expect(dialog).to_contain_text("disruption budget.")
    cluster.delete("poddisruptionbudgets", "one", namespace)
    expect(page.locator("dialog")).to_have_count(0)
    expect(link(page, "guarded")).to_have_count(0)
    expect(status(page)).to_have_text("Cordoned")
    button(page, "Uncordon").click()
    confirm(page, "Uncordon")
    expect(status(page)).to_have_text("Ready")


def test_drain_needs_the_right_to_list_claims(page, cluster):
    cluster.apply({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "unchecked"}})
    claims = re.compile(r"/api/v1/persistentvolumeclaims")
    page.route(claims, lambda route: route.fulfill(status=403, json={"code": 403, "message": "no claims for you"}))
    visit(page, "r/nodes/unchecked")
    button(page, "Drain").click()
    dialog = page.get_by_role("dialog")
    button(dialog, "Drain").click()
    expect(dialog).to_contain_text("cannot be checked: no claims for you")
    assert not cluster.get("nodes", "unchecked")["spec"].get("unschedulable")
    confirm(page, "Cancel")
    page.unroute(claims)
    cluster.delete("nodes", "unchecked")


def test_drain_is_disabled_until_the_pods_are_known(page, cluster):
    cluster.apply({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "slow"}, "spec": {"unschedulable": True}})
    held, pods = [], re.compile(r"/pods\?.*nodeName%3Dslow")
    page.route(pods, lambda route: held.append(route))  # noqa: PLW0108 - Playwright rejects built-in methods
    visit(page, "r/nodes/slow?tab=yaml")
    expect(button(page, "Uncordon")).to_be_enabled()  # it needs the same permission
    expect(button(page, "Drain")).to_be_disabled()
    wait_until(lambda: page.title() and held)
    held[0].fulfill(status=403, json={"message": "no pods for you"})
    button(page, "Drain").click()
    expect(page.get_by_role("dialog")).to_contain_text("cannot be listed: no pods for you")
    confirm(page, "Cancel")
    page.unroute(pods)
    cluster.delete("nodes", "slow")


def test_the_result_of_an_apply_survives_an_edit(page, namespace):
    held, manifests = [], re.compile(r"/manifests\?(?!.*dryRun)")
    page.route(manifests, lambda route: held.append(route))  # noqa: PLW0108 - Playwright rejects built-in methods
    visit(page, "submit")
    page.get_by_label("Manifests").fill(json.dumps(deployment(namespace, replicas=0)))
    button(page, "Preview").click()
    button(page, "Apply").click()
    wait_until(lambda: page.title() and held)
    page.get_by_label("Manifests").fill("")
    held[0].continue_()
    expect(page.get_by_text("Applied 1 object.")).to_be_visible()
    page.unroute(manifests)


def test_a_dot_segment_in_a_link_does_not_reach_another_path(page):
    visit(page, "r/services/../kubernetes")
    expect(page.get_by_text('".." is not a valid name')).to_be_visible()


def test_a_watch_of_a_page_that_was_left_has_no_listener(page):
    script = """async () => {
        const { subscribe } = await import("/static/cluster/collection.js");
        const [query, open] = [{ labelSelector: "left" }, new AbortController()];
        let calls = 0;
        subscribe("namespaces", query, () => calls++, AbortSignal.abort());
        await new Promise((resolve) => subscribe("namespaces", query, resolve, open.signal));
        open.abort();
        return calls;
    }"""
    assert page.evaluate(script) == 0


def test_a_read_only_user_cannot_act(browser, cluster, namespace):
    role = {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "view"}
    binding = {"metadata": {"name": "jane", "namespace": namespace}, "roleRef": role, "subjects": [{"kind": "User", "name": "jane"}]}  # fmt: skip
    cluster.apply({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "RoleBinding", **binding})
    cluster.wait_for("clusterroles", "view", lambda it: "deployments" in json.dumps(it["rules"]), seconds=SECONDS)
    cluster.apply(deployment(namespace, replicas=0))
    cluster.apply(pod_manifest(namespace=namespace))
    with (
        gateway_thread(user_kubeconfig(cluster, "jane"), namespace=namespace) as gateway,
        logged_in(browser, gateway) as page,
    ):
        expect(page.get_by_label("Namespace")).to_have_value(namespace)
        expect(page.get_by_role("region", name="CPU")).to_contain_text(re.compile("unrequested.*16 in total"))
        sections = page.get_by_label("Sections")
        for title in ("Runs", "Job queues", "History", "Workloads", "Events", "Images"):
            expect(link(sections, title)).to_be_visible()
        for title in ("Nodes", "Plugins", "Submit"):
            expect(link(sections, title)).to_have_count(0)
        visit(page, f"resources?namespace={namespace}&q=persistent")
        expect(page.locator("tbody a")).to_have_text(["PersistentVolumeClaims"])
        visit(page, "r/nodes")
        expect(page.locator("main")).to_contain_text('"jane" cannot list resource "nodes"')
        visit(page, f"r/deployments.apps/{namespace}/web")
        for action in ("Scale", "Restart", "Delete"):
            expect(button(page, action)).to_have_attribute("title", re.compile("^jane may not"))
            expect(button(page, action)).to_be_disabled()
        for view, reason in (("terminal", "jane may not create pods/exec"), ("why", "jane may not list nodes")):
            visit(page, f"r/pods/{namespace}/web?tab={view}")
            expect(page.get_by_text(reason)).to_be_visible()
        visit(page, f"r/deployments.apps/{namespace}/web?tab=edit")
        expect(page.get_by_text("jane may not patch deployments.apps")).to_be_visible()
        visit(page, "submit")
        page.get_by_label("Manifests").fill(json.dumps(deployment(namespace, replicas=5)))
        button(page, "Preview").click()
        expect(page.get_by_text('"jane" cannot patch resource "deployments"')).to_be_visible()
        forced = (
            """async path => (await import("/static/sdk.js")).request(path, {method: "DELETE"}).catch(e => e.code)"""
        )
        assert page.evaluate(forced, f"/api/v1/namespaces/{namespace}/pods/web") == 403


def test_custom_resources_have_a_live_table_with_their_own_columns(page, cluster, namespace):
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    columns = [{"name": "Color", "type": "string", "jsonPath": ".color"}]
    version = {"name": "v1", "served": True, "storage": True, "schema": schema, "additionalPrinterColumns": columns}
    spec = {"group": "example.org", "scope": "Namespaced", "names": {"kind": "Kite", "plural": "kites"}, "versions": [version]}  # fmt: skip
    kind = {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition"}
    cluster.apply({**kind, "metadata": {"name": "kites.example.org"}, "spec": spec})
    visit(page, "resources?q=example.org")
    link(page, "Kites").click()
    expect(page.get_by_text("No Kites.")).to_be_visible()
    kite = {"apiVersion": "example.org/v1", "kind": "Kite", "metadata": {"name": "one", "namespace": namespace}}
    for color in ("red", "blue"):
        cluster.apply(
            {**kite, "color": color, "status": {"conditions": [{"type": {"id": "injected"}, "status": "Odd"}]}}
        )
        expect(page.get_by_role("cell", name=color, exact=True)).to_be_visible()
    link(page, "one").click()
    expect(page.get_by_label("Content")).to_contain_text("color: blue")
    expect(page.get_by_label("Conditions")).to_contain_text("Odd")
    expect(page.locator("#injected")).to_have_count(0)


def test_plugins_page_shows_differences_and_a_plugin_adds_a_page(page, cluster, namespace):
    spec = cluster.wait_for("pluginreports", "node1", bool, seconds=SECONDS)["spec"]
    plugins = [*spec["plugins"], {"name": "gpu", "state": "failed", "reason": MARKUP}]
    visit(page, "plugins")
    expect(page.get_by_label("On the API server")).to_contain_text("routes: dashboard")
    report = {"apiVersion": "windlass.dev/v1", "kind": "PluginReport", "metadata": {"name": "node9"}}
    cluster.apply({**report, "spec": {**spec, "instance": "node9", "plugins": plugins}})
    for text in (f"failed ({MARKUP}) on node9", "not installed on node1"):
        expect(page.get_by_label("Across the cluster")).to_contain_text(text)
    cluster.apply(pod_manifest(namespace=namespace, image="rare:7"))
    link(page, "Images").click()
    expect(page.get_by_role("row", name="rare:7 1")).to_be_visible()


def test_queues_page_shows_each_waiting_jobs_place(page, cluster, namespace):
    spec = {"namespaces": [namespace], "limit": {"cpu": "1"}}
    cluster.apply(
        {"apiVersion": "scheduling.windlass.dev/v1", "kind": "Queue", "metadata": {"name": "lab"}, "spec": spec}
    )
    container = {"name": "main", "image": "web:1", "resources": {"requests": {"cpu": "1"}}}
    template = {"spec": {"restartPolicy": "Never", "containers": [container]}}
    for name in ("one", "two"):
        metadata = {"name": name, "namespace": namespace, "labels": {"windlass.dev/queue": "lab"}}
        cluster.apply({"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": {"template": template}})
        cluster.wait_for(
            "jobs", name, lambda job: job["status"].get("conditions"), namespace=namespace, seconds=SECONDS
        )
    link(page, "Job queues").click()
    expect(page.get_by_role("row").filter(has_text="within the Queue's limit")).to_contain_text(f"lab1{namespace}/two")
    link(page, f"{namespace}/two").click()
    expect(page.get_by_text('The Job is queued: place 1 in Queue "lab"')).to_be_visible()
    cluster.delete("namespaces", namespace)


def test_plugins_page_shows_the_clusters_plugins_and_a_failed_rollout(page, cluster):
    group = {"apiVersion": "cluster.windlass.dev/v1"}
    plugin = {"name": "demo", "version": "1", "requirement": "demo"}
    spec = {"id": "a", "phase": "RolledBack", "message": MARKUP, "change": {"description": "install other"}}
    rollout = {"kind": "MachineRollout", "metadata": {"name": "cluster"}, "spec": {**spec, "previousPlugins": [plugin]}}
    cluster.apply(group | rollout)
    cluster.apply(group | {"kind": "MachineReport", "metadata": {"name": "node2"}, "spec": {"nodes": ["node2"]}})
    visit(page, "plugins")
    for text in (f"(install other) was rolled back: {MARKUP}", "not on node2", "Opted out"):
        expect(page.get_by_label("Installed on the cluster")).to_contain_text(text)


def test_every_page_renders_at_phone_width(page, cluster, namespace):
    cluster.apply(pod_manifest(namespace=namespace))
    original = page.viewport_size
    page.set_viewport_size({"width": 390, "height": 800})
    objects = [f"r/pods/{namespace}/web", "r/services/default/kubernetes", "r/nodes/node1", "r/namespaces/default"]
    for route in (
        "runs",
        "workloads",
        "r/events",
        "r/nodes",
        "r/services",
        "r/persistentvolumes",
        *objects,
        "submit",
        "releases",
        "x/history",
        "x/queues",
        "",
    ):
        visit(page, route)
        expect(page.get_by_role("heading", level=1)).to_be_visible()
        expect(page.locator(".state:is(.loading, .failed)").filter(has_not_text="first measurement")).to_have_count(0)
        assert page.locator("main").evaluate("main => main.scrollWidth <= innerWidth"), route
        assert page.locator("td:visible").evaluate_all(CUT_OFF) == [], route
    page.set_viewport_size(original)


def test_5000_pods_need_only_a_screen_of_rows(page, cluster):
    """Only the list is simulated: storing that many pods would cost more than all other tests."""

    def respond(route):
        pods = [pod_manifest(f"pod-{number}", namespace="crowd") for number in range(5000)]
        route.fulfill(json={**route.fetch().json(), "items": pods})

    page.route("**/namespaces/crowd/pods?*", respond)
    visit(page, "r/pods?namespace=crowd")
    expect(page.get_by_text("5,000 total")).to_be_visible()
    page.locator(".viewport").evaluate("viewport => viewport.scrollTop = viewport.scrollHeight")
    expect(link(page, "pod-4999")).to_be_in_viewport()
    assert page.locator("tbody tr").count() < 50
    page.keyboard.press("/")
    page.keyboard.insert_text("pod-4242")
    expect(page.get_by_text("1 of 5,000")).to_be_visible()
    expect(page).to_have_url(re.compile(r"#/r/pods\?namespace=crowd&q=pod-4242$"))
    page.keyboard.press("ArrowDown")
    expect(link(page, "pod-4242")).to_be_focused()
    page.unroute_all(behavior="wait")


def test_an_open_page_polls_only_usage_and_the_diagnosis(browser, gateway):
    requests, frames = Counter(), []
    paths = ("apis/metrics.k8s.io/v1beta1/nodes", "windlass.dev/diagnosis", "history.windlass.dev/v1/usage", "livez")
    polled = {f"{gateway.origin}/cluster/{path}" for path in paths}
    with tab(browser) as page:
        page.clock.install()
        page.on("request", lambda request: requests.update([request.post_data or request.url.partition("?")[0]]))
        page.on("websocket", lambda socket: socket.on("framesent", lambda frame: frames.append(json.loads(frame))))
        log_in(page, gateway)
        wait_until(lambda: page.title() and len(frames) >= OVERVIEW_WATCHES)  # a call into the page delivers events
        wait_until(lambda: page.clock.fast_forward("00:25") or min(requests[url] for url in polled) >= 3)
    # The permission to list pods is checked twice: for the first namespace, and for the navigation.
    assert {url for url, count in requests.items() if count > 2 and "/static/" not in url} == polled
    assert ["watch=true" in frame["target"] for frame in frames] == [True] * OVERVIEW_WATCHES


def test_a_stopped_gateway_is_reported_and_a_new_one_needs_a_new_login(browser, cluster):
    port = free_port()
    with tab(browser) as page:
        with gateway_thread(cluster.kubeconfig, port) as gateway:
            log_in(page, gateway)
            expect(page.get_by_label("Node capacity")).to_contain_text("node1")
            held = []
            page.route("**/livez", lambda route: held.append(route))  # noqa: PLW0108 - as a frozen server does
            expect(page.locator(".outage")).to_contain_text("did not respond in time")
            for route in held:
                route.abort()
            page.unroute("**/livez")
            expect(page.locator(".outage")).to_be_empty()
        expect(page.get_by_text("Disconnected.")).to_be_visible()
        with gateway_thread(cluster.kubeconfig, port) as gateway:
            expect(page.get_by_role("heading", name="Log in to Windlass")).to_be_visible()
            log_in(page, gateway)


def test_yaml_reads_back_as_the_same_value(page):
    texts = [
        "",
        "a: b",
        "a:",
        "a #b",
        "yes",
        "No",
        "1",
        "1e3",
        "100m",
        "-",
        " a",
        "a ",
        "~",
        "2026-01-01",
        "é\x85\u2028",
        "*a",
    ]
    texts += ["a\nb", "a\nb\n", "a\n\n", " a\nb", "a\n\n b\n", "a\n  ", "a\r\nb", "a\n\tb", "\x01\na"]
    value = {"list": [*texts, [texts], [], {}, None, 1.5, True], "map": [{text: text for text in texts}]}
    assert yaml.safe_load("\n".join(call(page, "lib/yaml", "yamlLines", value)) + "\n") == value


def test_a_diff_shows_changes_with_their_context(page):
    pairs = call(page, "lib/diff", "diffLines", list("abcdefghijklmnop"), list("abcdeXghijklmnoYp"))
    assert "|".join(sign + line for sign, line in pairs) == "…| c| d| e|-f|+X| g| h| i|…| m| n| o|+Y| p"


def test_a_pods_request_counts_sidecars_init_containers_and_overhead(page):
    def container(cpu, **fields):
        return {"resources": {"requests": {"cpu": cpu}}, **fields}

    spec = {"containers": [container("500m"), {}], "overhead": {"cpu": "250m"}}
    for init, expected in (("100m", 1.75), ("2e0", 3.25)):
        spec["initContainers"] = [container("1", restartPolicy="Always"), container(init)]
        assert call(page, "cluster/usage", "podRequest", {"spec": spec}, "cpu") == expected


def test_a_node_shows_its_devices_and_their_holders(page, cluster, namespace):
    create_devices(cluster, namespace, message=MARKUP)
    try:
        visit(page, "r/nodes/gpus")
        devices = page.get_by_role("region", name="Devices")
        expect(devices.locator("tbody tr")).to_contain_text(
            [
                f"GPU-0A100Healthy{namespace}/whole",
                f"GPU-1Healthy{namespace}/share (0.6)unlisted (0.1)",
                f"GPU-2Unhealthy {MARKUP}Free",
                f"pool/aL4Unhealthy too hot{namespace}/whole",
                "pool/bL4UnknownFree",
            ]
        )
        link(devices, f"{namespace}/share").click()
        expect(page.get_by_role("heading", name="share")).to_be_visible()
    finally:
        cluster.delete("nodes", "gpus")
