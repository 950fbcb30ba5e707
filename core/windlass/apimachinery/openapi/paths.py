"""Convert kinds to OpenAPI paths and operations, with the extensions by which kubectl finds them."""

from collections.abc import Sequence
from typing import Any

from windlass.apimachinery.openapi.connects import connect_operation
from windlass.apimachinery.openapi.definitions import Definitions, OpenApiVersion, definition_name, gvk
from windlass.apimachinery.openapi.meta_types import DELETE_OPTIONS, PATCH, STATUS
from windlass.apimachinery.patches.patch import patch_types
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.subresources import PARTIAL_VIEWS, Attached, Description, subresources_of

Json = dict[str, Any]

JSON = "application/json"
READABLE = (JSON, "application/yaml")
HTTP_OF = {
    "get": "get",
    "list": "get",
    "post": "post",
    "put": "put",
    "patch": "patch",
    "delete": "delete",
    "deletecollection": "delete",
}

_WRITE = (
    ("dryRun", "string", "`All`: run every check and store nothing."),
    ("fieldManager", "string", "Name of the field manager."),
    ("fieldValidation", "string", "What to do with unknown and repeated fields: Ignore, Warn or Strict."),
)
_SELECT = (
    ("labelSelector", "string", "Restricts the objects by their labels."),
    ("fieldSelector", "string", "Restricts the objects by their fields."),
    ("limit", "integer", "Maximum number of objects in the response."),
    ("continue", "string", "Continue token from the previous page."),
    ("resourceVersion", "string", "Resource version that the response must reflect."),
    ("resourceVersionMatch", "string", "How resourceVersion is applied: Exact or NotOlderThan."),
    ("timeoutSeconds", "integer", "Timeout of a list or watch, in seconds."),
)
_WATCH = (
    ("watch", "boolean", "Stream changes instead of returning a list."),
    ("allowWatchBookmarks", "boolean", "Send bookmarks in a watch."),
    ("sendInitialEvents", "boolean", "Start a watch with the existing objects."),
)
_DELETE = (
    ("dryRun", "string", "`All`: run every check and store nothing."),
    ("gracePeriodSeconds", "integer", "Grace period in seconds."),
    ("propagationPolicy", "string", "How dependents are handled."),
)
_PARAMETERS = {
    "get": (),
    "list": _SELECT + _WATCH,
    "post": _WRITE,
    "put": _WRITE,
    "patch": (*_WRITE, ("force", "boolean", "Take over conflicting fields (server-side apply).")),
    "delete": _DELETE,
    "deletecollection": _SELECT + _DELETE,
}
VERB_OF = {"post": "create", "put": "update"}
"""The Kubernetes verbs of the operations whose names differ from them."""
_DESCRIPTIONS = {
    "get": "Read the {}.",
    "list": "List or watch objects of kind {}.",
    "post": "Create a {}.",
    "put": "Replace the {}.",
    "patch": "Change parts of the {}.",
    "delete": "Delete the {}.",
    "deletecollection": "Delete all selected {} objects.",
}


