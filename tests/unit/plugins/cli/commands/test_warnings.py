"""Commands that succeed as kubectl's do, and report on standard error what they have left out."""

import json

import pytest

from tests.unit.plugins.cli.commands.test_changing import wait_observed

pytestmark = pytest.mark.windlass(nodes=1)


@pytest.fixture
def apply(user, tmp_path):
    def run(kind, options="", **fields):
        path = tmp_path / "app.json"
        path.write_text(json.dumps({"apiVersion": "v1", "kind": kind, "metadata": {"name": "a"}, **fields}))
        done = user(f"apply {options} -f", path)
        assert done.code == 0, done.err
        return done.err

    return run


def write_chart(path, **hooks):
    """Write a ConfigMap for each name, with the events of its hook if it has any."""
    documents = []
    for name, events in hooks.items():
        annotations = {"helm.sh/hook": events} if events else {}
        metadata = {"name": name, "annotations": annotations}
        documents.append(json.dumps({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata}))
    path.write_text("\n---\n".join(documents))
    return path


def test_apply_skips_the_hooks_that_helm_does_not_run_at_an_installation(user, tmp_path):
    chart = write_chart(tmp_path / "chart.yaml", wipe="post-delete", app="", undo="Pre-Rollback, test")
    done = user("apply -f", chart)
    assert (done.code, done.out) == (0, "configmap/app created\n")
    assert 'skipped ConfigMap "wipe": it is a hook for post-delete' in done.err
    assert 'skipped ConfigMap "undo": it is a hook for pre-rollback, test' in done.err
    assert user("get configmap wipe").code == 1


def test_files_with_only_skipped_hooks_prune_nothing(user, tmp_path):
    user.ok("apply -f", write_chart(tmp_path / "chart.yaml", app=""))
    done = user("apply --prune -f", write_chart(tmp_path / "chart.yaml", wipe="pre-delete"))
    assert done.code == 1
    assert "remove its annotation helm.sh/hook" in done.err
    assert user("get configmap app").code == 0


@pytest.mark.parametrize(("command", "kind"), [("configmap", "ConfigMap"), ("secret generic", "Secret")])
def test_apply_names_the_keys_that_remain_from_create(user, apply, command, kind):
    user.ok(f"create {command} a --from-literal=old=1 --from-literal=new=1")
    assert apply(kind) == ""
    assert "keys that the file does not have: old;" in apply(kind, data={"new": "Mg=="})
    user.ok(f"delete {kind.lower()} a")
    assert apply(kind, data={"new": "Mg=="}) == ""


def test_apply_removes_a_key_that_leaves_string_data(user, apply):
    assert apply("Secret", stringData={"old": "1", "new": "1"}) == ""
    assert apply("Secret", stringData={"new": "1"}) == ""
    assert set(user.get("secrets", "a")["data"]) == {"new"}


def test_apply_does_not_warn_about_removed_keys_or_those_of_another_manager(user, apply):
    user.create({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}, "data": {"theirs": "1"}})
    assert apply("ConfigMap", "--field-manager=mine", data={"old": "1"}) == ""
    assert apply("ConfigMap", "--field-manager=mine", data={"new": "1"}) == ""
    assert set(user.get("configmaps", "a")["data"]) == {"theirs", "new"}


def test_from_file_names_what_it_skips(user, tmp_path):
    site = tmp_path / "site"
    (site / "styles").mkdir(parents=True)
    (site / "index").write_text("a")
    (site / "link").symlink_to("index")
    done = user("create configmap a --dry-run -o json --from-file", site)
    assert json.loads(done.out)["data"] == {"index": "a"}
    assert done.err == f"warning: {site}: --from-file reads only regular files, and skips link, styles\n"


@pytest.mark.parametrize(
    ("source", "warning"),
    [
        ({"hostPath": {"path": "/a"}}, "warning: deployment.apps/web: files on the node are not rolled back: /a\n"),
        ({"emptyDir": {}}, ""),
    ],
)
def test_undo_names_the_files_that_it_does_not_restore(user, source, warning):
    for image in ("web:1", "web:2"):
        user.create(user.workload(image=image, replicas=0, volumes=[{"name": "v", **source}]))
        wait_observed(user)
    assert user("rollout undo deploy/web") == (0, "deployment.apps/web rolled back\n", warning)
