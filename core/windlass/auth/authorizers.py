"""The authorizers that need no roles: for administrators, and for health checks."""

from windlass.plugin.interfaces.authn import ADMIN_GROUP, Attributes, Decision, ObjectReader, Rules, UserInfo

HEALTH_PATHS = frozenset({"/healthz", "/livez", "/readyz"})
NO_OPINION = Decision(None)
ALLOWED = Decision(True)
EVERYTHING = Rules(
    [{"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"]}], [{"verbs": ["*"], "nonResourceURLs": ["*"]}]
)
CLUSTER_INFO = ("kube-public", "cluster-info")
"""The ConfigMap with the cluster's CA. A joining machine verifies it against the hash that it was given."""


class AdminAuthorizer:
    """Members of `system:masters` may do everything."""

    def authorize(self, attributes: Attributes, reader: ObjectReader) -> Decision:  # noqa: ARG002 - Protocol
        """Allow administrators."""
        return ALLOWED if ADMIN_GROUP in attributes.user.groups else NO_OPINION

    def rules(self, user: UserInfo, namespace: str, reader: ObjectReader) -> Rules:  # noqa: ARG002 - Protocol
        """Return a wildcard rule for an administrator, and no rule for other users."""
        return EVERYTHING if ADMIN_GROUP in user.groups else Rules()


class HealthAuthorizer:
    """Lets every user read the health endpoints and `cluster-info`, even while the store is unavailable."""

    def authorize(self, attributes: Attributes, reader: ObjectReader) -> Decision:  # noqa: ARG002 - Protocol
        """Allow the health paths and `cluster-info`."""
        if attributes.verb != "get":
            return NO_OPINION
        if attributes.resource:
            known = attributes.resource == "configmaps" and (attributes.namespace, attributes.name) == CLUSTER_INFO
            return ALLOWED if known else NO_OPINION
        healthy = attributes.path in HEALTH_PATHS or attributes.path.startswith(("/livez/", "/readyz/"))
        return ALLOWED if healthy else NO_OPINION

    def rules(self, user: UserInfo, namespace: str, reader: ObjectReader) -> Rules:  # noqa: ARG002 - Protocol
        """Return the health paths."""
        return Rules((), [{"verbs": ["get"], "nonResourceURLs": sorted([*HEALTH_PATHS, "/livez/*", "/readyz/*"])}])
