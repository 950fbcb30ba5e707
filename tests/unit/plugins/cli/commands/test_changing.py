"""`scale`, `rollout`, `diff` and `delete`."""

import base64
import json

import pytest

from tests.support.pods import pod_manifest

pytestmark = pytest.mark.windlass(nodes=1)


@pytest.fixture
def file(tmp_path):
    def write(*objects):
        (tmp_path / "app.yaml").write_text("\n---\n".join(map(json.dumps, objects)))
        return tmp_path / "app.yaml"

    return write


def image_of(workload):
    return workload["spec"]["template"]["spec"]["containers"][0]["image"]


def wait_observed(user, plural="deployments"):
    user.wait(
        plural, "web", lambda one: one.get("status", {}).get("observedGeneration") == one["metadata"]["generation"]
    )


def test_scale(user):
    user.create(user.workload())
    assert user.ok("scale deploy web --replicas=0") == "deployment.apps/web scaled\n"
    assert user("scale deploy/web --replicas 2 --current-replicas 1")[::2] == (
        1,
        "windlass: deployment.apps/web has 0 replicas, not 1\n",
    )
    assert user("scale deploy --replicas 2").code == 2
    assert user.get("deployments", "web")["spec"]["replicas"] == 0
    assert "cannot be scaled" in user("scale sa/default --replicas 2").err


@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet", "DaemonSet"])
def test_history_undo_and_restart(user, kind):
    plural, label = f"{kind.lower()}s", f"{kind.lower()}.apps/web"
    for number in (1, 2, 3):
        workload = user.workload(kind, f"web:{number}", replicas=0)
        workload["metadata"]["annotations"] = {"kubernetes.io/change-cause": f"v{number}"}
        user.create(workload)
        wait_observed(user, plural)
    assert user(f"rollout history {label}").rows[2:] == [[f"{n}", f"v{n}", f"web:{n}"] for n in (1, 2, 3)]
    assert "web:1" in user.ok(f"rollout history {label} --revision 1")
    assert "already matches revision 3" in user.ok(f"rollout undo {label} --to-revision 3")
    assert "has no revision 9, only 1, 2, 3" in user(f"rollout undo {label} --to-revision 9").err
    assert user.ok(f"rollout undo {plural} web") == f"{label} rolled back\n"
    wait_observed(user, plural)
    assert image_of(user.get(plural, "web")) == "web:2"
    assert user(f"rollout history {label}").rows[2:] == [
        ["1", "v1", "web:1"],
        ["3", "v3", "web:3"],
        ["4", "v2", "web:2"],
    ]
    assert user.ok(f"rollout restart {label}") == f"{label} restarted\n"
    wait_observed(user, plural)
    assert user(f"rollout history {label}").rows[-1][0] == "5"


def test_rollout_status(user):
    user.create(user.workload(replicas=0))
    assert user.ok("rollout status deploy/web").endswith('deployment "web" successfully rolled out\n')
    assert "no earlier revision" in user("rollout undo deploy/web").err
    user.create(user.workload(nodeSelector={"no": "node"}))
    done = user("rollout status deploy/web --timeout=100ms")
    assert (done.code, "successfully" in done.out) == (1, False)


def test_paused_deployment_is_not_rolled_out(user):
    user.create(user.workload(replicas=0))
    assert user.ok("rollout pause deploy/web") == "deployment.apps/web paused\n"
    for verb in ("status", "undo", "restart"):
        assert "windlass rollout resume" in user(f"rollout {verb} deploy/web").err
    user.ok("rollout resume deploy/web")
    assert not user.get("deployments", "web")["spec"].get("paused")


@pytest.mark.parametrize(
    "change", ["scale deploy/web --replicas 1", "rollout undo deploy/web", "rollout restart deploy/web"]
)
def test_file_can_be_applied_again(user, file, change):
    for image in ("web:1", "web:2"):
        user.ok("apply -f", path := file(user.workload(image=image, replicas=0)))
        wait_observed(user)
    user.ok(change)
    assert user("diff -f", path).code == (0 if "restart" in change else 1)
    user.ok("apply -f", path)
    applied = user.get("deployments", "web")
    assert (applied["spec"]["replicas"], image_of(applied)) == (0, "web:2")


