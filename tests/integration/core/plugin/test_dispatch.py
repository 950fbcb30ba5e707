"""pluggy's features, as a running cluster shows them. One cluster loads all of the plugins below."""

import sys
from textwrap import dedent
from types import ModuleType

import pytest

from windlass import DriverRegistration, ForbiddenError
from windlass.apis.resources import CONFIGMAPS, SECRETS
from windlass.auth.kubeconfig import write_kubeconfig
from windlass.auth.pki import CertificateAuthority, CertificateRequest
from windlass.client import Client, load_kubeconfig
from windlass.testing.cluster import ClusterOptions, InProcessCluster

PRELUDE = """
from windlass import Decision, DriverRegistration, hookimpl, hookspec

def labeller(name, labels):
    class Labeller:
        def admit(self, request):
            if request.resource == "configmaps" and request.operation == "CREATE":
                request.obj["metadata"].setdefault("labels", {}).update(labels())
        def validate(self, request): ...
    Labeller.name = name
    return DriverRegistration(name, lambda _: Labeller())
"""
PLUGINS = {
    "no_secrets": """
        class NoSecrets:
            def authorize(self, attributes, reader):
                denied = attributes.user.name == "erin" and attributes.resource == "secrets"
                return Decision(False, "no Secrets for erin") if denied else Decision(None)

        @hookimpl(tryfirst=True)
        def register_authorizers():
            return [DriverRegistration("no-secrets", lambda _: NoSecrets())]
    """,
    "wrapper": """
        seen = []

        @hookimpl(wrapper=True)
        def register_admission_plugins():
            results = yield
            seen[:] = [one for result in results for one in result]
            kept = [one for one in seen if one.name != "Unwanted"]
            return [kept, [labeller("Wrapped", lambda: {"wrapped": "yes"})]]
    """,
    "several": """
        @hookimpl(specname="register_admission_plugins")
        def first():
            return [labeller("First", lambda: {"first": "yes", "last": "first"})]

        @hookimpl(specname="register_admission_plugins")
        def second():
            return [labeller("Second", lambda: {"second": "yes", "last": "second"})]

        @hookimpl
        def register_admission_plugins():
            return [labeller("Unwanted", lambda: {"unwanted": "yes"})]
    """,
    "m_declares": """
        class Hooks:
            @hookspec
            def extra_label(self, prefix): ...

        @hookimpl
        def add_hooks(pluginmanager):
            pluginmanager.add_hookspecs(Hooks)
            Hooks.relay = pluginmanager.hook

        @hookimpl
        def register_admission_plugins():
            return [labeller("Extra", lambda: {"extra": ".".join(Hooks.relay.extra_label(prefix="from-"))})]
    """,
    "a_loads_earlier": "@hookimpl\ndef extra_label(prefix): return prefix + 'a'",
    "z_loads_later": "@hookimpl\ndef extra_label(prefix): return prefix + 'z'",
}
EDITOR = """
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: editors}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: edit}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: Group, name: editors}]
"""


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with pytest.MonkeyPatch.context() as patch:
        modules = [ModuleType(name) for name in PLUGINS]
        for module in modules:
            exec(PRELUDE + dedent(PLUGINS[module.__name__]), vars(module))
            patch.setitem(sys.modules, module.__name__, module)
        with InProcessCluster(tmp_path_factory.mktemp("cluster"), ClusterOptions(nodes=0, plugins=modules)) as running:
            yield running


@pytest.fixture(scope="module")
def labels(cluster):
    """The labels that admission plugins put on a new ConfigMap."""
    (created,) = cluster.apply({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "probe"}})
    return created["metadata"]["labels"]


async def list_as(cluster, user, resource):
    directory = cluster.kubeconfig.parent
    authority = CertificateAuthority(directory / "pki")
    certificate, key = authority.issue(user, CertificateRequest(user, ("editors",)))
    path = directory / f"{user}.kubeconfig"
    write_kubeconfig(path, server=cluster.server, ca=authority.certificate_path, certificate=certificate, key=key)
    async with Client(load_kubeconfig(path)) as client:
        return await client.list(resource, "default")


def listable(role):
    """Return the resources that a role may list. An aggregated role gets its rules in several steps."""
    return {resource for rule in role["rules"] or () if "list" in rule["verbs"] for resource in rule["resources"]}


async def test_a_tryfirst_authorizer_overrides_a_role(cluster):
    cluster.apply(EDITOR)
    cluster.wait_for("clusterroles", "edit", lambda role: {"secrets", "configmaps"} <= listable(role))
    await list_as(cluster, "frank", SECRETS)
    await list_as(cluster, "erin", CONFIGMAPS)
    with pytest.raises(ForbiddenError, match="no Secrets for erin"):
        await list_as(cluster, "erin", SECRETS)


def test_a_wrapper_sees_plain_registrations_and_changes_the_result(labels):
    seen = sys.modules["wrapper"].seen
    assert {type(one) for one in seen} == {DriverRegistration}
    assert {"LimitRanger", "Unwanted"} <= {one.name for one in seen}
    assert labels["wrapped"] == "yes"
    assert "unwanted" not in labels


def test_functions_with_one_specname_all_run_in_order_of_definition(labels):
    assert (labels["first"], labels["second"], labels["last"]) == ("yes", "yes", "second")


def test_a_plugin_calls_its_own_hook_in_plugins_that_load_before_and_after_it(labels):
    assert labels["extra"] == "from-a.from-z"


def test_the_inventory_attributes_registrations_to_their_plugins(cluster):
    drivers = {one["metadata"]["name"]: one["status"]["drivers"] for one in cluster.list("plugins.windlass.dev", "")}
    assert drivers["wrapper"] == ["admission_plugins/Wrapped"]
    assert drivers["several"] == ["admission_plugins/First", "admission_plugins/Second"]
