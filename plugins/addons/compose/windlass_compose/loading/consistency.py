"""Reject keys that contradict each other or refer to nothing. Every function raises InvalidKeyError."""

from graphlib import CycleError, TopologicalSorter
from typing import Any

from windlass_compose.loading.normalization import references
from windlass_compose.loading.session import InvalidKeyError, Keys, shown

Model = dict[str, Any]
_CONTENT_KEYS = {"secrets": ("file", "environment"), "configs": ("file", "environment", "content")}
_SAME_SETTINGS = (
    ("cpus", "limits", "cpus"),
    ("mem_limit", "limits", "memory"),
    ("mem_reservation", "reservations", "memory"),
    ("pids_limit", "limits", "pids"),
)


def check_declarations(model: Model) -> None:
    """Check a model before it is rendered, while an empty value still differs from a missing one."""
    for kind, content_keys in _CONTENT_KEYS.items():
        for name, resource in model.get(kind, {}).items():
            given = [key for key in content_keys if key in resource]
            if len(given) > 1 or (not given and not resource.get("external")):
                raise InvalidKeyError((kind, name), f"set exactly one of {', '.join(content_keys)}")
    for name, volume in model.get("volumes", {}).items():
        for key in ("driver", "driver_opts", "labels"):
            if volume and volume.get("external") and key in volume:
                raise InvalidKeyError(("volumes", name, key), "does not apply to an external volume; remove it")
    for name, service in model.get("services", {}).items():
        _check_service_declaration(service, ("services", name))


def _check_service_declaration(service: Model, keys: Keys) -> None:
    reserved = (service.get("deploy") or {}).get("resources", {}).get("reservations", {}).get("devices", ())
    for key, requests in (("gpus", service.get("gpus", ())), ("deploy", reserved)):
        if any("count" in request and "device_ids" in request for request in requests):
            raise InvalidKeyError((*keys, key), "a device request has both `count` and `device_ids`; remove one")


def check_services(model: Model, disabled: Model) -> None:
    """Check the enabled services of a rendered model."""
    container_names: dict[str, str] = {}
    for name, service in model["services"].items():
        keys = ("services", name)
        _check_keys(service, keys)
        _check_build(service, keys, model["services"])
        _check_replicas_and_limits(service, keys)
        _check_references(service, keys, model, disabled)
        if "container_name" in service:
            other = container_names.setdefault(service["container_name"], name)
            if other != name:
                raise InvalidKeyError((*keys, "container_name"), f"the service {other} has the same one; change one")
    graph = {name: service.get("depends_on", ()) for name, service in model["services"].items()}
    try:
        TopologicalSorter(graph).prepare()
    except CycleError as error:
        cycle = error.args[1][::-1]
        problem = f"the services depend on each other: {' -> '.join(cycle)}; remove one dependency"
        raise InvalidKeyError(("services", cycle[0], "depends_on"), problem) from None


def _check_keys(service: Model, keys: Keys) -> None:
    if not service.keys() & {"image", "build", "provider"}:
        raise InvalidKeyError(keys, "has neither `image` nor `build`; add one")
    if "network_mode" in service and "networks" in service:
        raise InvalidKeyError((*keys, "network_mode"), "cannot be combined with `networks`; remove one")
    if service.get("healthcheck", {}).get("test", ["NONE"])[0] not in ("CMD", "CMD-SHELL", "NONE"):
        raise InvalidKeyError((*keys, "healthcheck", "test"), "start the list with CMD, CMD-SHELL or NONE")
    for index, rule in enumerate(service.get("develop", {}).get("watch", ())):
        if "path" not in rule or (rule["action"].startswith("sync") and "target" not in rule):
            raise InvalidKeyError((*keys, "develop", "watch", index), "add `path`, and `target` for a sync")
    targets = {mount.get("target") for mount in service.get("volumes", ())}
    for index, entry in enumerate(service.get("tmpfs", ())):
        target = entry.partition(":")[0]
        if target in targets:
            raise InvalidKeyError((*keys, "tmpfs", index), f"{shown(target)} is mounted twice; remove one mount")
        targets.add(target)


def _check_build(service: Model, keys: Keys, services: Model) -> None:
    build = service.get("build", {})
    if "dockerfile" in build and "dockerfile_inline" in build:
        raise InvalidKeyError((*keys, "build"), "has both `dockerfile` and `dockerfile_inline`; remove one")
    if "platform" in service and service["platform"] not in build.get("platforms", [service["platform"]]):
        raise InvalidKeyError((*keys, "build", "platforms"), "lacks the service's `platform`; add it")
    for name, context in build.get("additional_contexts", {}).items():
        if context.startswith("service:") and "build" not in services.get(context.removeprefix("service:"), {}):
            problem = f"{shown(context)} is not an enabled service with `build`; correct the name"
            raise InvalidKeyError((*keys, "build", "additional_contexts", name), problem)


def _check_replicas_and_limits(service: Model, keys: Keys) -> None:
    deploy = service.get("deploy", {})
    replicas = service.get("scale", deploy.get("replicas", 1))
    if replicas != deploy.get("replicas", replicas):
        raise InvalidKeyError((*keys, "scale"), "differs from `deploy.replicas`; remove one")
    if replicas < 0:
        raise InvalidKeyError(keys, "the number of replicas is negative; use 0 or more")
    if replicas > 1 and "container_name" in service:
        raise InvalidKeyError((*keys, "container_name"), "cannot name several replicas; remove it")
    for key, section, inner in _SAME_SETTINGS:
        resources = deploy.get("resources", {}).get(section)
        if key in service and resources is not None and resources.get(inner) != service[key]:
            raise InvalidKeyError((*keys, key), f"differs from `deploy.resources.{section}.{inner}`; set only that")


def _check_references(service: Model, keys: Keys, model: Model, disabled: Model) -> None:
    for inner, kind, name in references(service):
        if name not in model.get(kind, ()):
            raise InvalidKeyError((*keys, *inner), f"{shown(name)} is not declared; add it to the top-level `{kind}`")
    for name, dependency in service.get("depends_on", {}).items():
        if name in disabled and dependency["required"]:
            problem = f"the service {name} is in no active profile; activate one of its profiles"
            raise InvalidKeyError((*keys, "depends_on", name), problem)
        if name not in disabled and name not in model["services"]:
            raise InvalidKeyError((*keys, "depends_on", name), f"there is no service {shown(name)}; correct the name")