def test_diff_exit_codes(user, file):
    path = file(user.workload(replicas=0))
    assert user("diff -f", path).code == 1
    assert user.cluster.list("deployments", user.namespace) == []
    user.ok("apply -f", path)
    assert user("diff -f", path) == (0, "", "")
    done = user("diff -f", file(user.workload(image="web:2", replicas=0)))
    assert [row[-1] for row in done.rows[2:] if row[0] in "+-" and "image:" in row] == ["web:1", "web:2"]
    assert done.code == 1
    assert user("diff -f", file(user.workload(replicas=-1))).code == 2
    assert user("diff -f", path.with_name("absent")).code == 2


def test_diff_masks_secrets(user, file):
    def secret(password, namespace=user.namespace):
        annotations = {"kubectl.kubernetes.io/last-applied-configuration": password}
        metadata = {"name": "s", "namespace": namespace, "annotations": annotations}
        return {
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": metadata,
            "stringData": {"a": password, "b": "hunter0"},
        }

    user.ok("apply -f", file(secret("hunter1")))
    changed = user("diff -f", file(secret("hunter2")))
    assert [line for line in changed.out.splitlines() if line.startswith(("- ", "+ "))] == [
        "-  a: '*** (before)'",
        "+  a: '*** (after)'",
    ]
    namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "new"}}
    created = user("diff -n new -f", file(namespace, secret("hunter2", "new")))
    assert "+kind: Secret" in created.out
    for leak in ("hunter", base64.b64encode(b"hunter").decode()):
        assert leak not in changed.out + changed.err + created.out + created.err


def test_delete_by_name_and_selector(user):
    user.create(*(pod_manifest(name, labels={"app": name}, nodeSelector={"no": "node"}) for name in "abcd"))

    def names():
        return "".join(pod["metadata"]["name"] for pod in user.cluster.list("pods", user.namespace))

    assert user.ok("delete pod a --dry-run=client") == "pod/a deleted (dry run)\n"
    assert (user("delete pods").code, user("delete pods", "").code, user("delete pods -l", "").code) == (2, 2, 2)
    assert names() == "abcd"
    assert user("delete pod absent a") == (1, "pod/a deleted\n", 'windlass: pods "absent" not found\n')
    assert user.ok("delete pod/a pod/b --ignore-not-found --wait=false") == "pod/b deleted\n"
    user.ok("delete pods -l app=c")
    assert names() == "d"
    user.ok("delete pods --all")
    assert names() == ""


def test_delete_can_orphan(user):
    user.create(user.workload(replicas=0))
    wait_observed(user)
    user.ok("delete deploy web --cascade=orphan")
    (orphan,) = user.cluster.list("replicasets", user.namespace)
    assert not orphan["metadata"].get("ownerReferences")


@pytest.mark.parametrize(
    ("options", "seconds"),
    [("", 30), ("--grace-period=5", 5), ("--grace-period=0", 1), ("--grace-period=0 --force", 0), ("--force", 0)],
)
def test_only_force_deletes_a_pod_without_waiting_for_its_node(user, options, seconds):
    """The Node has no agent, so nothing confirms that the pod has stopped. The finalizer keeps it readable."""
    user.cluster.apply({"apiVersion": "v1", "kind": "Node", "metadata": {"name": user.namespace}})
    pod = pod_manifest("web", nodeName=user.namespace, tolerations=[{"operator": "Exists"}])
    pod["metadata"]["finalizers"] = ["example.com/keep"]
    user.create(pod)
    user.ok(f"delete pod web --wait=false {options}")
    assert user.get("pods", "web")["metadata"]["deletionGracePeriodSeconds"] == seconds
    user.cluster.delete("nodes", user.namespace)
