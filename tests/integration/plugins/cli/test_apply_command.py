"""`windlass apply`, `delete` and `token env` against a cluster in this process."""

import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import jwt
import pytest
import yaml

from tests.support.command_line import run_windlass
from tests.support.repository import ROOT
from windlass.client.rollout import diagnosis, tracking, waiting

DEPLOYMENT = """\
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: main, image: app}]}
"""


@pytest.fixture
def cluster(windlass_module_cluster, tmp_path, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", str(windlass_module_cluster.kubeconfig))
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("WINDLASS_DATA_DIR", str(tmp_path / "data"))
    for name in ("XDG_CACHE_HOME", "SUDO_UID"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setattr(tracking, "SETTLE_SECONDS", 0)
    monkeypatch.setattr(waiting, "POLL_SECONDS", 0.05)
    monkeypatch.chdir(tmp_path)
    return windlass_module_cluster


def run(*arguments, stdin=None):
    result = run_windlass(arguments, stdin=stdin)
    assert result.exit_code == 0, result.output
    return result.output.splitlines()


def error_of(*arguments):
    result = run_windlass(arguments)
    assert result.exit_code == 1, result.output
    return str(result.error)


def config_map(name):
    return f"apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}\n"


def names(cluster, plural, namespace="default"):
    return {obj["metadata"]["name"] for obj in cluster.list(plural, namespace)}


def test_a_deployment_is_applied_awaited_and_deleted(cluster):
    Path("web.yaml").write_text(DEPLOYMENT)
    assert run("apply", "-f", "web.yaml", "--dry-run", "--wait") == ["deployment.apps/web created (dry run)"]
    assert names(cluster, "deployments") == set()
    assert run("apply", "-f", "web.yaml", "--wait")[-2:] == [
        "deployment.apps/web: 2 of 2 pods available",
        diagnosis.SIMULATED,
    ]
    assert run("apply", "-f", "web.yaml") == ["deployment.apps/web unchanged"]
    assert run("delete", "-f", "web.yaml") == ["deployment.apps/web deleted"]
    assert names(cluster, "deployments") == set()


def test_json_output_has_the_results_and_their_hints(cluster):
    Path("two.yaml").write_text(f"{config_map('good')}---\n{config_map('bad')}data: {{port: 80}}")
    hint = 'line 10: quote the value, or YAML reads it as a number: `port: "80"`'
    assert error_of("apply", "-f", "two.yaml", "--dry-run").endswith(f"\n    hint: {hint}")
    result = run_windlass(["-n", "default", "apply", "-f", "two.yaml", "--dry-run", "-o", "json"])
    printed = json.loads(result.stdout)
    assert (result.exit_code, printed["status"]) == (1, "Failure")
    assert [(one["action"], one.get("hint")) for one in printed["results"]] == [("created", None), ("failed", hint)]
    Path("Chart.yaml").write_text("appVersion: 1")
    assert "helm" in json.loads(run_windlass(["apply", "-f", "Chart.yaml", "-o", "json"]).stdout)["hint"]


def test_the_guestbook_example_is_accepted(cluster):
    assert "deployment.apps/guestbook-primary created (dry run)" in run(
        "apply", "-f", ROOT / "examples/guestbook", "--dry-run"
    )


def test_files_directories_and_stdin_are_one_request(cluster):
    Path("app/deeper").mkdir(parents=True)
    Path('app/a "ü".yaml').write_bytes(config_map("a").encode("utf-16"))
    Path("app/b.JSON").write_text('{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "b"}}')
    Path("app/deeper/c.yml").write_text(config_map("c"))
    Path("app/empty.yaml").write_text("")
    for ignored in ("README.md", "._a.yaml"):
        Path("app", ignored).write_bytes(b"\xff{")
    namespace = "apiVersion: v1\nkind: Namespace\nmetadata: {name: files}"
    lines = run("apply", "-f", "app", "-f", "-", "-n", "files", stdin=namespace)
    assert lines == ["namespace/files created", "configmap/a created", "configmap/b created"]
    assert run("apply", "-Rf", "app", "-n", "files")[-1] == "configmap/c created"


def test_errors_name_the_file_and_line(cluster):
    Path("good.yaml").write_text(config_map("good"))
    Path("bäd.yaml").write_text(config_map("fine") + "---\ndata: [\n")
    assert error_of("apply", "-f", "good.yaml", "-f", "bäd.yaml").startswith("bäd.yaml: document 2, line 7 column 1:")
    assert not names(cluster, "configmaps") & {"good", "fine"}
    Path("bäd.yaml").write_text(config_map("fine") + "data:\n  port: 80\n")
    assert "\n  bäd.yaml: document 1, line 6: configmap/fine: " in error_of(
        "apply", "-f", "good.yaml", "-f", "bäd.yaml"
    )
    assert error_of("apply", "-f", "none.yaml") == "none.yaml: No such file or directory"


def test_the_cluster_is_found_as_documented(cluster, monkeypatch):
    Path("map.yaml").write_text(config_map("found"))
    dry_run = ("apply", "-f", "map.yaml", "--dry-run")
    assert "no readable kubeconfig" in error_of(*dry_run, "--data-dir", "elsewhere")
    monkeypatch.delenv("KUBECONFIG")
    assert "no readable kubeconfig" in error_of(*dry_run)
    run(*dry_run, "--kubeconfig", cluster.kubeconfig)
    for place in (Path("data/admin.kubeconfig"), Path(".kube/config")):
        place.parent.mkdir()
        shutil.copy(cluster.kubeconfig, place)
        run(*dry_run)
        place.unlink()


def test_kubeconfigs_are_merged_and_the_context_gives_the_namespace(cluster, monkeypatch):
    context = {"name": "public", "context": {"cluster": "windlass", "user": "admin", "namespace": "kube-public"}}
    Path("first").write_text(yaml.safe_dump({"current-context": "public", "contexts": [context]}))
    monkeypatch.setenv("KUBECONFIG", os.pathsep.join(["absent", "first", str(cluster.kubeconfig)]))
    run("apply", "-f", "-", stdin=config_map("by-context"))
    assert "by-context" in names(cluster, "configmaps", "kube-public")


def shell(script):
    environment = {**os.environ, "PATH": f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"}
    return subprocess.run(["sh", "-ec", script], cwd=ROOT, env=environment, capture_output=True, text=True, check=False)


def curl_example(page):
    (example,) = re.findall(r"```sh\n(eval .*?)```", (ROOT / page).read_text(), re.DOTALL)
    return example


def test_the_curl_example_of_the_readme_works_as_written(cluster):
    example = curl_example("README.md")
    assert curl_example("docs/manifests/submitting.md") == example
    done = shell(example)
    assert done.returncode == 0, done.stderr
    assert {result["action"] for result in json.loads(done.stdout)["results"]} == {"created"}
    assert "hello" in names(cluster, "deployments")
    run("delete", "-f", ROOT / "examples/hello/hello.yaml")


def test_a_service_accounts_token_has_only_its_rights(cluster):
    run("apply", "-f", "-", stdin="apiVersion: v1\nkind: ServiceAccount\nmetadata: {name: robot}")
    exports = run("token", "env", "--service-account", "robot", "--ttl", "10m")
    claims = jwt.decode(exports[-1].partition("=")[2], options={"verify_signature": False})
    assert (claims["sub"], claims["exp"] - claims["iat"]) == ("system:serviceaccount:default:robot", 600)
    done = shell("\n".join([*exports, *curl_example("README.md").splitlines()[1:]]))
    assert done.returncode == 22
    assert "system:serviceaccount:default:robot" in json.loads(done.stdout)["message"]
