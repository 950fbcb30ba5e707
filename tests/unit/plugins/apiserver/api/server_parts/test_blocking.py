"""Each extension can be turned off alone, and the others are still enforced."""

from unittest.mock import Mock

import pytest
from structlog.testing import capture_logs

from tests.support.waiting import eventually
from windlass import Resource
from windlass.client import Client
from windlass.controllers.garbagecollector.controller import GarbageCollector

ADMISSION = "/apis/admissionregistration.k8s.io/v1"
DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
API_SERVICES = "/apis/apiregistration.k8s.io/v1/apiservices"
CONFIG_MAPS = "/api/v1/namespaces/default/configmaps"
WIDGETS = "/apis/example.org/v1/namespaces/default/widgets"
RULE = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["configmaps"]}
SERVICE = {"namespace": "default", "name": "missing"}
DEFINITION = {
    "metadata": {"name": "widgets.example.org"},
    "spec": {
        "group": "example.org",
        "scope": "Namespaced",
        "names": {"plural": "widgets", "kind": "Widget"},
        "versions": [
            {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}
        ],
    },
}
WIDGET = {"apiVersion": "example.org/v1", "kind": "Widget", "metadata": {"name": "first"}}
FEATURES = {"crds", "aggregation", "mutating", "validating", "policies"}


async def create(server, collection, obj):
    """Create an object if its kind is served, and wait until the cache has it. Return whether it is served."""
    status = (await server.call("POST", collection, obj)).status
    assert status in (201, 404)
    await server.call("GET", collection)
    return status == 201


async def serves_widgets(server):
    async def is_served():
        return (await server.call("GET", WIDGETS)).status == 200

    if not await create(server, DEFINITIONS, DEFINITION):
        return False
    await eventually(is_served)
    return True


async def forwards(server):
    spec = {"group": "x.org", "version": "v1", "groupPriorityMinimum": 1, "versionPriority": 1, "service": SERVICE}
    await create(server, API_SERVICES, {"metadata": {"name": "v1.x.org"}, "spec": spec})
    return (await server.call("GET", "/apis/x.org/v1/things")).status == 503


async def denial_of(server, name):
    response = await server.call("POST", CONFIG_MAPS, {"metadata": {"name": name, "labels": {"for": name}}})
    return "" if response.status == 201 else response.body.decode()


async def calls_webhooks(server, phase):
    """The webhook's Service does not exist, so a call fails."""
    webhook = {
        "name": "hook.example.org", "clientConfig": {"service": SERVICE}, "rules": [RULE], "sideEffects": "None",
        "admissionReviewVersions": ["v1"], "objectSelector": {"matchLabels": {"for": phase}},
    }  # fmt: skip
    configuration = {"metadata": {"name": "hook"}, "webhooks": [webhook]}
    await create(server, f"{ADMISSION}/{phase}webhookconfigurations", configuration)
    return "failed calling webhook" in await denial_of(server, phase)


async def enforces_policies(server):
    rules = {"matchConstraints": {"resourceRules": [RULE]}, "validations": [{"expression": "false"}]}
    binding = {"policyName": "no", "validationActions": ["Deny"]}
    await create(server, f"{ADMISSION}/validatingadmissionpolicies", {"metadata": {"name": "no"}, "spec": rules})
    await create(
        server, f"{ADMISSION}/validatingadmissionpolicybindings", {"metadata": {"name": "no"}, "spec": binding}
    )
    return "ValidatingAdmissionPolicy 'no'" in await denial_of(server, "policy")


async def working_features(server):
    works = {
        "crds": await serves_widgets(server),
        "aggregation": await forwards(server),
        "mutating": await calls_webhooks(server, "mutating"),
        "validating": await calls_webhooks(server, "validating"),
        "policies": await enforces_policies(server),
    }
    return {feature for feature in works if works[feature]}


