"""Finding and fixing a problem in the dashboard: the diagnosis, logs, edits, rollbacks, and what a deletion loses."""

import json
import re

import pytest
import yaml
from playwright.sync_api import expect

from tests.support.browser import tab
from tests.support.dashboard_pages import (
    MARKUP,
    SECONDS,
    button,
    call,
    confirm,
    deployment,
    link,
    log_in,
    status,
    visit,
)
from tests.support.pods import pod_manifest
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.long, pytest.mark.chromium]

DIAGNOSIS = "**/windlass.dev/diagnosis*"


@pytest.fixture(autouse=True)
def _without_routes(page):
    yield
    page.unroute_all(behavior="ignoreErrors")


def manifest(kind, name, namespace=None, api_version="v1", **content):
    metadata = {"name": name} | ({"namespace": namespace} if namespace else {})
    return {"apiVersion": api_version, "kind": kind, "metadata": metadata, **content}


def editor(page):
    return page.get_by_role("textbox", name="YAML")


def edit(page, old, new):
    """Replace some text in the editor, and ask for the preview."""
    text = editor(page).input_value()
    assert old in text
    editor(page).fill(text.replace(old, new))
    button(page, "Preview").click()


def save(page):
    button(page, "Save").click()
    expect(page.get_by_text("Saved.", exact=True)).to_be_visible()


def expect_changes(parent, *lines):
    expect(parent.locator(".diff :is(.added, .removed)")).to_have_text(list(lines))


def settled(cluster, namespace, resource="deployments"):
    def is_observed(it):
        has_revision = resource != "deployments" or it["metadata"].get("annotations")
        return has_revision and it["status"]["observedGeneration"] == it["metadata"]["generation"]

    return cluster.wait_for(resource, "web", is_observed, namespace=namespace, seconds=SECONDS)


def test_the_overview_and_the_object_show_cause_evidence_and_fix(page, cluster, namespace):
    cluster.apply(deployment(namespace, replicas=1, container={"envFrom": [{"configMapRef": {"name": "absent"}}]}))
    visit(page, f"?namespace={namespace}")
    problem = page.get_by_label("Needs attention").locator(".problem")
    expect(problem).to_contain_text(
        re.compile(rf"MissingConfigMap.*Deployment {namespace}/web.*absent.*Fix: .*Evidence", re.DOTALL)
    )
    expect(page.get_by_text("No problems found.")).to_have_count(0)
    link(problem, f"{namespace}/web").click()
    expect(status(page)).to_have_text("MissingConfigMap")
    expect(problem).to_contain_text("absent")


def test_a_failed_or_partial_diagnosis_is_not_good_news(page):
    about = {"apiVersion": "v1", "kind": "Pod", "namespace": "default", "name": "web"}
    problem = {"object": about, "severity": "error", "reason": "Odd", "cause": MARKUP, "evidence": [MARKUP], "fix": f"`{MARKUP}`"}  # fmt: skip
    cases = [
        ({"status": 503, "json": {"message": "the store is down"}}, "Problems cannot be checked: the store is down"),
        ({"status": 404, "json": {"message": "not found"}}, "needs the plugin windlass-diagnosis"),
        ({"status": 502, "content_type": "text/html", "body": "<h1>Oops"}, "the server responded with 502"),
        ({"json": {"problems": [], "skipped": [{"resource": "nodes", "message": "forbidden"}]}}, "Not checked: nodes"),
        ({"json": {"problems": [problem], "skipped": []}}, f"{MARKUP}Fix: {MARKUP}Evidence{MARKUP}"),
    ]
    for number, (response, text) in enumerate(cases):
        page.route(DIAGNOSIS, lambda route, _request, response=response: route.fulfill(**response))
        visit(page, f"?case={number}")
        expect(page.locator("main")).to_contain_text(text)
        assert (page.locator(".callout.ok").count(), page.locator("main img").count()) == (0, 0)


