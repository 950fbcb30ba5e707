"""The images that services name, and that another project or an earlier version of this one has built."""

from dataclasses import replace
from importlib.util import find_spec

from windlass import Obj
from windlass.plugin.formats import FormatRequest
from windlass_compose.image_names import builders
from windlass_compose.naming.catalog import Catalog
from windlass_compose.naming.docker_tags import docker_node
from windlass_compose.translation.process import DEFAULT_PULL_POLICIES


def pull_policy(service: Obj, request: FormatRequest) -> str:
    """Return `always`, `missing` or `never`."""
    policy = request.options.get("pull", [""])[-1] or service.get("pull_policy")
    if policy in ("never", "build"):
        return "never"
    return "missing" if policy in DEFAULT_PULL_POLICIES else "always"


async def shared_images(model: Obj, request: FormatRequest, namespace: str) -> dict[str, str]:
    """Return a reference for each such service. A Docker node finds the images by itself. Raises WindlassError."""
    client = request.client
    names = sorted(model["services"].keys() - builders(model).keys())
    if client is None or not names or find_spec("windlass_images") is None:
        return {}
    catalog = await Catalog.read(client, namespace)
    references = {}
    for name in names:
        service = model["services"][name]
        found = await catalog.find(service["image"], is_local=request.is_local)
        if found is None or (request.is_local and await docker_node(client)):
            continue
        if pull_policy(service, request) == "always":
            if request.may_write and request.is_local:
                await catalog.forget(service["image"])
            continue
        request.report(f"service {name}: using the build of {service['image']}; `pull` replaces it with a registry's")
        if found.namespace != namespace:
            from windlass_compose.builds import copy_image  # noqa: PLC0415 - few projects share images

            repository = f"shared/{found.tag.rpartition('-')[2]}"
            if request.may_write:
                await copy_image(catalog, service["image"], found, repository, request.report)
            found = replace(found, namespace=namespace, repository=repository)
        references[name] = found.reference
    return references
