"""Types that operations refer to and no kind's schema does, and the named scalars.

They are defined here because this layer is below `windlass.apis`, which has the schemas of meta/v1. If a kind's schema
refers to a type of the same name, the schema's definition takes precedence.
"""

from typing import Any

Json = dict[str, Any]

META = "io.k8s.apimachinery.pkg.apis.meta.v1."
TIME = META + "Time"
MICRO_TIME = META + "MicroTime"
LIST_META = META + "ListMeta"
STATUS = META + "Status"
DELETE_OPTIONS = META + "DeleteOptions"
PATCH = META + "Patch"
WATCH_EVENT = META + "WatchEvent"
QUANTITY = "io.k8s.apimachinery.pkg.api.resource.Quantity"
INT_OR_STRING = "io.k8s.apimachinery.pkg.util.intstr.IntOrString"


def _text(description: str) -> Json:
    return {"type": "string", "description": description}


def _number(description: str, bits: int) -> Json:
    return {"type": "integer", "format": f"int{bits}", "description": description}


def _with_type_meta(description: str, properties: Json, *kind_names: str, **extra: Any) -> Json:
    definition: Json = {
        "type": "object",
        "description": description,
        "properties": {
            "apiVersion": _text("Group and version that the object is written in."),
            "kind": _text("Name of the object's kind."),
            **properties,
        },
        **extra,
    }
    if kind_names:
        definition["x-kubernetes-group-version-kind"] = [
            {"group": "", "kind": name, "version": "v1"} for name in kind_names
        ]
    return definition


def _list_meta(ref: str) -> Json:
    return {
        "type": "object",
        "description": "List metadata: the resource version and pagination state.",
        "properties": {
            "continue": _text("Token for the next page. Empty on the last page."),
            "remainingItemCount": _number("Number of objects after this page, if known.", 64),
            "resourceVersion": _text("Resource version at which the list was read."),
            "selfLink": _text("Deprecated and never set."),
            "shardInfo": {"$ref": f"{ref}{META}ShardInfo"},
        },
    }


def _delete_options(ref: str) -> Json:
    return _with_type_meta(
        "Options of a delete request.",
        {
            "dryRun": {
                "type": "array",
                "items": {"type": "string"},
                "x-kubernetes-list-type": "atomic",
                "description": "`All`: run every check and store nothing.",
            },
            "gracePeriodSeconds": _number("Grace period in seconds. 0 deletes immediately.", 64),
            "ignoreStoreReadErrorWithClusterBreakingPotential": {
                "type": "boolean",
                "description": "Ignored, because its feature gate is off.",
            },
            "orphanDependents": {"type": "boolean", "description": "Deprecated; use `propagationPolicy`."},
            "preconditions": {"$ref": f"{ref}{META}Preconditions"},
            "propagationPolicy": _text("How dependents are handled: Orphan, Background or Foreground."),
        },
        "DeleteOptions",
    )


def _status(ref: str) -> Json:
    return _with_type_meta(
        "Outcome of a request that returns no object.",
        {
            "code": _number("HTTP status code of the response.", 32),
            "details": {"$ref": f"{ref}{META}StatusDetails"},
            "message": _text("Details in human-readable form."),
            "metadata": {"$ref": f"{ref}{LIST_META}"},
            "reason": _text("Machine-readable cause of the failure."),
            "status": _text("`Success` or `Failure`."),
        },
        "Status",
    )


def _status_details(ref: str) -> Json:
    return {
        "type": "object",
        "description": "Details of a failed request.",
        "properties": {
            "causes": {
                "type": "array",
                "items": {"$ref": f"{ref}{META}StatusCause"},
                "x-kubernetes-list-type": "atomic",
                "description": "Individual errors.",
            },
            "group": _text("API group of the object concerned."),
            "kind": _text("Kind or resource of the object concerned."),
            "name": _text("Name of the object concerned."),
            "retryAfterSeconds": _number("Seconds after which a retry may succeed.", 32),
            "uid": _text("UID of the object concerned."),
        },
    }


def meta_definitions(ref: str, *, v3: bool) -> dict[str, Json]:
    """Return the definitions by name. `ref` is the prefix of references in the document."""
    quantity: Json = {"description": "An amount such as `100m`, `1.5Gi` or `2e3`."}
    int_or_string: Json = {
        "description": "An integer, or a string such as a port name or `25%`.",
        "format": "int-or-string",
    }
    if v3:
        quantity["oneOf"] = [{"type": "string"}, {"type": "number"}]
        int_or_string["oneOf"] = [{"type": "integer"}, {"type": "string"}]
    else:
        quantity["type"] = int_or_string["type"] = "string"
    preconditions = {
        "uid": _text("UID that the object must have."),
        "resourceVersion": _text("Resource version that the object must have."),
    }
    cause = {
        "field": _text("Path of the field."),
        "message": _text("Error message in human-readable form."),
        "reason": _text("Machine-readable error type."),
    }
    return {
        QUANTITY: quantity,
        INT_OR_STRING: int_or_string,
        TIME: {"type": "string", "format": "date-time", "description": "An RFC 3339 time in whole seconds."},
        MICRO_TIME: {"type": "string", "format": "date-time", "description": "An RFC 3339 time with microseconds."},
        LIST_META: _list_meta(ref),
        META + "ShardInfo": {
            "type": "object",
            "description": "Never set, because lists are not sharded.",
            "required": ["selector"],
            "properties": {"selector": _text("Selector of the shard.")},
        },
        DELETE_OPTIONS: _delete_options(ref),
        META + "Preconditions": {
            "type": "object",
            "description": "Preconditions of a deletion.",
            "properties": preconditions,
        },
        STATUS: _status(ref),
        META + "StatusDetails": _status_details(ref),
        META + "StatusCause": {"type": "object", "description": "One cause of a failed request.", "properties": cause},
        PATCH: {"type": "object", "description": "A JSON, merge or strategic merge patch, as Content-Type says."},
        WATCH_EVENT: {
            "type": "object",
            "description": "One change that a watch reports.",
            "required": ["type", "object"],
            "properties": {
                "type": _text("ADDED, MODIFIED, DELETED, BOOKMARK or ERROR."),
                "object": {"type": "object", "description": "The object after the change."},
            },
            "x-kubernetes-group-version-kind": [{"group": "", "kind": "WatchEvent", "version": "v1"}],
        },
    }