def test_a_hidden_tab_does_not_poll(browser, gateway):
    set_hidden = """hidden => {
        Object.defineProperty(document, "hidden", { value: hidden, configurable: true });
        document.dispatchEvent(new Event("visibilitychange"));
    }"""
    requests = []
    with tab(browser) as page:
        page.clock.install()
        page.on("request", lambda request: "/windlass.dev/diagnosis" in request.url and requests.append(request))
        page.add_init_script(f"({set_hidden})(true)")
        log_in(page, gateway)
        expect(page.get_by_label("Node capacity")).to_contain_text("node1")
        page.clock.fast_forward("10:00")
        assert page.title()  # a call into the page delivers events
        assert requests == []
        page.evaluate(set_hidden, False)
        wait_until(lambda: page.title() and requests)


def test_a_rejected_edit_keeps_its_text_and_shows_line_and_hint(page, cluster, namespace):
    objects = deployment(namespace, replicas=0, container={"env": [{"name": "PORT", "value": "http"}]})
    cluster.apply(objects)
    settled(cluster, namespace)
    visit(page, f"r/deployments.apps/{namespace}/web?tab=edit")
    edit(page, "value: http", "value: 8080")
    text = editor(page).input_value()
    line = next(number for number, line in enumerate(text.splitlines(), 1) if "8080" in line)
    expect(page.locator(".callout.bad")).to_contain_text(re.compile(rf'Hint: .*"8080".*Line {line}: ', re.DOTALL))
    expect(page.locator(".numbers mark")).to_have_text(str(line))
    expect(button(page, "Save")).to_be_disabled()

    visit(page, "workloads")
    page.go_back()
    expect(editor(page)).to_have_value(text)
    page.reload()
    expect(editor(page)).to_have_value(text)
    for old, new, message in (
        ("value: 8080", "value: a: b", f"Line {line}: "),
        ("value: a: b", "value: a\n          value: b", "appears twice"),
        ("value: a\n          value: b", "valeu: a", "valeu"),
        ("kind: Deployment", "kind: StatefulSet", "cannot change"),
    ):
        edit(page, old, new)
        expect(page.locator(".callout.bad")).to_contain_text(message)
    button(page, "Discard").click()
    confirm(page, "Discard")
    expect(editor(page)).to_have_value(re.compile("value: http"))

    visit(page, "submit")
    page.get_by_label("Manifests").fill(yaml.safe_dump(objects).replace("value: http", "value: 8080"))
    button(page, "Preview").click()
    expect(page.locator(".hint")).to_contain_text('"8080"')


def test_an_edit_keeps_concurrent_changes_and_never_saves_an_unseen_diff(page, cluster, namespace):
    def change(**data):
        cluster.patch("configmaps", "app", {"data": data}, namespace)
        expect(page.get_by_text("The object has changed since you began.")).to_be_visible()

    cluster.apply(manifest("ConfigMap", "app", namespace, data={"color": "red", "gone": "soon", "size": "small"}))
    visit(page, f"r/configmaps/{namespace}/app?tab=edit")
    edit(page, "color: red\n  gone: soon", "color: blue")
    expect_changes(page, "- color: red", "- gone: soon", "+ color: blue")
    change(color="green", size="large")
    button(page, "Save").click()
    expect(page.get_by_text("Not saved, because the object changed")).to_be_visible()
    expect(page.get_by_text("Saving replaces a change")).to_contain_text("in data.color.")
    expect_changes(page, "- color: green", "- gone: soon", "+ color: blue")
    assert cluster.get("configmaps", "app", namespace)["data"]["color"] == "green"
    save(page)
    assert cluster.get("configmaps", "app", namespace)["data"] == {"color": "blue", "size": "large"}
    expect(editor(page)).to_have_value(re.compile("size: large"))


