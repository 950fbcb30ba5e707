"""Complete a rendered model in place: implied keys, the files of variables and labels, and the resources in use."""

from collections import ChainMap
from collections.abc import Iterator, Sequence
from typing import Any

from windlass_compose.loading.dotenv import read_variables
from windlass_compose.loading.session import NEEDS_LOCAL_FILES, InvalidKeyError, Keys, Session, blaming, shown
from windlass_compose.loading.specification import RESOURCE_KINDS

Model = dict[str, Any]


def with_default_network(merged: Model) -> Model:
    """Return a model, not yet rendered, in which the services that name no network are in `default`."""
    services = dict(merged["services"])
    for name, service in services.items():
        if not service.get("networks") and "network_mode" not in service and "provider" not in service:
            services[name] = service | {"networks": {"default": None}}
    return merged | {"services": services, "networks": {"default": None} | merged.get("networks", {})}


def add_implied_keys(model: Model, variables: dict[str, str]) -> None:
    """Add the dependencies that other keys imply, and other defaults."""
    for service in model["services"].values():
        if "scale" in service and "deploy" in service:
            service["deploy"].setdefault("replicas", service["scale"])
        for name, restart in _implied_dependencies(service):
            dependency = {"condition": "service_started", "required": True}
            if restart:
                dependency["restart"] = True
            service.setdefault("depends_on", {}).setdefault(name, dependency)
        if service.get("pull_policy") == "if_not_present":
            service["pull_policy"] = "missing"
        for secret in service.get("secrets", ()):
            secret.setdefault("target", f"/run/secrets/{secret.get('source')}")
        for hook in service.get("pre_start", ()):
            if "image" in service:
                hook.setdefault("image", service["image"])
        if "build" in service:
            _complete_build(service["build"], variables)


def name_resources(model: Model) -> None:
    """Give every resource the name that Docker would."""
    for kind in ("networks", "volumes", "secrets", "configs"):
        for key, written in model.get(kind, {}).items():
            resource = written or ({"ipam": {}} if kind == "networks" else {})
            name = key if resource.get("external") else f"{model['name']}_{key}"
            model[kind][key] = {"name": name} | resource


def _implied_dependencies(service: Model) -> Iterator[tuple[str, bool]]:
    """Yield the services that a service refers to, and whether it restarts with them."""
    for link in service.get("links", ()):
        linked_service = link.partition(":")[0] if link.count(":") == 1 else link
        yield linked_service, True
    for key in ("network_mode", "ipc", "pid", "uts"):
        if service.get(key, "").startswith("service:"):
            yield service[key].removeprefix("service:"), True
    for source in service.get("volumes_from", ()):
        if not source.startswith("container:"):
            yield source.partition(":")[0], False


def _complete_build(build: Model, variables: dict[str, str]) -> None:
    if "dockerfile_inline" not in build:
        build.setdefault("dockerfile", "Dockerfile")
    arguments = {key: variables.get(key) if value is None else value for key, value in build.pop("args", {}).items()}
    known = {key: value for key, value in arguments.items() if value is not None}
    if known:
        build["args"] = known
    if "ssh" in build:
        build["ssh"] = [f"{name}={path}" if path else name for name, path in build["ssh"].items()]


def select_profiles(model: Model, profiles: Sequence[str]) -> Model:
    """Remove the services that no active profile enables, and return them."""
    disabled = {
        name: service
        for name, service in model["services"].items()
        if "profiles" in service and "*" not in profiles and set(profiles).isdisjoint(service["profiles"])
    }
    for name in disabled:
        del model["services"][name]
    return disabled


def resolve_environment(service: Model, keys: Keys, variables: dict[str, str], session: Session) -> None:
    """Fold `env_file`, and the variables that are named without a value, into `environment`."""
    written = service.get("environment", {})
    own = {key: variables.get(key) if value is None else value for key, value in written.items()}
    with blaming((*keys, "environment")):
        session.charge(characters=sum(len(own[key] or "") for key, value in written.items() if value is None))
    outer = ChainMap(variables, {key: value for key, value in own.items() if value is not None})
    from_files: dict[str, str] = {}
    for index, file in enumerate(service.pop("env_file", ())):
        with blaming((*keys, "env_file", index)):
            if file.get("format", "raw") != "raw":
                raise ValueError(f"unknown format {shown(file['format'])}; use `raw` or remove it")
            path = file.get("path", "")
            read_variables(path, from_files, outer, session, required=file["required"], raw="format" in file)
    if from_files or own:
        service["environment"] = from_files | own


def resolve_labels(service: Model, keys: Keys, session: Session) -> None:
    """Add the labels of `label_file`."""
    from_files: dict[str, str] = {}
    for index, path in enumerate(service.get("label_file", ())):
        with blaming((*keys, "label_file", index)):
            read_variables(path, from_files, {}, session, required=True)
    if from_files:
        service["labels"] = from_files | service.get("labels", {})


def references(service: Model) -> Iterator[tuple[Keys, str, str]]:
    """Yield the keys, kind and name of each resource that a service uses."""
    for kind in ("networks", "models"):
        for name in service.get(kind, ()):
            yield (kind, name), kind, name
    for index, mount in enumerate(service.get("volumes", ())):
        if mount["type"] == "volume" and "source" in mount:
            yield ("volumes", index), "volumes", mount["source"]
    for kind in ("secrets", "configs"):
        for index, file in enumerate(service.get(kind, ())):
            yield (kind, index), kind, file.get("source", "")
    for index, file in enumerate(service.get("build", {}).get("secrets", ())):
        yield ("build", "secrets", index), "secrets", file.get("source", "")


def drop_unused_resources(model: Model) -> None:
    """Remove the resources that no enabled service uses."""
    used = {(kind, name) for service in model["services"].values() for _, kind, name in references(service)}
    model.pop("models", None)
    for kind in RESOURCE_KINDS:
        kept = {name: resource for name, resource in model.pop(kind, {}).items() if (kind, name) in used}
        if kept:
            model[kind] = kept


def reject_local_files(model: Model) -> None:
    """Reject the keys whose files are read after loading. Raises InvalidKeyError."""
    for name, service in model["services"].items():
        if "build" in service:
            raise InvalidKeyError(("services", name, "build"), NEEDS_LOCAL_FILES)
        for index, mount in enumerate(service.get("volumes", ())):
            if mount["type"] == "bind" and not mount.get("source", "").startswith("/"):
                raise InvalidKeyError(("services", name, "volumes", index), NEEDS_LOCAL_FILES)
    for kind in ("secrets", "configs"):
        for name, resource in model.get(kind, {}).items():
            if "file" in resource:
                raise InvalidKeyError((kind, name, "file"), NEEDS_LOCAL_FILES)
