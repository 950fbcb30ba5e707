"""APIServices as an API: defaults, refusals, and what kubectl shows."""

import pytest

NAME = {"name": "v1.x.example.org"}
SERVICE = {"namespace": "default", "name": "x"}


@pytest.fixture
def kind(served):
    return served("apiregistration.k8s.io/v1", "APIService")


def spec(**more):
    return {"group": "x.example.org", "version": "v1", "groupPriorityMinimum": 100, "versionPriority": 1, **more}


def test_the_service_port_defaults_to_443(kind):
    assert kind.create(metadata=NAME, spec=spec(service=SERVICE))["spec"]["service"]["port"] == 443


@pytest.mark.parametrize(
    ("metadata", "wrong", "said"),
    [
        ({"name": "x"}, {}, 'metadata.name: Invalid value: "x": must be `spec.version+"."+spec.group`: "v1.x.example.org"'),
        ({"name": "v1."}, {"group": ""}, "spec.group: Required value: the core group is served by the API server itself"),
        ({"name": "V1.x.example.org"}, {"version": "V1"}, 'spec.version: Invalid value: "V1": a DNS-1035 label must'),
        (NAME, {"groupPriorityMinimum": 20001}, "spec.groupPriorityMinimum: Invalid value: 20001: must be positive and at most 20000"),
        (NAME, {"versionPriority": 0}, "spec.versionPriority: Invalid value: 0: must be positive and at most 1000"),
        (NAME, {"caBundle": "eA=="}, 'spec.caBundle: Invalid value: "eA==": local APIServices may not have a caBundle'),
        (NAME, {"insecureSkipTLSVerify": True}, "spec.insecureSkipTLSVerify: Invalid value: true: local APIServices may not"),
        (NAME, {"service": {"name": "x"}}, "spec.service.namespace: Required value"),
        (NAME, {"service": {**SERVICE, "port": 0}}, "spec.service.port: Invalid value: 0: port is not valid"),
        (NAME, {"service": SERVICE, "caBundle": "eA==", "insecureSkipTLSVerify": True},
         "spec.insecureSkipTLSVerify: Invalid value: true: may not be true if caBundle is present"),
    ],
)  # fmt: skip
def test_errors_have_their_field_paths(kind, metadata, wrong, said):
    (problem,) = kind.problems(metadata=metadata, spec=spec(**wrong))
    assert problem.startswith(said)


@pytest.mark.parametrize(
    ("conditions", "shown"),
    [
        ([], "Unknown"),
        ([{"type": "Available", "status": "True", "reason": "Passed"}], "True"),
        ([{"type": "Available", "status": "False", "reason": "MissingEndpoints"}], "False (MissingEndpoints)"),
    ],
)
def test_columns(kind, conditions, shown):
    obj = {**kind.create(metadata=NAME, spec=spec(service=SERVICE)), "status": {"conditions": conditions}}
    assert kind.row(obj) == {"Name": "v1.x.example.org", "Service": "default/x", "Available": shown, "Age": "60m"}
    assert kind.row(kind.create(metadata=NAME, spec=spec()))["Service"] == "Local"