def test_hidden_values_of_a_secret_are_not_written_back(page, cluster, namespace):
    secret = manifest("Secret", "db", namespace, stringData={"password": "hunter2", "user": "app"})
    secret["metadata"]["annotations"] = annotations = {"copy": '{"stringData": {"password": "hunter2"}}'}
    cluster.apply(secret)
    visit(page, f"r/secrets/{namespace}/db?tab=edit")
    edit(page, "copy:", "renamed:")
    expect(page.locator(".callout.bad")).to_contain_text("metadata.annotations.renamed is a new key")
    editor(page).fill(editor(page).input_value().replace("renamed:", "copy:") + "stringData: {user: root}\n")
    button(page, "Preview").click()
    expect_changes(page, '- user: "(hidden)"', '+ user: "(hidden, changed)"')
    assert not re.search("hunter2|aHVudGVyMg", page.content() + editor(page).input_value())
    assert "user: root" not in page.evaluate("JSON.stringify([sessionStorage, localStorage])")
    save(page)
    stored = cluster.get("secrets", "db", namespace)
    assert stored["data"] == {"password": "aHVudGVyMg==", "user": "cm9vdA=="}
    assert stored["metadata"]["annotations"] == annotations


def test_an_edit_of_a_secret_reports_a_key_that_was_rotated_meanwhile(page, cluster, namespace):
    cluster.apply(manifest("Secret", "db", namespace, stringData={"password": "old", "token": "old", "user": "app"}))
    visit(page, f"r/secrets/{namespace}/db?tab=edit")
    edit(page, 'token: "(hidden)"\n  user: "(hidden)"', 'user: "(hidden)"\nstringData: {password: mine, user: root}')
    expect(button(page, "Save")).to_be_enabled()
    cluster.patch("secrets", "db", {"stringData": {"password": "rotated", "token": "rotated"}}, namespace)
    expect(page.get_by_text("The object has changed since you began.")).to_be_visible()
    button(page, "Save").click()
    expect(page.get_by_text("Not saved, because the object changed")).to_be_visible()
    expect(page.get_by_text("Saving replaces a change")).to_contain_text("in data.token, data.password.")
    assert not re.search("rotated|cm90YXRlZA", page.content() + editor(page).input_value())
    assert cluster.get("secrets", "db", namespace)["data"]["password"] == "cm90YXRlZA=="


def test_a_password_typed_over_a_hidden_value_is_not_decoded_as_base64(page, cluster, namespace):
    cluster.apply(manifest("Secret", "db", namespace, stringData={"password": "old"}))
    visit(page, f"r/secrets/{namespace}/db?tab=edit")
    edit(page, '"(hidden)"', "hunter22")
    expect(page.locator(".callout.bad")).to_contain_text('stringData: {password: "VALUE"}')
    expect(button(page, "Save")).to_be_disabled()
    edit(page, "data:\n  password", "stringData:\n  password")
    save(page)
    assert cluster.get("secrets", "db", namespace)["data"] == {"password": "aHVudGVyMjI="}


def test_submit_keeps_its_text_only_until_a_secret_is_applied(page, cluster, namespace):
    def leave_and_return():
        page.get_by_role("link", name="Overview").click()
        expect(page.get_by_label("Manifests")).to_be_hidden()
        page.get_by_role("link", name="Submit").click()

    text = json.dumps(manifest("Secret", "db", namespace, stringData={"password": "hunter2"}))
    visit(page, "submit")
    page.get_by_label("Manifests").fill(text)
    leave_and_return()
    expect(page.get_by_label("Manifests")).to_have_value(text)
    button(page, "Preview").click()
    button(page, "Apply").click()
    expect(page.get_by_text("Applied 1 object.")).to_be_visible()
    page.get_by_label("Manifests").fill(f"{text}\n")
    expect(button(page, "Preview")).to_be_enabled()
    leave_and_return()
    expect(page.get_by_label("Manifests")).to_have_value("")


