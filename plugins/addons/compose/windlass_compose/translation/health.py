"""When a pod is ready. As in Docker, an unhealthy container is not restarted."""

from windlass import Obj
from windlass_compose.markers import LISTENING, MUST_LISTEN, READINESS_GATE, services_of
from windlass_compose.translation.drafts import Draft
from windlass_compose.translation.network.ports import ingress_port
from windlass_compose.translation.process import literal, whole_seconds

DEFAULTS = {"interval": "30s", "timeout": "30s", "start_period": "0s", "start_interval": "1s"}
RETRIES = 3
NEVER = 2**31 - 1
"""The largest `failureThreshold`, so that a failing startup probe does not restart the container."""


def health_command(draft: Draft) -> list[str]:
    """Return the command of a service's health check, or an empty list."""
    if _is_disabled(draft):
        return []
    match draft.section("healthcheck").get("test"):
        case ["CMD", *command]:
            return list(command)
        case ["CMD-SHELL", *script]:
            shell = draft.image.shell if draft.image and draft.image.shell else ("/bin/sh", "-c")
            return [*shell, *script]
    return []


def unhealthy_after_seconds(draft: Draft) -> int:
    """Return after how long Docker would call a container unhealthy that has never passed its check."""
    return _seconds(draft, "start_period") + _retries(draft) * _seconds(draft, "interval") + _seconds(draft, "timeout")


def add_readiness(draft: Draft) -> None:
    """Add the probes. Without a health check, a new pod is ready when it listens as its predecessor does."""
    command = health_command(draft)
    if command:
        _add_probes(draft, {"exec": {"command": literal(command)}, "timeoutSeconds": _seconds(draft, "timeout")})
        return
    is_awaited = any(draft.dependents("service_healthy"))
    _reject_waiting_without_check(draft)
    if not _is_disabled(draft) and (is_awaited or draft.section("healthcheck")):
        reason = "the image has no HEALTHCHECK" if draft.image else "the image's HEALTHCHECK is not known"
        draft.warn("healthcheck", f"{reason}, so an open port counts instead; set `test`")
    if _is_disabled(draft) or draft.is_one_off:
        return
    port = ingress_port(draft)
    if port:
        draft.container["startupProbe"] = {"tcpSocket": {"port": port}, "periodSeconds": 1, "failureThreshold": NEVER}
    elif is_awaited or not draft.stops_first:
        draft.annotations[READINESS_GATE] = LISTENING
        if is_awaited:
            draft.annotations[MUST_LISTEN] = "true"


def _reject_waiting_without_check(draft: Draft) -> None:
    """Fail as Compose does. For a service that is already deployed, an open port goes on counting as health."""
    deployed = draft.project.facts.deployed.workloads
    if not draft.image or any(draft.object_name in services_of(workload) for workload in deployed):
        return
    for other in draft.dependents("service_healthy"):
        if other.section("depends_on", draft.name).get("required", True):
            advice = f"add a `healthcheck` to {draft.name}, or use the condition service_started"
            other.reject("depends_on", f"{draft.name} has no health check, so it cannot become healthy; {advice}")


def _add_probes(draft: Draft, check: Obj) -> None:
    """Check often until the first success, so that a long `interval` does not delay a deployment."""
    startup = {"periodSeconds": _seconds(draft, "start_interval"), "failureThreshold": NEVER}
    readiness = {"periodSeconds": _seconds(draft, "interval"), "failureThreshold": _retries(draft)}
    draft.container["startupProbe"] = check | startup
    draft.container["readinessProbe"] = check | readiness


def _is_disabled(draft: Draft) -> bool:
    check = draft.section("healthcheck")
    return bool(check.get("disable")) or check.get("test") == ["NONE"]


def _seconds(draft: Draft, key: str) -> int:
    """Return a duration of the health check. In Docker, 0 means the default."""
    return whole_seconds(draft.section("healthcheck").get(key) or "0") or whole_seconds(DEFAULTS[key])


def _retries(draft: Draft) -> int:
    return int(draft.section("healthcheck").get("retries") or RETRIES)
