"""When admission makes a second look at the object needful."""

from types import SimpleNamespace

import pytest

from windlass.admission.chain import AdmissionChain
from windlass.plugin.isolation.guarding import GuardedAdmission
from windlass.registry.generic.admit import admit
from windlass_admission.plugin import register_admission_plugins
from windlass_api.webhooks.dispatcher import MutatingWebhooks


class Labeller:
    """Adds a label."""

    name = "Labeller"

    def admit(self, request):
        request.obj["metadata"].setdefault("labels", {})["seen"] = "yes"

    def validate(self, request):
        pass


class CarefulLabeller(Labeller):
    keeps_schema = True


class Idle(Labeller):
    def admit(self, request):
        pass


@pytest.mark.parametrize(
    ("plugins", "again"),
    [
        ((), False),
        ((Idle(),), False),
        ((Labeller(),), True),
        ((CarefulLabeller(),), False),
        ((CarefulLabeller(), Idle()), False),
        ((Idle(), Labeller()), True),
    ],
)
async def test_only_changes_without_keeps_schema_are_validated_again(plugins, again):
    reader = SimpleNamespace(list=lambda _resource: ())
    request = SimpleNamespace(
        obj={"metadata": {}}, operation="CREATE", resource="pods", group="", subresource="", reader=reader
    )
    assert (
        await admit(
            SimpleNamespace(
                cache=SimpleNamespace(is_synced=True), admission=AdmissionChain([*plugins, MutatingWebhooks()])
            ),
            request,
        )
        is again
    )
    changed = any(not isinstance(plugin, Idle) for plugin in plugins)
    assert request.obj == ({"metadata": {"labels": {"seen": "yes"}}} if changed else {"metadata": {}})


def test_every_built_in_plugin_declares_keeps_schema():
    assert all(driver.build({}).keeps_schema for driver in register_admission_plugins())


@pytest.mark.parametrize("method", ["admit", "validate"])
async def test_a_third_party_plugin_cannot_change_what_is_stored(method):
    """The spec of a pod that is being bound is that of all pods of its template."""

    async def call(_name, function, *arguments):
        function(*arguments)

    careless = SimpleNamespace(**{method: lambda request: request.old["spec"].clear()})
    stored = {"spec": {"priority": 1}}
    await getattr(GuardedAdmission(careless, SimpleNamespace(name="careless", call=call)), method)(
        SimpleNamespace(old=stored)
    )
    assert stored == {"spec": {"priority": 1}}


@pytest.mark.parametrize(
    ("declared", "called_for"),
    [
        (("pods", "jobs.batch"), ["pods", "jobs"]),
        ((), []),
        ("pods", ["pods", "jobs", "secrets"]),
        (lambda: None, ["pods", "jobs", "secrets"]),
    ],
)
def test_a_third_party_plugin_is_called_only_for_the_resources_that_it_lists(declared, called_for):
    plugin = SimpleNamespace(admits=declared, validates=declared)
    chain = AdmissionChain([GuardedAdmission(plugin, SimpleNamespace(name="limited"))])
    requests = [
        SimpleNamespace(operation="CREATE", resource=resource, group=group, subresource="")
        for resource, group in [("pods", ""), ("jobs", "batch"), ("secrets", "")]
    ]
    for phase in (chain.admitting, chain.validating):
        assert [request.resource for request in requests if phase(request)] == called_for


@pytest.mark.parametrize(
    ("attributes", "phases"),
    [
        ({"admit": print}, ["admit"]),
        ({"validate": print}, ["validate"]),
        ({"admit": print, "validates": ["pods"]}, ["admit", "validate"]),
        ({"check": print}, ["admit", "validate"]),
    ],
)
def test_a_method_may_be_left_out_unless_that_looks_like_a_mistake(attributes, phases):
    chain = AdmissionChain([GuardedAdmission(SimpleNamespace(**attributes), SimpleNamespace(name="partial"))])
    request = SimpleNamespace(operation="CREATE", resource="pods", group="", subresource="")
    called = {"admit": chain.admitting(request), "validate": chain.validating(request)}
    assert [phase for phase, plugins in called.items() if plugins] == phases
