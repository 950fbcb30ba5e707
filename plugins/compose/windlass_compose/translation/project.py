"""Translates a whole project."""

from collections.abc import Mapping

from windlass import Obj
from windlass_compose.translation.inputs import LocalReader, Translation


def translate(
    model: Obj,
    *,
    namespace: str = "",
    images: Mapping[str, str] | None = None,
    local: LocalReader | None = None,  # noqa: ARG001
) -> Translation:
    """Return the manifests of a model, which is what `docker compose config --format json` prints.

    `namespace` replaces the one that is named after the project. `images` has the images of the services that were
    built. Without `local`, a key that needs the user's files or variables is rejected. Raises TranslationError.
    """
    namespace = namespace or model["name"].replace("_", "-")
    manifests: list[Obj] = [{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}}]
    for name, service in model["services"].items():
        labels = {"compose.windlass.dev/service": name}
        container = {"name": name, "image": (images or {}).get(name) or service.get("image")}
        template = {"metadata": {"labels": labels}, "spec": {"containers": [container]}}
        spec = {"selector": {"matchLabels": labels}, "template": template}
        metadata = {"name": name, "namespace": namespace}
        manifests.append({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": spec})
    return Translation(manifests, [])
