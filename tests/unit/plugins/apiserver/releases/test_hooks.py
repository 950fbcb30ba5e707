"""Jobs run where their annotations say, and a failed earlier step leaves the workloads as they were."""

import pytest

from tests.unit.plugins.apiserver.releases.conftest import (
    RUN_SECONDS,
    actions,
    declare,
    hook,
    job,
    reads,
    server,
    settings,
)
from windlass.client.manifests import ReleaseOptions
from windlass.errors import BadRequestError

ARGO = "argocd.argoproj.io/hook"
WAVE = "argocd.argoproj.io/sync-wave"
POLICY = "helm.sh/hook-delete-policy"


def is_complete(job):
    return bool(job["status"].get("succeeded"))


def completion_order(shop, *objects):
    """Return the Jobs in the order in which the release saw them complete."""
    lines = []
    shop.release(*objects, release=ReleaseOptions(report=lines.append))
    return [line.removeprefix("job.batch/").removesuffix(": complete") for line in lines if line.endswith("complete")]


@pytest.mark.parametrize("annotations", [{"helm.sh/hook": "pre-install,pre-upgrade"}, {ARGO: "PreSync"}])
def test_new_code_waits_for_its_migration(shop, annotations):
    assert shop.release(server(1), job(1, annotations=annotations)) == {"web": "created", "migrate": "ran"}
    thread = shop.in_background(server(2), job(2, annotations=annotations, seconds=600))
    shop.user.wait("jobs", "migrate", lambda job: job["status"].get("ready"))
    assert (shop.image(), shop.image("migrate", "jobs"), shop.phases()) == ("shop:1", "shop:2", ["Applied", "Running"])
    pods = shop.user.cluster.list("pods", shop.user.namespace, label_selector="job-name=migrate")
    running = next(pod for pod in pods if pod["status"]["phase"] == "Running")
    shop.user.cluster.finish_pod(running["metadata"]["name"], namespace=shop.user.namespace)
    thread.join()
    assert (shop.image(), shop.phases()) == ("shop:2", ["Applied", "Applied"])


def test_a_failed_migration_leaves_the_workloads_and_their_settings(shop):
    shop.release(settings("old"), server(1, **reads()), hook(1, **reads()))
    results = shop.apply(settings("new"), server(2, **reads()), hook(2, exit_code=1, **reads()))
    assert actions(results) == {"settings": "undone", "web": "skipped", "migrate": "failed"}
    assert "the release was undone" in str(results[-1].error)
    assert (shop.image(), shop.user.get("configmaps", "settings")["data"]) == ("shop:1", {"MODE": "old"})
    assert (shop.image("migrate", "jobs"), shop.phases()) == ("shop:2", ["Applied", "Undone"])
    assert shop.release(settings("new"), server(2, **reads()), hook(2, **reads()))["migrate"] == "ran"


def test_a_hook_finds_the_new_objects_that_it_refers_to(shop):
    assert shop.release(server(1), hook(1, **reads("settings-abc")), settings("a", "settings-abc"))["migrate"] == "ran"


def test_an_unchanged_apply_runs_no_hook_and_is_no_release(shop):
    shop.release(server(1), hook(1))
    uid = shop.user.get("jobs", "migrate")["metadata"]["uid"]
    assert shop.release(server(1), hook(1)) == {"web": "unchanged", "migrate": "skipped"}
    assert (shop.user.get("jobs", "migrate")["metadata"]["uid"], shop.phases()) == (uid, ["Applied"])
    assert shop.release(server(2), hook(1))["migrate"] == "ran"
    assert shop.release(server(2), hook(2)) == {"web": "unchanged", "migrate": "ran"}


def test_hooks_for_an_installation_run_until_one_succeeds_and_are_not_pruned(shop):
    upgrade = hook(1, "upgrade", "pre-upgrade")
    failed = shop.apply(server(1), hook(1, "seed", "post-install", exit_code=1), upgrade)
    assert "has failed, and its changes stay" in str(failed[-1].error)
    seed = hook(1, "seed", "post-install")
    assert shop.release(server(1), seed, upgrade) == {"web": "unchanged", "seed": "ran", "upgrade": "skipped"}
    assert shop.release(server(2), seed, upgrade, prune=True) == {
        "web": "configured",
        "seed": "skipped",
        "upgrade": "ran",
    }


def test_hooks_are_ordered_by_phase_then_weight_then_name(shop):
    def weighted(name, weight, events="pre-install"):
        return hook(1, name, events, {"helm.sh/hook-weight": weight})

    hooks = (weighted("last", "-9", "post-install"), weighted("c", "10"), weighted("b", "2"), weighted("a", "2"))
    assert completion_order(shop, *hooks, weighted("z", "-1"), server(1)) == ["z", "a", "b", "c", "last"]


def test_a_hook_with_both_annotations_runs_where_helm_would_run_it(shop):
    both = {ARGO: "Sync", WAVE: "5", "helm.sh/hook-weight": "-1"}
    assert shop.release(server(1), hook(1, "upgrade", "pre-upgrade", both))["upgrade"] == "skipped"
    assert completion_order(shop, server(2), hook(2), hook(2, "upgrade", "pre-upgrade", both)) == ["upgrade", "migrate"]


def test_a_wave_starts_when_the_one_before_it_is_ready(shop):
    database = server(1, "db", annotations={WAVE: "-2"}, is_broken=True)
    migration = job(1, annotations={ARGO: "Sync", WAVE: "-1"})
    assert shop.apply(server(1), migration, database, release=ReleaseOptions(timeout_seconds=0))[-1].error
    assert (shop.names("deployments"), shop.names("jobs")) == ({"db"}, set())
    assert completion_order(shop, server(1), migration, server(1, "db", annotations={WAVE: "-2"})) == ["migrate"]
    assert shop.names("deployments") == {"db", "web"}


