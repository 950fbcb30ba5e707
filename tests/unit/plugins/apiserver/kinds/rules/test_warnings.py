"""What is accepted and will not work as written gets a warning."""

from datetime import UTC, datetime

import pytest

from windlass.objects.schedules import Schedule

POD = {"restartPolicy": "Never", "containers": [{"name": "a", "image": "a"}]}


@pytest.mark.parametrize("owners", [[], [{"apiVersion": "apps/v1", "kind": "ReplicaSet", "controller": True}]])
def test_each_dropped_field_is_named(served, owners):
    pods = served("v1", "Pod")
    container = {"name": "a", "image": "a", "restartPolicy": "Never", "lifecycle": {"stopSignal": "SIGINT"}}
    pod = pods.decode({"spec": {"containers": [container], "schedulingGroup": {}}}).obj
    pod["metadata"] = {"ownerReferences": owners}
    assert [text.partition(":")[0] for text in pods.strategy.drop_disabled_fields(pod, None)] == [
        "spec.schedulingGroup",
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


BLOCK = {"ipBlock": {"cidr": "10.0.0.1/8", "except": ["10.1.0.0/16"]}}
SCHEMA = {"type": "object", "properties": {name: {"type": "string", "format": name} for name in ("date-time", "url")}}


@pytest.mark.parametrize(
    ("kind", "spec", "expected"),
    [
        ("v1 Service", {"externalIPs": ["10.0.0.1", "FD00::1"]}, 'spec.externalIPs[1]: IPv6 address "FD00::1" should'),
        ("v1 Service", {"loadBalancerIP": "::ffff:10.0.0.1"}, "spec.loadBalancerIP: non-standard IP address"),
        ("v1 Service", {"clusterIP": "None", "sessionAffinity": "ClientIP"}, "spec.sessionAffinity is ignored"),
        ("v1 Node", {"podCIDRs": ["fd00:0::/64"]}, "spec.podCIDRs[0]: IPv6 CIDR value"),
        ("v1 Pod", {**POD, "hostAliases": [{"ip": "0::1"}]}, "spec.hostAliases[0].ip: IPv6 address"),
        ("apps/v1 StatefulSet", {"revisionHistoryLimit": -1}, "spec.revisionHistoryLimit: a negative value"),
        (
            "networking.k8s.io/v1 NetworkPolicy",
            {"egress": [{"to": [BLOCK]}]},
            'spec.egress[0].to[0].ipBlock.cidr: CIDR value "10.0.0.1/8" is ambiguous',
        ),
        (
            "apiextensions.k8s.io/v1 CustomResourceDefinition",
            {"versions": [{"schema": {"openAPIV3Schema": SCHEMA}}]},
            'unrecognized format "url"',
        ),
    ],
)
def test_likely_mistakes(served, kind, spec, expected):
    (warning,) = served(*kind.split()).strategy.warnings({"metadata": {}, "spec": spec})
    assert warning.startswith(expected)
