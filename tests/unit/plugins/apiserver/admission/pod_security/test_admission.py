"""Which policy a namespace has, who is asked, who is refused and who only warned."""

import marshmallow
import pytest
from structlog.testing import capture_logs

from windlass import DriverContext
from windlass.errors import ForbiddenError, InvalidError
from windlass.plugin.interfaces.admission import AdmissionRequest
from windlass.plugin.interfaces.authn import UserInfo
from windlass_admission.pod_security.admission import Exemptions, PodSecurity, Policy
from windlass_admission.pod_security.plugin import PodSecuritySchema, build

HOST = {"spec": {"hostNetwork": True, "containers": [{"name": "main"}]}}
REFUSAL = 'pods "x" is forbidden: violates PodSecurity "baseline:v1.30": host namespaces (hostNetwork=true)'


def labels(**levels):
    return {f"pod-security.kubernetes.io/{mode.replace('_', '-')}": level for mode, level in levels.items()}


class Reader:
    def __init__(self, namespace_labels, pods=()):
        self.labels, self.pods = namespace_labels, pods

    def get(self, resource, namespace, name):
        assert (resource, namespace, name) == ("namespaces", "", "ns")
        return {"metadata": {"name": "ns", "labels": self.labels}}

    def list(self, resource, namespace=""):
        assert namespace == "ns"
        return {"pods": self.pods, "services": []}[resource]


def validate(
    obj, namespace_labels, *, what=("", "pods"), operation="CREATE", subresource="", old=None, pods=(), plugin=None
):
    reader = Reader(namespace_labels, pods)
    namespace, name = ("", "ns") if what == ("", "namespaces") else ("ns", "x")
    request = AdmissionRequest(
        operation,
        what[0],
        "v1",
        "",
        what[1],
        subresource,
        namespace,
        name,
        obj,
        old,
        UserInfo("u", ()),
        False,
        reader,
        [],
    )
    plugin = plugin or PodSecurity()
    plugin.admit(request)
    plugin.validate(request)
    return request.warnings


def test_a_pod_below_its_namespaces_level_is_rejected_with_the_rules_name():
    with pytest.raises(ForbiddenError) as refused:
        validate(HOST, labels(enforce="baseline", enforce_version="v1.30"))
    assert str(refused.value) == REFUSAL


def test_an_unlabelled_namespace_allows_every_pod():
    assert validate(HOST, {}) == []


def test_warnings_do_not_reject():
    assert validate(HOST, labels(warn="baseline")) == [
        'would violate PodSecurity "baseline:latest": host namespaces (hostNetwork=true)'
    ]


def test_audit_is_logged():
    with capture_logs() as logs:
        assert validate(HOST, labels(audit="baseline")) == []
    (record,) = logs
    assert record["event"] == "pod_security_audit"
    assert record["violations"] == "host namespaces (hostNetwork=true)"


@pytest.mark.parametrize(
    ("resource", "obj"),
    [
        (("apps", "deployments"), {"spec": {"template": HOST}}),
        (("batch", "cronjobs"), {"spec": {"jobTemplate": {"spec": {"template": HOST}}}}),
        (("", "podtemplates"), {"template": HOST}),
    ],
)
def test_templates_are_warned_of_and_never_rejected(resource, obj):
    found = validate(obj, labels(enforce="baseline"), what=resource)
    assert found == ['would violate PodSecurity "baseline:latest": host namespaces (hostNetwork=true)']
    assert validate(obj, labels(enforce="baseline", warn="privileged"), what=resource) == []


@pytest.mark.parametrize(
    ("configured", "labelled", "expected"),
    [
        ({}, labels(enforce="restricted", enforce_version="v1.30"), "restricted:v1.30"),
        ({}, labels(enforce="restricted", enforce_version="v1.30", warn_version="v1.29"), "restricted:v1.29"),
        ({}, labels(enforce="restricted", enforce_version="v1.30", warn="baseline"), "baseline:latest"),
        ({"warn": Policy("restricted")}, labels(enforce="baseline"), "restricted:latest"),
        ({"enforce": Policy("baseline")}, {}, "privileged:latest"),
    ],
)
def test_the_level_of_warnings_follows_the_enforce_label(configured, labelled, expected):
    assert str(PodSecurity(configured).policy(labelled, "warn")) == expected


def test_an_irrelevant_update_is_not_checked_again():
    strict = labels(enforce="baseline")
    assert validate(HOST, strict, operation="UPDATE", old=HOST) == []
    assert validate(HOST, strict, operation="UPDATE", old=HOST, subresource="status") == []
    with pytest.raises(ForbiddenError):
        validate(HOST, strict, operation="UPDATE", old=HOST, subresource="ephemeralcontainers")