def test_a_post_sync_hook_waits_for_the_workloads(shop):
    results = shop.apply(
        server(1, is_broken=True), job(1, annotations={ARGO: "PostSync"}), release=ReleaseOptions(timeout_seconds=0)
    )
    assert (actions(results), shop.phases()) == ({"web": "created", "migrate": "skipped"}, ["Failed"])


@pytest.mark.parametrize(
    ("policy", "exit_code", "left"),
    [("hook-succeeded", 0, set()), ("hook-succeeded", 1, {"migrate"}), ("hook-failed", 1, set()), ("", 0, {"migrate"})],
)
def test_deletion_policies(shop, policy, exit_code, left):
    account = declare("v1", "ServiceAccount", "migrator", {"helm.sh/hook": "pre-install", POLICY: "hook-succeeded"})
    shop.apply(server(1), hook(1, annotations={POLICY: policy}, exit_code=exit_code), account)
    assert (shop.names("jobs"), shop.names("serviceaccounts")) == (left, {"default"})


@pytest.mark.parametrize("is_left_over", [False, True])
def test_a_hook_for_two_phases_is_applied_in_both(shop, is_left_over):
    both = "pre-install,post-install"
    account = declare("v1", "ServiceAccount", "patcher", {"helm.sh/hook": both, POLICY: "hook-succeeded"})
    last = hook(1, "patch", "post-install")
    last["spec"]["template"]["spec"]["serviceAccountName"] = "patcher"
    if is_left_over:
        kept = declare("v1", "ServiceAccount", "patcher", {"helm.sh/hook": both})
        assert shop.apply(server(1), kept, hook(1, "check", both, exit_code=1))[-1].error
    assert completion_order(shop, server(1), account, hook(1, "check", both), last) == ["check", "check", "patch"]
    assert shop.names("serviceaccounts") == {"default"}


@pytest.mark.parametrize(
    ("annotations", "action"),
    [
        ({"helm.sh/resource-policy": "keep"}, "kept"),
        ({"argocd.argoproj.io/sync-options": "Validate=false, Prune=false"}, "kept"),
        ({"argocd.argoproj.io/sync-options": "PruneLast=true"}, "pruned"),
    ],
)
def test_an_annotation_keeps_an_object_from_pruning_and_rollbacks(shop, annotations, action):
    key = declare("v1", "Secret", "key", annotations)
    shop.release(settings("a"))
    shop.release(settings("a"), key)
    assert actions(shop.roll_back(1))["key"] == action
    shop.release(settings("a"), key)
    assert shop.release(settings("a"), prune=True)["key"] == action
    assert ("key" in shop.names("secrets")) == (action == "kept")


def test_a_hook_that_deletes_itself_at_once_is_seen_to_succeed(shop):
    migration = hook(1)
    migration["spec"]["ttlSecondsAfterFinished"] = 0
    assert shop.release(server(1), migration)["migrate"] == "ran"


def test_a_hook_that_cannot_start_gives_way_but_a_running_one_does_not(shop):
    at_once = ReleaseOptions(timeout_seconds=0)
    assert shop.apply(server(1), hook(1, **reads("absent")), release=at_once)[-1].error
    shop.user.wait("jobs", "migrate", lambda job: job["status"].get("active"))
    assert actions(shop.apply(server(1), hook(2, seconds=600), release=at_once))["web"] == "skipped"
    shop.user.wait("jobs", "migrate", lambda job: job["status"].get("ready"))
    for version in (2, 3):
        results = shop.apply(server(1), hook(version, seconds=600))
        assert actions(results) == {"web": "skipped", "migrate": "failed"}
        assert "still running" in str(results[1].error)
    assert shop.image("migrate", "jobs") == "shop:2"


def test_a_finished_job_is_replaced_only_if_its_template_changes(shop):
    shop.release(job(1), server(1))
    shop.user.wait("jobs", "migrate", lambda job: job["status"].get("completionTime"))
    assert shop.release(job(1), server(2)) == {"migrate": "unchanged", "web": "configured"}
    assert actions(shop.apply(job(2, name="migrate", ports="none"), server(3)))["web"] == "skipped"
    assert shop.release(job(2, seconds=600), server(3)) == {"migrate": "replaced", "web": "configured"}
    assert actions(shop.apply(job(3), server(4))) == {"migrate": "failed", "web": "skipped"}
    assert (shop.image(), shop.image("migrate", "jobs")) == ("shop:3", "shop:2")


@pytest.mark.parametrize(
    "annotations", [{"helm.sh/hook": "pre-upgade"}, {ARGO: "PreSync", WAVE: "first"}, {WAVE: "1.5"}]
)
def test_an_annotation_that_cannot_be_obeyed_is_rejected(shop, annotations):
    with pytest.raises(BadRequestError, match=r"unknown event|whole number"):
        shop.apply(server(1), job(1, annotations=annotations))
    assert shop.names("deployments") == set()


def test_a_pod_that_is_a_hook_is_not_replaced_while_it_runs(shop):
    def pod(version):
        spec = {"restartPolicy": "Never", "containers": [{"name": "main", "image": f"shop:{version}"}]}
        return declare("v1", "Pod", "migrate", {ARGO: "PreSync", RUN_SECONDS: "600"}, spec=spec)

    at_once = ReleaseOptions(timeout_seconds=0)
    shop.apply(server(1), pod(1), release=at_once)
    running = shop.user.wait("pods", "migrate", lambda pod: pod["status"]["phase"] == "Running")
    assert "still running" in str(shop.apply(server(1), pod(2), release=at_once)[1].error)
    assert shop.user.get("pods", "migrate")["metadata"]["uid"] == running["metadata"]["uid"]
