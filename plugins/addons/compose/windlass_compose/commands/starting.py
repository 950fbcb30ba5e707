"""Starts deployed services again as they are, without reading their files."""

from collections.abc import Collection, Iterable, Sequence
from functools import partial
from graphlib import TopologicalSorter

from windlass import Obj, WindlassError
from windlass.apis.resources import JOBS, REPLICASETS
from windlass.client import Client
from windlass.objects import annotations_of, is_controlled_by, labels_of
from windlass_compose.commands.selection import with_dependencies
from windlass_compose.commands.target import Target, report
from windlass_compose.kept_files.identity import instance_of
from windlass_compose.markers import GATE_WAITING, INSTANCE, REVISION, RUNS_ONCE, services_of
from windlass_compose.names import object_name
from windlass_compose.rollouts.pods import number_of
from windlass_compose.status import WORKLOADS, Service, written_name
from windlass_compose.switches import (
    EXIT_CODES,
    FIELD_MANAGER,
    STOPPED,
    dependencies_of,
    repeating,
    starting,
    waiting_again,
)
from windlass_compose.translation.succession import job_spec_of

CREATION_LABEL = "windlass.dev/applyset-created"
"""It is bound to the object's UID. Without it, the ApplySet recognizes its member by the field manager."""


def start(target: Target, services: Sequence[Service], repeated: Sequence[Service]) -> None:
    """Start the stopped ones of `services`, and run the `repeated` ones again. All wait for these dependencies."""
    running = [service.workload for service in services]
    running += [other.workload for other in target.services() if not (other.is_stopped or other.has_exited)]
    uids = {service.workload["metadata"]["uid"] for service in repeated}
    keys = {service.key for service in repeated}
    for service in by_workload(_in_start_order(services)):
        workload = service.workload
        uid = workload["metadata"]["uid"]
        gate = waiting_again(workload, running, uids)
        if uid in uids and workload["kind"] == "Job":
            target.scope.run_light(partial(_recreate_job, job=workload, gate=gate))
        elif service.is_stopped:
            patch(target, workload, starting(workload, running, uids))
        elif uid in uids:
            patch(target, workload, repeating(workload, running, uids))
        elif keys & needed_by(service):  # it keeps running, but the command fails if its dependency does
            patch(target, workload, {"metadata": {"annotations": gate}})


def missing_dependencies(model: Obj, names: Iterable[str], absent: Collection[str]) -> dict[str, str]:
    """Return, for each service that cannot start, an `absent` one that would have to complete or become healthy. Pure.

    As in Compose, a dependency that only has to start may be absent.
    """
    services = model["services"]
    missing = {}
    for name in names:
        for waiter in with_dependencies(model, [name]):
            for needed, use in (services[waiter].get("depends_on") or {}).items():
                is_awaited = use["condition"] != "service_started" and use.get("required", True)
                if needed in absent and is_awaited and _has_replicas(services[needed]):
                    missing[name] = needed
    return missing


def _has_replicas(service: Obj) -> bool:
    return 0 not in (service.get("scale"), (service.get("deploy") or {}).get("replicas"))


def needed_by(service: Service) -> set[str]:
    """Return the keys of the services that a service waits for."""
    return {object_name(entry["service"]) for entry in dependencies_of(service.workload)}


def _in_start_order(services: Sequence[Service]) -> list[Service]:
    """Put dependencies first, so that an interrupted command leaves none waiting for a run that it has not begun."""
    by_key = {service.key: service for service in services}
    graph = {key: needed_by(service) & by_key.keys() for key, service in by_key.items()}
    return [by_key[key] for key in TopologicalSorter(graph).static_order()]


async def _recreate_job(client: Client, job: Obj, gate: Obj) -> None:
    """Replace a Job with a copy. It keeps the name, which the labels of its ApplySet are bound to."""
    name = job["metadata"]["name"]
    namespace = job["metadata"]["namespace"]
    changed = {
        **annotations_of(job),
        INSTANCE: instance_of(job),
        **gate,
        **dict.fromkeys((GATE_WAITING, STOPPED, EXIT_CODES)),
    }
    metadata = {
        "name": name,
        "namespace": namespace,
        "labels": {key: value for key, value in labels_of(job).items() if key != CREATION_LABEL},
        "annotations": {key: value for key, value in changed.items() if value is not None},
    }
    copy = {"apiVersion": job["apiVersion"], "kind": "Job", "metadata": metadata, "spec": job_spec_of(job)}
    entries = job["metadata"].get("managedFields") or ()
    manager = next((entry["manager"] for entry in entries if entry["operation"] == "Apply"), FIELD_MANAGER)
    await client.delete(JOBS, name, namespace, uid=job["metadata"]["uid"], propagation_policy="Background")
    try:
        await client.apply(JOBS, copy, field_manager=manager)
    except WindlassError as error:
        raise WindlassError(
            f"Job {name} was deleted, but its next run could not be created: {error}; "
            "fix that, and run `windlass compose up -d`"
        ) from error


def has_previous_version(target: Target, service: Service) -> bool:
    """Return whether an earlier version of a stopped service starts if its dependencies fail."""
    uid = service.workload["metadata"]["uid"]
    replica_sets = target.objects([REPLICASETS])
    owned = [replica_set for replica_set in replica_sets if is_controlled_by(replica_set, uid)]
    if not owned:
        return False
    last = max(owned, key=lambda obj: number_of(annotations_of(obj).get("deployment.kubernetes.io/revision", "")))
    last_revision = annotations_of(last["spec"]["template"]).get(REVISION)
    wanted_revision = annotations_of(service.workload["spec"]["template"]).get(REVISION)
    return last_revision != wanted_revision and RUNS_ONCE not in annotations_of(last)


def patch(target: Target, workload: Obj, change: Obj) -> None:
    """Send one of the patches of `switches`."""
    path = "/apis/{apiVersion}/namespaces/{metadata[namespace]}/{plural}/{metadata[name]}"
    target.scope.patch(path.format(**workload, plural=WORKLOADS[workload["kind"]].plural), change, FIELD_MANAGER)


def by_workload(services: Iterable[Service]) -> list[Service]:
    """Return one service for each workload, and report those that are affected because they share its pod."""
    services = list(services)
    chosen = {service.workload["metadata"]["uid"]: service for service in services}
    requested = {service.key for service in services}
    for service in chosen.values():
        for other in set(services_of(service.workload)) - requested:
            report(f"note: this includes service {written_name(other)}, which shares a pod with {service.name}")
    return list(chosen.values())
