"""Picks the parts of a project that a command works on. Pure."""

from collections.abc import Iterable
from dataclasses import replace

from windlass import Obj
from windlass_compose.loading import Project


def with_dependencies(model: Obj, names: Iterable[str]) -> list[str]:
    """Return the services and all that they depend on."""
    found = list(dict.fromkeys(names))
    for name in found:  # the list grows, so indirect dependencies are visited too
        needed = model["services"][name].get("depends_on") or ()
        found += [other for other in needed if other in model["services"] and other not in found]
    return found


def changed(project: Project, services: Obj) -> Project:
    """Return a project in which some keys of some services are replaced. None removes a key."""
    merged = {}
    for name, service in project.model["services"].items():
        updated = service | services.get(name, {})
        merged[name] = {key: value for key, value in updated.items() if value is not None}
    return replace(project, model=project.model | {"services": merged})


def claims_of(pod: Obj) -> list[str]:
    """Return the names of the claims that a pod or template uses."""
    sources = (volume.get("persistentVolumeClaim") for volume in pod["spec"].get("volumes") or ())
    return [source["claimName"] for source in sources if source]
