"""`status` and `doctor` as JSON, and the diagnosis in `status`."""

import json
from types import SimpleNamespace

from tests.support.command_line import run_windlass
from windlass.cli.local.datadir import DataDir
from windlass_cluster.cluster import Cluster
from windlass_cluster.doctor.problems import MAX_LINES, describe_diagnosis, read_diagnosis
from windlass_cluster.doctor.volume_backups import describe_backups


def as_json(command, tmp_path):
    result = run_windlass([command, "-o", "json", "--data-dir", str(tmp_path)])
    return result.exit_code, json.loads(result.stdout)


def problem(name, reason="CrashLoop"):
    return {"object": {"kind": "Deployment", "namespace": "shop", "name": name}, "reason": reason, "cause": "It exits."}


def test_status_without_a_cluster_is_json_too(tmp_path):
    code, status = as_json("status", tmp_path)
    assert (code, status["ready"]) == (1, False)
    assert status["advice"].startswith("no cluster in")


def test_status_lists_stopped_processes(tmp_path):
    Cluster("sqlite", "hollow", 6443, "n", "127.0.0.1", "").save(DataDir(tmp_path))
    code, status = as_json("status", tmp_path)
    assert (code, status["ready"]) == (1, False)
    assert {"apiserver", "supervisor"} <= {one["name"] for one in status["processes"]}
    assert {(one["running"], one["pid"]) for one in status["processes"]} == {(False, None)}


def test_doctor_lists_its_findings(tmp_path):
    Cluster("sqlite", "hollow", 6443, "n", "127.0.0.1", "").save(DataDir(tmp_path))
    code, report = as_json("doctor", tmp_path)
    levels = {one["check"]: one["level"] for one in report["findings"]}
    assert (code, report["ok"], levels["machine"], levels["certificates"]) == (1, False, "skipped", "failed")


def test_status_shows_the_first_causes():
    lines = list(describe_diagnosis({"problems": [problem(f"web{n}") for n in range(7)], "skipped": []}))
    assert lines[0].startswith("problems: 7; `windlass why -A`")
    assert (lines[1], lines[6:]) == ("  deployment/web0 in shop: It exits.", ["  and 2 more"])
    assert list(describe_diagnosis({"problems": [], "skipped": []})) == ["problems: none"]


def test_a_port_that_a_firewall_closes_is_no_problem():
    about = {"kind": "Service", "namespace": "shop", "name": "db"}
    closed = {"object": about, "reason": "ClosedByFirewall", "cause": "Port 5432/tcp is closed."}
    assert list(describe_diagnosis({"problems": [closed], "skipped": []})) == [
        "problems: none",
        "ports that a firewall closes to other machines: 1; `windlass why -A` names them",
    ]


def test_a_server_without_the_route_is_not_called_healthy():
    diagnosis = read_diagnosis(SimpleNamespace(fetch=lambda _path, timeout: (404, b"")))
    assert list(describe_diagnosis(diagnosis)) == [
        "not checked for problems: the cluster: the API server has no diagnosis plugin"
    ]


def test_a_failing_notification_target_is_listed_before_other_problems():
    about = {"kind": "Kind", "namespace": "", "name": "name"}
    problems = [{"object": about, "reason": one, "cause": one} for one in [*["CrashLoop"] * 9, "NotificationFailed"]]
    assert list(describe_diagnosis({"problems": problems, "skipped": []}))[1] == "  kind/name: NotificationFailed"


def test_a_failed_backup_is_shown_although_a_notification_target_takes_its_line():
    about = {"kind": "Kind", "namespace": "", "name": "name"}
    reasons = ["CrashLoop"] * (MAX_LINES - 1) + ["BackupFailed", "NotificationFailed"]
    diagnosis = {
        "problems": [{"object": about, "reason": reason, "cause": reason} for reason in reasons],
        "skipped": [],
    }
    lines = [*describe_diagnosis(diagnosis), *describe_backups(diagnosis)]
    assert lines.count("  kind/name: BackupFailed") == 1
