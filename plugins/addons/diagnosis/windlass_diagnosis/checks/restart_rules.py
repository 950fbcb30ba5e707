"""Exits and restarts that a container's own `restartPolicy` or its `restartPolicyRules` ask for. Pure."""

from windlass_diagnosis.containers import Container, containers_of
from windlass_diagnosis.problem import Problem
from windlass_kinds.objects.pods import action_for, can_restart_all, is_sidecar

RESTARTING_ALL = "RestartingAllContainers"
WAITING = (RESTARTING_ALL, "CrashLoopBackOff")
LOOP_RESTARTS = 3
"""A rule declares that an exit is expected, so it is a crash loop only after this many restarts."""


def matches_rule(container: Container) -> bool:
    """Return whether a container's last exit matches one of its rules."""
    return bool(container.last_exit and action_for(container.spec, container.last_exit.get("exitCode", 0)))


def is_expected(container: Container) -> bool:
    """Return whether a container restarts because of another one, or is in the first retries by its own rule."""
    if _is_bystander(container):
        return True
    is_own_exit = container.last_exit.get("reason") not in ("OOMKilled", "StartError")
    return is_own_exit and matches_rule(container) and container.restarts < LOOP_RESTARTS


def _is_bystander(container: Container) -> bool:
    if not can_restart_all(container.pod["spec"]):
        return False
    if matches_rule(container):
        # The node gives every exit with 137 this reason, also the one that has caused the restart.
        exited = [other for other in containers_of(container.pod) if not _was_killed(other)]
        return _was_killed(container) and any(map(matches_rule, exited))
    may_finish = container.restart_policy != "Always" or (container.is_init and not is_sidecar(container.spec))
    return _was_killed(container) or (may_finish and container.last_exit.get("exitCode") == 0)


def _was_killed(container: Container) -> bool:
    return container.last_exit.get("reason") == RESTARTING_ALL


def fix_for_success(container: Container) -> str:
    """Return what to change if a container's own setting restarts it after exit code 0, or ''."""
    if matches_rule(container):
        return "If it is meant to finish, change its `restartPolicyRules` so that none matches exit code 0."
    if not container.is_init and container.spec.get("restartPolicy") == "Always":
        return "If it is meant to finish, change the container's own `restartPolicy` from Always to OnFailure."
    return ""


def finished_early(container: Container) -> Problem | None:
    """Report a container that has finished for good in a pod that is meant to keep running."""
    if container.is_init or container.pod["spec"].get("restartPolicy", "Always") != "Always":
        return None
    if container.state("terminated").get("exitCode") != 0 or container.restart_policy == "Always":
        return None
    cause = f"{container.title} has finished and is not restarted, so its pod cannot be ready."
    fix = "Move it to `initContainers` or to a Job. A pod is ready only while all of its `containers` run."
    evidence = [f"pod {container.pod['metadata']['name']}: exit code 0, restartPolicy {container.restart_policy}"]
    return Problem("ExitsImmediately", cause, fix, evidence)
