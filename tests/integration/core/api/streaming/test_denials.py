"""Every command and every stream shows the message of the API server's denial, without waiting for a timeout."""

import pytest
import yaml

from tests.support.command_line import run_windlass
from tests.support.waiting import wait_until

POD = "/api/v1/namespaces/default/pods/web"
RBAC = "/apis/rbac.authorization.k8s.io/v1"
ADMISSION = "/apis/admissionregistration.k8s.io/v1"
POLICY_MESSAGE = "streams are closed for maintenance"


@pytest.fixture(scope="module")
def policy(api, agent):
    """Deny all streams with the code 422."""
    streams = ["pods/exec", "pods/attach", "pods/portforward"]
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CONNECT"], "resources": streams}
    validation = {"expression": "false", "message": POLICY_MESSAGE}
    specs = {
        "validatingadmissionpolicies": {"matchConstraints": {"resourceRules": [rule]}, "validations": [validation]},
        "validatingadmissionpolicybindings": {"policyName": "closed", "validationActions": ["Deny"]},
    }
    for plural, spec in specs.items():
        api.request("POST", f"{ADMISSION}/{plural}", {"metadata": {"name": "closed"}, "spec": spec}).expect(201)
    wait_until(lambda: api.request("GET", f"{POD}/portforward").status == 422)
    yield
    for plural in specs:
        api.request("DELETE", f"{ADMISSION}/{plural}/closed").expect(200)


@pytest.fixture(scope="module")
def kubeconfigs(api, agent, tmp_path_factory):
    """`reader` may get and list pods, and nothing else. `stranger` may do nothing."""
    metadata = {"name": "reader"}
    rule = {"apiGroups": [""], "resources": ["pods"], "verbs": ["get", "list"]}
    api.request("POST", f"{RBAC}/clusterroles", {"metadata": metadata, "rules": [rule]}).expect(201)
    binding = {"roleRef": {"kind": "ClusterRole", **metadata}, "subjects": [{"kind": "User", **metadata}]}
    api.request("POST", f"{RBAC}/clusterrolebindings", {"metadata": metadata, **binding}).expect(201)
    wait_until(lambda: api.request("GET", POD, headers={"Impersonate-User": "reader"}).status == 200)
    paths = {"admin": api.data_dir.kubeconfig("admin")}
    for user in ("reader", "stranger"):
        config = yaml.safe_load(paths["admin"].read_text())
        config["users"][0]["user"]["as"] = user
        paths[user] = paths["admin"].with_name(f"denied-{user}.kubeconfig")
        paths[user].write_text(yaml.safe_dump(config))
    return paths


@pytest.fixture
def failure_of(kubeconfigs, tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("WINDLASS_DATA_DIR", str(tmp_path / "data"))
    monkeypatch.chdir(tmp_path)
    (tmp_path / "map.yaml").write_text("{apiVersion: v1, kind: ConfigMap, metadata: {name: map}}")

    def run(user, command):
        result = run_windlass(command.split(), env={"KUBECONFIG": str(kubeconfigs[user])})
        assert result.exit_code, result.output
        return result.output

    return run


@pytest.mark.parametrize("command", ["exec web -c main -- date", "port-forward web :80"])
def test_a_policy_denies_a_stream(policy, failure_of, command):
    shown = failure_of("admin", command)
    assert POLICY_MESSAGE in shown
    assert "Forwarding" not in shown


@pytest.mark.kubectl
@pytest.mark.parametrize("command", ["exec web -- date", "attach web", "port-forward web :80", "cp web:/file file"])
def test_kubectl_shows_the_denial_of_a_stream(policy, kubectl, command, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert POLICY_MESSAGE in kubectl(*command.split(), check=False).stderr.decode()


@pytest.mark.parametrize(
    ("command", "denied"),
    [
        ("explain pod web", "cannot list resource"),
        ("exec web -c main -- date", 'resource "pods/exec"'),
        ("port-forward web :80", 'resource "pods/portforward"'),
        ("logs web -c main", 'resource "pods/log"'),
        ("logs web --follow", "cannot"),
        ("get pods --watch", 'cannot watch resource "pods"'),
        ("delete pod web", 'cannot delete resource "pods"'),
    ],
)
def test_a_later_request_of_a_command_is_forbidden(failure_of, command, denied):
    shown = failure_of("reader", command)
    assert 'User "reader"' in shown
    assert denied in shown


@pytest.mark.parametrize(
    "command",
    [
        "apply -f map.yaml", "cordon one", "delete -f map.yaml", "describe pod web", "diff -f map.yaml", "drain one",
        "explain pod web", "get pods", "logs web", "rollout history deployment/web", "rollout restart deployment/web",
        "rollout status deployment/web", "rollout undo deployment/web", "scale deployment/web --replicas 1",
        "top nodes", "top pods", "uncordon one", "why pod/web",
    ],
)  # fmt: skip
def test_the_first_request_of_a_command_is_forbidden(failure_of, command):
    assert 'User "stranger" cannot' in failure_of("stranger", command)