@pytest.mark.parametrize(
    ("settings", "lost"),
    [
        ('blocked = ["windlass-extensions-crds"]', {"crds"}),
        ('blocked = ["windlass-extensions-aggregation"]', {"aggregation"}),
        ('blocked = ["windlass-extensions-webhooks"]', {"mutating", "validating"}),
        ('blocked = ["windlass-extensions-policies"]', {"policies"}),
        ('blocked = ["windlass-admission"]', {"policies"}),
        ('disabled = ["admission_plugins/ValidatingAdmissionPolicy"]', {"policies"}),
    ],
)
async def test_only_the_blocked_feature_is_lost(start, settings, lost):
    async with start(settings) as server:
        assert await working_features(server) == FEATURES - lost


@pytest.mark.parametrize(
    ("kind", "lost"),
    [
        ("CustomResourceDefinition", "crds"),
        ("APIService", "aggregation"),
        ("MutatingWebhookConfiguration", "mutating"),
        ("ValidatingAdmissionPolicyBinding", "policies"),
    ],
)
async def test_a_disabled_kind_is_named_in_the_log(start, kind, lost):
    with capture_logs() as logs:
        async with start(f'disabled = ["kinds/{kind}"]') as server:
            assert await working_features(server) == FEATURES - {lost}
    reasons = {line["reason"] for line in logs if line["event"] == "registration_left_out"}
    assert reasons == {f"needs kinds/{kind}, which is disabled"}


async def test_custom_resources_outlast_the_blocking_of_crds(start):
    async with start(store="sqlite") as server:
        await serves_widgets(server)
        widget = await server.ok("POST", WIDGETS, WIDGET)
    async with start('blocked = ["windlass-extensions-crds"]', store="sqlite") as server:
        assert (await server.call("GET", WIDGETS)).status == 404
    async with start(store="sqlite") as server:
        assert await server.ok("GET", f"{WIDGETS}/first") == widget


@pytest.mark.parametrize(("settings", "is_lost"), [("", True), ('blocked = ["windlass-extensions-crds"]', False)])
async def test_the_garbage_collector_does_not_take_blocked_crds_for_deleted_ones(start, settings, is_lost):
    """It has seen the CRD before the server restarted. It deletes the dependents of a deleted CRD's objects."""
    async with start(settings) as server:
        collector = GarbageCollector(Mock(client=Client(server.transport)))
        collector._definitions["widgets.example.org"] = None
        assert await collector._has_lost_definition(Resource("example.org", "v1", "widgets")) is is_lost


NAMESAKE = """
from windlass import DriverRegistration, hookimpl

class Namesake:
    def admit(self, request):
        if request.name in ("mutating", "namesake"):
            request.obj["metadata"]["labels"] = {"for": "mutating"}

    def validate(self, request):
        pass

@hookimpl(trylast=True)
def register_admission_plugins():
    return [DriverRegistration("MutatingAdmissionWebhook", lambda _: Namesake())]
"""


async def test_a_plugin_with_the_name_of_the_webhooks_runs_before_them(start):
    async with start(plugin=NAMESAKE) as server:
        assert await calls_webhooks(server, "mutating")
        assert "failed calling webhook" in await denial_of(server, "namesake")


async def test_disabling_a_plugin_with_the_name_of_the_webhooks_leaves_them_on(start):
    async with start('disabled = ["admission_plugins/MutatingAdmissionWebhook"]', NAMESAKE) as server:
        assert await calls_webhooks(server, "mutating")
        assert await denial_of(server, "namesake") == ""


GATE = """
from windlass import DriverRegistration, ForbiddenError, hookimpl

class Gate:
    async def process_request(self, req, resp):
        if req.path.endswith("/secrets"):
            raise ForbiddenError("closed")

@hookimpl(trylast=True)
def register_middleware():
    return [DriverRegistration("gate", lambda _: Gate())]
"""


async def test_even_the_last_middleware_sees_aggregated_requests(start):
    async with start(plugin=GATE) as server:
        assert await forwards(server)
        assert (await server.call("GET", "/apis/x.org/v1/secrets")).status == 403
