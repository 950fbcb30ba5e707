"""Checks of a pod's containers."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from windlass.apimachinery import names
from windlass.apimachinery.field_errors import duplicate, forbidden, invalid, invalid_each, required
from windlass.apimachinery.meta import is_sidecar
from windlass.errors import FieldError
from windlass_kinds.core.v1.containers.env_validation import validate_env, validate_env_files, validate_env_from
from windlass_kinds.core.v1.containers.mount_validation import validate_mounts
from windlass_kinds.core.v1.containers.probe_validation import PORT_RANGE, PROBES, validate_lifecycle, validate_probes
from windlass_kinds.core.v1.containers.resource_validation import validate_resize_policy, validate_resource_requirements
from windlass_kinds.core.v1.containers.restart_validation import validate_restart
from windlass_kinds.core.v1.containers.security_validation import validate_security_context

INIT_ONLY_SIDECARS = ("lifecycle", *PROBES)
EPHEMERAL_FORBIDDEN = ("ports", *INIT_ONLY_SIDECARS, "resizePolicy")


@dataclass(frozen=True, slots=True)
class PodFacts:
    """The properties of a pod that its containers' validation needs."""

    volumes: Mapping[str, Mapping[str, Any]]
    claims: frozenset[str]
    host_network: bool
    grace_seconds: int
    restart_policy: str


def validate_containers(spec: Mapping[str, Any], facts: PodFacts, path: str) -> list[FieldError]:
    """Check the init, main and ephemeral containers of a pod spec; `path` is the spec's."""
    found: list[FieldError] = []
    seen: set[str] = set()
    main = spec.get("containers") or []
    if not main:
        found.append(required(f"{path}.containers"))
    # The main containers claim their names first, as in Kubernetes: a clash is reported on the other one.
    for field in ("containers", "initContainers", "ephemeralContainers"):
        for index, container in enumerate(spec.get(field) or []):
            item = f"{path}.{field}[{index}]"
            found += _validate_container(container, facts, item) + _validate_role(field, container, spec, item)
            if spec.get("hostUsers") is False and container.get("volumeDevices"):
                found.append(forbidden(f"{item}.volumeDevices", "when `hostUsers` is false"))
            name = container.get("name") or ""
            if name in seen:
                found.append(duplicate(f"{item}.name", name))
            seen.add(name)
    found += _validate_host_port_conflicts(dict(enumerate(main)), f"{path}.containers")
    for index, container in enumerate(spec.get("initContainers") or []):  # they run one at a time
        found += _validate_host_port_conflicts({index: container}, f"{path}.initContainers")
    return found


def _validate_container(container: Mapping[str, Any], facts: PodFacts, path: str) -> list[FieldError]:
    name = container.get("name") or ""
    image = container.get("image") or ""
    found = (
        invalid_each(f"{path}.name", name, names.validate_dns1123_label(name)) if name else [required(f"{path}.name")]
    )
    if not image:
        found.append(required(f"{path}.image"))
    host_network = facts.host_network and ".containers[" in path
    return [
        *found,
        *validate_ports(container.get("ports") or [], f"{path}.ports", host_network=host_network),
        *validate_env(container.get("env") or [], f"{path}.env"),
        *validate_env_files(container.get("env") or [], facts.volumes, f"{path}.env"),
        *validate_env_from(container.get("envFrom") or [], f"{path}.envFrom"),
        *validate_mounts(container, facts.volumes, path),
        *validate_restart(container, path),
        *validate_probes(container, path),
        *validate_lifecycle(container.get("lifecycle"), facts.grace_seconds, f"{path}.lifecycle"),
        *validate_resource_requirements(container.get("resources"), facts.claims, f"{path}.resources"),
        *validate_security_context(container.get("securityContext"), f"{path}.securityContext"),
        *validate_resize_policy(container.get("resizePolicy") or [], facts.restart_policy, f"{path}.resizePolicy"),
    ]


def _validate_role(field: str, container: Mapping[str, Any], spec: Mapping[str, Any], path: str) -> list[FieldError]:
    """Check the fields that only some types of containers may have."""
    if field == "initContainers":
        return [] if is_sidecar(container) else _validate_init_container(container, path)
    return _validate_ephemeral(container, spec, path) if field == "ephemeralContainers" else []


def _validate_init_container(container: Mapping[str, Any], path: str) -> list[FieldError]:
    """Reject what only a sidecar may have."""
    found = [
        forbidden(f"{path}.{name}", "may not be set for init containers without restartPolicy=Always")
        for name in INIT_ONLY_SIDECARS
        if container.get(name) is not None
    ]
    return found + validate_init_resize_policy(container, path)


def validate_init_resize_policy(container: Mapping[str, Any], path: str) -> list[FieldError]:
    """Check the `resizePolicy` of an init container that is not a sidecar."""
    found = []
    for index, policy in enumerate(container.get("resizePolicy") or ()):
        if policy.get("restartPolicy") == "RestartContainer":
            place = f"{path}.resizePolicy[{index}].restartPolicy"
            found.append(invalid(place, "RestartContainer", "only a sidecar can be restarted for a resize"))
    return found


def _validate_ephemeral(container: Mapping[str, Any], spec: Mapping[str, Any], path: str) -> list[FieldError]:
    found = [
        forbidden(f"{path}.{name}", "cannot be set for an Ephemeral Container")
        for name in EPHEMERAL_FORBIDDEN
        if container.get(name) is not None
    ]
    if any((container.get("resources") or {}).values()):
        found.append(forbidden(f"{path}.resources", "cannot be set for an Ephemeral Container"))
    target = container.get("targetContainerName")
    others = {other.get("name") for field in ("containers", "initContainers") for other in spec.get(field) or []}
    if target and target not in others:
        found.append(FieldError(f"{path}.targetContainerName", f'Not found: "{target}"', "FieldValueNotFound"))
    return found


def validate_ports(ports: Sequence[Mapping[str, Any]], path: str, *, host_network: bool = False) -> list[FieldError]:
    """Check the ports of one container."""
    found = []
    seen = set()
    for index, port in enumerate(ports):
        item = f"{path}[{index}]"
        name = port.get("name") or ""
        if name:
            found += invalid_each(f"{item}.name", name, names.validate_port_name(name))
            if name in seen:
                found.append(duplicate(f"{item}.name", name))
            seen.add(name)
        found += _validate_port_numbers(port, item, host_network=host_network)
    return found


def _validate_port_numbers(port: Mapping[str, Any], path: str, *, host_network: bool) -> list[FieldError]:
    found = []
    number = port.get("containerPort") or 0
    host_port = port.get("hostPort") or 0
    if number == 0:
        found.append(required(f"{path}.containerPort"))
    elif not 1 <= number <= 65535:
        found.append(invalid(f"{path}.containerPort", number, PORT_RANGE))
    if host_port and not 1 <= host_port <= 65535:
        found.append(invalid(f"{path}.hostPort", host_port, PORT_RANGE))
    elif host_network and host_port not in (0, number):
        found.append(invalid(f"{path}.hostPort", host_port, "must match `containerPort` when `hostNetwork` is true"))
    return found


def _validate_host_port_conflicts(containers: Mapping[int, Mapping[str, Any]], path: str) -> list[FieldError]:
    found = []
    seen = set()
    for index, container in containers.items():
        for place, port in enumerate(container.get("ports") or []):
            if not port.get("hostPort"):
                continue
            key = f"{port.get('protocol', 'TCP')}/{port.get('hostIP') or ''}/{port['hostPort']}"
            if key in seen:
                found.append(duplicate(f"{path}[{index}].ports[{place}].hostPort", key))
            seen.add(key)
    return found
