"""Authorize requests by Roles, ClusterRoles and their bindings."""

from windlass.apis.resources import CLUSTERROLES, ROLES
from windlass.plugin.interfaces.authn import Attributes, Decision, ObjectReader, Rules, UserInfo
from windlass_auth.rbac.bindings import Bindings, Name, changes_since
from windlass_auth.rbac.rules import RuleSet


class RbacAuthorizer:
    """Allows what a bound role allows. It never denies, so a later authorizer may still allow a request."""

    def __init__(self) -> None:
        self._bindings = Bindings()
        self._roles: dict[Name, RuleSet | None] = {}
        self._seen = dict.fromkeys((CLUSTERROLES.qualified, ROLES.qualified), -1)

    def authorize(self, attributes: Attributes, reader: ObjectReader) -> Decision:
        """Allow a request that one of the user's roles allows. The reason names the binding, or a missing role."""
        self._follow(reader)
        name = _name(attributes)
        missing = ""
        for role, decision in self._bindings.of(attributes.user, _namespace(attributes), reader):
            rules = self._rules(role, reader)
            if rules is None:
                missing = missing or f"RBAC: {_not_found(role)}"
            elif rules.allows(attributes, name):
                return decision
        return Decision(None, missing)

    def rules(self, user: UserInfo, namespace: str, reader: ObjectReader) -> Rules:
        """Return the rules of all roles that a user is bound to."""
        self._follow(reader)
        roles = dict.fromkeys(role for role, _ in self._bindings.of(user, namespace, reader))
        found = {role: self._rules(role, reader) for role in roles}
        rules = [rule for known in found.values() if known is not None for rule in known.rules]
        return Rules(
            [rule for rule in rules if rule.get("resources")],
            [rule for rule in rules if rule.get("nonResourceURLs")],
            ", ".join(_not_found(role) for role, known in found.items() if known is None),
        )

    def _follow(self, reader: ObjectReader) -> None:
        """Drop the cached rules of roles that have changed."""
        self._bindings.follow(reader)
        for _, changed in changes_since(self._seen, reader):
            if changed is None:
                self._roles.clear()
            for name in changed or ():
                self._roles.pop(name, None)

    def _rules(self, role: Name, reader: ObjectReader) -> RuleSet | None:
        if role not in self._roles:
            found = reader.get((ROLES if role[0] else CLUSTERROLES).qualified, *role)
            self._roles[role] = None if found is None else RuleSet(found.get("rules") or ())
        return self._roles[role]


def _not_found(role: Name) -> str:
    return f'{(ROLES if role[0] else CLUSTERROLES).qualified} "{role[1]}" not found'


def _namespace(attributes: Attributes) -> str:
    """Return the namespace whose bindings apply. For a Namespace object, that is the namespace itself."""
    is_namespace = attributes.resource == "namespaces" and not attributes.group
    return attributes.namespace or (attributes.name if is_namespace else "")


def _name(attributes: Attributes) -> str:
    """Return the name of the requested object. A list or watch may name one in its field selector."""
    if attributes.name or not attributes.field_selector or attributes.verb not in ("list", "watch"):
        return attributes.name
    for condition in attributes.field_selector.split(","):
        field, _, value = condition.partition("=")
        if field == "metadata.name":
            return value.removeprefix("=")
    return ""
