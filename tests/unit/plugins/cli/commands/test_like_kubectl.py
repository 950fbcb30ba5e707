"""Runs each option with `windlass` and with kubectl on one cluster, and compares the results."""

import json
import os
import re
import shlex
import subprocess

import pytest
import yaml

from tests.support.cluster import COMMAND_TIMEOUT, SHORT_LIVED_GO
from tests.support.pods import pod_manifest
from windlass.objects import is_condition_true

pytestmark = [pytest.mark.kubectl, pytest.mark.openssl]

APP = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 0
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: main, image: "web:1"}]}
"""
FILES = {
    "web.yaml": APP,
    "new.yaml": APP.replace("web", "new"),
    "invalid.yaml": APP.replace("web", "new").replace("replicas: 0", "replicas: -1"),
    "unknown.yaml": APP.replace("Deployment", "Nothing"),
    "elsewhere.yaml": APP.replace("{name: web}", "{name: web, namespace: default}"),
    "pod.yaml": json.dumps(pod_manifest("p-9")),
    "base/web.yaml": APP,
    "base/kustomization.yaml": "resources: [web.yaml]",
    "overlay/kustomization.yaml": "{resources: [../base], namePrefix: my-, images: [{name: web, newTag: '2'}]}",
    "template.txt": "{range .items[*]}{.metadata.name}\n{end}",
    "columns.txt": "NAME  IMAGE\nmetadata.name  .spec.containers[0].image\n",
    "settings.env": '\ufeffA=1\n# comment\n  B= two "x" \nINHERITED\n\nC=a=b\r\n',
    "keys/text": "é\r\n",
    "keys/deeper/skipped": "",
}
TEXT = "first\r\n\x1b[1m<é>"
PODS = {"p-10": (9, "1G", "b"), "p-9": (10, "64Mi", "a"), "q": (2, "512Mi", None)}

SAME_OUTPUT = r"""
apply -f new.yaml --dry-run=client
apply -f new.yaml --dry-run=server
apply -f new.yaml --server-side --dry-run=server
apply -k overlay --dry-run=server
get pods -o jsonpath='{range .items[*]}{.metadata.name}{"\t"}{.spec.containers[*].name}{"\n"}{end}'
get cm text -o jsonpath='{.data.ca\.crt}'
get pods -o custom-columns=NAME:.metadata.name,IN:spec.containers[*].name,LABELS:.metadata.labels,NO:{.x}
get pods --sort-by=.metadata.name
get pods -L tier,example.org/team --show-labels
get pod absent --ignore-not-found
get --raw '/api/v1/namespaces/default?pretty=false'
get -f web.yaml -f pod.yaml
scale -f web.yaml --replicas 0
logs q side
logs q --since-time=2001-01-01T02:00:00+02:00
rollout status -w deployment/web
create secret generic s --from-literal=a=b,c=d --from-file=keys --dry-run=client -o yaml
"""
MORE_OUTPUT = r"""
apply -f invalid.yaml --dry-run=client
apply -f invalid.yaml --dry-run=server
apply -f unknown.yaml --dry-run=client
apply -f elsewhere.yaml --dry-run=client
apply -f=new.yaml --dry-run=server -o name
apply -k absent
get -k base -o name
get -f base/web.yaml -o yaml
get -f keys -R
get -f elsewhere.yaml
get pods -o jsonpath={.items..metadata.name}
get pods -ojsonpath='{.items[0:2].metadata.name} {.items[-1:].metadata.name} {.items[].kind} {$.kind}'
get pods -o=jsonpath="{.items[*]['metadata.name', 'spec.activeDeadlineSeconds']}{'\n'}"
get pods -o jsonpath="{.items[*].metadata.labels['example\.org/team']}"
get pods -o jsonpath='{.items[?(@.metadata.labels.tier=="a")].metadata.name}|{.items[?(@.metadata.name!="q")].kind}'
get pods -o jsonpath='{.items[?(@.spec.activeDeadlineSeconds>=32400)].metadata.name}'
get pods -o jsonpath='{.items[?(@.metadata.labels.tier)].metadata.name}'
get pods -o jsonpath='{range .items[*]}{@.metadata.name}:{range @.status.conditions[*]}{@.type}={@.status};{end}{end}'
get pod q -o jsonpath='{.spec.containers[0].resources} {.spec.enableServiceLinks} {.absent} {"}"}'
get cm text -o jsonpath={.data}
get pods -o jsonpath='{.items[7]}'
get pod absent -o jsonpath={.kind}
get pods -o jsonpath-as-json='{.items[*].metadata.labels}'
get pods -o jsonpath-file=template.txt
get pods -o custom-columns-file=columns.txt
get pods -o custom-columns='N:.metadata.name,READY:.status.conditions[?(@.type=="Ready")].status' --no-headers
get pods,deploy -o custom-columns=:kind,:spec.tolerations[0]
get rc -o custom-columns=NAME:.metadata.name
get pods --sort-by=.spec.activeDeadlineSeconds -o wide
get pods --sort-by='{.spec.containers[0].resources.requests.memory}' -o name
get pods --sort-by metadata.labels.tier
get pods --sort-by=.absent -o name
get pods q absent --ignore-not-found -o name
get rc --ignore-not-found -o json
get pods --show-kind
get --raw /readyz
get --raw /absent
scale deployment web --replicas 3 --dry-run=server
logs q --since-time=2999-01-01T00:00:00Z
logs -l tier=a --max-log-requests 9 --prefix
rollout status -f web.yaml --watch=false
rollout -n reading status deployment web --timeout=1m
create secret generic s --from-file=name=keys/text,binary --type=example.org/a --dry-run=client -o json
create secret generic s --from-env-file=settings.env --dry-run=client -o yaml
create secret generic s --from-literal=a=1 --from-literal=a=2
create secret generic s --from-literal=a/b=1
create secret generic s --from-file=absent
create secret generic s --dry-run=server
create secret tls s --cert=a.crt --key=b.key
create secret tls s --cert=a.key --key=a.key
create secret docker-registry s --docker-username=u --docker-password=p --dry-run=client -o yaml
create cm s --from-file=keys,binary --dry-run=client -o yaml
create configmap text
create ns new --dry-run=client
"""
SAME_OBJECTS = """
apply -f new.yaml --server-side
apply -k overlay
scale -f web.yaml --replicas 2
delete pod p-9 --now --wait=false
delete pods --field-selector metadata.name!=q --wait=false
create secret generic s --from-literal=a=b --from-file=binary
"""
MORE_OBJECTS = """
apply -f new.yaml --dry-run=client
apply -f new.yaml --dry-run=server
apply -f new.yaml --dry-run=none
diff -k overlay
delete -k base
delete -f pod.yaml --grace-period 7 --wait=false
scale deployment web --replicas 3 --dry-run=server
create secret tls s --cert a.crt --key a.key
create secret docker-registry s --docker-server=r.test --docker-username=u --docker-password='<é:' --docker-email=u@r.test
create configmap s --from-env-file settings.env
create secret generic s --dry-run=client
"""


def cases(common, more):
    """Return the lines as parameters. CI runs one for each option."""
    slow = [pytest.param(line, marks=pytest.mark.long) for line in more.strip().splitlines()]
    return [*common.strip().splitlines(), *slow]


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    folder = tmp_path_factory.mktemp("files")
    for name, text in FILES.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(text.encode())
    (folder / "binary").write_bytes(bytes(range(256)))
    for name in "ab":
        request = f"req -x509 -newkey ed25519 -nodes -subj /CN={name} -keyout {name}.key -out {name}.crt"
        subprocess.run(["openssl", *request.split()], cwd=folder, capture_output=True, check=True)
    return folder


@pytest.fixture
def kubectl(user, folder, monkeypatch):
    monkeypatch.chdir(folder)
    monkeypatch.setenv("INHERITED", "from the shell")

    def run(line, namespace):
        command = ["kubectl", "--cache-dir", "cache", "-n", namespace, *shlex.split(line)]
        environment = os.environ | SHORT_LIVED_GO
        done = subprocess.run(command, env=environment, capture_output=True, check=False, timeout=COMMAND_TIMEOUT)
        return done.returncode, done.stdout.decode()

    return run


def populate(cluster, namespace, pods):
    cluster.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}})
    cluster.wait_for("serviceaccounts", "default", bool, namespace=namespace)
    text = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "text"}, "data": {"ca.crt": TEXT}}
    objects = [yaml.safe_load(APP), text, *pods]
    cluster.apply(*({**obj, "metadata": {"namespace": namespace, **obj["metadata"]}} for obj in objects))
    for pod in pods:
        cluster.wait_for("pods", pod["metadata"]["name"], is_ready, namespace=namespace)
    cluster.wait_for("deployments", "web", lambda web: web["status"].get("conditions"), namespace=namespace)


def is_ready(pod):
    return is_condition_true(pod["status"].get("conditions"), "Ready")


def sized_pod(name, hours, memory, tier):
    resources = {"requests": {"cpu": "250m", "memory": memory}, "limits": {"memory": "1G"}}
    containers = [{"name": "main", "image": "a", "resources": resources}, {"name": "side", "image": "b"}]
    labels = {"tier": tier, "example.org/team": "x"} if tier else {}
    return pod_manifest(name, containers=containers, labels=labels, activeDeadlineSeconds=hours * 3600)


@pytest.fixture(scope="module")
def reading(windlass_module_cluster):
    """A namespace that no test changes."""
    populate(windlass_module_cluster, "reading", [sized_pod(name, *values) for name, values in PODS.items()])
    for pod, container in (("q", "main"), ("q", "side"), ("p-9", "main")):
        windlass_module_cluster.write_log(pod, f"in {container}", container=container, namespace="reading")
    return "reading"


def comparable(line, output):
    if re.search(r"-o (yaml|json)$", line) and output:
        document = yaml.safe_load(output)
        document["metadata"].pop("creationTimestamp", None)  # kubectl before 1.34 prints a null
        return document
    output = re.sub(
        r"^note: this cluster only simulates.*\n|^deployment.apps/web: .*\n", "", output, flags=re.MULTILINE
    )
    return re.sub(r"(?<=   )(\d+[ms](\d+s)?|AGE)( +|$)", "AGE ", output, flags=re.MULTILINE)


@pytest.mark.parametrize("line", cases(SAME_OUTPUT, MORE_OUTPUT))
def test_the_output_and_exit_code_are_kubectls(user, kubectl, reading, line):
    code, output = kubectl(line, reading)
    ours = user("-n", reading, *shlex.split(line))
    assert (ours.code, comparable(line, ours.out)) == (code, comparable(line, output)), ours.err


def stored(cluster, namespace):
    def essence(obj):
        fields = {key: obj.get(key) for key in ("spec", "type", "data", "binaryData")}
        return fields | {"grace": obj["metadata"].get("deletionGracePeriodSeconds")}

    kinds = ("deployments", "secrets", "configmaps", "pods")
    found = {(kind, obj["metadata"]["name"]): obj for kind in kinds for obj in cluster.list(kind, namespace)}
    found.pop(("configmaps", "kube-root-ca.crt"), None)
    return {key: essence(obj) for key, obj in found.items() if "ownerReferences" not in obj["metadata"]}


@pytest.mark.parametrize("line", cases(SAME_OBJECTS, MORE_OBJECTS))
def test_the_stored_objects_and_exit_code_are_kubectls(user, kubectl, line):
    other = f"{user.namespace}-kubectl"
    # A pod that does not stop keeps the grace period of its deletion.
    stuck = {"hollow.windlass.dev/fail-stop-container": "Stuck"}
    pods = [pod_manifest(name, annotations=stuck) for name in ("p-9", "q") if "pod" in line]
    for namespace in (user.namespace, other):
        populate(user.cluster, namespace, pods)
    code, _ = kubectl(line, other)
    ours = user("", *shlex.split(line))
    assert (ours.code, stored(user.cluster, user.namespace)) == (code, stored(user.cluster, other)), ours.err


def test_describe_reads_files_and_shows_what_a_node_has_allocated(user, kubectl, reading):
    def shares(text):
        rows = re.findall(r"^  (?:reading +(\S+)|(cpu|memory|ephemeral-storage) ).*?(\S+ \(.*%\))", text, re.MULTILINE)
        return [" ".join(row).split() for row in rows]

    def names(text):
        return re.findall(r"^Name: +(\S+)", text, re.MULTILINE)

    line = "describe -f web.yaml -f pod.yaml --show-events=false"
    assert names(user.ok(line, "-n", reading)) == names(kubectl(line, reading)[1]) == ["web", "p-9"]
    ours = shares(user.ok("describe node node1"))
    assert ours == shares(kubectl("describe node node1", reading)[1])
    assert len(ours) == len(PODS) + 3