class PathBuilder:
    """Builds the paths of one document."""

    def __init__(self, definitions: Definitions, flavor: OpenApiVersion, attached: Attached) -> None:
        self._attached = attached
        self._definitions = definitions
        self._v3 = flavor is OpenApiVersion.V3

    def paths_of(self, kind: KindDefinition) -> dict[str, Json]:
        """Return all paths of a kind: collection, item, subresources, and the collection over all namespaces."""
        root = f"/apis/{kind.api_version}" if kind.group else f"/api/{kind.version}"
        scope = "/namespaces/{namespace}" if kind.namespaced else ""
        collection = f"{root}{scope}/{kind.plural}"
        paths = {}
        if verbs := _operations(kind.verbs, "list", "post", "deletecollection"):
            paths[collection] = self._item(kind, verbs, "")
        if verbs := _operations(kind.verbs, "get", "put", "patch", "delete"):
            paths[f"{collection}/{{name}}"] = self._item(kind, verbs, "", named=True)
        if kind.namespaced and _operations(kind.verbs, "list"):
            paths[f"{root}/{kind.plural}"] = self._item(kind, ("list",), "", everywhere=True)
        for name, described in subresources_of(kind, self._attached).items():
            path = f"{collection}/{{name}}/{name}"
            if described.connect is not None:
                paths |= self._connections(kind, path, name, described)
                continue
            verbs = _operations(described.verbs, "get", "post", "put", "patch", "delete")
            paths[path] = self._item(kind, verbs, name, named=True)
        return paths

    def _item(
        self,
        kind: KindDefinition,
        verbs: tuple[str, ...],
        subresource: str,
        *,
        named: bool = False,
        everywhere: bool = False,
    ) -> Json:
        item: Json = {HTTP_OF[verb]: self._operation(kind, verb, subresource, everywhere=everywhere) for verb in verbs}
        parameters = [self._parameter("name", "string", f"Name of the {kind.kind}.", "path")] if named else []
        if kind.namespaced and not everywhere:
            parameters.append(self._parameter("namespace", "string", "Namespace of the object.", "path"))
        if parameters:
            item["parameters"] = parameters
        return item

    def _connections(
        self, kind: KindDefinition, path: str, subresource: str, described: Description
    ) -> dict[str, Json]:
        """Return the paths of a subresource that connects to a container or node.

        It does so instead of reading or writing an object.
        """
        group_version = f"{_group_name(kind.group)}{kind.version.capitalize()}"
        tag = f"{_group_name(kind.group).lower()}_{kind.version}"
        assert described.connect is not None
        found = {}
        for tail in ("", "/{path}") if subresource == "proxy" else ("",):
            item: Json = {}
            for method in described.connect.methods:
                operation = connect_operation(kind, method, subresource, described, v3=self._v3)
                scope = "Namespaced" if kind.namespaced else ""
                name = f"connect{group_version}{method.capitalize()}{scope}{kind.kind}{subresource.capitalize()}"
                operation |= {"operationId": name + ("WithPath" if tail else ""), "tags": [tag]}
                operation["parameters"] = [self._parameter(*each, "query") for each in described.connect.parameters]
                item[method] = operation
            item["parameters"] = [self._parameter("name", "string", f"Name of the {kind.kind}.", "path")]
            if kind.namespaced:
                item["parameters"].append(self._parameter("namespace", "string", "Namespace of the object.", "path"))
            if tail:
                item["parameters"].append(self._parameter("path", "string", "Path for the backend.", "path"))
            found[path + tail] = item
        return found

    def _operation(self, kind: KindDefinition, verb: str, subresource: str, *, everywhere: bool) -> Json:
        name = self._body_name(kind, subresource)
        result = {"list": f"{name}List", "delete": STATUS, "deletecollection": STATUS}.get(verb, name)
        operation: Json = {
            "description": _DESCRIPTIONS[verb].format(
                f"{subresource} of the {kind.kind}" if subresource else kind.kind
            ),
            "operationId": _operation_id(kind, verb, subresource, everywhere=everywhere),
            "tags": [f"{_group_name(kind.group).lower()}_{kind.version}"],
            "parameters": [self._parameter(*parameter, "query") for parameter in _PARAMETERS[verb]],
            "responses": self._responses(result, verb, opaque=not name),
            "x-kubernetes-action": verb,
            "x-kubernetes-group-version-kind": gvk(kind),
        }
        accepted = patch_types(custom=kind.custom) if verb == "patch" else READABLE
        self._add_body(operation, (verb, name), accepted, opaque=not name)
        return operation

    def _body_name(self, kind: KindDefinition, subresource: str) -> str:
        """Return the definition of the requests and responses, or '' if none is published."""
        if not subresource or subresource in PARTIAL_VIEWS:
            return definition_name(kind.schema, kind)
        body = subresources_of(kind, self._attached)[subresource].body
        return "" if body is None else self._definitions.add(body.schema, body)

    def _parameter(self, name: str, kind: str, description: str, place: str) -> Json:
        common: Json = {"name": name, "in": place, "description": description}
        if place == "path":
            common["required"] = True
        if self._v3:
            return common | {"schema": {"type": kind, "uniqueItems": True}}
        return common | {"type": kind, "uniqueItems": True}

    def _responses(self, result: str, verb: str, *, opaque: bool) -> Json:
        schema = {"type": "object"} if opaque else self._definitions.reference(result)
        codes = {"200": "OK"}
        if verb in ("post", "put", "patch"):
            codes["201"] = "Created"
        if verb in ("post", "delete"):
            codes["202"] = "Accepted"
        responses: Json = {}
        for code, text in codes.items():
            responses[code] = {"description": text}
            if self._v3:
                responses[code]["content"] = {media: {"schema": schema} for media in READABLE}
            else:
                responses[code]["schema"] = schema
        return responses | {"401": {"description": "Unauthorized"}}

    def _add_body(self, operation: Json, what: tuple[str, str], accepted: Sequence[str], *, opaque: bool) -> None:
        verb, name = what
        body = {"post": name, "put": name, "patch": PATCH, "delete": DELETE_OPTIONS, "deletecollection": DELETE_OPTIONS}
        if not self._v3:
            operation |= {
                "consumes": list(accepted) if verb == "patch" else ["*/*"],
                "produces": list(READABLE),
                "schemes": ["https"],
            }
        if verb not in body:
            return
        schema = {"type": "object"} if opaque else self._definitions.reference(body[verb])
        required = verb in ("post", "put", "patch")
        if self._v3:
            operation["requestBody"] = {
                "content": {media: {"schema": schema} for media in accepted},
                "required": required,
            }
        else:
            operation["parameters"].append({"name": "body", "in": "body", "schema": schema, "required": required})


def _operations(verbs: Sequence[str] | None, *operations: str) -> tuple[str, ...]:
    """Return the operations that the verbs allow. None allows all."""
    if verbs is None:
        return operations
    return tuple(each for each in operations if VERB_OF.get(each, each) in verbs)


def _group_name(group: str) -> str:
    words = (group or "core").removesuffix(".k8s.io").replace("-", ".").split(".")
    return "".join(word.capitalize() for word in words)


def _operation_id(kind: KindDefinition, verb: str, subresource: str, *, everywhere: bool) -> str:
    words = {"get": "read", "post": "create", "put": "replace", "deletecollection": "deleteCollection"}
    scope = "Namespaced" if kind.namespaced and not everywhere else ""
    tail = subresource.capitalize() + ("ForAllNamespaces" if everywhere else "")
    group_version = f"{_group_name(kind.group)}{kind.version.capitalize()}"
    return f"{words.get(verb, verb)}{group_version}{scope}{kind.kind}{tail}"
