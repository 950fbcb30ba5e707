"""The Deployment, Job or DaemonSet of a service, and the gate behind which it waits for its dependencies."""

import json
import re
from collections.abc import Mapping

from windlass import Obj
from windlass.objects import annotations_of, validate_qualified_name
from windlass_compose.markers import ATTEMPT, DEPENDS_ON, GATE, REVISION, UNHEALTHY_AFTER, VOLUME_KEYS
from windlass_compose.names import digest_of
from windlass_compose.translation.drafts import Draft
from windlass_compose.translation.health import health_command, unhealthy_after_seconds
from windlass_compose.translation.process import whole_seconds
from windlass_compose.translation.restarts import add_restart_limit, job_retries, restart_annotations
from windlass_compose.translation.storage.identity import volume_keys
from windlass_compose.translation.succession import (
    add_attempt,
    completed_job,
    follows,
    inherited_instance,
    job_name,
    replaced_by,
)

COMPLETED = "service_completed_successfully"
IGNORE_EVICTIONS = {
    "rules": [{"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget", "status": "True"}]}]
}
_LABEL_VALUE = re.compile(r"([a-zA-Z0-9]([\w.-]{0,61}[a-zA-Z0-9])?)?", re.ASCII)


def choose_kind(draft: Draft) -> None:
    """Make a service a Job if the file says that it completes. Otherwise, what its container does decides."""
    mode = draft.section("deploy").get("mode")
    if mode not in (None, "replicated", "replicated-job", "global"):
        draft.reject("deploy.mode", "use replicated, replicated-job or global")
    failure_action = draft.section("deploy", "update_config").get("failure_action")
    if failure_action not in (None, "pause", "rollback"):
        advice = "old containers serve until new ones are ready; use pause or rollback"
        draft.warn("deploy.update_config.failure_action", f"{failure_action} has no effect: {advice}")
    shares_pod = bool(draft.host or draft.guests)
    draft.is_one_off = not shares_pod and (mode == "replicated-job" or any(draft.dependents(COMPLETED)))
    draft.stops_first = shares_pod or draft.section("deploy", "update_config").get("order") == "stop-first"
    add_restart_limit(draft)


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
    invalid = sorted(name for name in labels.keys() - valid.keys() if not name.startswith("traefik."))
    if invalid:
        draft.warn(key, f"these are not valid in Kubernetes, and are left out: {', '.join(invalid)}")
    if any(name.startswith("caddy") for name in labels):
        draft.warn(key, "no proxy reads them; to serve a host name, set `x-windlass: {host: NAME}`")
    return valid


def build_workload(draft: Draft, built: dict[str, Obj]) -> Obj:
    """Return a service's workload, and add it to `built`, which has those of its dependencies."""
    dependencies = {name: use or {} for name, use in draft.section("depends_on").items() if name in built}
    restarts_with = [_revision(built[name]) for name, use in dependencies.items() if use.get("restart")]
    workload = _workload(draft, restarts_with)
    built |= {member.name: workload for member in (draft, *draft.guests)}
    workload["metadata"]["labels"] |= _valid_labels(draft, "deploy.labels", draft.section("deploy", "labels"))
    waits = [_dependency(draft.project.drafts[name], use, built[name]) for name, use in dependencies.items()]
    draft.charge(waits)
    annotations = workload["metadata"]["annotations"]
    annotations |= replaced_by(workload, draft.project.facts.deployed) | follows(draft)
    annotations |= restart_annotations(draft, workload) | inherited_instance(draft, workload)
    keys = volume_keys(member.source for member in (draft, *draft.guests))
    if keys:
        annotations[VOLUME_KEYS] = " ".join(sorted(keys))
    checked = [member for member in (draft, *draft.guests) if health_command(member)]
    if checked:
        annotations[UNHEALTHY_AFTER] = " ".join(
            f"{member.object_name}={unhealthy_after_seconds(member)}" for member in checked
        )
    if waits or workload["kind"] == "Job" or draft.stops_first:
        # Another attempt waits for its dependencies again.
        awaited = [_revision(workload), waits, *_attempt(workload).values()]
        annotations |= {GATE: digest_of(awaited), DEPENDS_ON: json.dumps(waits)}
    return workload


def _revision(workload: Obj) -> str:
    return annotations_of(workload)[REVISION]


def _attempt(workload: Obj) -> dict[str, str]:
    attempt = annotations_of(workload["spec"]["template"]).get(ATTEMPT)
    return {"attempt": attempt} if attempt else {}


def _workload(draft: Draft, restarts_with: list[str]) -> Obj:
    annotations = dict(draft.annotations)
    metadata = {"labels": draft.labels | draft.selector, "annotations": annotations}
    template: Obj = {"metadata": metadata, "spec": {"containers": [draft.container], **draft.pod}}
    draft.charge(template)
    # A Job's spec is immutable, so all of it is in the revision that names the Job.
    job_spec = _job_spec(draft) if draft.is_one_off else {}
    revision = digest_of([template, restarts_with, job_spec])
    annotations[REVISION] = revision
    kept = completed_job(draft, template, revision)
    if kept:
        workload = kept
    elif draft.is_one_off:
        template["spec"]["restartPolicy"] = "Never"
        workload = draft.manifest("batch/v1", "Job", job_name(draft, revision), spec=job_spec)
    elif draft.is_global:
        workload = draft.manifest("apps/v1", "DaemonSet", draft.object_name, spec=_daemon_set_spec(draft))
    else:
        add_attempt(draft, template)
        workload = draft.manifest("apps/v1", "Deployment", draft.object_name, spec=_deployment_spec(draft))
    workload["spec"].setdefault("template", template)
    workload["metadata"]["annotations"] = {REVISION: revision}
    return workload


def _dependency(target: Draft, use: Obj, workload: Obj) -> Obj:
    """Describe what the controller waits for. With the revision, no pod of an earlier deployment satisfies it."""
    dependency = {
        "service": target.name,
        "kind": workload["kind"],
        "name": workload["metadata"]["name"],
        "revision": _revision(workload),
        "condition": use.get("condition") or "service_started",
        "required": use.get("required", True),
        **_attempt(workload),
    }
    if target.host or target.guests:
        dependency["container"] = target.object_name
    if dependency["condition"] == "service_healthy":
        dependency["unhealthyAfterSeconds"] = unhealthy_after_seconds(target)
    return dependency


def _job_spec(draft: Draft) -> Obj:
    return {
        "completions": draft.replicas,
        "parallelism": draft.replicas,
        "backoffLimit": job_retries(draft),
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
    delay = draft.section("deploy", "update_config").get("delay")
    if delay:
        spec["minReadySeconds"] = min(whole_seconds(delay), 599)  # it must be below the progress deadline
    return spec


def _daemon_set_spec(draft: Draft) -> Obj:
    update = {"maxSurge": 0, "maxUnavailable": 1} if draft.stops_first else _rolling_update(draft)
    return {
        "selector": {"matchLabels": draft.selector},
        "updateStrategy": {"type": "RollingUpdate", "rollingUpdate": update},
    }
