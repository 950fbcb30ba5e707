"""What happens when a service's container exits. Nothing in a file shows whether it is a server or a task."""

from windlass_compose.markers import RESTART_LIMITS, UNLIMITED
from windlass_compose.translation.drafts import Draft
from windlass_compose.translation.health import health_command

CONDITIONS = {"none": "no", "any": "always"}
JOB_RETRIES = 6
"""For `on-failure` without a number. Compose retries forever, and a deployment would never fail."""


def add_restart_limit(draft: Draft) -> None:
    """Let a container stay finished or failed. `rollouts.restarts` raises a limit of 0 once it behaves like a server."""
    key, policy, attempts = _restart_policy(draft)
    if policy not in ("no", "on-failure", "always", "unless-stopped"):
        draft.reject(key, f"{policy} is not a restart policy; use no, always, on-failure or unless-stopped")
    elif policy in ("always", "unless-stopped"):
        if draft.is_one_off:
            draft.warn(key, "the service runs to completion, so it is not restarted")
    elif draft.is_global:
        if draft.source.get("restart") or draft.section("deploy", "restart_policy"):
            draft.warn(key, "a service with `deploy.mode: global` is restarted after every exit")
    elif not draft.is_one_off:
        limit = (attempts or UNLIMITED) if policy == "on-failure" or _is_server(draft) else 0
        draft.annotations[RESTART_LIMITS] = f"{draft.object_name}={limit}"


def job_retries(draft: Draft) -> int:
    """Return how often a service that becomes a Job is tried again."""
    _, policy, attempts = _restart_policy(draft)
    return (attempts or JOB_RETRIES) if policy == "on-failure" else 0


def _is_server(draft: Draft) -> bool:
    has_ports = any(draft.source.get(key) for key in ("ports", "expose")) or "host" in draft.section("x-windlass")
    return has_ports or bool(health_command(draft)) or any(draft.dependents("service_healthy"))


def _restart_policy(draft: Draft) -> tuple[str, str, int]:
    """Return the key that has the policy, the policy in the words of `restart`, and its attempts. 0 means no limit."""
    key, text = "restart", draft.source.get("restart") or "no"
    if section := draft.section("deploy", "restart_policy"):
        condition = section.get("condition") or "any"
        key, text = "deploy.restart_policy", f"{CONDITIONS.get(condition, condition)}:{section.get('max_attempts')}"
    policy, _, attempts = text.partition(":")
    return key, policy, int(attempts) if policy == "on-failure" and attempts.isdecimal() else 0
