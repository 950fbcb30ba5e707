"""A Job whose parallel pods are no gang is told how to become one."""

from types import SimpleNamespace

import pytest

from tests.support.queues import annotated, job, queue
from windlass_queues.admission import QueueAdmission


def warnings_for(obj, old=None):
    reader = SimpleNamespace(get=lambda *_key: queue("lab"))
    request = SimpleNamespace(kind=obj["kind"], obj=obj, old=old, namespace="default", reader=reader, warnings=[])
    QueueAdmission().validate(request)
    return request.warnings


@pytest.mark.parametrize("field", ["backoffLimitPerIndex", "completions"])
def test_a_new_sweep_without_the_annotation_gets_one_warning(field):
    sweep = job("train", "lab", 2, **{field: 4})
    (warning,) = warnings_for(sweep)
    assert field in warning
    assert 'windlass.dev/gang: "true"' in warning
    assert warnings_for({"kind": "CronJob", "metadata": {}, "spec": {"jobTemplate": sweep}}) == [warning]
    assert warnings_for(sweep, old=sweep) == []
    for choice in ("true", "false"):
        assert warnings_for(annotated(sweep, "gang", choice)) == []


def test_other_jobs_get_none():
    assert warnings_for(job("gang", "lab", 2)) == []
    assert warnings_for(job("serial", "lab", 1, completions=4)) == []
    assert warnings_for(job("single", "lab", 2, completions=1, backoffLimitPerIndex=0)) == []
    assert warnings_for(job("unqueued", "", 2, completions=4)) == []
