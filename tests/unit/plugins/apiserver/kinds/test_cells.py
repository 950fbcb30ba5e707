"""Cells and field selectors in which Kubernetes is easy to misread. tests/reference/reads compares all of them."""

from datetime import UTC, datetime

import pytest

from windlass.apimachinery.table import columns_of, row_conditions
from windlass.errors import BadRequestError
from windlass.registry.generic.reading import parse_selection
from windlass.registry.options import ListOptions
from windlass.testing.kinds import builtin_scheme

KINDS = {kind.plural: kind for kind in builtin_scheme() if kind.group != "events.k8s.io" and kind.version != "v1beta1"}
NOW = datetime(2026, 1, 1, 0, 5, tzinfo=UTC)
SELECTOR = {"matchLabels": {"b": "c"}, "matchExpressions": [{"key": "a", "operator": "In", "values": ["x"]}]}
RULES = [{"host": "a"}, {}, {"host": "b"}, {"host": "c"}, {"host": "d"}]


@pytest.mark.parametrize(
    ("plural", "obj", "column", "cell"),
    [
        ("certificatesigningrequests", {"spec": {"expirationSeconds": 7200}}, "RequestedDuration", "120m"),
        ("cronjobs", {"spec": {"suspend": True}}, "Suspend", "True"),
        ("cronjobs", {"spec": {}}, "Selector", "<none>"),
        ("deployments", {"spec": {"selector": SELECTOR}}, "Selector", "a in (x),b=c"),
        (
            "endpoints",
            {"subsets": [{"addresses": [{"ip": "fd::1"}], "ports": [{"port": 80}]}]},
            "Endpoints",
            "[fd::1]:80",
        ),
        ("endpoints", {"subsets": [{"notReadyAddresses": [{"ip": "fd::1"}]}]}, "Endpoints", ""),
        ("endpointslices", {"ports": [{"name": "a"}, {"name": "b", "port": 2}, {}]}, "Ports", "a,2,*"),
        ("events", {"firstTimestamp": "2026-01-01T00:00:00Z"}, "Last Seen", "5m"),
        ("events", {"metadata": {"creationTimestamp": "2026-01-01T00:00:00Z"}}, "First Seen", "<unknown>"),
        ("events", {"involvedObject": {"kind": "Pod"}}, "Object", "pod"),
        ("events", {"reportingComponent": "agent", "reportingInstance": "one"}, "Source", "agent, one"),
        ("horizontalpodautoscalers", {"spec": {"maxReplicas": 5, "scaleTargetRef": {}}}, "MaxPods", 5),
        ("ingresses", {"spec": {"rules": RULES}}, "Hosts", "a,b,c + 2 more..."),
        ("ingresses", {"status": {"loadBalancer": {"ingress": [{"hostname": "b"}, {"ip": "1"}]}}}, "Address", "1,b"),
    ],
)
def test_cell(plural, obj, column, cell):
    (found,) = (one for one in columns_of(KINDS[plural]) if one.name == column)
    assert found.value({"metadata": {}, **obj}, NOW) == cell


def test_only_the_row_of_a_terminated_pod_has_a_condition():
    failed = {"status": {"phase": "Failed"}}
    assert [one["reason"] for one in row_conditions(KINDS["pods"], failed)["conditions"]] == ["Failed"]
    assert row_conditions(KINDS["pods"], {"status": {"phase": "Running"}}) == {}
    assert row_conditions(KINDS["persistentvolumes"], failed) == {}


@pytest.mark.parametrize(
    ("plural", "accepted", "rejected"),
    [
        ("pods", "spec.host", "spec.hostname"),
        ("nodes", "metadata.name", "metadata.namespace"),
        ("persistentvolumes", "metadata.namespace", "name"),
        ("replicationcontrollers", "status.replicas", "spec.replicas"),
        ("replicasets", "metadata.namespace", "status.replicas"),
    ],
)
def test_field_selectors(plural, accepted, rejected):
    assert parse_selection(KINDS[plural], "", ListOptions(field_selector=f"{accepted}=a")).fields
    with pytest.raises(BadRequestError, match="is not a known field selector"):
        parse_selection(KINDS[plural], "", ListOptions(field_selector=f"{rejected}=a"))
