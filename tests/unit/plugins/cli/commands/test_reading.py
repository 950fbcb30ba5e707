"""`get`, `describe` and shell completion."""

import base64
import json

import pytest
import yaml

from tests.support.command_line import run_windlass
from tests.support.pods import pod_manifest
from tests.support.waiting import wait_until
from windlass.errors import UnavailableError

pytestmark = pytest.mark.windlass(nodes=1)
HOSTILE = "a\x1b]0;title\x07\x9b\u202eb"
WIDGETS = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.org}
spec:
  group: example.org
  scope: Namespaced
  names: {kind: Widget, plural: widgets, shortNames: [wd], categories: [toys]}
  versions:
    - name: v1
      served: true
      storage: true
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
      additionalPrinterColumns: [{name: Colour, type: string, jsonPath: .spec.colour}]
"""


def config_map(name, data=None, **metadata):
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, **metadata}, "data": data or {}}


def test_table_has_the_servers_columns(user):
    user.run_pod("one", labels={"app": "web", "tier": "front"})
    assert user.ok("get pods").splitlines()[0] == "NAME   READY   STATUS    RESTARTS   AGE"
    assert user("get po one -o=wide --no-headers").rows[0][6] == "node1"
    assert user("get pod/one --show-labels").rows[1][-1] == "app=web,tier=front"
    assert user("get Pod -A -l tier=front").rows[1][:2] == [user.namespace, "one"]
    assert user.ok("get pods --field-selector status.phase=Running -oname") == "pod/one\n"


def test_several_kinds_get_a_table_each(user):
    user.create(user.workload(replicas=0), config_map("settings", labels={"a": "b"}))
    names = [row[0] if row else "" for row in user("get deploy/web cm/settings").rows]
    assert names == ["NAME", "deployment.apps/web", "", "NAME", "configmap/settings"]
    assert user.ok("get deployments.v1.apps,cm -l a=b -o name") == "configmap/settings\n"
    assert "deployment.apps/web" in user.ok("get all -o name").split()
    assert "configmap" not in user.ok("get all")


def test_every_page_is_listed(user, monkeypatch):
    monkeypatch.setattr("windlass.cli.toolkit.scope.PAGE_SIZE", 2)
    user.create(*(config_map(name, labels={"a": "b"}) for name in "abcde"))
    assert [row[0] for row in user("get cm -l a=b").rows] == ["NAME", *"abcde"]
    assert len(json.loads(user.ok("get cm -l a=b -o json"))["items"]) == 5


def test_custom_resource_by_short_name_and_category(user):
    user.cluster.apply(WIDGETS)
    wait_until(lambda: user("get wd").code == 0)
    spec = {"colour": HOSTILE, "parts": [[1, None], {"name": {"a": []}}], "conditions": ["x"], "selector": {"a": {}}}
    user.create({"apiVersion": "example.org/v1", "kind": "Widget", "metadata": {"name": "w"}, "spec": spec})
    shown = "a\\x1b]0;title\\x07\\x9b\\u202eb"
    assert user("get toys").rows == [["NAME", "COLOUR"], ["w", shown]]
    assert shown in user.ok("describe wd w")


def test_nothing_found_is_no_error(user):
    assert user("get pods") == (0, "", f"No resources found in {user.namespace} namespace.\n")
    assert json.loads(user.ok("get pods -o json"))["items"] == []


def test_missing_object_fails_after_the_others_are_shown(user):
    user.create(config_map("here"))
    done = user("get cm absent here")
    assert (done.code, done.rows[1][0], done.err) == (1, "here", 'windlass: configmaps "absent" not found\n')


@pytest.mark.parametrize(
    ("line", "code", "message"),
    [
        ("get podz", 1, 'resource type "podz"; did you mean "pod'),
        ("get pods ..", 1, "not a valid name"),
        ("get", 2, "name a kind"),
        ("get pods pod/a", 2, "not both"),
        ("get pod/", 2, "KIND/NAME"),
        ("get pods a -l b=c", 2, "either names or a selector"),
        ("get pods a -A", 2, "use -n"),
        ("get pods,svc -w", 2, "one kind"),
        ("get pods -o go-template={{.items}}", 2, "install kubectl"),
        ("get pods --chunk-size=5", 2, "install kubectl"),
    ],
)
def test_bad_arguments(user, line, code, message):
    done = user(line)
    assert (done.code, done.out) == (code, "")
    assert message in done.err


@pytest.mark.parametrize("output", ["yaml", "json"])
def test_output_can_be_applied_unchanged(user, output, tmp_path):
    values = ["12e3456", "0o17", "y", "null", "", "1:30", "2026-01-01", "a\n b \n\n", "a\nb", "é😀\u2028\x85", HOSTILE]
    user.create(config_map("odd", {f"k{number}": value for number, value in enumerate(values)}))
    text = user.ok(f"get cm odd -o {output}")
    assert not set(text) & set("\x1b\x07\x9b\u202e")
    assert "managedFields" not in text
    assert set(yaml.safe_load(text)["data"].values()) == set(values) if output == "yaml" else json.loads(text)
    (tmp_path / f"odd.{output}").write_text(text)
    assert user.ok("apply -f", tmp_path) == "configmap/odd unchanged\n"


def test_describe_shows_a_pods_containers_and_events(user):
    variables = [
        {"name": "MODE", "value": "fast"},
        {"name": "ME", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}},
    ]
    user.run_pod("web-abc", container={"command": ["sh", "-c", "sleep 9"], "env": variables})
    user.create(
        {
            "apiVersion": "v1",
            "kind": "Event",
            "metadata": {"name": "e"},
            "involvedObject": {"kind": "Pod", "name": "web-abc", "namespace": user.namespace},
            "type": "Warning",
            "reason": "Tired",
            "message": "needs rest",
        }
    )
    text = " ".join(user.ok("describe pod web").split())
    assert "Containers: main: Image: busybox:local State: Running" in text
    assert "Command: sh -c 'sleep 9'" in text
    assert "MODE=fast ME=<fieldRef" in text
    assert "needs rest" in text.partition("Events:")[2]
    assert "web-abc" in user.ok("describe node node1").partition("\nPods:")[2]


def test_describe_never_shows_a_secrets_values(user):
    encoded = base64.b64encode(b"hunter2").decode()
    metadata = {"name": "s", "annotations": {"kubectl.kubernetes.io/last-applied-configuration": f"hunter2 {encoded}"}}
    user.create({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": {"dbPassword": encoded}})
    text = user.ok("describe secrets")
    assert "dbPassword:  7 bytes" in text
    assert "hunter2" not in text
    assert encoded.rstrip("=") not in text


def complete(*words):
    line = " ".join(["windlass", *words])
    result = run_windlass(
        env={"_WINDLASS_COMPLETE": "bash_complete", "COMP_WORDS": line, "COMP_CWORD": str(len(words))}
    )
    assert (result.exit_code, result.stderr) == (0, "")
    return [item.removeprefix("plain,") for item in result.stdout.split()]


def test_completion(user):
    containers = [{"name": name, "image": "x"} for name in ("app", "proxy")]
    user.create(pod_manifest("duo", containers=containers), user.workload(replicas=0))
    here = ("-n", user.namespace)
    assert complete("get", "depl") == ["deployments"]
    assert complete("get", *here, "po", "") == ["duo"]
    assert complete("describe", *here, "deploy/") == ["deploy/web"]
    assert complete("logs", *here, "d") == ["deployment/web", "duo"]
    assert complete("logs", *here, "duo", "-c", "") == ["app", "proxy"]
    assert complete("exec", *here, "deploy/web", "-c", "") == ["main"]
    assert complete("get", "-n", user.namespace[:-1]) == [user.namespace]
    assert complete("rollout", "undo", "") == ["daemonsets", "deployments", "statefulsets"]
    assert complete("drain", "") == ["node1"]


def test_completion_offers_no_name_that_the_shell_would_interpret(user):
    role = {"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "Role"}
    user.create(*({**role, "metadata": {"name": name}} for name in ("a:b", "a;echo", "a$(echo)")))
    assert complete("get", "-n", user.namespace, "roles", "a") == ["a:b"]


def test_completion_is_silent_without_a_cluster(user, monkeypatch, tmp_path):
    user.cluster.faults.fail("GET", "/api", UnavailableError("down"), times=1)
    assert complete("get", "po") == []
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "absent"))
    assert complete("logs", "") == []
