"""A release that is rejected midway, or that fails with `rollbackOnFailure`, leaves the cluster as it was."""

import json
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.support.waiting import wait_until
from tests.unit.plugins.apiserver.releases.conftest import (
    EXIT_CODE,
    RUN_SECONDS,
    actions,
    claim,
    declare,
    hook,
    reads,
    secret,
    server,
    settings,
)
from windlass.client.manifests import ReleaseOptions

FAIL_AT_ONCE = ReleaseOptions(rolls_back_on_failure=True, timeout_seconds=0)
AGENT = declare("v1", "Pod", "agent", spec={"hostPID": True, "containers": [{"name": "main", "image": "shop:1"}]})
WAIT = ReleaseOptions(rolls_back_on_failure=True)


def namespace(name, level):
    metadata = {"name": name, "labels": {"pod-security.kubernetes.io/enforce": level}}
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": metadata}


def service(name, **port):
    return declare("v1", "Service", name, spec={"type": "NodePort", "ports": [{"port": 80, **port}]})


def test_a_failed_release_is_undone_whole(shop):
    good = (settings("a"), secret("a"), server(1, **reads()), server(1, "worker"), server(1, "legacy"))
    shop.release(*good, release=WAIT)
    template = shop.template()
    bad = (settings("b", NEW="x"), secret("b"), server(2, is_broken=True, **reads()), server(2, "worker"))
    results = shop.apply(*bad, server(2, "extra"), settings("a", "extra-settings"), prune=True, release=FAIL_AT_ONCE)
    assert set(actions(results).values()) == {"undone"}
    assert (shop.template(), shop.image("worker"), shop.phases()) == (template, "shop:1", ["Ready", "Undone"])
    assert (shop.names("deployments"), shop.names("configmaps")) == ({"web", "worker", "legacy"}, {"settings"})
    assert set(shop.release(*good).values()) == {"unchanged"}
    assert shop.release(*bad)["web"] == "configured"  # the fields are the files' again, so there is no conflict


def test_an_undo_restores_a_manual_change_and_keeps_data(shop):
    shop.release(server(1))
    shop.user.ok("scale deployment/web --replicas 3")
    bad = server(2, is_broken=True)
    bad["spec"] |= {"replicas": 1, "strategy": {"type": "Recreate"}}
    results = shop.apply(bad, claim(), release=FAIL_AT_ONCE)
    spec = shop.user.get("deployments", "web")["spec"]
    assert (spec["replicas"], spec["strategy"]["type"], shop.names("persistentvolumeclaims")) == (
        3,
        "RollingUpdate",
        {"data"},
    )
    assert "not undone: persistentvolumeclaim/data" in str(results[-1].error)


def test_an_undo_does_not_delete_what_existed_before(shop):
    shop.user.create(settings("theirs", "shared"))
    labelled = declare("v1", "ConfigMap", "shared", {"ours": "yes"})
    assert shop.apply(labelled, server(1, is_broken=True), release=FAIL_AT_ONCE)[-1].error
    shared = shop.user.get("configmaps", "shared")
    assert (shared["data"], shared["metadata"].get("annotations"), shop.names("deployments")) == (
        {"MODE": "theirs"},
        None,
        set(),
    )


def test_an_undo_replaces_the_pod_that_blocks_a_stateful_set(shop):
    shop.release(server(1, kind="StatefulSet"), release=WAIT)
    lines = []
    options = ReleaseOptions(rolls_back_on_failure=True, timeout_seconds=1, report=lines.append)
    assert shop.apply(server(2, kind="StatefulSet", is_broken=True), release=options)[-1].error
    assert lines[-1] == "undoing the release"
    shop.user.wait(
        "pods", "web-0", lambda pod: pod["status"]["phase"] == "Running" and "nodeSelector" not in pod["spec"]
    )


def test_a_rejection_that_no_dry_run_shows_is_undone(shop):
    shop.user.create(declare("v1", "ResourceQuota", "limit", spec={"hard": {"count/deployments.apps": "2"}}))
    shop.release(settings("a"), server(1))
    shop.user.wait("resourcequotas", "limit", lambda quota: quota.get("status", {}).get("used"))
    results = shop.apply(
        settings("b"), server(2), claim(), server(2, "second"), server(2, "third"), secret("a"), service("web")
    )
    assert actions(results) == dict.fromkeys(("settings", "data", "second", "password"), "undone") | {
        "web": "skipped",
        "third": "failed",
    }
    assert (shop.names("deployments"), shop.image(), shop.names("secrets")) == ({"web"}, "shop:1", set())


