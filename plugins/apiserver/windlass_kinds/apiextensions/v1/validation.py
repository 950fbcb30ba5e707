"""Validation of CustomResourceDefinitions."""

import re
from collections.abc import Collection, Iterator, Sequence

from windlass.aio.fairness import import_off_loop
from windlass.apimachinery import names
from windlass.apimachinery.field_errors import (
    duplicate,
    duplicates,
    forbidden,
    invalid,
    invalid_each,
    not_supported,
    required,
    too_many,
)
from windlass.apimachinery.meta import annotations_of
from windlass.apimachinery.structural.structure import schema_at
from windlass.apimachinery.types import ObjView
from windlass.errors import FieldError
from windlass_kinds.admissionregistration.v1.client_config import (
    validate_client_config,
    validate_review_versions,
)
from windlass_kinds.apiextensions.v1.structural import has_rules, validate_schema

COLUMN_TYPES = ("boolean", "date", "integer", "number", "string")
COLUMN_FORMATS = ("byte", "date", "date-time", "double", "float", "int32", "int64", "password")
MAX_WARNING_LENGTH = 256
MAX_SELECTABLE_FIELDS = 8
APPROVED = "api-approved.kubernetes.io"
APPROVAL = f'protected groups must have approval annotation "{APPROVED}", see https://github.com/kubernetes/enhancements/pull/1111'


def validate_definition(obj: ObjView, excused: Collection[str] = ()) -> list[FieldError]:
    """Check a whole definition. The cost of the `excused` CEL expressions is not limited."""
    spec = obj["spec"]
    metadata = obj["metadata"]
    group = spec["group"]
    wanted = f"{spec['names'].get('plural', '')}.{spec['group']}"
    found = [*_validate_group(group), *_validate_names(spec["names"], "spec.names")]
    if metadata.get("name") != wanted:
        found.append(invalid("metadata.name", metadata.get("name", ""), 'must be spec.names.plural+"."+spec.group'))
    if _is_protected(group):
        found += _validate_approval(annotations_of(obj).get(APPROVED) or "")
    if spec["scope"] not in ("Cluster", "Namespaced"):
        found.append(not_supported("spec.scope", spec["scope"], ("Cluster", "Namespaced")))
    if spec.get("preserveUnknownFields"):
        found.append(
            invalid("spec.preserveUnknownFields", True, "must be false in order to use defaults in the schema")
        )
    found += _validate_versions(spec["versions"], excused)
    found += _validate_conversion(spec.get("conversion") or {}, "spec.conversion")
    stored = (obj.get("status") or {}).get("storedVersions") or ()
    known = {version["name"] for version in spec["versions"]}
    found += [
        invalid(f"status.storedVersions[{index}]", name, "must appear in spec.versions")
        for index, name in enumerate(stored)
        if name not in known
    ]
    return found


def costly_expressions_of(stored: ObjView) -> set[str]:
    """Return the CEL expressions of a stored definition that exceed the cost limits."""
    schemas = [version["schema"]["openAPIV3Schema"] for version in stored["spec"]["versions"]]
    if not any(map(has_rules, schemas)):
        return set()
    import_off_loop("windlass_kinds.cel")
    from windlass_kinds.cel.rule_validation import costly_expressions  # noqa: PLC0415 - few schemas have rules

    return {expression for schema in schemas for expression in costly_expressions(schema)}


def validate_accepted_names(obj: ObjView) -> list[FieldError]:
    """Check `status.acceptedNames`, which is empty until the names are accepted."""
    accepted = (obj.get("status") or {}).get("acceptedNames") or {}
    return [
        error for error in _validate_names(accepted, "status.acceptedNames") if error.reason != "FieldValueRequired"
    ]


def _validate_approval(text: str) -> Iterator[FieldError]:
    path = f"metadata.annotations[{APPROVED}]"
    if not text:
        yield required(path, APPROVAL)
    elif not re.match(r"unapproved|[a-zA-Z][a-zA-Z0-9+.-]*://[^/]", text):
        yield invalid(path, text, 'must be the URL of the approval, or a reason that starts with "unapproved"')


def _is_protected(group: str) -> bool:
    return group in ("k8s.io", "kubernetes.io") or group.endswith((".k8s.io", ".kubernetes.io"))


def _validate_group(group: str) -> Iterator[FieldError]:
    if not group:
        yield required("spec.group")
    elif problems := names.validate_dns1123_subdomain(group):
        yield from invalid_each("spec.group", group, problems)
    elif "." not in group:
        yield invalid("spec.group", group, "should be a domain with at least one dot")


def _validate_names(declared: ObjView, path: str) -> Iterator[FieldError]:
    for key in ("plural", "singular", "kind", "listKind"):
        text = declared.get(key) or ""
        problems = names.validate_dns1035_label(text.lower() if key.endswith("ind") else text)
        if not text:
            yield required(f"{path}.{key}")
        elif problems and key.endswith("ind"):
            yield invalid(
                f"{path}.{key}", text, f"may have mixed case, but should otherwise match: {', '.join(problems)}"
            )
        else:
            yield from invalid_each(f"{path}.{key}", text, problems)
    if declared.get("kind") and declared.get("kind") == declared.get("listKind"):
        yield invalid(f"{path}.listKind", declared["listKind"], "kind and listKind may not be the same")
    for key in ("shortNames", "categories"):
        for index, text in enumerate(declared.get(key) or ()):
            yield from invalid_each(f"{path}.{key}[{index}]", text, names.validate_dns1035_label(text))


