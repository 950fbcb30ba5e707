"""`--prune` on the command line: what counts as the same files, and how kubectl sees the result."""

import os
import subprocess
from pathlib import Path

import pytest

from tests.integration.plugins.cli.test_apply_command import DEPLOYMENT, cluster, config_map, names, run  # noqa: F401
from tests.support.command_line import run_windlass
from windlass.apis.resources import CONFIGMAPS
from windlass.client.manifests import apply_manifests
from windlass_api.manifests.applyset import ID, KINDS, ApplySet

pytestmark = pytest.mark.usefixtures("cluster")


def write(path, *documents):
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    Path(path).write_text("---\n".join(documents))


def invoke(*arguments, stdin=None):
    return run_windlass(arguments, stdin=stdin)


def test_diff_shows_what_is_then_pruned(cluster):  # noqa: F811
    write("app/map.yaml", config_map("stays"))
    write("app/web.yaml", DEPLOYMENT)
    run("apply", "-f", "app")
    Path("app/web.yaml").unlink()
    assert run("diff", "-f", "app") == []
    shown = invoke("diff", "-f", "app", "--prune")
    assert (shown.exit_code, "-kind: Deployment" in shown.output) == (1, True)
    assert run("apply", "-f", "app", "--prune", "--dry-run")[-1] == "deployment.apps/web pruned (dry run)"
    assert run("apply", "-f", Path("app").absolute(), "--prune", "--wait") == [
        "configmap/stays unchanged",
        "deployment.apps/web pruned",
    ]
    run("delete", "-f", "app")
    assert not [name for name in names(cluster, "configmaps") if name.startswith("windlass-applyset-app-")]


def test_diff_ignores_what_a_controller_changes_after_the_dry_run(monkeypatch):
    async def dry_run_then_annotate(client, *arguments, **options):
        results = await apply_manifests(client, *arguments, **options)
        await client.patch(CONFIGMAPS, "busy", {"metadata": {"annotations": {"seen": "yes"}}}, "default")
        return results

    write("busy.yaml", config_map("busy"))
    run("apply", "-f", "busy.yaml")
    monkeypatch.setattr("windlass.cli.toolkit.sending.apply_manifests", dry_run_then_annotate)
    assert run("diff", "-f", "busy.yaml") == []


def test_other_paths_are_other_files():
    write("one/all.yaml", config_map("one"))
    write("one/deeper/all.yaml", config_map("deeper"))
    write("two/all.yaml", config_map("two"))
    run("apply", "-Rf", "one", "--prune")
    assert run("apply", "-f", "two/all.yaml", "--prune") == ["configmap/two created"]
    assert run("diff", "-f", "one/all.yaml") == []
    for path in ("one/all.yaml", "one"):
        warning, result = run("apply", "-f", path, "--prune")
        assert ("other files created it" in warning, result) == (True, "configmap/one unchanged")


def test_diff_shows_the_fields_that_are_released(cluster):  # noqa: F811
    found = {"metadata": {"name": "found"}, "data": {"theirs": "a"}}
    cluster.run(lambda client: client.create(CONFIGMAPS, found, "default"))
    write("release.yaml", config_map("remains"), config_map("found") + "data: {ours: b}\n")
    run("apply", "-f", "release.yaml")
    write("release.yaml", config_map("remains"))
    shown = invoke("diff", "-f", "release.yaml", "--prune")
    assert (shown.exit_code, [line for line in shown.stdout.splitlines()[2:] if line[0] in "+-"]) == (1, ["-  ours: b"])
    assert run("apply", "-f", "release.yaml", "--prune", "--wait")[-1].startswith("configmap/found kept: released")
    assert cluster.get("configmaps", "found")["data"] == {"theirs": "a"}


def test_delete_keeps_an_adopted_object_only_on_request(cluster):  # noqa: F811
    cluster.run(lambda client: client.create(CONFIGMAPS, {"metadata": {"name": "adopted"}}, "default"))
    write("adopted.yaml", config_map("adopted"))
    run("apply", "-f", "adopted.yaml")
    assert invoke("delete", "-f", "adopted.yaml", "--only-created", "--now").exit_code == 2
    assert run("delete", "-f", "adopted.yaml", "--only-created")[0].startswith("configmap/adopted kept")
    assert invoke("delete", "-f", "adopted.yaml").stdout == "configmap/adopted deleted\n"
    assert "adopted" not in names(cluster, "configmaps")


def test_a_pipe_needs_a_name():
    assert "--applyset NAME" in invoke("apply", "-f", "-", "--prune", stdin=config_map("first")).output
    run("apply", "-f", "-", "--applyset", "piped", stdin=config_map("first"))
    command = ("apply", "-f", "-", "--applyset", "piped", "--prune")
    lines = run(*command, stdin=config_map("second"))
    assert lines == ["configmap/second created", "configmap/first pruned"]


@pytest.mark.kubectl
def test_kubectl_and_windlass_leave_each_others_sets_alone(cluster):  # noqa: F811
    def kubectl(parent, name):
        command = ["kubectl", "apply", "-n", "default", "--prune", f"--applyset=configmaps/{parent}", "-f", "-"]
        environment = os.environ | {"KUBECTL_APPLYSET": "true"}
        return subprocess.run(
            command, input=config_map(name), env=environment, capture_output=True, text=True, check=False
        )

    def windlass(apply_set, *objects):
        return invoke(
            "apply", "--prune", "--applyset", apply_set, "-f", "-", stdin="---\n".join(map(config_map, objects))
        )

    assert windlass("ours", "by-windlass").exit_code == 0
    assert 'managed by tooling "windlass"' in kubectl("windlass-applyset-ours", "intruder").stderr
    assert kubectl("windlass-applyset-theirs", "by-kubectl").returncode == 0
    parent = cluster.get("configmaps", "windlass-applyset-theirs")["metadata"]
    assert (parent["labels"][ID], parent["annotations"][KINDS]) == (ApplySet("theirs", "default").id, "ConfigMap")
    assert "not an ApplySet of Windlass" in str(windlass("theirs", "intruder").error)
    assert windlass("ours", "by-windlass", "by-kubectl").exit_code == 0
    assert windlass("ours", "by-windlass").output == "configmap/by-windlass unchanged\n"
    assert "configmap/by-kubectl pruned" in kubectl("windlass-applyset-theirs", "next").stdout
    assert names(cluster, "configmaps") & {"by-windlass", "intruder"} == {"by-windlass"}
