"""The names of a project's images."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

PYTHON_SOURCES = ("pyproject.toml", "requirements.txt", "pylock.toml", "setup.py")
DOCKER_HUB = "docker.io"


def canonical(image: str) -> str:
    """Return a name with Docker's defaults: `busybox` is `docker.io/library/busybox:latest`."""
    registry, slash, path = image.partition("/")
    has_registry = slash and ("." in registry or ":" in registry or registry == "localhost")
    if not has_registry:
        path = image
    if not has_registry or registry == f"index.{DOCKER_HUB}":
        registry = DOCKER_HUB
    if registry == DOCKER_HUB and "/" not in path:
        path = f"library/{path}"
    return f"{registry}/{path}" if ":" in path else f"{registry}/{path}:latest"


def name_of(model: Mapping[str, Any], service: str) -> str:
    """Return the name of the image that a service runs."""
    return str(model["services"][service].get("image") or f"{model['name']}-{service}".lower())


def built_names(model: Mapping[str, Any], service: str) -> list[str]:
    """Return the names that a service's build gives its image, the main one first."""
    return [name_of(model, service).partition("@")[0], *model["services"][service]["build"].get("tags", ())]


def has_only_an_image(service: Mapping[str, Any]) -> bool:
    """Return whether a service's source code is missing, as on a server that runs what was built elsewhere."""
    build = service["build"]
    sources = (build.get("dockerfile"), *PYTHON_SOURCES)
    is_local = "dockerfile" in build and Path(build["context"]).is_absolute()
    return "image" in service and is_local and not any(Path(build["context"], name).exists() for name in sources)


def builders(model: Mapping[str, Any]) -> dict[str, str]:
    """Return, for each service that runs an image of the project's own, the service that builds it."""
    building = sorted(name for name, service in model["services"].items() if service.get("build"))
    by_image = {
        canonical(image): name for name in building for image in (name_of(model, name), *built_names(model, name))
    }
    found = {name: by_image.get(canonical(name_of(model, name))) for name in model["services"]}
    return {name: builder for name, builder in found.items() if builder} | {name: name for name in building}
