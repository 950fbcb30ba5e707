"""Restores the images of a restored cluster, waits for its workloads, and reports which of them run."""

import asyncio
import time
from collections import defaultdict
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

import click
import orjson

from windlass import ApiError, NotFoundError, Obj
from windlass.apis.resources import DAEMONSETS, DEPLOYMENTS, JOBS, PODS, REPLICASETS, STATEFULSETS
from windlass.client import Client
from windlass.objects import get_controller_of, is_condition_true, is_ready, is_terminal
from windlass_backups.cluster.images import REGISTRY, ImageError, Images, by_label
from windlass_backups.lookups import items
from windlass_backups.names import TEMPORARY
from windlass_backups.restic.errors import ResticError
from windlass_backups.restic.repository import Repository

DIAGNOSIS = "/windlass.dev/diagnosis"
KINDS = {"Deployment": DEPLOYMENTS, "StatefulSet": STATEFULSETS, "DaemonSet": DAEMONSETS, "ReplicaSet": REPLICASETS}
POLL_SECONDS = 1.0
RETRY_SECONDS = 30.0
"""How long workloads are waited for if each has a known error. Pulls and containers are retried within it."""
Key = tuple[str, str, str]
"""A namespace, a kind and a name."""


@dataclass(frozen=True, slots=True)
class Count:
    """The pods of a workload."""

    ready: int
    wanted: int


async def restore_images(client: Client, repository: Repository, data_dir: Path) -> bool:
    """Fill the cluster's registry, and return whether all images are back. Raises WindlassError."""
    images = await Images.of(client, repository, data_dir)
    if not images.all:
        return True
    stored = by_label(await repository.snapshots())
    is_complete = True
    for image in images.all:
        try:
            await images.restore(image, stored.get(image.label))
        except (ImageError, ResticError) as error:
            is_complete = False
            click.echo(str(error) if isinstance(error, ImageError) else f"image {image.reference}: {error}")
        else:
            click.echo(f"image {image.reference}: restored")
    await _retry_pulls(client)
    return is_complete


async def _retry_pulls(client: Client) -> None:
    """Replace the pods that have tried to pull meanwhile, and would wait for up to five minutes."""
    for pod in await items(client, PODS):
        status = pod.get("status") or {}
        metadata = pod["metadata"]
        containers = (*status.get("initContainerStatuses", ()), *status.get("containerStatuses", ()))
        waits = any(_has_failed_pull(container) for container in containers)
        if waits and (get_controller_of(pod) or {}).get("kind") in KINDS:
            with suppress(NotFoundError):
                await client.delete(PODS, metadata["name"], metadata["namespace"], uid=metadata["uid"])


def _has_failed_pull(container_status: Obj) -> bool:
    if not container_status["image"].startswith(f"{REGISTRY}/"):
        return False
    waiting = container_status["state"].get("waiting", {})
    return waiting.get("reason") in ("ErrImagePull", "ImagePullBackOff")


async def follow_workloads(client: Client, idle_seconds: float) -> bool:
    """Wait until all workloads run, or no pod has become ready for `idle_seconds`.

    Print the state of each, and return whether all run.
    """
    most_ready = -1
    active_at = time.monotonic()
    while True:
        counts = await _count_pods(client)
        down = [key for key, count in counts.items() if count.ready < count.wanted]
        causes, failed = await _diagnose(client) if down else ({}, set())
        ready = sum(count.ready for count in counts.values())
        if ready > most_ready:
            most_ready = ready
            active_at = time.monotonic()
        limit_seconds = min(idle_seconds, RETRY_SECONDS) if failed.issuperset(down) else idle_seconds
        if not down or time.monotonic() - active_at >= limit_seconds:
            break
        await asyncio.sleep(POLL_SECONDS)
    for key in sorted(counts, key=lambda key: (key in down, key)):
        namespace, kind, name = key
        pods = f"{counts[key].ready} of {counts[key].wanted} pods are ready"
        cause = " ".join(causes.get(key) or [f"See `windlass why -n {namespace}`."])
        state = f"does not run, {pods}. {cause}" if key in down else f"runs, {pods}"
        click.echo(f"{kind.lower()} {namespace}/{name}: {state}")
    click.echo(f"{len(counts) - len(down)} of {len(counts)} workloads run")
    return not down


async def _count_pods(client: Client) -> dict[Key, Count]:
    """Count the pods themselves. Until its controller has run, a workload has the status that it had in the backup."""
    counts: dict[Key, Count] = {}
    workloads: dict[Key, Key] = {}
    for kind, resource in {**KINDS, "Job": JOBS}.items():
        for workload in await items(client, resource):
            key = _key(workload, kind)
            owner = _owner_key(workload)
            if owner in counts:
                workloads[key] = owner  # a ReplicaSet's pods count for its Deployment
                continue
            wanted = _wanted_pods(workload, kind)
            if wanted:
                workloads[key] = key
                counts[key] = Count(0, wanted)
    for pod in await items(client, PODS, label_selector=f"!{TEMPORARY}"):
        if is_terminal(pod):
            continue
        owner = _owner_key(pod)
        key = workloads[owner] if owner in workloads else _key(pod, "Pod")  # a bare pod, or one of an operator
        count = counts.get(key, Count(0, 1))
        ready = count.ready + 1 if is_ready(pod) else count.ready
        counts[key] = Count(ready, count.wanted)
    return counts


def _wanted_pods(workload: Obj, kind: str) -> int:
    status = workload.get("status") or {}
    if kind == "DaemonSet":
        return int(status.get("desiredNumberScheduled", 0))
    if kind == "Job":
        has_finished = any(is_condition_true(status.get("conditions"), end) for end in ("Complete", "Failed"))
        return 0 if has_finished or workload["spec"].get("suspend") else 1
    if is_condition_true(status.get("conditions"), "Completed"):  # a Compose service that has done its work
        return 0
    return int(workload["spec"].get("replicas", 1))


def _key(obj: Obj, kind: str) -> Key:
    return obj["metadata"]["namespace"], kind, obj["metadata"]["name"]


def _owner_key(obj: Obj) -> Key | None:
    owner = get_controller_of(obj)
    return (obj["metadata"]["namespace"], owner["kind"], owner["name"]) if owner else None


async def _diagnose(client: Client) -> tuple[Mapping[Key, list[str]], set[Key]]:
    """Return what `windlass why` reports for each object, and the objects that have an error."""
    try:
        diagnosis = orjson.loads((await client.raw("GET", DIAGNOSIS)).body)
    except ApiError:  # it is an optional plugin
        return {}, set()
    causes = defaultdict(list)
    failed = set()
    for entry in (*diagnosis["problems"], *diagnosis["pending"]):
        key = (entry["object"]["namespace"], entry["object"]["kind"], entry["object"]["name"])
        causes[key].append(entry.get("cause") or entry["message"])
        if entry.get("severity") == "error":
            failed.add(key)
    return causes, failed
