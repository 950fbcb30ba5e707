"""Checks of a container's environment variables."""

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from windlass.apimachinery import names
from windlass.apimachinery.checks import no_backsteps
from windlass.apimachinery.field_errors import invalid, invalid_each, not_found, not_supported, required
from windlass.errors import FieldError

ENV_FIELD_PATHS = (
    "metadata.name",
    "metadata.namespace",
    "metadata.uid",
    "spec.nodeName",
    "spec.serviceAccountName",
    "status.hostIP",
    "status.hostIPs",
    "status.podIP",
    "status.podIPs",
)
RENAMED_FIELD_PATHS = {"spec.host": "spec.nodeName"}
VOLUME_FIELD_PATHS = ("metadata.annotations", "metadata.labels", "metadata.name", "metadata.namespace", "metadata.uid")
RESOURCE_FIELDS = (
    "limits.cpu",
    "limits.ephemeral-storage",
    "limits.memory",
    "requests.cpu",
    "requests.ephemeral-storage",
    "requests.memory",
)
HUGE_PAGE_FIELDS = ("limits.hugepages-", "requests.hugepages-")
SUBSCRIPT = re.compile(r"metadata\.(annotations|labels)\['(?P<key>[^']+)'\]")
SOURCES = ("fieldRef", "resourceFieldRef", "configMapKeyRef", "secretKeyRef", "fileKeyRef")


def validate_env(variables: Sequence[Mapping[str, Any]], path: str) -> list[FieldError]:
    """Check a container's `env`."""
    found: list[FieldError] = []
    for index, variable in enumerate(variables):
        item = f"{path}[{index}]"
        name = variable.get("name") or ""
        found += (
            invalid_each(f"{item}.name", name, names.validate_env_var_name(name))
            if name
            else [required(f"{item}.name")]
        )
        if variable.get("valueFrom") is not None:
            found += _validate_source(variable, f"{item}.valueFrom")
    return found


def _validate_source(variable: Mapping[str, Any], path: str) -> list[FieldError]:
    source = variable["valueFrom"]
    given = [field for field in SOURCES if source.get(field) is not None]
    if not given:
        choices = "`fieldRef`, `resourceFieldRef`, `configMapKeyRef`, `secretKeyRef` or `fileKeyRef`"
        return [invalid(path, "", f"must specify one of: {choices}")]
    if variable.get("value"):
        return [invalid(path, "", "may not be specified when `value` is not empty")]
    if len(given) > 1:
        return [invalid(path, "", "may not have more than one field specified at a time")]
    reference = source[given[0]]
    item = f"{path}.{given[0]}"
    if given[0] == "fieldRef":
        return validate_field_ref(reference, ENV_FIELD_PATHS, item)
    if given[0] == "resourceFieldRef":
        return validate_resource_field_ref(reference, item)
    return [] if given[0] == "fileKeyRef" else validate_key_ref(reference, item)


def validate_env_files(
    variables: Sequence[Mapping[str, Any]], volumes: Mapping[str, Mapping[str, Any]], path: str
) -> Iterator[FieldError]:
    """Check each `fileKeyRef` of a container's `env`; `volumes` are the pod's, by name."""
    for index, variable in enumerate(variables):
        reference = (variable.get("valueFrom") or {}).get("fileKeyRef")
        if reference is None:
            continue
        place = f"{path}[{index}].valueFrom.fileKeyRef"
        if key := reference.get("key"):
            yield from invalid_each(f"{place}.key", key, names.validate_env_var_name(key))
        yield from no_backsteps(reference.get("path") or "", f"{place}.path")
        name = reference.get("volumeName") or ""
        if name not in volumes:
            yield not_found(f"{place}.volumeName", name)
        elif "emptyDir" not in volumes[name]:
            yield invalid(f"{place}.volumeName", name, "referenced volume must be of type emptyDir")


def validate_field_ref(reference: Mapping[str, Any], supported: Sequence[str], path: str) -> list[FieldError]:
    """Check a reference to a field of the pod; single labels and annotations are always supported."""
    field_path = reference.get("fieldPath") or ""
    if not field_path:
        return [required(f"{path}.fieldPath")]
    if RENAMED_FIELD_PATHS.get(field_path, field_path) not in supported and not SUBSCRIPT.fullmatch(field_path):
        return [not_supported(f"{path}.fieldPath", field_path, supported)]
    return []


def validate_resource_field_ref(
    reference: Mapping[str, Any], path: str, *, container_required: bool = False
) -> list[FieldError]:
    """Check a reference to a container's request or limit."""
    found = []
    resource = reference.get("resource") or ""
    if container_required and not reference.get("containerName"):
        found.append(required(f"{path}.containerName"))
    if not resource:
        found.append(required(f"{path}.resource"))
    elif resource not in RESOURCE_FIELDS and not resource.startswith(HUGE_PAGE_FIELDS):
        found.append(not_supported(f"{path}.resource", resource, RESOURCE_FIELDS))
    return found


def validate_key_ref(reference: Mapping[str, Any], path: str) -> list[FieldError]:
    """Check a reference to one key of a ConfigMap or Secret."""
    found = [] if reference.get("name") else [required(f"{path}.name")]
    key = reference.get("key") or ""
    problems = invalid_each(f"{path}.key", key, names.validate_config_key(key)) if key else [required(f"{path}.key")]
    return found + problems


def validate_env_from(sources: Sequence[Mapping[str, Any]], path: str) -> list[FieldError]:
    """Check a container's `envFrom`."""
    found = []
    for index, source in enumerate(sources):
        item = f"{path}[{index}]"
        prefix = source.get("prefix") or ""
        found += invalid_each(f"{item}.prefix", prefix, names.validate_env_var_name(prefix)) if prefix else []
        given = [field for field in ("configMapRef", "secretRef") if source.get(field) is not None]
        if not given:
            found.append(invalid(item, "", "must specify one of: `configMapRef` or `secretRef`"))
        elif len(given) > 1:
            found.append(invalid(item, "", "may not have more than one field specified at a time"))
        elif not source[given[0]].get("name"):
            found.append(required(f"{item}.{given[0]}.name"))
    return found
