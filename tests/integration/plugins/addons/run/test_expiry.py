"""Results that nobody has fetched stay, with real controllers."""

import json
import os
from types import SimpleNamespace

import pytest

from tests.support.command_line import run_windlass
from tests.support.queues import Lab
from windlass import AdmissionRequest, ForbiddenError
from windlass_run import manifests, names, retention, states
from windlass_run.admission import MANAGER_USER, RunOutput
from windlass_run.options import Options
from windlass_run.programs import Package
from windlass_run.reminders import remind
from windlass_run.sessions import Session
from windlass_run.submission import submit
from windlass_run.workdir.places import Place
from windlass_run.workdir.records import Record, record_path, remove_old_records

pytestmark = pytest.mark.windlass(virtual_clock=True)
DAY = 86400
TTL = "ttlSecondsAfterFinished"
PACKAGE = Package("train:1", "/app")


@pytest.fixture
def lab(windlass_module_cluster):
    lab = Lab(windlass_module_cluster)
    lab.cluster.wait_for("serviceaccounts", "default", bool, namespace=lab.namespace)
    yield lab
    lab.cluster.delete("namespaces", lab.namespace)


def job_of(namespace, name, *, ttl=None, exit_code=0, pods=1, **given):
    """Return a run that ends soon. With `ttl`, it is as version 0.6.0 submits it."""
    options = Options(**{"output": "out", **given})
    job = manifests.job(name, namespace, PACKAGE, ["x"], options, pods=pods, is_array=pods > 1)
    hollow = {"hollow.windlass.dev/run-seconds": "1", "hollow.windlass.dev/exit-code": str(exit_code)}
    job["spec"]["template"]["metadata"]["annotations"] |= hollow
    if ttl:
        del job["metadata"]["annotations"][names.UNTIL_FETCHED]
        job["spec"][TTL] = ttl
    return job


def finish(lab, name, **given):
    objects = manifests.objects_of(job_of(lab.namespace, name, **given), PACKAGE, Options(output="out"))
    lab.cluster.run(lambda client: submit(client, objects))
    return lab.wait(name, states.is_finished)


def remaining(lab):
    return {job["metadata"]["name"]: job["spec"].get(TTL) for job in lab.cluster.list("jobs", lab.namespace)}


def runs(lab, line):
    return run_windlass(f"runs {line} -n {lab.namespace} --kubeconfig {lab.cluster.kubeconfig}")


def test_only_fetched_runs_and_those_with_a_chosen_time_expire(lab):
    finish(lab, "new")
    finish(lab, "failed", exit_code=1)
    finish(lab, "old-sweep", ttl=14 * DAY, pods=2)
    finish(lab, "old-chosen", ttl=3 * DAY)
    finish(lab, "chosen", keep=14 * DAY)
    finish(lab, "without-files", output="")
    scope = SimpleNamespace(run_light=lab.cluster.run, namespace=lab.namespace)
    Session(scope, finish(lab, "fetched"), None)._mark_fetched([])
    finish(lab, "fetched-by-old")
    mark = {"metadata": {"annotations": {names.FETCHED: "{}"}}}
    lab.cluster.patch("jobs", "fetched-by-old", mark, namespace=lab.namespace)
    lab.cluster.advance(5)
    kept = {"new": None, "failed": None, "old-sweep": None}
    expiring = {"old-chosen": 3 * DAY, "chosen": 14 * DAY, "without-files": DAY, "fetched": DAY, "fetched-by-old": DAY}
    assert remaining(lab) == kept | expiring

    lab.cluster.patch("jobs", "fetched", {"spec": {TTL: None}}, namespace=lab.namespace)
    lab.cluster.advance(5)
    assert remaining(lab)["fetched"] is None, "its user has taken the TTL away"
    listed = [line.split()[0] for line in runs(lab, "list").stdout.splitlines() if "until fetched or deleted" in line]
    assert sorted(listed) == sorted(kept)


def test_a_run_is_deleted_unfetched_only_by_force(lab, home):
    job = finish(lab, "r")
    Record(job).begin([Place("/app", home)], {})
    finish(lab, "plain", output="")
    reports = []
    lab.cluster.run(lambda client: remind(client, lab.namespace, home, reports.append))
    assert reports[0] == "warning: finished, but not fetched: r"
    assert "the files of r were not fetched" in runs(lab, "delete plain r").stderr
    assert remaining(lab).keys() == {"r", "plain"}
    assert runs(lab, "delete plain").stdout == "plain deleted\n"
    assert runs(lab, "delete r --force").stdout == "r deleted\n"
    lab.cluster.advance(30)
    assert (remaining(lab), lab.cluster.list("persistentvolumeclaims", lab.namespace)) == ({}, [])
    assert not Record(job).is_stored()


def test_a_chosen_day_is_not_taken_for_a_fetch():
    assert retention.is_unfetched(job_of("n", "r", keep=DAY))
    assert not retention.is_unfetched(job_of("n", "r", ttl=DAY))


def test_an_unfinished_run_is_deleted_only_by_force(lab):
    lab.cluster.apply(job_of(lab.namespace, "waits", output="", node_selector={"no": "node"}))
    assert "has not finished" in runs(lab, "delete waits").stderr
    assert "waits" in remaining(lab)


@pytest.mark.parametrize(
    ("user", "namespace", "metadata", "is_rejected"),
    [
        (MANAGER_USER, {}, {}, True),
        ("ann", {}, {}, False),
        (MANAGER_USER, {"deletionTimestamp": "2030-01-01T00:00:00Z"}, {}, False),
        (MANAGER_USER, {}, {"deletionTimestamp": "2030-01-01T00:00:00Z"}, False),
        (MANAGER_USER, {}, {"ownerReferences": [{"uid": "owner"}]}, False),
        (MANAGER_USER, {}, {"labels": {}}, False),
        (MANAGER_USER, {}, {"annotations": {names.OUTPUT: "tar", names.FETCHED: json.dumps({})}}, False),
    ],
)
def test_the_former_ttl_cannot_delete_a_run_before_it_is_removed(user, namespace, metadata, is_rejected):
    job = job_of("n", "r", ttl=retention.FORMER_SECONDS)
    job["metadata"] |= metadata
    reader = SimpleNamespace(get=lambda *_: {"metadata": namespace})
    kind = ("batch", "v1", "Job", "jobs", "")
    request = AdmissionRequest("DELETE", *kind, "n", "r", None, job, SimpleNamespace(name=user), False, reader, [])
    if is_rejected:
        with pytest.raises(ForbiddenError, match="stays until its files are fetched"):
            RunOutput().validate(request)
    else:
        assert RunOutput().validate(request) is None


def test_the_local_record_of_an_unfetched_run_stays(home):
    jobs = [{"metadata": {"uid": uid}} for uid in ("unfetched", "fetched")]
    for job in jobs:
        Record(job).begin([Place("/app", home)], {})
    Record(jobs[1]).end()
    for job in jobs:
        os.utime(record_path(job, ".places"), (0, 0))
    remove_old_records()
    assert [bool(Record(job).places) for job in jobs] == [True, False]
