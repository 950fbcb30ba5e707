"""The Deployment, Job or DaemonSet of a service, and the gate behind which it waits for its dependencies."""

import json
import re
from collections.abc import Mapping

from windlass import Obj
from windlass.objects import validate_qualified_name
from windlass_compose.markers import DEPENDS_ON, GATE, REVISION
from windlass_compose.translation.drafts import Draft
from windlass_compose.translation.health import health_command, unhealthy_after_seconds
from windlass_compose.translation.names import digest_of
from windlass_compose.translation.process import whole_seconds

COMPLETED = "service_completed_successfully"
RETRIES = 6
"""For `on-failure` without a number. Compose retries forever, and a deployment would never fail."""
IGNORE_EVICTIONS = {
    "rules": [{"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget", "status": "True"}]}]
}
_LABEL_VALUE = re.compile(r"([a-zA-Z0-9]([\w.-]{0,61}[a-zA-Z0-9])?)?", re.ASCII)


def choose_kind(draft: Draft) -> None:
    """Decide whether a service runs to completion. Most servers have no `restart`, so its absence shows nothing."""
    deploy = draft.section("deploy")
    key, policy = _restart_policy(draft)
    is_server = bool(health_command(draft)) or any(draft.source.get(name) for name in ("ports", "expose"))
    is_server = is_server or "host" in draft.section("x-windlass") or any(draft.dependents("service_healthy"))
    is_awaited = any(draft.dependents(COMPLETED))
    draft.is_one_off = is_awaited or deploy.get("mode") == "replicated-job" or (policy == "no" and not is_server)
    shares_pod = bool(draft.host or draft.guests)
    draft.is_one_off &= not shares_pod
    if draft.is_one_off and policy in ("always", "unless-stopped"):
        draft.warn(key, "the service runs to completion, so it is not restarted")
    elif not draft.is_one_off and policy.startswith(("no", "on-failure")):
        draft.warn(key, "the service is restarted after every exit; if it is a task, set `deploy.mode: replicated-job`")
    if deploy.get("mode") not in (None, "replicated", "replicated-job", "global"):
        draft.reject("deploy.mode", "use replicated, replicated-job or global")
    draft.stops_first = shares_pod or draft.section("deploy", "update_config").get("order") == "stop-first"


def _restart_policy(draft: Draft) -> tuple[str, str]:
    """Return the key that has the restart policy, and the policy in the words of `restart`."""
    policy = draft.section("deploy", "restart_policy")
    if not policy:
        return "restart", draft.source.get("restart") or ""
    condition = {"none": "no", "any": "always"}.get(policy.get("condition", "any"), "on-failure")
    if condition == "on-failure" and policy.get("max_attempts") is not None:
        condition += f":{policy['max_attempts']}"
    return "deploy.restart_policy", condition


def add_metadata(draft: Draft) -> None:
    """Copy the service's labels and annotations to its pods."""
    draft.labels.update(_valid_labels(draft, "labels", draft.section("labels")))
    for name, value in draft.section("annotations").items():
        if validate_qualified_name(name):
            draft.warn("annotations", f"{name} is not a valid key, and is left out")
        else:
            draft.annotations[name] = str(value)


def _valid_labels(draft: Draft, key: str, labels: Mapping[str, object]) -> dict[str, str]:
    valid = {
        name: str(value)
        for name, value in labels.items()
        if _LABEL_VALUE.fullmatch(str(value)) and not validate_qualified_name(name) and "windlass.dev/" not in name
    }
    if invalid := sorted(name for name in labels.keys() - valid.keys() if not name.startswith("traefik.")):
        draft.warn(key, f"these are not valid in Kubernetes, and are left out: {', '.join(invalid)}")
    if any(name.startswith("caddy") for name in labels):
        draft.warn(key, "no proxy reads them; to serve a host name, set `x-windlass: {host: NAME}`")
    return valid


