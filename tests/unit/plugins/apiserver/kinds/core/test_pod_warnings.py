import re

import pytest

from windlass.apimachinery.schema import ListOf, Nested
from windlass_kinds.core.v1.pods.pod import KINDS
from windlass_kinds.core.v1.pods.spec import PodSpec
from windlass_kinds.core.v1.pods.unsupported import IGNORED_FIELDS
from windlass_kinds.core.v1.pods.warnings import pod_spec_warnings

PROBE = {"exec": {"command": ["true"]}}


def test_supported_fields_cause_no_warning(make_pod):
    pod = make_pod(
        {
            "hostNetwork": True,
            "nodeSelector": {"a": "b"},
            "tolerations": [{"operator": "Exists"}],
            "hostname": "h",
            "nodeName": "n",
            "restartPolicy": "Never",
            "securityContext": {"runAsUser": 1},
            "activeDeadlineSeconds": 60,
            "readinessGates": [{"conditionType": "example.com/a"}],
        },
        {
            "command": ["sh"],
            "args": ["-c"],
            "workingDir": "/",
            "tty": True,
            "stdin": True,
            "env": [
                {"name": "A", "value": "1"},
                {"name": "B", "valueFrom": {"secretKeyRef": {"name": "s", "key": "k"}}},
                {"name": "C", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}},
            ],
            "envFrom": [{"configMapRef": {"name": "c"}}],
            "ports": [{"containerPort": 80}],
            "livenessProbe": PROBE,
            "readinessProbe": PROBE,
            "startupProbe": PROBE,
            "lifecycle": {"postStart": PROBE, "preStop": PROBE},
            "terminationMessagePath": "/tmp/message",
            "terminationMessagePolicy": "FallbackToLogsOnError",
            "resources": {"limits": {"cpu": "1"}},
            "securityContext": {
                "privileged": True,
                "capabilities": {"add": ["NET_ADMIN"]},
                "readOnlyRootFilesystem": True,
                "runAsUser": 0,
            },
        },
    )
    assert KINDS[0].strategy.warnings(pod) == []


@pytest.mark.parametrize(
    ("spec", "container", "field", "part"),
    [
        (
            {},
            {"securityContext": {"windowsOptions": {"runAsUserName": "u"}}},
            "spec.containers[0].securityContext.windowsOptions",
            "host agent",
        ),
        ({"volumes": [{"name": "v", "flocker": {"datasetName": "d"}}]}, {}, "spec.volumes[0].flocker", "host agent"),
        (
            {
                "initContainers": [
                    {"name": "i", "image": "x", "securityContext": {"windowsOptions": {"runAsUserName": "u"}}}
                ]
            },
            {},
            "spec.initContainers[0].securityContext.windowsOptions",
            "host agent",
        ),
    ],
)
def test_ignored_fields_are_named(make_pod, spec, container, field, part):
    assert KINDS[0].strategy.warnings(make_pod(spec, container)) == [
        f"{field}: accepted but ignored by this version of the {part}"
    ]


@pytest.mark.parametrize("entry", IGNORED_FIELDS, ids=lambda entry: entry.path)
def test_every_line_of_the_table_names_a_declared_field(entry):
    schema = PodSpec
    for step in re.sub(r"\[\*\]", "", entry.path).split("."):
        field = schema.wire_fields()[step]
        schema = field.nested_schema if isinstance(field, Nested) else field.item if isinstance(field, ListOf) else None


def test_deprecations_and_likely_mistakes():
    spec = {
        "nodeSelector": {"beta.kubernetes.io/os": "linux"},
        "containers": [{"name": "a", "env": [{"name": "A", "value": "1"}, {"name": "A", "value": "2"}]}],
    }
    assert [*pod_spec_warnings(spec, "spec.template.spec")] == [
        (
            "spec.template.spec.nodeSelector[beta.kubernetes.io/os]: deprecated since v1.14; use "
            '"kubernetes.io/os" instead'
        ),
        (
            'spec.template.spec.containers[0].env[1]: hides previous definition of "A", which may be '
            "dropped when using apply"
        ),
    ]


def test_a_capability_with_the_prefix():
    context = {"capabilities": {"add": ["KILL", "CAP_NET_ADMIN"], "drop": ["CAP_NET_RAW"]}}
    assert [*pod_spec_warnings({"containers": [{"name": "a", "securityContext": context}]}, "spec")] == [
        "spec.containers[0].securityContext.capabilities.add[1]: has no effect; remove the prefix CAP_"
    ]


def test_memory_in_thousandths_of_a_byte():
    """`m` is a thousandth, not a mega."""
    resources = {
        "limits": {"cpu": "512m", "memory": "512m"},
        "requests": {"memory": "1.5Gi", "ephemeral-storage": "2000m"},
    }
    assert [*pod_spec_warnings({"containers": [{"name": "a", "resources": resources}]}, "spec")] == [
        'spec.containers[0].resources.limits[memory]: fractional byte value "512m" is invalid, must be an integer'
    ]
