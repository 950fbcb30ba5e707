"""The permission for a route that every user may read."""

from windlass.plugin.interfaces.authn import AUTHENTICATED_GROUP, Attributes, Decision, ObjectReader, Rules, UserInfo


class OpenRoute:
    """An authorizer that lets every authenticated user get one path. The route must read objects as its caller."""

    def __init__(self, path: str) -> None:
        self._path = path

    def authorize(self, attributes: Attributes, _reader: ObjectReader) -> Decision:
        """Allow that one request, and defer all others."""
        is_route = attributes.path == self._path and attributes.verb == "get" and not attributes.resource
        return Decision(True if is_route and AUTHENTICATED_GROUP in attributes.user.groups else None)

    def rules(self, user: UserInfo, _namespace: str, _reader: ObjectReader) -> Rules:
        """Return the permission for `kubectl auth can-i --list`."""
        rule = {"verbs": ["get"], "nonResourceURLs": [self._path]}
        return Rules(non_resource=[rule] if AUTHENTICATED_GROUP in user.groups else [])
