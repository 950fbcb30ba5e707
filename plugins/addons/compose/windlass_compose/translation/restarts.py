"""What happens when a service's container exits. Nothing in a file shows whether it is a server or a task."""

from typing import NamedTuple

from windlass import Obj
from windlass.objects import annotations_of, has_condition
from windlass_compose.markers import ATTEMPT, NOT_RETRIED, RESTART_LIMITS, REVISION, RUNS_ONCE, UNLIMITED, WAIT_WARNING
from windlass_compose.translation.drafts import Draft
from windlass_compose.translation.health import health_command
from windlass_compose.translation.inputs import Edition
from windlass_compose.translation.succession import predecessors

CONDITIONS = {"none": "no", "any": "always"}
JOB_RETRIES = 6
"""For `on-failure` without a number. Compose retries forever, and a deployment would never fail."""


class _Restart(NamedTuple):
    """The key that has a service's policy, the policy in the words of `restart`, and its attempts. 0 is no limit."""

    key: str
    policy: str
    attempts: int


def add_restart_limit(draft: Draft) -> None:
    """Let a container stay finished or failed. `RUNS_ONCE` overrides the limit; `rollouts.restarts` may raise it."""
    key, policy, attempts = _restart_policy(draft)
    if policy not in ("no", "on-failure", "always", "unless-stopped"):
        draft.reject(key, f"{policy} is not a restart policy; use no, always, on-failure or unless-stopped")
    elif policy in ("always", "unless-stopped"):
        if draft.is_one_off:
            draft.warn(key, "the service runs to completion, so it is not restarted")
    elif draft.is_global:
        _check_global(draft, key)
    elif not draft.is_one_off:
        limit = (attempts or UNLIMITED) if policy == "on-failure" or _is_server(draft) else 0
        draft.annotations[RESTART_LIMITS] = f"{draft.object_name}={limit}"


def _check_global(draft: Draft, key: str) -> None:
    """Reject work that must not be repeated, unless it is deployed and unchanged. A DaemonSet obeys no policy."""
    text = "a service with `deploy.mode: global` is restarted after every exit"
    may_be_unchanged = draft.edition < Edition.V0_7 or draft.project.facts.is_preliminary
    if _declares_no_restart(draft) and not may_be_unchanged:
        draft.reject(key, f"{text}; remove that mode to run it once, as Docker Compose does, or remove this key")
    elif draft.source.get("restart") or draft.section("deploy", "restart_policy"):
        draft.warn(key, text)


def restart_annotations(draft: Draft, workload: Obj) -> dict[str, str]:
    """Return the annotations that forbid retries. They are not in the template, so they also reach running pods."""
    annotations = {}
    once = [member for member in (draft, *draft.guests) if _declares_no_restart(member)]
    if once and workload["kind"] != "DaemonSet":
        annotations[RUNS_ONCE] = " ".join(member.object_name for member in once)
    if workload["kind"] != "Deployment":
        return annotations
    tasks = [member.name for member in once if not _is_server(member)]
    if tasks:
        annotations[WAIT_WARNING] = (
            f"--wait has not waited for service {', '.join(tasks)} to exit; if it is a task, run "
            f"`windlass compose wait {' '.join(tasks)}`, or give it `deploy.mode: replicated-job`"
        )
    if "=0" in draft.annotations.get(RESTART_LIMITS, "") and not _is_retried(draft, workload["spec"]["template"]):
        annotations[NOT_RETRIED] = "true"
    return annotations


def _declares_no_restart(draft: Draft) -> bool:
    is_declared = bool(draft.source.get("restart") or draft.section("deploy", "restart_policy"))
    return is_declared and _restart_policy(draft).policy == "no"


def _is_retried(draft: Draft, template: Obj) -> bool:
    """Return whether a service without a policy may be restarted. A run keeps the rule with which it began."""
    for deployment in predecessors(draft, "Deployment"):
        deployed = annotations_of(deployment["spec"]["template"])
        if all(deployed.get(key) == annotations_of(template).get(key) for key in (REVISION, ATTEMPT)):
            return NOT_RETRIED not in annotations_of(deployment)
    if draft.project.facts.retries:
        return True
    for deployment in predecessors(draft, "Deployment"):
        was_kept_running = NOT_RETRIED not in annotations_of(deployment) and not has_condition(deployment, "Completed")
        if was_kept_running and not _declares_no_restart(draft):
            draft.warn("restart", "as in Docker Compose, it now stays down after a failure; `on-failure` restarts it")
    return False


def job_retries(draft: Draft) -> int:
    """Return how often a service that becomes a Job is tried again."""
    _, policy, attempts = _restart_policy(draft)
    return (attempts or JOB_RETRIES) if policy == "on-failure" else 0


def _is_server(draft: Draft) -> bool:
    has_ports = any(draft.source.get(key) for key in ("ports", "expose")) or "host" in draft.section("x-windlass")
    return has_ports or bool(health_command(draft)) or any(draft.dependents("service_healthy"))


def _restart_policy(draft: Draft) -> _Restart:
    key = "restart"
    text = draft.source.get("restart") or "no"
    section = draft.section("deploy", "restart_policy")
    if section:
        condition = section.get("condition") or "any"
        key = "deploy.restart_policy"
        text = f"{CONDITIONS.get(condition, condition)}:{section.get('max_attempts')}"
    policy, _, attempts = text.partition(":")
    has_limit = policy == "on-failure" and attempts.isdecimal()
    return _Restart(key, policy, int(attempts) if has_limit else 0)
