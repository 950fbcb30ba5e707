"""What the diagnosis, `status` and `doctor` say about backups."""

from contextlib import nullcontext
from datetime import UTC, datetime
from types import SimpleNamespace

import pytest

from windlass_backups.moves.model import OLD_COPY
from windlass_backups.reports.diagnosis import examine_claim, examine_pod, examine_repository
from windlass_backups.reports.uncovered import examine_mounts
from windlass_backups.writers.identity import EXPLANATIONS
from windlass_cluster.commands import doctor
from windlass_cluster.doctor.volume_backups import BACKUPS_API, check_backups, describe_backups
from windlass_scheduler.volumes.binding import NO_SPACE

CREATED = {"creationTimestamp": "2026-01-01T00:00:00Z"}
CLAIM = {
    "metadata": {"name": "data", "namespace": "shop", "uid": "1", **CREATED},
    "spec": {"volumeName": "pv"},
    "status": {"phase": "Bound"},
}


def repository(status=None, **spec):
    spec = {"url": "/backups", "secretName": "main", "checkSchedule": "30 3 * * *", **spec}
    return {"metadata": {"name": "main", **CREATED}, "spec": spec, "status": status or {}}


def backup(phase, hour=1):
    status = {"phase": phase, "pointInTime": f"2026-01-01T{hour:02}:00:00Z"}
    return {"metadata": {"name": "b", "namespace": "shop", **CREATED}, "spec": {"claimName": "data"}, "status": status}


def reader(hour, repositories=(), backups=()):
    async def find(_resource):
        return list(repositories)

    async def get(_resource, name):
        return {"metadata": {"name": name}}

    async def once(_key, _read):
        return {"data": backups}

    now = datetime(2026, 1, 1, hour, 30, tzinfo=UTC)
    return SimpleNamespace(now=now, find=find, get=get, once=once, optional=nullcontext)


@pytest.mark.parametrize(
    ("hour", "repositories", "backups", "reasons"),
    [
        (9, [], [], []),
        (9, [repository()], [], ["BackupMissing"]),
        (1, [repository(schedule="@hourly")], [], ["BackupMissing"]),
        (2, [repository(schedule="@hourly")], [], ["BackupMissing", "BackupOverdue"]),
        (2, [repository(schedule="@hourly")], [backup("Succeeded")], ["BackupAge"]),
        (3, [repository(schedule="@hourly")], [backup("Succeeded")], ["BackupAge", "BackupOverdue"]),
        (3, [repository(schedule="@hourly")], [backup("Succeeded"), backup("Pending")], ["BackupAge", "BackupOverdue"]),
        (3, [repository(schedule="@hourly")], [backup("Succeeded"), backup("Running")], ["BackupAge"]),
        (3, [repository(schedule="@hourly", claimSelector={"matchLabels": {"a": "b"}})], [], ["BackupMissing"]),
        (3, [repository(schedule="@hourly", suspend=True)], [backup("Succeeded")], ["BackupAge"]),
        (1, [repository(schedule="@hourly")], [backup("Succeeded", 23)], ["BackupAge", "BackupFromFuture"]),
        (
            3,
            [repository(schedule="@hourly")],
            [backup("Succeeded", 23)],
            ["BackupAge", "BackupFromFuture", "BackupOverdue"],
        ),
        (
            3,
            [repository(schedule="@hourly")],
            [backup("Succeeded"), backup("Succeeded", 23)],
            ["BackupAge", "BackupOverdue"],
        ),
        (3, [repository(schedule="@hourly")], [backup("Failed")], ["BackupMissing", "BackupFailed"]),
    ],
)
async def test_claim(hour, repositories, backups, reasons):
    problems = [problem async for problem in examine_claim(CLAIM, reader(hour, repositories, backups))]
    assert [problem.reason for problem in problems if not problem.extends] == reasons


@pytest.mark.parametrize(("annotations", "fixes"), [({}, 0), ({OLD_COPY: "node1"}, 1)])
async def test_claim_without_a_volume_is_pointed_to_old_copies(annotations, fixes):
    volume = {"metadata": {"annotations": annotations}, "status": {"phase": "Released"}}
    problems = [problem async for problem in examine_claim({**CLAIM, "spec": {}, "status": {}}, reader(1, [volume]))]
    assert [(found.reason, "volumes discard" in found.fix) for found in problems] == [
        ("ProvisioningFailed", True)
    ] * fixes


@pytest.mark.parametrize(("message", "fixes"), [("1 Insufficient cpu", 0), (f"1 {NO_SPACE}", 1)])
async def test_pod_without_space_for_its_volume_is_pointed_to_old_copies(message, fixes):
    volume = {"metadata": {"annotations": {OLD_COPY: "node1"}}, "status": {"phase": "Released"}}
    pod = {"status": {"conditions": [{"type": "PodScheduled", "status": "False", "message": message}]}}
    assert [problem.reason async for problem in examine_pod(pod, reader(1, [volume]))] == ["Unschedulable"] * fixes


def test_repository_reports_a_failed_or_overdue_check():
    condition = {"type": "Checked", "status": "False", "reason": "Damaged", "message": "a pack is missing"}
    (failed,) = examine_repository(repository({"conditions": [condition]}), reader(5))
    assert failed.cause == "The repository's last check failed (Damaged): a pack is missing."
    assert list(examine_repository(repository(), reader(4))) == []
    assert list(examine_repository(repository(checkSchedule=""), reader(9))) == []
    assert [problem.reason for problem in examine_repository(repository(), reader(5))] == ["BackupCheckOverdue"]


