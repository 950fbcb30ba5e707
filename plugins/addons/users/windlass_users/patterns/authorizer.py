"""Authorizes requests for the Namespace objects of a pattern. A RoleBinding authorizes those for their contents."""

from windlass import Attributes, Decision, ObjectReader, UserInfo
from windlass.plugin.interfaces.authn import Rules
from windlass_users.patterns.records import matches, owns, pattern_user
from windlass_users.tokens import User

NO_OPINION = Decision(None)


class PatternAuthorizer:
    """It never denies, so roles can allow more."""

    def authorize(self, attributes: Attributes, reader: ObjectReader) -> Decision:
        """Allow a creation, whose name only admission sees, and requests for a Namespace that is absent or owned."""
        if (attributes.group, attributes.resource, attributes.subresource) != ("", "namespaces", ""):
            return NO_OPINION
        user = pattern_user(reader, attributes.user.name)
        if user is None:
            return NO_OPINION
        if attributes.verb == "create" or attributes.verb in _verbs_for(user, attributes.name, reader):
            return Decision(True, f"the user has the pattern {user.pattern}")
        return Decision(None, f"the user manages only the namespaces that it has created, named {user.pattern}")

    def rules(self, user: UserInfo, namespace: str, reader: ObjectReader) -> Rules:
        """Return what `authorize` allows for one namespace."""
        found = pattern_user(reader, user.name)
        if found is None:
            return Rules()
        namespaces = {"apiGroups": [""], "resources": ["namespaces"]}
        rules = [namespaces | {"verbs": ["create"]}]
        verbs = _verbs_for(found, namespace, reader)
        if verbs:
            rules.append(namespaces | {"verbs": verbs, "resourceNames": [namespace]})
        return Rules(rules)


def _verbs_for(user: User, name: str, reader: ObjectReader) -> list[str]:
    namespace = reader.get("namespaces", "", name)
    if namespace is None:
        return ["patch"] if matches(user, name) else []  # an apply creates with this verb
    return ["get", "patch", "update", "delete"] if owns(user, namespace) else []
