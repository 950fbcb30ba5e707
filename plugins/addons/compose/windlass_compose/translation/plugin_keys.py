"""The keys that plugins add to `x-windlass`."""

from collections.abc import Iterator

from windlass import Obj, WindlassError
from windlass.plugin.interfaces.compose_keys import Additions, KeyUse
from windlass_compose.names import object_name
from windlass_compose.translation.checking import EMPTY, EXTENSION, path_of
from windlass_compose.translation.drafts import Draft, Project
from windlass_compose.translation.keys import KEYS


def has_plugin_keys(model: Obj) -> bool:
    """Return whether a model has a key of `x-windlass` that only a plugin could know."""
    sections = [("", model), *(("services.", service) for service in (model.get("services") or {}).values())]
    return any(
        f"{prefix}{EXTENSION}.{name}" not in KEYS
        for prefix, section in sections
        if isinstance(section.get(EXTENSION), dict)
        for name in section[EXTENSION]
    )


def plugin_manifests(project: Project) -> list[Obj]:
    """Return the objects of the top-level keys."""
    found = _translated(project, project.model, "")
    return [_in_project(project, obj, project.labels) for additions in found for obj in additions.objects]


def add_plugin_keys(draft: Draft) -> None:
    """Add what a service's keys stand for."""
    for additions in _translated(draft.project, draft.source, f"services.{draft.name}."):
        draft.charge([*additions.env_from, *additions.init_containers, *additions.peers])
        draft.objects += [_in_project(draft.project, obj, draft.selector) for obj in additions.objects]
        draft.peers += additions.peers
        if additions.env_from:
            draft.container["envFrom"] = [*additions.env_from, *draft.container.get("envFrom", ())]
        for container in additions.init_containers:
            name = object_name(f"{draft.name}-{container['name']}")
            draft.pod.setdefault("initContainers", []).append({**container, "name": name})


def _translated(project: Project, section: Obj, prefix: str) -> Iterator[Additions]:
    """Yield the additions of a service's keys or, without a `prefix`, of the top-level ones."""
    given = section.get(EXTENSION) or {}
    for key in project.facts.plugin_keys:
        value = given.get(key.name)
        if key.of_service != bool(prefix) or value in EMPTY or path_of(key) in KEYS:
            continue
        try:
            additions = key.translate(KeyUse(value, project.namespace, project.model.get(EXTENSION) or {}))
        except WindlassError as error:
            project.reject(f"{prefix}{EXTENSION}.{key.name}", str(error))
        else:
            yield additions


def _in_project(project: Project, obj: Obj, labels: Obj) -> Obj:
    project.budget.charge(EXTENSION, obj)
    metadata = obj["metadata"]
    placed = {**metadata, "namespace": project.namespace, "labels": {**metadata.get("labels", {}), **labels}}
    return {**obj, "metadata": placed}
