"""What `down` and `rm` do with volumes. A volume that `-v` cannot reset is an error: the next `up` would use it."""

import asyncio
import re
import time
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from datetime import UTC, datetime

from windlass import NotFoundError, Obj, WindlassError
from windlass.apis.resources import NODES, PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES, PODS
from windlass.client import Client
from windlass.client.manifests import ObjectResult
from windlass.client.rollout import wait_until_deleted
from windlass.errors import ForbiddenError
from windlass.objects import annotations_of, labels_of
from windlass_compose.commands.selection import claims_of
from windlass_compose.commands.target import Target, report
from windlass_compose.facts.docker import read_docker, run_docker
from windlass_compose.facts.machine import local_nodes
from windlass_compose.facts.volumes import docker_name, persistent_volumes
from windlass_compose.loading import ComposeError
from windlass_compose.markers import (
    DOCKER_VOLUME,
    ENDS_WITH_SERVICE,
    LAST_MOUNTS,
    RETAINED,
    RETIRED,
    VOLUME_LABEL,
    services_of,
)
from windlass_compose.names import is_anonymous_claim, namespace_of
from windlass_compose.option_volumes import is_option_volume
from windlass_compose.status import WORKLOADS, Service
from windlass_compose.translation.docker_facts import Docker, runs_docker
from windlass_compose.translation.drafts import Project
from windlass_compose.translation.inputs import Deployed, Facts
from windlass_compose.translation.storage.identity import claim_name, last_mounts, volume_name
from windlass_compose.translation.takeover.volumes import PREFIX, SHARED_PREFIX, docker_volume_of, retention_note
from windlass_kinds.objects.docker_volumes import NAMESPACE_LABEL, NOT_IN_DOCKER, DockerVolumeRequest
from windlass_kinds.objects.volumes import MADE_BY_NODE, claim_ref, fits_node

DELETION_SECONDS = 120.0
POLL_SECONDS = 0.2
_OF_BIND_MOUNTS = re.compile(r"(project|host)--(?![0-9a-f]{6}).*")


def anonymous_claims(services: Sequence[Service]) -> set[str]:
    """Return the claims of the services' own anonymous volumes, without those of `volumes_from`."""
    keys = {key for service in services for key in services_of(service.workload)}
    mounted = {claim for service in services for claim in claims_of(service.workload["spec"]["template"])}
    return {claim for claim in mounted if is_anonymous_claim(claim) and claim.rpartition("--")[0] in keys}


def retire_anonymous(target: Target, services: Sequence[Service]) -> None:
    """Give removed services new anonymous volumes at their next start. The old ones stay, as under Compose."""
    patch = {"metadata": {"annotations": {RETIRED: datetime.now(UTC).isoformat()}}}
    namespace = target.scope.namespace

    async def retire(client: Client) -> None:
        for name in sorted(anonymous_claims(services)):
            with suppress(NotFoundError):
                claim = await client.get(PERSISTENTVOLUMECLAIMS, name, namespace)
                if ENDS_WITH_SERVICE not in annotations_of(claim):
                    report(f"Anonymous volume {name} is used again by the next `up`; `down -v` or `up -V` discards it")
                    continue
                await client.patch(PERSISTENTVOLUMECLAIMS, name, patch, namespace)
                report(
                    f"warning: the next `up` gets an empty anonymous volume. The data stays in the claim {name}; "
                    f"to use it again, first run `kubectl annotate pvc {name} -n {namespace} {RETIRED}-`"
                )

    target.scope.run_light(retire)


def record_mounts(target: Target, services: Sequence[Service]) -> None:
    """Record where removed services had their named volumes, so that `up` can warn if they get other ones."""
    keys = {service.key for service in services}
    mounted = {}
    for service in services:
        for volume in service.volumes:
            mounted[f"{service.key}:{volume.target}"] = volume.source.partition("/")[0]
    claims = target.objects([PERSISTENTVOLUMECLAIMS])

    async def record(client: Client) -> None:
        for claim in claims:
            name = claim["metadata"]["name"]
            if is_anonymous_claim(name):
                continue
            mounts = {mount for mount in last_mounts(claim) if mount.partition(":")[0] not in keys}
            mounts.update(mount for mount, source in mounted.items() if source == name)
            if mounts != last_mounts(claim):
                patch = {"metadata": {"annotations": {LAST_MOUNTS: "\n".join(sorted(mounts)) or None}}}
                with suppress(NotFoundError, ForbiddenError):  # only a warning depends on it
                    await client.patch(PERSISTENTVOLUMECLAIMS, name, patch, target.scope.namespace)

    target.scope.run_light(record)