@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet", "DaemonSet"])
def test_roll_back(page, cluster, kind):
    resource, namespace = f"{kind.lower()}s", kind.lower()
    cluster.apply(manifest("Namespace", namespace))
    templates = []
    for image, container in (("web:1", {}), ("web:2", {"workingDir": "/new"})):
        workload = deployment(namespace, replicas=0, image=image, container=container, nodeSelector={"no": "node"})
        if kind == "DaemonSet":
            del workload["spec"]["replicas"]
        cluster.apply({**workload, "kind": kind})
        templates.append(settled(cluster, namespace, resource)["spec"]["template"])
    visit(page, f"r/{resource}.apps/{namespace}/web?tab=revisions")
    changed = page.get_by_label("Compare").locator(".diff .added")
    expect(changed).to_have_text([re.compile("web:2"), re.compile("workingDir")])
    page.get_by_label("From").select_option("2")
    expect(page.get_by_text("There are no differences.")).to_be_visible()
    button(page, "Roll back to revision 1").click()
    expect(page.get_by_role("dialog").locator(".added")).to_have_text([re.compile("web:1")])
    confirm(page, "Roll back")
    expect(page.get_by_label("Revisions").locator("li")).to_have_text(
        [re.compile("Revision 3.*web:1Current"), re.compile("Revision 2")]
    )
    assert cluster.get(resource, "web", namespace)["spec"]["template"] == templates[0]


def behind_gate(cluster, namespace, annotations):
    """Roll out `web:1`, and then hold back `web:2`. Return the first template."""
    volumes = [{"name": "settings", "hostPath": {"path": "/srv/settings"}}]
    cluster.apply(deployment(namespace, replicas=0, image="web:1", volumes=volumes))
    template = settled(cluster, namespace)["spec"]["template"]
    changed = deployment(namespace, replicas=0, image="web:2", volumes=volumes)
    changed["metadata"]["annotations"] = {"windlass.dev/gate": "2", **annotations}
    cluster.apply(changed)
    settled(cluster, namespace)
    return template


def test_a_rollback_drops_a_blocked_change_and_names_host_paths(page, cluster, namespace):
    template = behind_gate(cluster, namespace, {"windlass.dev/gate-failed": "migrate exited with 1"})
    visit(page, f"r/deployments.apps/{namespace}/web?tab=revisions")
    button(page, "Roll back to revision 1").click()
    dialog = page.get_by_role("dialog")
    expect(dialog.locator(".added")).to_have_text([re.compile("web:1")])
    expect(dialog).to_contain_text("Files on the node are not rolled back: /srv/settings")
    confirm(page, "Roll back")
    expect(page.get_by_label("Revisions").locator("li")).to_have_text([re.compile("Revision 1.*Current")])
    stored = cluster.get("deployments", "web", namespace)
    assert stored["spec"]["template"] == template
    assert [key for key in stored["metadata"]["annotations"] if "gate" in key] == []


def test_a_restart_behind_a_failed_gate_is_rejected(page, cluster, namespace):
    behind_gate(cluster, namespace, {"windlass.dev/gate-failed": "migrate exited with 1"})
    visit(page, f"r/deployments.apps/{namespace}/web")
    button(page, "Restart").click()
    dialog = page.get_by_role("dialog")
    expect(dialog).to_contain_text("cannot be rolled out: migrate exited with 1")
    button(dialog, "Restart").click()
    expect(dialog.get_by_role("status")).to_contain_text("roll back under Revisions")
    assert "annotations" not in cluster.get("deployments", "web", namespace)["spec"]["template"]["metadata"]


def test_a_restart_behind_a_closed_gate_reports_that_it_waits(page, cluster, namespace):
    behind_gate(cluster, namespace, {"windlass.dev/gate-waiting": "migrate is running"})
    visit(page, f"r/deployments.apps/{namespace}/web")
    button(page, "Restart").click()
    expect(page.get_by_role("dialog")).to_contain_text("The restart waits with its last change: migrate is running")
    confirm(page, "Restart")
    template = cluster.get("deployments", "web", namespace)["spec"]["template"]
    assert "kubectl.kubernetes.io/restartedAt" in template["metadata"]["annotations"]