@pytest.mark.parametrize(
    ("labelled", "words"),
    [
        (labels(enforce="strict"), "must be one of privileged, baseline, restricted"),
        (labels(warn_version="1.30"), 'must be "latest" or "v1.x"'),
    ],
)
def test_labels_that_name_no_level_are_rejected(labelled, words):
    (key,) = labelled
    with pytest.raises(InvalidError) as refused:
        validate({"metadata": {"labels": labelled}}, {}, what=("", "namespaces"))
    assert f"metadata.labels[{key}]: Invalid value" in str(refused.value)
    assert words in str(refused.value)
    assert [cause.field for cause in refused.value.details.causes] == [f"metadata.labels[{key}]"]


def test_an_existing_invalid_label_means_the_strictest_level():
    with pytest.raises(ForbiddenError, match="restricted:latest"):
        validate({"spec": {"containers": [{"name": "main"}]}}, labels(enforce="strict"))


def test_a_namespaces_new_level_names_the_pods_that_break_it():
    new = {"metadata": {"labels": labels(enforce="baseline")}}
    pods = [{"metadata": {"name": f"p{n}"}, **HOST} for n in range(12)] + [
        {"metadata": {"name": "good"}, "spec": {"containers": [{"name": "main"}]}}
    ]
    found = validate(new, {}, what=("", "namespaces"), operation="UPDATE", old={"metadata": {}}, pods=pods)
    assert found[0] == 'existing pods in namespace "ns" violate the new PodSecurity enforce level "baseline:latest"'
    assert found[1] == "p0: host namespaces (hostNetwork=true)"
    assert found[-1] == "and 2 more pods"
    assert validate(new, {}, what=("", "namespaces"), operation="UPDATE", old=new, pods=pods) == []


def test_the_configuration_sets_defaults_for_unlabelled_namespaces():
    config = PodSecuritySchema().load({"enforce": "baseline", "exempt_namespaces": ["kube-system"]})
    plugin = build(DriverContext(config=config))
    with pytest.raises(ForbiddenError, match="baseline:latest"):
        validate(HOST, {}, plugin=plugin)
    assert validate(HOST, labels(enforce="privileged"), plugin=plugin) == []
    with pytest.raises(marshmallow.ValidationError):
        PodSecuritySchema().load({"enforce": "strict"})


@pytest.mark.parametrize(
    "exemptions",
    [
        Exemptions(namespaces=frozenset({"ns"})),
        Exemptions(usernames=frozenset({"u"})),
        Exemptions(runtime_classes=frozenset({"vm"})),
    ],
)
def test_exemptions(exemptions):
    pod = {"spec": {**HOST["spec"], "runtimeClassName": "vm"}}
    plugin = PodSecurity({"enforce": Policy("restricted")}, exemptions)
    assert validate(pod, {}, plugin=plugin) == []


def test_an_image_change_cannot_gain_access_to_the_host_file_system():
    before, after = (
        {"spec": {"containers": [{"name": "main", "image": image}]}} for image in ("host:5000/web", "host")
    )
    validate(before, labels(enforce="baseline"))
    with pytest.raises(ForbiddenError, match="host image"):
        validate(after, labels(enforce="baseline"), operation="UPDATE", old=before)


def test_a_pinned_version_does_not_get_later_rules():
    probed = {"spec": {"containers": [{"name": "main", "startupProbe": {"tcpSocket": {"host": "a", "port": 80}}}]}}
    assert validate(probed, labels(enforce="baseline", enforce_version="v1.33")) == []
    for version in ("v1.34", "v1.99", "latest"):
        with pytest.raises(ForbiddenError, match="probe or lifecycle host"):
            validate(probed, labels(enforce="baseline", enforce_version=version))


@pytest.mark.parametrize(("level", "is_kept"), [("privileged", True), ("baseline", False)])
def test_a_service_gets_host_ports_only_where_a_pod_could(level, is_kept):
    service = {"metadata": {"annotations": {"windlass.dev/host-address": "127.0.0.1"}}}
    about = ("CREATE", "", "v1", "Service", "services", "", "ns", "x")
    request = AdmissionRequest(*about, service, None, UserInfo("u", ()), False, Reader(labels(enforce=level)), [])
    PodSecurity().admit(request)
    assert (bool(service["metadata"]["annotations"]), not request.warnings) == (is_kept, is_kept)


def test_an_annotation_cannot_turn_an_admitted_host_path_into_a_device():
    before = {"spec": {"containers": [{"name": "main"}], "volumes": [{"name": "a", "hostPath": {"path": "/dev"}}]}}
    after = before | {"metadata": {"annotations": {"windlass.dev/host-devices": "main=/dev:rw"}}}
    validate(after, labels(enforce="baseline"), operation="UPDATE", old=after)
    with pytest.raises(ForbiddenError, match="hostPath"):
        validate(after, labels(enforce="baseline"), operation="UPDATE", old=before)
