"""Deletions that do not finish."""

from collections.abc import AsyncIterator, Iterable
from datetime import timedelta

from windlass import Obj
from windlass.apis.resources import PLUGINREPORTS, PODS
from windlass.clock import parse_rfc3339, rfc3339
from windlass_diagnosis.checks import unsent_writes, volumes
from windlass_diagnosis.problem import Problem
from windlass_diagnosis.reader import ClusterReader
from windlass_diagnosis.wording import duration, listed
from windlass_kinds.objects.volumes import claims_of

STUCK_SECONDS = 15.0
SLOW_SECONDS = 300.0
"""For the cluster's own finalizers, which wait for pods to use up their grace periods."""
POD_SECONDS = 60.0
"""Counted from the end of a pod's grace period."""
CLAIM_PROTECTION = "kubernetes.io/pvc-protection"
COPY_SOURCES = ("PersistentVolumeClaim", "VolumeSnapshot")
COPY_REASONS = ("ClaimDeletePending", "SnapshotDeletePending")
API_FAILURES = ("NamespaceDeletionDiscoveryFailure", "NamespaceDeletionContentFailure")
DELETION_BLOCKED = "DeletionBlocked"
"""With this condition, the owner of a finalizer reports what it waits for."""
BUILT_IN = ("foregroundDeletion", "orphan", "kubernetes.io/", "batch.kubernetes.io/", "windlass.dev/")
OPERATOR_PREFIX = "operators.windlass.dev/"
"""An Operator's finalizer is this and the name of its controller."""


async def stuck_deletion(obj: Obj, cluster: ClusterReader) -> AsyncIterator[Problem]:
    """Yield what an object that is being deleted waits for."""
    held = await unsent_writes.held_pod(obj, cluster) if obj["kind"] == "Pod" else None
    if held:
        yield held
        return
    if obj["kind"] == "PersistentVolumeClaim":
        async for unsent in unsent_writes.examine_claim(obj, cluster):
            yield unsent
    grace = obj["metadata"].get("deletionGracePeriodSeconds") or 0
    requested = parse_rfc3339(obj["metadata"]["deletionTimestamp"]) - timedelta(seconds=grace)
    seconds = cluster.seconds_since(rfc3339(requested)) - grace
    if seconds < STUCK_SECONDS:
        return
    problem = await _without_operator(obj, seconds, cluster)
    problem = problem or _reported_wait(obj) or await _explain(obj, seconds, cluster)
    if problem:
        yield problem


async def _explain(obj: Obj, seconds: float, cluster: ClusterReader) -> Problem | None:
    """Return the most specific cause of a deletion that has been due for `seconds`."""
    subject = f"{obj['kind']} {obj['metadata']['name']}"
    finalizers = obj["metadata"].get("finalizers") or []
    evidence = [f"its deletion has been due for {duration(seconds)}"]
    if CLAIM_PROTECTION in finalizers:
        users = await _users(obj, cluster)
        if users:
            cause = "The claim is being deleted, but pods still use it."
            fix = (
                "Delete those pods' workloads, or remove the claim from them. The claim and its data are then deleted."
            )
            return Problem("ClaimInUse", cause, fix, [*evidence, f"used by {listed(users)}"])
    if obj["kind"] in COPY_SOURCES:
        pending = await cluster.warnings(obj, *COPY_REASONS)
        if pending:
            fix = "Wait for the copy, or delete it if it cannot finish. Removing the finalizer may lose its data."
            return Problem("CopyInProgress", f"{pending[0]['message']}.", fix, evidence)
    blocking = [name for name in finalizers if seconds > SLOW_SECONDS or not name.startswith(BUILT_IN)]
    if blocking:
        cause = f"The deletion of {subject} waits for the finalizer {listed(blocking)}."
        fix = (
            "Start the controller that owns the finalizer, or install its plugin again. To skip its cleanup, remove "
            "it from `metadata.finalizers`: in your manifest, followed by `windlass apply`, or in "
            "`windlass dashboard` if a controller added it."
        )
        return Problem("StuckFinalizer", cause, fix, evidence)
    if obj["kind"] == "Pod" and seconds > POD_SECONDS:
        node = obj["spec"].get("nodeName")
        cause = f"Node {node} has not confirmed that a deleted pod has stopped."
        fix = f"Run `windlass why node/{node}`. {volumes.FENCE.format(node=node)}"
        stuck = Problem("StuckTerminating", cause, fix, [f"pod {obj['metadata']['name']}", *evidence])
        return await volumes.not_released(obj, cluster) or stuck
    if obj["kind"] == "Namespace":
        failures = [message for kind, message in _reported(obj).items() if kind in API_FAILURES]
        if failures:
            cause = "The namespace is being deleted, but some kinds of objects cannot be listed or deleted."
            fix = "Repair or remove the add-on that serves or checks them. `windlass why -A` names it."
            return Problem("StuckNamespace", cause, fix, [*evidence, *failures])
        remaining = _remaining(obj, seconds)
        if remaining:
            cause = "The namespace is being deleted, but objects remain in it."
            fix = (
                "Start the controllers that own those finalizers, or remove the finalizers from the remaining objects."
            )
            return Problem("StuckNamespace", cause, fix, [*evidence, *remaining])
    return None


