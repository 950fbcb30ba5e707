"""The class that admission gives an Ingress."""

from types import SimpleNamespace

import pytest

from windlass.plugin.interfaces.admission import AdmissionRequest
from windlass.plugin.interfaces.authn import UserInfo
from windlass_admission.ingress_class import CLASS_ANNOTATION, IS_DEFAULT, DefaultIngressClass

CLASSES = [
    {"metadata": {"name": name, "creationTimestamp": year, "annotations": {IS_DEFAULT: default}}}
    for name, year, default in [("a", "2025", "true"), ("c", "2026", "true"), ("b", "2026", "true"), ("d", "2027", "")]
]


@pytest.mark.parametrize(
    ("operation", "annotations", "spec", "classes", "expected"),
    [
        ("CREATE", {}, {}, CLASSES, "b"),
        ("CREATE", {}, {}, CLASSES[3:], None),
        ("CREATE", {}, {"ingressClassName": "own"}, CLASSES, "own"),
        ("CREATE", {CLASS_ANNOTATION: "own"}, {}, CLASSES, None),
        ("UPDATE", {}, {}, CLASSES, None),
    ],
)
def test_a_new_ingress_without_a_class_gets_the_newest_default(operation, annotations, spec, classes, expected):
    obj, reader = {"metadata": {"annotations": annotations}, "spec": spec}, SimpleNamespace(list=lambda _: classes)
    request = AdmissionRequest(operation, "networking.k8s.io", "v1", "Ingress", "ingresses", "", "ns", "i", obj, None,
                               UserInfo("u", ()), False, reader, [])  # fmt: skip
    DefaultIngressClass().admit(request)
    assert obj["spec"].get("ingressClassName") == expected