def test_a_file_applies_again_after_changes_in_the_dashboard(page, cluster, namespace):
    def submit(image):
        visit(page, f"submit?image={image}")
        page.get_by_label("Manifests").fill(
            json.dumps(deployment(namespace, replicas=0, image=image, nodeSelector={"no": "node"}))
        )
        button(page, "Preview").click()
        button(page, "Apply").click()
        expect(page.get_by_text("Applied 1 object.")).to_be_visible()
        return settled(cluster, namespace)["spec"]

    submit("web:1")
    original = submit("web:2")
    visit(page, f"r/deployments.apps/{namespace}/web?tab=revisions")
    button(page, "Roll back to revision 1").click()
    confirm(page, "Roll back")
    button(page, "Scale").click()
    page.get_by_label("Replicas").fill("1")
    confirm(page, "Scale")
    expect(page.get_by_label("Revisions")).to_contain_text("Revision 3")
    link(page.get_by_label("Views"), "Edit").click()
    expect(editor(page)).to_have_value(re.compile('revision: "3".*replicas: 1', re.DOTALL))
    edit(page, '"no": node', '"no": machine')
    save(page)
    settled(cluster, namespace)
    assert submit("web:2") == original
    for field in ("spec.replicas", "image"):  # one warning per field manager, in the order of their timestamps
        expect(page.locator(".callout.busy").filter(has_text=field)).to_have_count(1)


def test_the_logs_of_a_workload_follow_new_pods_and_download(page, cluster, namespace):
    cluster.apply(deployment(namespace, replicas=1))
    visit(page, f"r/deployments.apps/{namespace}/web?tab=logs")
    expect(page.locator(".lines div")).to_have_count(2)
    cluster.apply(deployment(namespace, replicas=2))
    expect(page.get_by_text("Following 2 containers")).to_be_visible()
    expect(page.locator(".lines div")).to_have_count(4)
    shown = page.locator(".lines div").all_text_contents()
    pods = [pod["metadata"]["name"] for pod in cluster.list("pods", namespace)]
    assert sorted(shown) == sorted(f"{pod} {text}" for pod in pods for text in ("listening", MARKUP))
    with page.expect_download() as started:
        button(page, "Download").click()
    lines = started.value.path().read_text().splitlines()
    assert (started.value.suggested_filename, [line.partition(" ")[2] for line in lines]) == ("web.log", shown)


def test_lines_of_several_logs_are_ordered_by_time(page):
    script = """async (batches) => {
        const { LogLines } = await import("/static/widgets/loglines.js");
        const view = new LogLines({ hasTimestamps: false });
        for (const batch of batches) {
            view.add(batch.map((text) => ({ time: text[0], text })));
            await new Promise((resolve) => new MutationObserver(resolve).observe(view.element, { childList: true }));
        }
        return [...view.element.children].map((row) => row.textContent);
    }"""
    assert page.evaluate(script, [["2a", "2b", "5"], ["1", "2c", "6", "3"]]) == ["1", "2a", "2b", "2c", "3", "5", "6"]


def test_a_log_resumes_without_repeating_or_losing_lines(browser, gateway, cluster, namespace):
    lines = [
        f"2026-01-01T00:00:0{time}Z {text}\n" for time, text in (("1.5", "a"), ("1.55", "b"), ("1.55", "c"), ("2", "d"))
    ]
    targets = []

    def serve(socket):
        def on_message(message):
            command = json.loads(message)
            if "/log?" not in command.get("target", ""):
                return
            targets.append(command["target"])
            socket.send(json.dumps({"id": command["id"], "open": True}))
            socket.send(command["id"].to_bytes(4) + "".join(lines if len(targets) > 1 else lines[:2]).encode())
            if len(targets) == 1:
                socket.send(json.dumps({"id": command["id"], "error": {"code": 504, "message": "connection lost"}}))

        socket.on_message(on_message)

    cluster.apply(pod_manifest(namespace=namespace))
    cluster.wait_for("pods", "web", lambda it: it["status"]["phase"] == "Running", namespace=namespace, seconds=SECONDS)
    with tab(browser) as page:
        page.route_web_socket("**/streams", serve)
        log_in(page, gateway)
        visit(page, f"r/pods/{namespace}/web?tab=logs")
        expect(page.locator(".lines div")).to_have_text(["a", "b", "c", "d"])
    assert "sinceTime=2026-01-01T00%3A00%3A01Z" in targets[1]