def warn_of_invisible(target: Target, claims: Sequence[ObjectResult]) -> None:
    """Name the volumes whose data Docker Compose would not find on their Docker node."""
    uids = {
        claim.uid for claim in claims if not (is_anonymous_claim(claim.name) or _OF_BIND_MOUNTS.fullmatch(claim.name))
    }

    async def warn(client: Client) -> None:
        nodes = {node["metadata"]["name"] for node in (await client.list(NODES))["items"] if runs_docker(node)}
        for volume in (await persistent_volumes(client)).values():
            annotations = annotations_of(volume)
            is_outside = annotations.get(MADE_BY_NODE) in nodes and DOCKER_VOLUME not in annotations
            if is_outside and claim_ref(volume).get("uid") in uids:
                reason = annotations.get(NOT_IN_DOCKER, "the claim has storage of its own")
                report(f"warning: Docker cannot see the data of volume {claim_ref(volume)['name']}: {reason}")

    if uids:
        with suppress(ForbiddenError):
            target.scope.run_light(warn)


def delete_volumes(target: Target, claims: Sequence[ObjectResult], *, is_entire_project: bool) -> None:
    """Delete those of a project's claims that are its own volumes. Raises WindlassError if the data of one stays."""
    stored = {claim["metadata"]["name"]: claim for claim in target.scope.items(PERSISTENTVOLUMECLAIMS)}
    declared = _declared(target, stored)
    claims = [claim for claim in claims if claim.name in stored and _is_volume(target, stored[claim.name], declared)]
    if not (claims or declared):
        return
    used = _claims_in_use(target)
    for name in used.intersection(claim.name for claim in claims):
        report(f"warning: volume {name} is still in use, so it is kept")
    claims = [claim for claim in claims if claim.name not in used]
    deleted = [stored[claim.name] for claim in claims]
    volumes = target.scope.run_light(persistent_volumes)
    target.scope.run_light(lambda client: _delete(client, claims, deleted, volumes))

    definitions = {
        definition["name"]: definition
        for claim, definition in declared.items()
        if is_entire_project and claim not in used
    }
    leftovers = _Leftovers(target, volumes, {*definitions, *(docker_name(claim, volumes) for claim in deleted)})
    for claim in deleted:
        report(leftovers.settle(claim))
    # In another namespace, the Docker volumes of these names may be those of another instance.
    if target.scope.namespace == namespace_of({"name": target.name}):
        for name, definition in definitions.items():
            leftovers.settle_unclaimed(name, definition)
    not_owned: set[str] = set()
    if is_entire_project:
        not_owned = (declared.keys() & stored.keys()) - used - {claim.name for claim in claims}
    _raise_unless_reset(target, leftovers.kept, not_owned)


def _raise_unless_reset(target: Target, docker_volumes: Collection[str], claims: Collection[str]) -> None:
    problems = []
    if docker_volumes:
        names = " ".join(sorted(docker_volumes))
        problems.append(
            f"the next `up` would find the data in {names} again, because Windlass deletes only the Docker volumes "
            "that it created for the project; "
            f"on their node, run `docker compose down -v` or `docker volume rm {names}`"
        )
    if claims:
        names = " ".join(sorted(claims))
        problems.append(
            f"the next `up` would find the data in {names} again, because these files delete only the claims that they "
            f"created; run `windlass delete pvc {names} -n {target.scope.namespace}`, or set `external: true`"
        )
    if problems:
        raise WindlassError("\n".join(problems))


class _Leftovers:
    """What Docker still has after the claims were deleted. `kept` collects the volumes that are not reset."""

    def __init__(self, target: Target, volumes: Mapping[str, Obj], names: Collection[str]) -> None:
        self._namespace = target.scope.namespace
        self._volumes = volumes
        self._nodes = target.scope.run_light(local_nodes)
        self._docker = read_docker(target.name, "", names) if self._nodes else Docker()
        self.kept: set[str] = set()

    def settle(self, claim: Obj) -> str:
        """Finish the deletion of a claim's volume, and return the line that reports it."""
        subject = claim["metadata"]["name"]
        volume = self._volumes.get(claim["spec"].get("volumeName", ""))
        name = docker_name(claim, self._volumes)
        if not name:
            sharer = self._sharer_of(volume) if volume else ""
            note = f"warning: the project in namespace {sharer} has it too, so its data is kept" if sharer else ""
        elif volume is not None and self._docker.has_responded and self._is_here(volume):
            note = self._settle_here(claim, volume, name)
        elif volume is None or RETAINED in annotations_of(volume):
            note = self._keep(claim, name)
        else:
            note = ""
        return f"Volume {subject} released: {note}" if note else f"Volume {subject} removed"

    def settle_unclaimed(self, name: str, definition: Obj) -> None:
        """Handle a declared volume that Docker has although no claim stood for it."""
        found = self._docker.volumes.get(name)
        if found is None:
            return
        claimed = (volume for volume in self._volumes.values() if volume["status"].get("phase") == "Bound")
        if any(annotations_of(volume).get(DOCKER_VOLUME) == name and self._is_here(volume) for volume in claimed):
            return
        if is_option_volume(found, self._namespace):
            report(_remove(name) or f"Volume {name} removed")
        elif not (definition.get("driver_opts") or "storage_class" in (definition.get("x-windlass") or ())):
            self.kept.add(name)

    def _settle_here(self, claim: Obj, volume: Obj, name: str) -> str:
        """Remove a volume from this machine's Docker if Windlass created it. Return why it is kept, or ''."""
        found = self._docker.volumes.get(name)
        if found is None:
            return ""
        is_retained = not docker_volume_of(claim) and volume["spec"]["persistentVolumeReclaimPolicy"] == "Retain"
        if NAMESPACE_LABEL not in found.labels or _is_external(claim):
            return self._keep(claim, name)
        return retention_note(name) if is_retained else _remove(name)

    def _keep(self, claim: Obj, name: str) -> str:
        """Return the note for a kept Docker volume, and add it to `kept` if the next `up` would wrongly reuse it."""
        is_inherited = any(name in container.volumes.values() for container in self._docker.containers)
        if not _is_external(claim) and (is_inherited or not is_anonymous_claim(claim["metadata"]["name"])):
            self.kept.add(name)
        return retention_note(name)

    def _sharer_of(self, volume: Obj) -> str:
        """Return the namespace of another claim that is bound to the same directory on the same node, or ''."""
        for other in self._volumes.values():
            is_same = "local" in volume["spec"] and all(
                other["spec"].get(key) == volume["spec"].get(key) for key in ("local", "nodeAffinity")
            )
            if is_same and other is not volume and other["status"].get("phase") == "Bound":
                return str(claim_ref(other)["namespace"])
        return ""

    def _is_here(self, volume: Obj) -> bool:
        return any(fits_node(volume, node) for node in self._nodes)


