"""Which admission plugins a write concerns."""

import copy
from types import SimpleNamespace

import pytest

from windlass.admission.chain import AdmissionChain
from windlass.plugin.interfaces.admission import AdmissionRequest
from windlass.plugin.interfaces.authn import UserInfo
from windlass.testing.kinds import builtin_scheme
from windlass_admission.plugin import register_admission_plugins

BUILT_IN = {driver.name: driver.build({}) for driver in register_admission_plugins()}
READER = SimpleNamespace(get=lambda *_asked: {"metadata": {"name": "found"}}, list=lambda *_asked: ())


def write(plural, group="", subresource="", operation="CREATE"):
    obj = {"metadata": {"name": "x", "namespace": "ns"}, "spec": {}}
    old = None if operation == "CREATE" else copy.deepcopy(obj)
    user = UserInfo("admin", ("system:masters",))
    return AdmissionRequest(
        operation, group, "v1", "Kind", plural, subresource, "ns", "x", obj, old, user, False, READER, []
    )


def test_a_plugin_is_called_for_its_declared_resources_or_for_all():
    pods = SimpleNamespace(name="pods", admits=("pods",), validates=("pods/binding", "deployments.apps"))
    anything = SimpleNamespace(name="anything", admit=print, validate=print)
    chain = AdmissionChain([pods, anything])
    assert chain.admitting(write("pods")) == (pods, anything)
    assert chain.admitting(write("pods", subresource="binding")) == (anything,)
    assert chain.admitting(write("pods", "other.example")) == (anything,)
    assert chain.validating(write("pods")) == (anything,)
    assert chain.validating(write("pods", subresource="binding")) == (pods, anything)
    assert chain.validating(write("deployments", "apps")) == (pods, anything)


@pytest.mark.parametrize("operation", ["CREATE", "UPDATE"])
@pytest.mark.parametrize("plugin", BUILT_IN.values(), ids=BUILT_IN)
def test_built_in_plugins_do_nothing_outside_their_declared_resources(plugin, operation):
    chain = AdmissionChain([plugin])
    for kind in builtin_scheme():
        for subresource in ("", *kind.subresources):
            request = write(kind.plural, kind.group, subresource, operation)
            before = copy.deepcopy(request.obj)
            if not chain.admitting(request):
                plugin.admit(request)
            if not chain.validating(request):
                plugin.validate(request)
            assert request.obj == before, kind.plural