async def test_a_repository_that_a_fast_clock_has_dated_can_be_overdue():
    dated = repository(schedule="@hourly")
    dated["metadata"]["creationTimestamp"] = "2026-01-02T00:00:00Z"
    assert "BackupOverdue" in [problem.reason async for problem in examine_claim(CLAIM, reader(5, [dated]))]


def test_a_check_in_the_future_is_reported():
    (problem,) = examine_repository(repository({"lastCheckTime": "2026-01-02T00:00:00Z"}), reader(1))
    assert problem.reason == "BackupFromFuture"


@pytest.mark.parametrize("reason", ["Standby", "Replaced"])
async def test_a_cluster_that_may_not_write_names_the_command_and_no_overdue_backup(reason):
    condition = {"type": "Writable", "status": "False", "reason": reason, "message": EXPLANATIONS[reason]}
    paused = repository({"conditions": [condition]}, schedule="@hourly")
    (problem,) = examine_repository(paused, reader(9))
    assert (problem.reason, problem.severity) == (f"Backup{reason}", "warning")
    assert all("`windlass volumes take-over`" in text for text in (problem.cause, problem.fix))
    assert [found.reason async for found in examine_claim(CLAIM, reader(9, [paused])) if not found.extends] == [
        "BackupMissing"
    ]


def entry(reason, name="data"):
    about = {"kind": "PersistentVolumeClaim", "namespace": "shop", "name": name}
    return {"object": about, "reason": reason, "cause": f"{reason}.", "fix": "Fix it."}


def test_status_names_a_failure_behind_many_other_problems():
    diagnosis = {"problems": [*[entry("Other")] * 5, entry("BackupFailed")], "notes": [entry("BackupAge")]}
    assert list(describe_backups(diagnosis)) == [
        "volume backups:",
        "  persistentvolumeclaim/data in shop: BackupFailed.",
        "  persistentvolumeclaim/data in shop: BackupAge.",
    ]
    assert list(describe_backups({"problems": []})) == []


@pytest.mark.parametrize(
    ("notes", "claims", "expected"),
    [
        ([], [], []),
        ([], [CLAIM], [("note", "these claims have no backup: shop/data")]),
        (
            [entry("BackupAge"), entry("BackupMissing", "log")],
            [CLAIM],
            [("note", "these claims have no backup: shop/log")],
        ),
        ([entry("BackupAge")], [CLAIM], [("ok", "every claim has a backup")]),
    ],
)
def test_doctor_mentions_claims_without_a_backup(notes, claims, expected):
    findings = check_backups({"problems": [], "notes": notes}, claims)
    assert [(finding.level, finding.detail) for finding in findings] == expected


@pytest.mark.parametrize(
    ("served", "expected"),
    [({}, []), ({BACKUPS_API: {"kind": "APIResourceList"}}, [("skipped", "the API server has no diagnosis plugin")])],
    ids=["without backups", "without the diagnosis"],
)
def test_doctor_reports_no_missing_backup_without_the_add_ons(served, expected, monkeypatch):
    api = SimpleNamespace(
        get=served.get, fetch=lambda *_, **__: (404, b""), visible=lambda *_: [CLAIM], close=lambda: None
    )
    monkeypatch.setattr(doctor.Api, "of", lambda *_: api)
    findings = doctor._backups(SimpleNamespace(joined=False), None)
    assert [(finding.level, finding.detail) for finding in findings] == expected


@pytest.mark.parametrize(
    ("source", "mount", "place"),
    [
        ({"hostPath": {"path": "/srv/shop"}}, {"subPath": "media"}, "the host path /srv/shop/media"),
        ({"nfs": {"server": "nas", "path": "/a"}}, {}, "the NFS export nas:/a"),
        ({"hostPath": {"path": "/srv/shop"}}, {"readOnly": True}, "the host path /srv/shop"),
        ({"hostPath": {"path": "/etc/timezone"}}, {"readOnly": True}, ""),
        ({"hostPath": {"path": "/var/run/docker.sock"}}, {}, ""),
        ({"persistentVolumeClaim": {"claimName": "data"}}, {}, ""),
    ],
)
async def test_data_outside_claims_is_named(source, mount, place):
    pod = {"spec": {"volumes": [{"name": "v", **source}], "containers": [{"volumeMounts": [{"name": "v", **mount}]}]}}
    for obj in (pod, {"spec": {"replicas": 0, "template": pod}}):
        notes = [(note.reason, note.cause) async for note in examine_mounts(obj, reader(1, [repository()]))]
        assert notes == ([("NotBackedUp", f"Backups do not cover {place}.")] if place else [])
        assert [note async for note in examine_mounts(obj, reader(1))] == []


def test_status_and_doctor_name_data_outside_claims_however_many_claims_there_are():
    diagnosis = {"problems": [], "notes": [*[entry("BackupAge")] * 20, entry("NotBackedUp", "web")]}
    heading, line = list(describe_backups(diagnosis))[-2:]
    assert (heading, "/web" in line) == ("data outside claims:", True)
    assert "/web" in next(check_backups(diagnosis, [])).detail


@pytest.mark.parametrize(("message", "fixes"), [("the share is not mounted", 0), ("No space left on device", 1)])
async def test_remote_claim_is_pointed_to_old_copies_only_for_space(message, fixes):
    async def warnings(*_):
        return [{"message": message}]

    cluster = reader(1, [{"metadata": {"annotations": {OLD_COPY: ""}}, "status": {"phase": "Released"}}])
    cluster.warnings = warnings
    annotations = {"volume.kubernetes.io/storage-provisioner": "windlass.dev/remote"}
    claim = {"metadata": {"annotations": annotations}, "spec": {}, "status": {}}
    assert len([problem async for problem in examine_claim(claim, cluster)]) == fixes