def _remove(name: str) -> str:
    """Remove a Docker volume, or return a warning if a container has it, as Compose does. Raises ComposeError."""
    try:
        run_docker("volume", "rm", "--force", "--", name)
    except ComposeError:
        users = run_docker("ps", "--all", f"--filter=volume={name}", "--format={{.Names}}").split()
        if not users:
            raise
        return f"warning: the Docker volume {name} is still in use by {', '.join(users)}, so it is kept"
    return ""


def _declared(target: Target, claims: Mapping[str, Obj]) -> dict[str, Obj]:
    """Return the definitions of the volumes that the files declare as their own, by claim."""
    if not target.has_files:
        return {}
    project = Project(target.project.model, "", None, Facts(Deployed(claims=claims)))
    own = {key: volume for key, volume in project.model.get("volumes", {}).items() if not volume.get("external")}
    return {claim_name(project, key): {**volume, "name": volume_name(project, key)} for key, volume in own.items()}


def _is_volume(target: Target, claim: Obj, declared: Collection[str]) -> bool:
    """Return whether `-v` applies to a claim. Those of bind mounts and external volumes must be kept."""
    name = claim["metadata"]["name"]
    if not target.has_files:
        return not _OF_BIND_MOUNTS.fullmatch(name) and not (_is_external(claim) and not docker_volume_of(claim))
    return is_anonymous_claim(name) or name in declared


def _is_external(claim: Obj) -> bool:
    request = DockerVolumeRequest.of(claim)
    return request is not None and request.is_external


def _claims_in_use(target: Target) -> set[str]:
    """Return the claims of the namespace's workloads and pods, ignoring the project's own pods, which may linger."""
    workloads = [obj for resource in WORKLOADS.values() for obj in target.scope.items(resource)]
    other_pods = target.scope.items(PODS, target.selector.replace("=", "!="))
    users = (*(workload["spec"]["template"] for workload in workloads), *other_pods)
    return {claim for user in users for claim in claims_of(user)}


async def _delete(
    client: Client, claims: Sequence[ObjectResult], stored: Sequence[Obj], volumes: Mapping[str, Obj]
) -> None:
    for claim in claims:
        with suppress(NotFoundError):
            await client.delete(claim.resource, claim.name, claim.namespace, uid=claim.uid)
    bound = [claim["spec"].get("volumeName", "") for claim in stored]
    for name in bound:
        if name.startswith((PREFIX, SHARED_PREFIX)) and VOLUME_LABEL in labels_of(volumes.get(name, {})):
            with suppress(NotFoundError, ForbiddenError):  # a released one is never bound again
                await client.delete(PERSISTENTVOLUMES, name)
    await wait_until_deleted(client, claims)
    for volume in (volumes[name] for name in bound if name in volumes):
        if DOCKER_VOLUME in annotations_of(volume) and volume["spec"]["persistentVolumeReclaimPolicy"] == "Delete":
            await _wait_for_node(client, volume)


async def _wait_for_node(client: Client, volume: Obj) -> None:
    """Wait until a Docker volume is deleted, since the user's next command may fill a new one of that name."""
    deadline = time.monotonic() + DELETION_SECONDS
    name = volume["metadata"]["name"]
    while time.monotonic() < deadline:
        try:
            await client.get(PERSISTENTVOLUMES, name)
        except NotFoundError:
            return
        await asyncio.sleep(POLL_SECONDS)
    raise WindlassError(
        f"its node has not deleted the Docker volume {annotations_of(volume)[DOCKER_VOLUME]} yet; "
        f"see `windlass describe pv {name}`"
    )