async def _without_operator(obj: Obj, seconds: float, cluster: ClusterReader) -> Problem | None:
    """Return the problem of an object or a namespace that waits for an Operator that no process runs."""
    finalizers = obj["metadata"].get("finalizers") or ()
    unhandled = await _unhandled([*finalizers, *_remaining_finalizers(obj)], cluster)
    if not unhandled:
        return None
    subject = f"{obj['kind']} {obj['metadata']['name']}"
    cause = f"The deletion of {subject} waits for the finalizer {listed(unhandled)}, which no plugin handles."
    fix = (
        "Its operator's plugin was removed or is not loaded; see `windlass plugins list`. Install or repair it, "
        "or skip its cleanup: remove the finalizer from `metadata.finalizers` of the objects that have it."
    )
    reason = "StuckNamespace" if obj["kind"] == "Namespace" else "StuckFinalizer"
    return Problem(reason, cause, fix, [f"its deletion has been due for {duration(seconds)}"])


async def _unhandled(finalizers: Iterable[str], cluster: ClusterReader) -> list[str]:
    """Return the finalizers of the Operators that no process runs; none if the reports do not show that."""

    async def read() -> set[str]:
        running: set[str] = set()
        async for report in cluster.scan(PLUGINREPORTS):
            for plugin in report["spec"].get("plugins") or ():
                running.update(driver for driver in plugin.get("drivers") or () if driver.startswith("controllers/"))
        return {driver.replace("controllers/", OPERATOR_PREFIX, 1) for driver in running}

    of_operators = [name for name in finalizers if name.startswith(OPERATOR_PREFIX)]
    handled: set[str] = set()
    if of_operators:
        with cluster.optional():
            handled = await cluster.once("handled finalizers", read)
    return [name for name in of_operators if name not in handled] if handled else []


async def _users(claim: Obj, cluster: ClusterReader) -> list[str]:
    """Return the pods that use a claim and are not being deleted themselves."""
    return [
        pod["metadata"]["name"]
        for pod in await cluster.find(PODS, claim["metadata"]["namespace"])
        if claim["metadata"]["name"] in dict(claims_of(pod)) and not pod["metadata"].get("deletionTimestamp")
    ]


def _reported_wait(obj: Obj) -> Problem | None:
    """Return what the condition `DeletionBlocked` reports. The status of a custom resource may have any shape."""
    status = obj.get("status")
    conditions = status.get("conditions") if isinstance(status, dict) else None
    for condition in conditions if isinstance(conditions, list) else ():
        is_blocked = isinstance(condition, dict) and condition.get("type") == DELETION_BLOCKED
        if is_blocked and condition.get("status") == "True":
            cause = f"The deletion of {obj['kind']} {obj['metadata']['name']} waits: {condition.get('message')}."
            return Problem(DELETION_BLOCKED, cause, "Resolve that, or wait. Removing the finalizer skips the cleanup.")
    return None


def _reported(namespace: Obj) -> dict[str, str]:
    """Return the messages of a namespace's true conditions, by type."""
    conditions = [entry for entry in namespace.get("status", {}).get("conditions") or () if entry["status"] == "True"]
    return {condition["type"]: condition.get("message", "") for condition in conditions}


def _remaining(namespace: Obj, seconds: float) -> list[str]:
    """Return what the namespace controller reports, once that is more than pods that are shutting down."""
    is_blocked = any(not finalizer.startswith(BUILT_IN) for finalizer in _remaining_finalizers(namespace))
    return list(_reported(namespace).values()) if is_blocked or seconds > SLOW_SECONDS else []


def _remaining_finalizers(obj: Obj) -> list[str]:
    """Return the finalizers of the objects in a namespace that is being deleted; none for another kind."""
    if obj["kind"] != "Namespace":
        return []
    # The message is "Some content in the namespace has finalizers remaining: NAME in 1 resource instances, ...".
    counts = _reported(obj).get("NamespaceFinalizersRemaining", "").partition("remaining: ")[2]
    return [count.partition(" ")[0] for count in counts.split(", ") if count]
