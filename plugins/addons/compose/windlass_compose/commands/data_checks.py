"""What `stop`, `start` and `restart` check in order to lose no data. `up` finds the same cases in its translation."""

import os
from collections.abc import Sequence

from windlass import WindlassError
from windlass.client import Client
from windlass.objects import annotations_of
from windlass.plugin.formats import FormatRequest
from windlass_compose.commands.target import Target, report
from windlass_compose.facts.deployed import read_deployed
from windlass_compose.facts.images import pull_images, resolve_images, services_in
from windlass_compose.facts.machine import local_nodes
from windlass_compose.markers import IMAGE_PREFIX
from windlass_compose.status import Service


def check_unsaved(target: Target, services: Sequence[Service]) -> None:
    """Raise WindlassError if removing the containers of these services would lose data.

    A stored workload may have no claim for its image's VOLUME.
    """
    running = (service for service in services if service.state == "running")
    unknown = [
        service.name for service in running if IMAGE_PREFIX + service.key not in annotations_of(service.workload)
    ]

    async def check(client: Client) -> None:
        deployed = await read_deployed(client, target.scope.namespace, target.name)
        found = services_in(deployed.workloads, unknown, deployed)
        await pull_images(
            FormatRequest({}, client=client, report=report), target.scope.namespace, found, deployed, "missing"
        )
        for name, image in resolve_images(found, ())[0].items():
            if image.unsaved:
                raise WindlassError(
                    f"only the container of service {name} has the data in {', '.join(image.unsaved)}, "
                    "which this would lose; copy out what you need with `windlass compose cp`, "
                    f"and run `windlass compose up -d -V {name}`"
                )

    if unknown:
        target.scope.run_light(check)


def check_not_moved(target: Target, services: Sequence[Service]) -> None:
    """Raise WindlassError if a service would start on an empty directory, because the project's directory has moved."""
    sources = {volume.source for service in services for volume in service.volumes}
    missing = {source for source in sources if source.startswith("/") and not os.path.lexists(source)}
    if not (missing and target.has_files):
        return
    nodes = [node["metadata"]["name"] for node in target.scope.run_light(local_nodes)]
    deployed = target.scope.run_light(lambda client: read_deployed(client, target.scope.namespace, target.name))
    for key, storage in deployed.storage.items():
        if storage.has_spare:
            continue
        if storage.node in nodes and storage.path in missing and os.path.lexists(f"{target.project.directory}/{key}"):
            raise WindlassError(f"{key} has moved from {storage.path}; run `windlass compose up -d --take-over`")