def test_a_new_namespace_is_deleted_again_if_an_object_in_it_is_rejected(shop):
    name = f"{shop.user.namespace}-new"
    objects = (namespace(name, "baseline"), settings("a"), AGENT)
    assert actions(shop.apply(*objects, default_namespace=name)) == {
        name: "undone",
        "settings": "skipped",
        "agent": "failed",
    }
    assert name not in shop.names("namespaces")
    assert set(shop.release(*objects[:2], default_namespace=name).values()) == {"created"}


def test_objects_that_earlier_ones_make_acceptable_are_applied(shop):
    name = shop.user.namespace
    shop.release(namespace(name, "baseline"), service("old", nodePort=31999))
    changes = shop.release(
        namespace(name, "privileged"), service("old", nodePort=31998), service("new", nodePort=31999), AGENT
    )
    assert (changes["new"], changes["agent"]) == ("created", "created")


def test_the_command_reports_the_undo(shop, tmp_path):
    path = tmp_path / "app.json"
    path.write_text(json.dumps([server(1)]))
    shop.user.ok("apply --rollback-on-failure -f", path)
    path.write_text(json.dumps([server(2, is_broken=True)]))
    done = shop.user("apply --wait --rollback-on-failure --timeout 1s -f", path)
    assert (done.code, done.rows[-1], shop.image()) == (1, ["deployment.apps/web", "undone"], "shop:1")
    assert "the release was undone: timed out" in done.err


@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet", "DaemonSet"])
def test_an_undo_restarts_the_pods_that_have_read_its_settings(shop, kind):
    plural = f"{kind.lower()}s"
    servers = [server(1, name, kind, **reads()) for name in ("early", "late")]
    shop.release(settings("a"), *servers, server(1, "unrelated", kind), release=WAIT)
    migration = hook(2, seconds=600, **reads())
    with ThreadPoolExecutor() as pool:
        release = pool.submit(shop.apply, settings("b"), *servers, server(1, "unrelated", kind), migration)
        wait_until(lambda: shop.names("jobs"))
        for name in shop.names("pods"):
            if name.startswith(("late", "unrelated")):
                shop.user.ok("delete pod --now", name)
        shop.user.ok(f"rollout status {plural}/late")
        shop.user.cluster.patch("jobs", "migrate", {"spec": {"activeDeadlineSeconds": 0}}, shop.user.namespace)
        assert release.result()[-1].error
    restarted = {name for name in shop.names(plural) if "annotations" in shop.template(name, plural)["metadata"]}
    assert (restarted, shop.phases()) == ({"late"}, ["Ready", "Undone"])
    assert set(shop.release(settings("a"), *servers).values()) == {"unchanged"}


def test_a_restart_never_reuses_the_pods_of_an_undone_release(shop):
    web = server(1, **reads())
    shop.release(settings("a"), web, release=WAIT)
    undone = shop.apply(
        settings("b"), web, server(1, "other", is_broken=True), release=FAIL_AT_ONCE, include_object=True
    )
    template = next(result.object["spec"]["template"] for result in undone if result.name == "web")
    shop.release(settings("c"), web)
    assert shop.template()["metadata"]["annotations"] != template["metadata"]["annotations"]


def test_only_the_caller_sees_the_log_of_a_failure(shop, monkeypatch):
    problem = {"object": {"kind": "Pod", "name": "web"}, "reason": "Crashed", "severity": "error", "graceSeconds": 0}
    problem |= {"cause": "It has crashed.", "evidence": ["password=hunter2"], "fix": "Read its log."}

    async def diagnose(*_arguments):
        return {"problems": [problem], "pending": []}

    monkeypatch.setattr("windlass.client.rollout.diagnosis.Diagnoser.diagnose", diagnose)
    assert "hunter2" in str(shop.apply(server(1, is_broken=True), release=FAIL_AT_ONCE)[-1].error)
    recorded = shop.user.get("releases", "shop.1")["status"]["message"]
    assert ("It has crashed." in recorded, "hunter2" in recorded) == (True, False)


def test_a_worker_that_crashes_soon_after_its_start_is_undone(shop, monkeypatch):
    monkeypatch.setattr("windlass.client.rollout.tracking.CAUTIOUS_SETTLE_SECONDS", 30)
    crashing = server(2)
    crashing["spec"]["template"]["metadata"]["annotations"] = {RUN_SECONDS: "0.5", EXIT_CODE: "1"}
    shop.release(server(1))
    shop.apply(crashing, release=ReleaseOptions(rolls_back_on_failure=True, timeout_seconds=4))
    assert (shop.phases(), shop.image()) == (["Applied", "Undone"], "shop:1")