def build_workload(draft: Draft, revisions: dict[str, str]) -> Obj:
    """Return a service's workload, and add its revision to `revisions`, which has those of its dependencies."""
    dependencies = {name: use or {} for name, use in draft.section("depends_on").items() if name in revisions}
    metadata = {"labels": draft.labels | draft.selector, "annotations": dict(draft.annotations)}
    template = {"metadata": metadata, "spec": {"containers": [draft.container], **draft.pod}}
    draft.charge(template)
    restarts_with = [revisions[name] for name, use in dependencies.items() if use.get("restart")]
    # A Job's spec is immutable, so all of it is in the revision that names the Job.
    job_spec = _job_spec(draft) if draft.is_one_off else {}
    revision = revisions[draft.name] = digest_of([template, restarts_with, job_spec])
    revisions |= {guest.name: revision for guest in draft.guests}
    metadata["annotations"][REVISION] = revision
    if draft.is_one_off:
        template["spec"]["restartPolicy"] = "Never"
        workload = draft.manifest("batch/v1", "Job", _workload_name(draft, revision), spec=job_spec)
    elif draft.is_global:
        workload = draft.manifest("apps/v1", "DaemonSet", draft.object_name, spec=_daemon_set_spec(draft))
    else:
        workload = draft.manifest("apps/v1", "Deployment", draft.object_name, spec=_deployment_spec(draft))
    workload["spec"]["template"] = template
    workload["metadata"]["labels"] |= _valid_labels(draft, "deploy.labels", draft.section("deploy", "labels"))
    waits = [_dependency(draft.project.drafts[name], use, revisions[name]) for name, use in dependencies.items()]
    draft.charge(waits)
    if draft.is_global:
        if waits:
            draft.warn("depends_on", "a service with `deploy.mode: global` does not wait")
    elif waits or draft.is_one_off or draft.stops_first:
        workload["metadata"]["annotations"] = {GATE: digest_of([revision, waits]), DEPENDS_ON: json.dumps(waits)}
    return workload


def _workload_name(draft: Draft, revision: str) -> str:
    return f"{draft.object_name}-{revision}" if draft.is_one_off else draft.object_name


def _dependency(target: Draft, use: Obj, revision: str) -> Obj:
    """Describe what the controller waits for. With the revision, no pod of an earlier deployment satisfies it."""
    host = target.host or target
    kind = "DaemonSet" if host.is_global else "Deployment"
    dependency = {
        "service": target.name,
        "kind": "Job" if target.is_one_off else kind,
        "name": _workload_name(host, revision),
        "revision": revision,
        "condition": use.get("condition") or "service_started",
        "required": use.get("required", True),
    }
    if host.guests:
        dependency["container"] = target.object_name
    if dependency["condition"] == "service_healthy":
        dependency["unhealthyAfterSeconds"] = unhealthy_after_seconds(target)
    return dependency


def _job_spec(draft: Draft) -> Obj:
    policy, _, attempts = _restart_policy(draft)[1].partition(":")
    retries = int(attempts) if attempts.isdecimal() else RETRIES
    return {
        "completions": draft.replicas,
        "parallelism": draft.replicas,
        "backoffLimit": retries if policy == "on-failure" else 0,
        "podFailurePolicy": IGNORE_EVICTIONS,
    }


def _rolling_update(draft: Draft) -> Obj:
    parallelism = draft.section("deploy", "update_config").get("parallelism")
    return {"maxSurge": int(parallelism or 0) or "100%", "maxUnavailable": 0}


def _deployment_spec(draft: Draft) -> Obj:
    rolling = {"type": "RollingUpdate", "rollingUpdate": _rolling_update(draft)}
    spec = {
        "replicas": draft.replicas,
        "selector": {"matchLabels": draft.selector},
        "strategy": {"type": "Recreate"} if draft.stops_first else rolling,
    }
    if delay := draft.section("deploy", "update_config").get("delay"):
        spec["minReadySeconds"] = min(whole_seconds(delay), 599)  # it must be below the progress deadline
    return spec


def _daemon_set_spec(draft: Draft) -> Obj:
    update = {"maxSurge": 0, "maxUnavailable": 1} if draft.stops_first else _rolling_update(draft)
    return {
        "selector": {"matchLabels": draft.selector},
        "updateStrategy": {"type": "RollingUpdate", "rollingUpdate": update},
    }
