"""Prevent privilege escalation through roles and bindings."""

from collections.abc import Sequence

from windlass.aio.fairness import offload
from windlass.apimachinery.resource import Resource
from windlass.apimachinery.types import Obj
from windlass.apis.resources import CLUSTERROLES, ROLES
from windlass.auth.chain import AuthorizerChain
from windlass.errors import ErrorDetails, ForbiddenError, NotFoundError
from windlass.plugin.interfaces.authn import Attributes, UserInfo
from windlass.registry.backend import Backend
from windlass.registry.errors import forbidden
from windlass.registry.options import Target
from windlass_auth.rbac.rules import MAX_COMBINATIONS, Rule, RuleSet, TooManyCombinationsError, compact, missing, quoted

EVERYTHING: Sequence[Rule] = (
    {"apiGroups": ["*"], "resources": ["*"], "verbs": ["*"]},
    {"nonResourceURLs": ["*"], "verbs": ["*"]},
)
GC_METADATA = frozenset({"ownerReferences", "finalizers", "resourceVersion"})
"""Metadata that the garbage collector writes. Changing it grants nothing."""


async def check_escalation(backend: Backend, user: UserInfo, target: Target, new: Obj, old: Obj | None) -> None:
    """Raise 403 if a write grants permissions that its user lacks, and 404 for a binding to a missing role."""
    if backend.access is None:
        return
    if old is not None and _without_gc_metadata(new) == _without_gc_metadata(old):
        return
    writer = _Writer(backend.access, user, target)
    if "roleRef" in new:
        resource = _role_of(new["roleRef"])
        name = new["roleRef"]["name"]
        if not writer.may("bind", resource, name):
            await writer.check_holds(await _rules_of(backend, resource, target.namespace, name))
    elif not writer.may("escalate", target.kind.resource, target.name):
        aggregates = "aggregationRule" in new or "aggregationRule" in (old or {})
        await writer.check_holds(new.get("rules") or (), aggregates=aggregates)


def _without_gc_metadata(obj: Obj) -> Obj:
    return {**obj, "metadata": {key: value for key, value in obj["metadata"].items() if key not in GC_METADATA}}


def _role_of(reference: Obj) -> Resource:
    return ROLES if reference["kind"] == "Role" else CLUSTERROLES


async def _rules_of(backend: Backend, resource: Resource, namespace: str, name: str) -> Sequence[Rule]:
    """Return the rules of a role, waiting for the cache if it lacks the role. Raises 404."""
    where = namespace if resource.namespaced else ""
    if backend.reader.get(resource.qualified, where, name) is None:
        await backend.cache.read_barrier(backend.barrier_timeout_seconds)
    role = backend.reader.get(resource.qualified, where, name)
    if role is None:
        details = ErrorDetails(group=resource.group, kind=resource.plural, name=name)
        raise NotFoundError(f'{resource.qualified} "{name}" not found', details=details)
    return role.get("rules") or ()


class _Writer:
    """Checks the permissions of the user who sent a write."""

    def __init__(self, access: AuthorizerChain, user: UserInfo, target: Target) -> None:
        self._access = access
        self._user = user
        self._target = target

    def may(self, verb: str, resource: Resource, name: str) -> bool:
        """Return whether the user is authorized for a verb such as `bind` or `escalate`."""
        attributes = Attributes(
            self._user, verb, resource.group, "*", resource.plural, namespace=self._target.namespace, name=name
        )
        return self._access.decide(attributes).allowed is True

    async def check_holds(self, rules: Sequence[Rule], *, aggregates: bool = False) -> None:
        """Reject rules that the user does not have. An aggregation rule requires all permissions."""
        found = self._access.rules(self._user, self._target.namespace)
        # Even a short rule can name thousands of combinations.
        await offload(lambda: self._compare([*found.resource, *found.non_resource], rules, aggregates=aggregates))

    def _compare(self, own: Sequence[Rule], rules: Sequence[Rule], *, aggregates: bool) -> None:
        held = RuleSet(own)
        if aggregates and any(missing(held, EVERYTHING)):
            raise self._forbidden("must have cluster-admin privileges to use the aggregationRule")
        try:
            not_held = sorted({compact(rule) for rule in missing(held, rules)})
        except TooManyCombinationsError:
            raise self._forbidden(
                f"its rules name more than {MAX_COMBINATIONS} combinations of groups, resources and names; "
                "split it into several roles"
            ) from None
        if not_held:
            who = f'user "{self._user.name}" (groups={quoted(self._user.groups)})'
            listed = "\n".join(not_held)
            raise self._forbidden(f"{who} is attempting to grant RBAC permissions not currently held:\n{listed}")

    def _forbidden(self, why: str) -> ForbiddenError:
        return forbidden(self._target.kind, self._target.name, why)