def _validate_versions(versions: Sequence[ObjView], excused: Collection[str]) -> Iterator[FieldError]:
    seen: set[str] = set()
    for index, version in enumerate(versions):
        path = f"spec.versions[{index}]"
        name = version["name"]
        yield from invalid_each(f"{path}.name", name, names.validate_dns1035_label(name))
        if name in seen:
            yield duplicate(f"{path}.name", name)
        seen.add(name)
        yield from _validate_version(version, path, excused)
    if sum(bool(version.get("storage")) for version in versions) != 1:
        yield invalid(
            "spec.versions",
            [version["name"] for version in versions],
            "must have exactly one version marked as storage version",
        )


def _validate_version(version: ObjView, path: str, excused: Collection[str]) -> Iterator[FieldError]:
    schema = (version.get("schema") or {}).get("openAPIV3Schema")
    if schema is None:
        yield required(f"{path}.schema.openAPIV3Schema", "schemas are required")
    else:
        has_status = (version.get("subresources") or {}).get("status") is not None
        yield from validate_schema(schema, f"{path}.schema.openAPIV3Schema", has_status=has_status, excused=excused)
    warning = version.get("deprecationWarning")
    if warning is not None and not version.get("deprecated"):
        yield invalid(f"{path}.deprecationWarning", warning, "can only be set for deprecated versions")
    elif warning is not None and not (warning.isprintable() and 0 < len(warning) <= MAX_WARNING_LENGTH):
        yield invalid(f"{path}.deprecationWarning", warning, f"must be 1 to {MAX_WARNING_LENGTH} printable characters")
    for index, column in enumerate(version.get("additionalPrinterColumns") or ()):
        place = f"{path}.additionalPrinterColumns[{index}]"
        if column["type"] not in COLUMN_TYPES:
            yield not_supported(f"{place}.type", column["type"], COLUMN_TYPES)
        if column.get("format") and column["format"] not in COLUMN_FORMATS:
            yield not_supported(f"{place}.format", column["format"], COLUMN_FORMATS)
        yield from _validate_json_path(column["jsonPath"], f"{place}.jsonPath")
    selectable = [field["jsonPath"] for field in version.get("selectableFields") or ()]
    if len(selectable) > MAX_SELECTABLE_FIELDS:
        yield too_many(f"{path}.selectableFields", len(selectable), MAX_SELECTABLE_FIELDS)
    yield from duplicates(f"{path}.selectableFields", selectable, "jsonPath")
    for index, text in enumerate(selectable):
        yield from _validate_selectable(schema or {}, text, f"{path}.selectableFields[{index}].jsonPath")
    scale = (version.get("subresources") or {}).get("scale")
    if scale is not None:
        yield from _validate_scale(scale, f"{path}.subresources.scale")


def _validate_json_path(text: str, path: str) -> Iterator[FieldError]:
    if not text:
        yield invalid(path, text, "must not be empty")
    elif not text.startswith("."):
        yield invalid(path, text, "must be a simple json path starting with .")


def _validate_selectable(schema: ObjView, text: str, path: str) -> Iterator[FieldError]:
    """Check that a field is a scalar that the schema declares."""
    problems = list(_validate_json_path(text, path))
    if problems:
        yield from problems
        return
    node = schema_at(schema, text)
    if text.split(".")[1] == "metadata":
        yield invalid(path, text, "must not point to fields in metadata")
    elif node is None:
        yield invalid(path, text, f"is an invalid path: does not refer to a valid field: {text}")
    elif node.get("type") not in ("string", "boolean", "integer"):
        yield invalid(
            path,
            text,
            "must point to a field of type string, boolean or integer. Enum string fields and "
            "strings with formats are allowed.",
        )


def _validate_scale(scale: ObjView, path: str) -> Iterator[FieldError]:
    wanted = {
        "specReplicasPath": (".spec.",),
        "statusReplicasPath": (".status.",),
        "labelSelectorPath": (".spec.", ".status."),
    }
    for key, prefixes in wanted.items():
        text = scale.get(key)
        if not text and key == "labelSelectorPath":
            continue
        problems = list(_validate_json_path(text or "", f"{path}.{key}"))
        if not problems and not str(text).startswith(prefixes):
            problems = [
                invalid(
                    f"{path}.{key}",
                    text,
                    f"should be a json path under {' or '.join(prefix.rstrip('.') for prefix in prefixes)}",
                )
            ]
        yield from problems


def _validate_conversion(conversion: ObjView, path: str) -> Iterator[FieldError]:
    strategy = conversion.get("strategy")
    webhook = conversion.get("webhook")
    if strategy not in ("None", "Webhook"):
        yield not_supported(f"{path}.strategy", strategy, ("None", "Webhook"))
    elif strategy == "None" and webhook is not None:
        yield forbidden(f"{path}.webhook", "should not be set when strategy is not set to Webhook")
    elif strategy == "Webhook" and not (webhook or {}).get("clientConfig"):
        yield required(f"{path}.webhook.clientConfig", "required when strategy is set to Webhook")
    elif webhook is not None:
        yield from validate_client_config(webhook["clientConfig"], f"{path}.webhook.clientConfig")
        versions = webhook.get("conversionReviewVersions") or ()
        yield from validate_review_versions(versions, f"{path}.webhook.conversionReviewVersions")
