"""Creates and cancels runs."""

import re
from collections.abc import Iterator, Sequence
from contextlib import suppress

import orjson

from windlass import ApiError, ConfigError, ConflictError, ForbiddenError, NotFoundError, Obj, Resource
from windlass.aio import every, shielded
from windlass.apis.resources import CONFIGMAPS, JOBS, PERSISTENTVOLUMECLAIMS, SECRETS, SERVICES
from windlass.client import Client
from windlass_run import names
from windlass_run.preflight import check_queue
from windlass_run.states import CANCELLED_SPEC, is_finished

RESOURCES = {"Job": JOBS, "ConfigMap": CONFIGMAPS, "Service": SERVICES, "PersistentVolumeClaim": PERSISTENTVOLUMECLAIMS}
PREVIEW = "quota.windlass.dev/preview"
"""With it, a dry run passes a quota that is used up. Importing the constant would take a twentieth of a run's start."""
START_SECONDS = 300
"""What a Job's deadline allows beyond its pods', for the time until their nodes have accepted them."""
QUOTA_ADVICE = "finished runs count too; `windlass runs` lists them, and `windlass runs delete NAME` deletes one"
ADVICE = {
    "must specify": "this namespace has a quota, so state what the run needs with --cpus and --memory",
    "restricted volume types|hostPath volumes": (
        "ask an administrator for a claim with this data, and mount it with --volume"
    ),
    "no PriorityClass": "`windlass queues` lists the priorities that you are granted",
    "runAsUser=0": "leave out --user 0",
}


async def submit(client: Client, objects: Sequence[Obj]) -> Obj:
    """Create a Job and the objects that it owns, and return the Job. Cleans up before raising WindlassError."""
    job, *others = objects
    namespace = job["metadata"]["namespace"]
    own = {obj["metadata"]["name"] for obj in others}
    needed = [(resource, name) for resource, name in _references(job["spec"]["template"]["spec"]) if name not in own]
    await every(
        _check_pod(client, job),
        check_queue(client, job),
        *(_check_exists(client, *reference, namespace) for reference in needed),
    )
    job = await _with_deadline(client, job)
    created: list[Obj] = []
    try:
        return await shielded(_create(client, job, others, created))
    except BaseException as error:
        if isinstance(error, ForbiddenError) and "exceeded quota" in error.message:
            error.hint = QUOTA_ADVICE
        for obj in (job, *created):
            with suppress(ApiError):
                await client.delete(
                    RESOURCES[obj["kind"]], obj["metadata"]["name"], namespace, propagation_policy="Background"
                )
        raise


async def _create(client: Client, job: Obj, others: Sequence[Obj], claims: list[Obj]) -> Obj:
    """Create the objects, add the claims among them to `claims`, and return the Job.

    The claims are created before their owner, because a pod without its claim would back off for seconds.
    """
    for obj in others:
        if obj["kind"] == "PersistentVolumeClaim":
            await client.create(PERSISTENTVOLUMECLAIMS, obj)
            claims.append(obj)
    job = await client.create(JOBS, job)
    namespace = job["metadata"]["namespace"]
    adoption = owned_by(job, {"metadata": {}})
    await every(
        *(client.patch(PERSISTENTVOLUMECLAIMS, claim["metadata"]["name"], adoption, namespace) for claim in claims),
        *(client.create(RESOURCES[obj["kind"]], owned_by(job, obj)) for obj in others if obj not in claims),
    )
    return job


def owned_by(job: Obj, obj: Obj) -> Obj:
    """Return an object that is deleted with a Job."""
    owner = {"apiVersion": "batch/v1", "kind": "Job", "name": job["metadata"]["name"], "uid": job["metadata"]["uid"]}
    return obj | {"metadata": obj["metadata"] | {"ownerReferences": [owner]}}


def _references(spec: Obj) -> Iterator[tuple[Resource, str]]:
    yield from ((SECRETS, source["secretRef"]["name"]) for source in spec["containers"][0].get("envFrom", ()))
    for volume in spec["volumes"]:
        if "secret" in volume:
            yield SECRETS, volume["secret"]["secretName"]
        elif "persistentVolumeClaim" in volume:
            yield PERSISTENTVOLUMECLAIMS, volume["persistentVolumeClaim"]["claimName"]


async def _check_exists(client: Client, resource: Resource, name: str, namespace: str) -> None:
    try:
        with suppress(ForbiddenError):
            await client.get(resource, name, namespace)
    except NotFoundError:
        kind = "Secret" if resource is SECRETS else "claim"
        raise ConfigError(
            f"the {kind} {name} does not exist in the namespace {namespace}; "
            f"`windlass get {resource.plural}` lists those that do"
        ) from None


async def _dry_run(client: Client, path: str, obj: Obj) -> Obj:
    return dict(orjson.loads((await client.raw("POST", path, params={"dryRun": "All"}, body=obj)).body))


async def _check_pod(client: Client, job: Obj) -> None:
    """Raise what would reject the Job's pods. The Job itself would be accepted, and wait forever."""
    template = job["spec"]["template"]
    annotations = template["metadata"].get("annotations", {}) | {PREVIEW: "true"}
    metadata = template["metadata"] | {"name": job["metadata"]["name"], "annotations": annotations}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": template["spec"]}
    try:
        await _dry_run(client, f"/api/v1/namespaces/{job['metadata']['namespace']}/pods", pod)
    except ApiError as error:
        # A new namespace gets its ServiceAccount in a moment, and a user may create Jobs but no pods.
        if not re.search("error looking up service account|cannot create resource", error.message):
            error.hint = next((text for sign, text in ADVICE.items() if re.search(sign, error.message)), error.hint)
            raise


async def _with_deadline(client: Client, job: Obj) -> Obj:
    """Give a gang in a Queue the deadline that lets it be backfilled. Elsewhere, waiting would count against it."""
    seconds = job["spec"]["template"]["spec"].get("activeDeadlineSeconds")
    if not seconds or job["metadata"]["annotations"][names.GANG] == "false":
        return job
    admitted = await _dry_run(client, f"/apis/batch/v1/namespaces/{job['metadata']['namespace']}/jobs", job)
    if names.QUEUE not in admitted["metadata"]["labels"]:
        return job
    return job | {"spec": job["spec"] | {"activeDeadlineSeconds": seconds + min(seconds, START_SECONDS)}}


async def cancel(client: Client, job: Obj) -> bool:
    """Stop a run's pods, and return False if it has finished before. Raises ApiError.

    A Job with no completions finishes at once, keeps its output, and expires as usual. A suspended one would never
    expire.
    """
    name = job["metadata"]["name"]
    namespace = job["metadata"]["namespace"]
    while True:
        job = await client.get(JOBS, name, namespace)
        if is_finished(job) or not job["spec"]["completions"]:
            return False
        annotations = {names.CANCELLED: str(job["spec"]["completions"])}
        metadata = {"resourceVersion": job["metadata"]["resourceVersion"], "annotations": annotations}
        with suppress(ConflictError):
            await client.patch(JOBS, name, {"metadata": metadata, "spec": CANCELLED_SPEC}, namespace)
            return True
