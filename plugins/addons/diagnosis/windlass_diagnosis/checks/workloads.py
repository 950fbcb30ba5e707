"""Workloads that cannot create their pods, and autoscalers that cannot scale."""

import re
from collections.abc import AsyncIterator, Iterator

from windlass import Obj
from windlass.apis.resources import SERVICEACCOUNTS
from windlass.objects import annotations_of, get_condition, get_controller_of, is_condition_true
from windlass_diagnosis.owners import is_freeing_capacity, is_observed, pods_of, template_of
from windlass_diagnosis.problem import Finding, Pending, Problem
from windlass_diagnosis.reader import ClusterReader, time_of
from windlass_diagnosis.wording import command, duration
from windlass_kinds.objects.pods import PODS_LOST
from windlass_kinds.objects.workloads import is_gated, recorded_pods

ROLLOUT_STUCK = "RolloutStuck"
"""Reported only for a Deployment that has no error, which would be the cause."""
CREATION_SECONDS = 3.0
"""The first pods of a new namespace are rejected until its ServiceAccount and the status of its quota exist."""
CONTROLLER_SECONDS = 60.0
WAITING = "windlass.dev/gate-waiting"
FAILED = "windlass.dev/gate-failed"
FAILURE_SECONDS = 5.0
"""Long enough for the dependency's own diagnosis to be reported too."""
UNATTENDED = "waiting for its gate, which the manager's plugin windlass-compose opens"
_QUOTA = re.compile(r"(exceeded|failed) quota: ([^,:]+)")
_POD_SECURITY = re.compile(r'violates PodSecurity "([^":]+)')
_SERVICE_ACCOUNT = re.compile(r'serviceaccount "([^"]+)" not found')
_POLICY_ERROR = re.compile(
    r"[Pp]olicy '([^']+)' with binding '[^']*' denied request: "
    r"(?:match condition failed|spec\.mutations\[|expression '.*' resulted in error)",
    re.DOTALL,
)
_POD_NAME = re.compile(r'^.*?pods? "[^"]*" is forbidden: ')


async def examine(workload: Obj, cluster: ClusterReader) -> AsyncIterator[Finding]:
    """Yield why the API server rejects a workload's pods."""
    if (get_controller_of(workload) or {}).get("kind") == "Deployment":
        return  # a Deployment repeats the condition of its ReplicaSet
    if workload["kind"] in ("Deployment", "DaemonSet", "Job") and is_gated(workload):
        return  # the check of gates gives the reason
    lost = get_condition(workload, PODS_LOST)
    if lost and is_observed(workload):
        cause = "It runs only once, and a failure, a reboot, an eviction or a deletion has ended it."
        fix = "Check what it has left undone. It is not restarted until it is deployed again."
        yield Problem("PodsLost", cause, fix, [f"pod {name}" for name in recorded_pods(workload, PODS_LOST)])
        return
    existing = workload.get("status", {}).get("replicas", 0)
    wanted = workload["spec"].get("replicas", 0)
    if existing < wanted:
        yield Pending(f"{existing} of {wanted} pods exist")
    if cluster.age(workload) < CREATION_SECONDS:
        return
    if not is_observed(workload):
        if "observedGeneration" not in workload.get("status", {}) and cluster.age(workload) > CONTROLLER_SECONDS:
            fix = "Check with `windlass status` that the manager runs."
            evidence = [f"it was created {duration(cluster.age(workload))} ago, and has no status"]
            yield Problem("NoController", "No controller has acted on it.", fix, evidence, grace_seconds=None)
        return
    message = await _rejection(workload, cluster)
    if not message or ("exceeded quota" in message and await is_freeing_capacity(workload, cluster)):
        return
    namespace = workload["metadata"]["namespace"]
    account = _SERVICE_ACCOUNT.search(message)
    if account is None or await cluster.get(SERVICEACCOUNTS, account[1], namespace) is None:
        yield explain_rejection(_POD_NAME.sub("", message), namespace)


async def _rejection(workload: Obj, cluster: ClusterReader) -> str:
    """Return the error for the last pod that could not be created, if it is still missing."""
    if workload["kind"] in ("Deployment", "ReplicaSet", "ReplicationController"):
        condition = get_condition(workload, "ReplicaFailure") or {}
        return str(condition.get("message", "")) if condition.get("status") == "True" else ""
    if not _lacks_pods(workload):
        return ""
    events = await cluster.warnings(workload, "FailedCreate")
    if not events:
        return ""
    created = [pod["metadata"]["creationTimestamp"] for pod in await pods_of(workload, cluster)]
    is_current = time_of(events[0]) >= max(created, default=workload.get("status", {}).get("lastScheduleTime", ""))
    return str(events[0].get("message", "")) if is_current else ""


