"""What is accepted and will not work as written gets a warning."""

from datetime import UTC, datetime

import pytest

from windlass.apis.batch.v1.schedule import Schedule

POD = {"restartPolicy": "Never", "containers": [{"name": "a", "image": "a"}]}


def test_each_dropped_field_is_named(served):
    pods = served("v1", "Pod")
    container = {"name": "a", "image": "a", "restartPolicy": "Never", "lifecycle": {"stopSignal": "SIGINT"}}
    pod = pods.decode({"spec": {"containers": [container], "hostnameOverride": "a"}}).obj
    assert [text.partition(":")[0] for text in pods.strategy.drop_disabled_fields(pod, None)] == [
        "spec.hostnameOverride",
        "spec.containers[0].restartPolicy",
        "spec.containers[0].lifecycle.stopSignal",
    ]


@pytest.mark.parametrize("schedule", ["0 0 31 2 *", ", * * * *"])
def test_a_schedule_that_is_never_due(served, schedule):
    jobs = served("batch/v1", "CronJob")
    made = jobs.create(spec={"schedule": schedule, "jobTemplate": {"spec": {"template": {"spec": POD}}}})
    assert [text.partition(":")[0] for text in jobs.strategy.warnings(made)] == ["spec.schedule"]


@pytest.mark.parametrize(
    ("schedule", "due"),
    [
        ("5/10 * ? * *", "01T00:05"),
        ("@every 1.5h", "01T01:30"),
        ("0 0 */20 * fri", "02T00:00"),
        ("0 0 L * *", "31T00:00"),
    ],
)
def test_schedules_that_run(schedule, due):
    assert f"{Schedule(schedule).next_after(datetime(2026, 1, 1, tzinfo=UTC)):%dT%H:%M}" == due