def test_a_cron_job_runs_now(page, cluster, namespace):
    name = "nightly." + "x" * 41 + ".yz"  # the longest valid name, with a dot where it is cut
    job = {"metadata": {"labels": {"team": "data"}}, "spec": {"template": {"spec": pod_manifest(restartPolicy="Never")["spec"]}}}  # fmt: skip
    spec = {"schedule": "0 0 1 1 *", "suspend": True, "jobTemplate": job}
    (cron_job,) = cluster.apply(manifest("CronJob", name, namespace, "batch/v1", spec=spec))
    visit(page, f"r/cronjobs.batch/{namespace}/{name}")
    button(page, "Run now").click()
    confirm(page, "Run now")
    expect(page.get_by_role("heading", level=1)).to_contain_text("-manual-")
    (created,) = (job["metadata"] for job in cluster.list("jobs", namespace))
    assert (created["labels"]["team"], created["ownerReferences"][0]["uid"]) == ("data", cron_job["metadata"]["uid"])
    visit(page, f"r/cronjobs.batch/{namespace}/{name}?tab=logs")
    expect(page.locator(".lines")).to_contain_text("listening")


def test_addresses_are_links(page, cluster, namespace):
    ports = [{"name": "web", "port": 80}, {"name": "dns", "port": 53, "protocol": "UDP"}]
    (service,) = cluster.apply(
        manifest("Service", "front", namespace, spec={"ports": ports, "externalIPs": ["192.0.2.7"]})
    )
    backend = {"service": {"name": "front", "port": {"number": 80}}}
    paths = {"paths": [{"path": "/shop", "pathType": "Prefix", "backend": backend}]}
    rules = [{"host": host, "http": paths} for host in ("a.example.org", "b.example.com", "*.example.net")]
    spec = {"rules": rules, "tls": [{"hosts": ["*.example.org"]}]}
    cluster.apply(manifest("Ingress", "front", namespace, "networking.k8s.io/v1", spec=spec))
    for resource, urls, unlinked in (
        ("services", ["http://192.0.2.7/", f"http://{service['spec']['clusterIP']}/"], "192.0.2.7:53/UDP"),
        (
            "ingresses.networking.k8s.io",
            ["https://a.example.org/shop", "http://b.example.com/shop"],
            "*.example.net/shop",
        ),
    ):
        visit(page, f"r/{resource}?namespace={namespace}")
        expect(link(page, urls[0])).to_have_attribute("rel", "noopener noreferrer")
        link(page, "front").click()
        addresses = page.get_by_label("Addresses")
        expect(addresses).to_contain_text(unlinked)
        assert addresses.locator("a").evaluate_all("links => links.map(link => link.href)") == urls


def test_a_url_is_built_only_from_valid_parts(page):
    def url(**parts):
        return call(page, "cluster/addresses", "webUrl", parts)

    hosts = [
        "",
        "a.org/x",
        "user@a.org",
        "a.org:1@b.org",
        "javascript:alert(1)",
        "a.org#",
        "a b",
        "1.2.3.999",
        "a.org\n",
    ]
    assert [url(host=host) for host in hosts] == [None] * len(hosts)
    assert [url(host="a.org", path=path) for path in ("@b.org", "/(.*)", "\\b.org", "/a?b")] == [None] * 4
    assert [url(host="a.org", port=port) for port in ("1@b.org", 70000)] == [None] * 2
    assert url(host="fd00::1", port=8443, isSecure=True) == "https://[fd00::1]:8443/"


def test_addresses_have_the_ports_of_nodes_and_of_the_ingress_controller(page):
    def urls(function, *arguments):
        return [address.get("url") for address in call(page, "cluster/addresses", function, *arguments)]

    balancer = {"loadBalancer": {"ingress": [{"ip": "192.0.2.1", "ports": [{"port": 8080}, {"port": 8443}]}]}}
    service = {"spec": {"ports": [{"port": 443, "nodePort": 30443}]}, "status": balancer}
    node = {"status": {"addresses": [{"type": "InternalIP", "address": "192.0.2.2"}]}}
    assert urls("serviceAddresses", service, [node]) == ["https://192.0.2.1/", "https://192.0.2.2:30443/"]
    spec = {"rules": [{"host": "a.org"}], "tls": [{"hosts": ["a.org"]}], "defaultBackend": {}}
    assert urls("ingressAddresses", {"spec": spec, "status": balancer}) == [
        "https://a.org:8443/",
        "http://192.0.2.1:8080/",
    ]


