"""The authorizer chain: the first authorizer that has an opinion decides."""

from collections.abc import Callable, Sequence

from windlass.errors import UnavailableError
from windlass.plugin.interfaces.authn import (
    ADMIN_GROUP,
    NODE_GROUP,
    NODE_PREFIX,
    Attributes,
    Authorizer,
    Decision,
    ObjectReader,
    Rules,
    RulesResolver,
    UserInfo,
)

MACHINES_GROUP = "cluster.windlass.dev"
"""Its objects run code as root on every machine, so no authorizer is asked about writes, and no role can grant them."""
_READS = ("get", "list", "watch")
_REPORTS = "machinereports"


class AuthorizerChain:
    """Denies a request on which no authorizer has an opinion. `is_synced` returns whether the caches are synced."""

    def __init__(
        self, authorizers: Sequence[Authorizer], reader: ObjectReader, is_synced: Callable[[], bool] = lambda: True
    ) -> None:
        self._authorizers = tuple(authorizers)
        self._reader = reader
        self._is_synced = is_synced

    def decide(self, attributes: Attributes) -> Decision:
        """Return the first opinion. If there is none, `allowed` is None and the reasons are combined.

        While roles may be missing from the cache, raises 503 instead of denying: clients retry a 503, but not a 403.
        """
        if attributes.group == MACHINES_GROUP:
            return self._decide_on_machines(attributes)
        return self._ask(attributes)

    def _decide_on_machines(self, attributes: Attributes) -> Decision:
        """Reserve writes. Reads follow the roles, because tools such as Argo CD list every advertised kind."""
        if _operates_machines(attributes):
            return Decision(True)
        if attributes.verb not in _READS or attributes.subresource:
            reason = f"only the group {ADMIN_GROUP} may change {MACHINES_GROUP}, and no role can grant that"
            return Decision(False, reason)
        decision = self._ask(attributes)
        if not decision.allowed or attributes.resource == _REPORTS:
            return decision
        # The plugins' configuration and files may contain credentials, which a role without Secrets must not reveal.
        secrets = Attributes(attributes.user, attributes.verb, "", "v1", "secrets", namespace="kube-system")
        if self._ask(secrets).allowed:
            return decision
        reason = (
            f"they may contain credentials, so the role must also allow {attributes.verb} on Secrets in kube-system"
        )
        return Decision(False, reason)

    def _ask(self, attributes: Attributes) -> Decision:
        reasons = []
        allowed: bool | None = None
        for authorizer in self._authorizers:
            decision = authorizer.authorize(attributes, self._reader)
            allowed = decision.allowed
            if allowed:
                return decision
            if decision.reason:
                reasons.append(decision.reason)
            if allowed is False:
                break
        if not self._is_synced():
            raise UnavailableError("the API server is still loading its store and cannot authorize requests yet")
        return Decision(allowed, "; ".join(reasons))

    def rules(self, user: UserInfo, namespace: str) -> Rules:
        """Return the combined rules of all authorizers for a user."""
        found = [
            authorizer.rules(user, namespace, self._reader)
            if isinstance(authorizer, RulesResolver)
            else Rules(incomplete=f"{_name_of(authorizer)} does not support user rule resolution")
            for authorizer in self._authorizers
        ]
        return Rules(
            [rule for rules in found for rule in rules.resource],
            [rule for rules in found for rule in rules.non_resource],
            ", ".join(rules.incomplete for rules in found if rules.incomplete),
        )


def _operates_machines(attributes: Attributes) -> bool:
    """Return whether the user is an administrator, or a node that reads what it installs or writes its own report."""
    user = attributes.user
    is_node = NODE_GROUP in user.groups and user.name.startswith(NODE_PREFIX) and not attributes.subresource
    verbs_of_node = {"machinerollouts": _READS, "filechunks": ("get",)}
    if attributes.name and user.name == f"{NODE_PREFIX}{attributes.name}":
        verbs_of_node[_REPORTS] = ("get", "create", "update")
    return ADMIN_GROUP in user.groups or (is_node and attributes.verb in verbs_of_node.get(attributes.resource, ()))


def _name_of(authorizer: Authorizer) -> str:
    return str(getattr(authorizer, "name", type(authorizer).__name__))
