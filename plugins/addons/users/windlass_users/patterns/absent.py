"""Shows a user that a namespace of its pattern does not exist yet. It reads nothing, and so can reveal nothing."""

import json
from typing import Any

from windlass import Attributes, Obj
from windlass.plugin.apiserver import ServerContext
from windlass_users.patterns.records import matches, pattern_user

REGISTRY = "/v2/"


def _namespace_of(attributes: Attributes) -> str:
    """Return the namespace that a request needs to exist, or ''."""
    if attributes.path.startswith(REGISTRY):
        return attributes.path.removeprefix(REGISTRY).partition("/")[0]
    if (attributes.group, attributes.resource) != ("", "namespaces"):
        return attributes.namespace
    return "" if attributes.verb in ("create", "patch") else attributes.name


class AbsentNamespaces:
    """The middleware."""

    def __init__(self, server: ServerContext) -> None:
        self._reader = server.reader

    async def process_response(self, req: Any, resp: Any, *_outcome: object) -> None:
        """Replace a denial in such a namespace: a list is empty, and any other request gets 404."""
        if resp.status_code != 403:
            return
        attributes = req.context.attributes
        name = _namespace_of(attributes)
        user = pattern_user(self._reader, attributes.user.name)
        if user is None or not matches(user, name) or self._reader.get("namespaces", "", name) is not None:
            return
        if attributes.verb == "list":
            resp.status = 200
            body: Obj = {"kind": "List", "metadata": {}, "items": []}
        else:
            resp.status = 404
            body = {"kind": "Status", "metadata": {}, "status": "Failure", "code": 404, "reason": "NotFound"}
            body |= {"message": f'namespaces "{name}" not found', "details": {"kind": "namespaces", "name": name}}
        resp.data = json.dumps({"apiVersion": "v1"} | body).encode()
