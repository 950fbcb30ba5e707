"""The tags of this machine's Docker, where that is the runtime of a node."""

import json
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass

from windlass.client import Client
from windlass_compose.facts.docker import LABEL, run_docker
from windlass_compose.facts.inspection import inspect_images, inspecting_spec
from windlass_compose.facts.machine import local_nodes
from windlass_compose.loading import ComposeError
from windlass_compose.naming.catalog import Stored, tag_for

PREVIEWS = "windlass-preview"


@dataclass(frozen=True, slots=True)
class DockerImage:
    """An image that Docker has."""

    id: str
    tags: Collection[str]
    is_built_by_compose: bool

    def is_same_as(self, stored: Stored) -> bool:
        """Return whether this is an image of the cluster's registry."""
        return self.id in stored.blobs or stored.name_on_nodes in self.tags


async def docker_node(client: Client) -> str:
    """Return the node that runs on the daemon that the user's `docker` reaches, or ''. Raises ApiError."""
    for node in await local_nodes(client):
        runtime, _, version = node["status"]["nodeInfo"].get("containerRuntimeVersion", "").partition("://")
        with suppress(ComposeError):
            if runtime == "docker" and run_docker("version", "--format={{.Server.Version}}").strip() == version:
                return str(node["metadata"]["name"])
    return ""


def find_image(name: str) -> DockerImage | None:
    """Return Docker's image of a name, or None."""
    try:
        (found,) = json.loads(run_docker("image", "inspect", "--", name))
    except ComposeError:
        return None
    labels = (found.get("Config") or {}).get("Labels") or ()
    return DockerImage(found["Id"], found.get("RepoTags") or (), f"{LABEL}project" in labels)


def remove_tag(name: str, report: Callable[[str], None]) -> None:
    """Remove a name from Docker, and with its last name an image that no container uses."""
    try:
        if find_image(name):
            run_docker("image", "rm", "--", name)
    except ComposeError as error:
        report(f"warning: Docker keeps the image {name}: {error}")


async def add_tag(client: Client, node: str, image: Stored, name: str, report: Callable[[str], None]) -> None:
    """Give an image of the cluster a name in Docker. The node pulls it, since `docker load` would read every layer."""
    problem = ""
    if find_image(image.name_on_nodes) is None:
        spec = inspecting_spec(image.reference, "IfNotPresent", {"nodeName": node})
        problem = (await inspect_images(client, image.namespace, {name: spec}, report))[name].problem
    try:
        run_docker("image", "tag", "--", image.name_on_nodes, name)
    except ComposeError as error:
        report(f"warning: Docker did not get the image {name}, so the next `up` builds it again: {problem or error}")
        remove_tag(name, report)  # or that `up` would return to an older build


@contextmanager
def restoring_tags(names: Collection[str]) -> Iterator[None]:
    """Undo what a preview's builds do to some names, which the next `up` would deploy. Raises ComposeError."""
    before = {name: find_image(name) for name in names}
    try:
        yield
    finally:
        for name, old in before.items():
            new = find_image(name)
            if old and new and old.id != new.id:
                run_docker("image", "tag", "--", old.id, name)
            elif new and not old:
                # Without any name, the image would leave the builder's cache, and the apply would get another digest.
                run_docker("image", "tag", "--", name, f"{PREVIEWS}:{tag_for(name)}")
                run_docker("image", "rm", "--", name)