def test_deleting_a_claim_or_a_node_says_what_is_lost(page, cluster, namespace):
    def warning(route):
        visit(page, f"r/{route}")
        button(page, "Delete").click()
        expect(button(page.get_by_role("dialog"), "Delete")).to_be_enabled()
        text = page.get_by_role("dialog").inner_text()
        confirm(page, "Cancel")
        return text

    term = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": ["spare"]}]}
    shared = {"accessModes": ["ReadWriteOnce"], "storageClassName": ""}
    cluster.apply(manifest("Node", "spare", spec={"unschedulable": True}))
    for name, policy in (("scratch", "Delete"), ("archive", "Retain")):
        volume = {"capacity": {"storage": "1Gi"}, "local": {"path": "/mnt"}, "persistentVolumeReclaimPolicy": policy}
        volume |= {"claimRef": {"namespace": namespace, "name": name}, "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}}  # fmt: skip
        cluster.apply(manifest("PersistentVolume", name, spec=shared | volume))
        claim = {"volumeName": name, "resources": {"requests": {"storage": "1Gi"}}}
        cluster.apply(manifest("PersistentVolumeClaim", name, namespace, spec=shared | claim))
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "scratch"}}]
    cluster.apply(pod_manifest("db", namespace=namespace, nodeName="spare", volumes=volumes))

    claims = f"persistentvolumeclaims/{namespace}"
    assert re.search(
        rf"All data will be lost.*scratch \(1Gi\) is Delete.*in use by {namespace}/db",
        warning(f"{claims}/scratch"),
        re.DOTALL,
    )
    assert "is kept, because its reclaim policy is Retain" in warning(f"{claims}/archive")
    assert re.search(
        rf"No controller will recreate {namespace}/db.*2 volumes.*{namespace}/archive",
        warning("nodes/spare"),
        re.DOTALL,
    )
    assert "No volume is stored on it." in warning("nodes/node1")
    assert "That includes 2 claims" in warning(f"namespaces/{namespace}")
    page.route("**/persistentvolumes/archive", lambda route: route.fulfill(status=403, json={"message": "not yours"}))
    assert "Data may be lost, because its volume cannot be checked: not yours" in warning(f"{claims}/archive")


def test_events_are_whole_at_phone_width(page, cluster, namespace):
    (config,) = cluster.apply(manifest("ConfigMap", "app", namespace))
    about = {"kind": "ConfigMap", "name": "app", "namespace": namespace, "uid": config["metadata"]["uid"]}
    content = {"involvedObject": about, "type": "Warning", "reason": "FailedMount", "message": f"{'long' * 30} {'word ' * 30}end"}  # fmt: skip
    cluster.apply(manifest("Event", "note", namespace, **content))
    original = page.viewport_size
    page.set_viewport_size({"width": 375, "height": 800})
    for route in (f"r/events?namespace={namespace}", f"r/configmaps/{namespace}/app"):
        visit(page, route)
        expect(page.get_by_text("FailedMount")).to_be_visible()
        fits = "it => it.scrollWidth <= it.clientWidth && it.getBoundingClientRect().right <= innerWidth"
        assert page.get_by_text("word end").evaluate(fits), route
    page.set_viewport_size(original)

    cluster.apply(manifest("Event", "same", namespace, **content))
    cluster.apply(manifest("Event", "other", namespace, **content | {"message": "another cause"}))
    visit(page, f"?namespace={namespace}")
    warnings = page.get_by_label("Recent warnings").locator("li")
    expect(warnings).to_have_count(2)
    expect(warnings.filter(has_text="and 1 more")).to_contain_text("word end")
