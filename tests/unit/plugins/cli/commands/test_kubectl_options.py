"""What `test_like_kubectl.py` cannot compare: errors, advice, and what needs no kubectl."""

import json

import pytest

from tests.support.pods import pod_manifest
from windlass.apimachinery import jsonpath


@pytest.fixture(autouse=True)
def in_own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize(
    "line",
    [
        "label pod a b=c",
        "create deployment web --image=nginx",
        "create -f app.yaml",
        "create secret generic s --append-hash",
        "apply -f app.yaml --validate=false",
        "apply view-last-applied deployment/web",
        "config use-context a",
        "explain pods",
        "--as=ann get pods",
        "get pods -o go-template=x",
    ],
)
def test_what_only_kubectl_has_gets_its_command_line(user, line):
    done = user(line)
    assert done.code == 2
    assert done.err.endswith(f"  export KUBECONFIG=$(windlass kubeconfig)\n  kubectl {line} -n {user.namespace}\n")


def test_the_command_line_is_quoted_and_has_no_passwords(user):
    done = user("create secret generic -n a --from-literal k=hunter2 --token=hunter2 --data-dir /d", "a b")
    assert done.err.endswith(
        "=$(windlass kubeconfig --data-dir /d)\n  kubectl create secret generic -n a --from-literal=... --token=... 'a b'\n"
    )
    assert "kubectl" not in user("why --unknown").err


@pytest.mark.parametrize(
    ("line", "code", "message"),
    [
        ("get pods -o jsonpath={.a", 2, "unclosed brace"),
        ("get pods -o jsonpath={end}", 2, "not a JSONPath"),
        ("get pods -o jsonpath", 2, "needs a value"),
        ("get pods -o custom-columns=NAME", 2, "HEADER:PATH"),
        ("get pods -o custom-columns-file=/dev/null", 2, "one line of headers"),
        ("get sa --sort-by=.metadata -o name", 1, "is a list or a map"),
        ("get pods --raw /", 2, "--raw cannot"),
        ("get pods -f a.yaml", 2, "either names or files"),
        ("get -f /dev/null", 1, "no objects"),
        ("apply", 2, "Missing option"),
        ("apply -k . -f .", 2, "-k cannot"),
        ("apply -f . --dry-run=clinet", 2, "--dry-run"),
        ("delete pod a --now --grace-period 3", 2, "--now cannot"),
        ("delete -f . --now --delete-data", 2, "cannot be combined"),
        ("delete pods -A", 2, "name the pods"),
        ("logs a b -c c", 2, "either --container"),
        ("logs a --since-time yesterday", 2, "not a time"),
        ("logs a --since 1m --since-time 2030-01-01T00:00:00Z", 2, "either --since"),
        ("create secret generic s --from-literal hunter2", 2, "KEY=VALUE"),
        ("create secret generic s --from-literal hunter2!=", 1, "invalid key"),
        ("create secret generic s --from-file /dev/zero", 1, "larger than 1 MiB"),
    ],
)
def test_bad_input(user, line, code, message):
    done = user(line)
    assert (done.code, done.out, "hunter2" in done.err) == (code, "", False)
    assert message in done.err


def test_a_compose_file_cannot_name_objects(user, tmp_path):
    (tmp_path / "compose.yaml").write_text("services: {web: {image: web}}")
    assert "--print` converts a Compose file" in user("get -f compose.yaml").err


def test_a_path_cannot_match_without_limit(monkeypatch):
    monkeypatch.setattr(jsonpath, "MAX_MATCHES", 10)
    with pytest.raises(ValueError, match="more than 10 values"):
        jsonpath.find("[0,0]" * 4, [[[[1]]]])


def test_kustomize_is_preferred_and_its_absence_explained(user, tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    assert "-k needs kustomize or kubectl" in user("apply -k .").err
    for name, script in (("kubectl", "exit 1"), ("kustomize", 'while read -r line; do echo "$line"; done <"$3"/a')):
        (tmp_path / name).write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / name).chmod(0o755)
    (tmp_path / "a").write_text(json.dumps(user.workload(replicas=0)) + "\n")
    assert user.ok("apply -k . --prune") == "deployment.apps/web created\n"
    (tmp_path / "a").write_text("")
    assert "generated no objects" in user("apply -k . --prune").err
    assert user.get("deployments", "web")


def test_a_secret_is_generated_without_a_cluster_and_replaces_a_created_one(user, tmp_path):
    user.ok("create secret generic s --from-literal=a=old")
    manifest = user.ok("create secret generic s --from-literal=a=new --dry-run=client -o yaml --kubeconfig absent")
    (tmp_path / "s.yaml").write_text(manifest)
    assert "\n  a: bmV3\n" in user.ok("apply -f s.yaml -o yaml")
    assert user.get("secrets", "s")["data"] == {"a": "bmV3"}


def test_objects_are_found_in_their_own_namespaces(user, tmp_path):
    other = f"{user.namespace}-b"
    user.ok("create namespace", other)
    for namespace in (user.namespace, other):
        user.ok(f"create cm {user.namespace} --from-literal=in={namespace} -n {namespace}")
    (tmp_path / "a.yaml").write_text(user.ok(f"get cm {user.namespace} -o yaml -n {other}"))
    assert user.ok("get -f a.yaml -o jsonpath={.data.in} -n", "") == other
    assert user.ok(f"delete cm -A --field-selector metadata.name={user.namespace}").count("deleted") == 2
    assert user.ok("get -f a.yaml --ignore-not-found -n", "") == ""


def test_exec_says_that_a_container_is_simulated(user):
    user.create(pod_manifest("web"))
    user.wait("pods", "web", lambda pod: pod["status"]["phase"] == "Running")
    done = user("-n", user.namespace, "exec", "web", "--", "date")
    assert (done.code, done.out) == (0, "")
    assert "this container is only simulated" in done.err


def test_rollout_status_without_watching_and_a_dry_undo_change_nothing(user):
    for image in ("web:1", "web:2"):
        user.create(user.workload(image=image, nodeSelector={"no": "node"}))
        user.wait(
            "deployments", "web", lambda web: web["status"]["observedGeneration"] == web["metadata"]["generation"]
        )
    assert "successfully" not in user.ok("rollout status deployment/web -w=false")
    assert user.ok("rollout undo deployment/web --dry-run=server").endswith("rolled back (server dry run)\n")
    assert user.get("deployments", "web")["spec"]["template"]["spec"]["containers"][0]["image"] == "web:2"
