"""The escalation check on its own. `tests/unit/plugins/apiserver/api/test_rbac.py` covers it through the API."""

from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from windlass.auth.chain import AuthorizerChain
from windlass.errors import ForbiddenError
from windlass.plugin.interfaces.authn import Decision, Rules, UserInfo
from windlass.registry.options import Target
from windlass.testing.kinds import builtin_scheme
from windlass.testing.reader import FakeReader
from windlass_auth.rbac import plugin as rbac
from windlass_auth.rbac.escalation import EVERYTHING
from windlass_kinds.certificates import plugin as certificates

RBAC = "rbac.authorization.k8s.io"
ROLES, CLUSTER_ROLES, BINDINGS = f"roles.{RBAC}", f"clusterroles.{RBAC}", f"rolebindings.{RBAC}"
REQUESTS = "certificatesigningrequests.certificates.k8s.io"
READ_PODS = {"apiGroups": [""], "resources": ["pods"], "verbs": ["get"]}
KINDS = builtin_scheme().by_name
CHECKS = rbac.writer_checks() | certificates.writer_checks()


class Writer:
    """A user with some rules, and with verbs such as `approve` on named objects. It is its own authorizer."""

    def __init__(self, *rules, verbs=()):
        self._rules, self._verbs = rules, verbs
        self.reader, self.cache = FakeReader(), SimpleNamespace(read_barrier=AsyncMock())

    def authorize(self, attributes, _reader):
        return Decision((attributes.verb, attributes.name) in self._verbs)

    def rules(self, *_):
        return Rules(self._rules)

    async def write(self, resource, new, old=None):
        access = AuthorizerChain([self], self.reader)
        backend = SimpleNamespace(access=access, reader=self.reader, cache=self.cache, barrier_timeout_seconds=1)
        kind = KINDS[resource]
        await CHECKS[kind.group](backend, UserInfo("ann"), Target(kind, "ns", "x"), new, old)


def named(namespace="ns", **content):
    return {"metadata": {"name": "x", "namespace": namespace}, **content}


def test_the_rules_of_other_kinds_are_not_checked():
    assert CHECKS.keys() == {RBAC, KINDS[REQUESTS].group}


async def test_a_role_without_rules_can_be_created_and_bound():
    writer = Writer()
    await writer.write(ROLES, named())
    writer.reader.put(ROLES, named())
    await writer.write(BINDINGS, named(roleRef={"kind": "Role", "name": "x"}))


@pytest.mark.parametrize("change", [{"ownerReferences": [{"name": "a"}]}, {"resourceVersion": "2"}])
async def test_the_garbage_collector_needs_none_of_a_roles_permissions(change):
    old = named(rules=[READ_PODS])
    await Writer().write(ROLES, {**old, "metadata": old["metadata"] | change}, old)


async def test_a_binding_is_checked_against_the_role_of_its_kind():
    writer = Writer()
    writer.reader.put(ROLES, named(rules=[READ_PODS]))
    writer.reader.put(CLUSTER_ROLES, named(namespace=""))
    await writer.write(BINDINGS, named(roleRef={"kind": "ClusterRole", "name": "x"}))
    with pytest.raises(ForbiddenError, match="attempting to grant"):
        await writer.write(BINDINGS, named(roleRef={"kind": "Role", "name": "x"}))
    writer.cache.read_barrier.assert_not_called()


async def test_a_binding_waits_for_a_role_that_was_just_created():
    writer = Writer(READ_PODS)
    writer.cache.read_barrier.side_effect = lambda _: writer.reader.put(ROLES, named(rules=[READ_PODS]))
    await writer.write(BINDINGS, named(roleRef={"kind": "Role", "name": "x"}))


async def test_removing_an_aggregation_rule_needs_every_permission():
    old = named(aggregationRule={})
    await Writer(*EVERYTHING).write(CLUSTER_ROLES, named(), old)
    for half in EVERYTHING:
        with pytest.raises(ForbiddenError, match="cluster-admin privileges"):
            await Writer(half).write(CLUSTER_ROLES, named(), old)


def signing_request(*conditions):
    status = {"status": {"conditions": [{"type": one, "status": "True"} for one in conditions]}} if conditions else {}
    return named(spec={"signerName": "example.org/a"}, **status)


@pytest.mark.parametrize(
    ("verb", "new", "old"),
    [
        ("approve", signing_request("Denied"), signing_request()),
        ("approve", signing_request(), signing_request("Denied")),
        ("sign", signing_request("Approved", "Failed"), signing_request("Approved")),
    ],
)
async def test_a_changed_condition_needs_one_verb_for_the_signer(verb, new, old):
    await Writer(verbs=[(verb, "example.org/a")]).write(REQUESTS, new, old)
    with pytest.raises(ForbiddenError, match=f"not permitted to {verb}"):
        await Writer(verbs=[(verb, "example.org/b")]).write(REQUESTS, new, old)