def _lacks_pods(workload: Obj) -> bool:
    spec = workload["spec"]
    status = workload.get("status", {})
    if workload["kind"] == "StatefulSet":
        return bool(status.get("replicas", 0) < spec["replicas"])
    if workload["kind"] == "DaemonSet":
        return bool(status.get("currentNumberScheduled", 0) < status.get("desiredNumberScheduled", 0))
    is_finished = any(is_condition_true(status.get("conditions"), outcome) for outcome in ("Complete", "Failed"))
    return bool(template_of(workload)) and not (is_finished or spec.get("suspend") or status.get("active"))


def explain_rejection(message: str, namespace: str) -> Problem:
    """Classify an error from admission. Pure."""
    quota = _QUOTA.search(message)
    if quota:
        if quota[1] == "failed":
            cause = f'ResourceQuota "{quota[2]}" rejects pods that do not state their resources.'
            return Problem(
                "QuotaRequiresResources", cause, "Add the `resources` that it names to every container.", [message]
            )
        fix = (
            f"Request less, or raise the quota. `windlass describe resourcequota/{quota[2]} -n {namespace}` shows its "
            "use."
        )
        return Problem("QuotaExceeded", f'Another pod would exceed ResourceQuota "{quota[2]}".', fix, [message])
    level = _POD_SECURITY.search(message)
    if level:
        cause = f'The pods violate the Pod Security level "{level[1]}" of namespace {namespace}.'
        fix = (
            "Change the settings that the message names, or the namespace's label `pod-security.kubernetes.io/enforce`."
        )
        return Problem("PodSecurityViolation", cause, fix, [message])
    account = _SERVICE_ACCOUNT.search(message)
    if account:
        cause = f'ServiceAccount "{account[1]}" does not exist in namespace {namespace}.'
        fix = "Correct `serviceAccountName`, or create the ServiceAccount with `windlass apply`."
        return Problem("MissingServiceAccount", cause, fix, [message])
    policy = _POLICY_ERROR.search(message)
    if policy:
        cause = f'An expression of the admission policy "{policy[1]}" fails on its pods.'
        fix = "Correct the policy, or ask an administrator to. It must test a field that may be absent with `has()`."
        return Problem("PodsRejected", cause, fix, [message])
    fix = "Change the pod template as the message requires."
    return Problem("PodsRejected", "The API server rejects its pods.", fix, [message])


def examine_gate(workload: Obj, _cluster: ClusterReader) -> Iterator[Finding]:
    """Yield why a gate holds back a workload's pods, as for Compose's `depends_on`."""
    if not is_gated(workload):
        return
    annotations = annotations_of(workload)
    failure = annotations.get(FAILED)
    if failure:
        fix = f"Fix that service first. `windlass why -n {workload['metadata']['namespace']}` lists its problem too."
        yield Problem("GateFailed", f"Its new pods do not start: {failure}.", fix, grace_seconds=FAILURE_SECONDS)
    else:
        yield Pending(annotations.get(WAITING, UNATTENDED))


def examine_rollout(deployment: Obj, _cluster: ClusterReader) -> Iterator[Problem]:
    """Yield a warning for a rollout that is past its deadline."""
    progress = get_condition(deployment, "Progressing") or {}
    is_late = progress.get("reason") == "ProgressDeadlineExceeded" and is_observed(deployment)
    if is_late and not deployment["spec"].get("paused"):
        cause = f"Its rollout has made no progress for over {duration(deployment['spec']['progressDeadlineSeconds'])}."
        fix = (
            f"Fix what keeps the new pods from becoming ready, or go back with {command('rollout undo', deployment)}. "
            f"`windlass rollback -n {deployment['metadata']['namespace']}` also restores its application's settings."
        )
        yield Problem(ROLLOUT_STUCK, cause, fix, [progress.get("message", "")], severity="warning")


def examine_autoscaler(autoscaler: Obj, cluster: ClusterReader) -> Iterator[Problem]:
    """Yield mistakes in a HorizontalPodAutoscaler. Metrics that are missing are normal after a start."""
    target = "{kind} {name}".format_map(autoscaler["spec"]["scaleTargetRef"])
    for condition in autoscaler.get("status", {}).get("conditions") or ():
        message = condition.get("message", "")
        if condition["status"] != "False" or cluster.age(autoscaler) < CREATION_SECONDS:
            continue
        if condition.get("reason") == "FailedGetScale":
            fix = "Correct `scaleTargetRef`."
            yield Problem("MissingScaleTarget", f"It cannot find {target}.", fix, [message], severity="warning")
        elif "missing request" in message:
            cause = f"It cannot compute the utilization of {target}, whose containers lack requests."
            fix = "Set `resources.requests` for every container of the pods."
            yield Problem("MissingRequests", cause, fix, [message], severity="warning")
