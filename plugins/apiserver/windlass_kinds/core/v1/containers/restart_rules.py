"""A container's own `restartPolicy` and its `restartPolicyRules`. Pure."""

from windlass.apimachinery.types import ObjView

RESTART_ALL = "RestartAllContainers"


def policy_of(spec: ObjView, container: ObjView) -> str:
    """Return the restart policy of a container in a pod spec, which applies if none of its rules does."""
    return str(container.get("restartPolicy") or spec.get("restartPolicy") or "Always")


def action_for(container: ObjView, exit_code: int) -> str:
    """Return the action of the first rule that matches an exit code, or ''. Every action restarts the container."""
    for rule in container.get("restartPolicyRules") or ():
        codes = rule.get("exitCodes") or {}
        matching_operator = "In" if exit_code in (codes.get("values") or ()) else "NotIn"
        if codes.get("operator") == matching_operator:
            return str(rule["action"])
    return ""


def policy_after(spec: ObjView, container: ObjView, exit_code: int) -> str:
    """Return the restart policy that applies to an exit. A matching rule counts as Always."""
    return "Always" if action_for(container, exit_code) else policy_of(spec, container)


def has_own_policies(spec: ObjView) -> bool:
    """Return whether a container has rules, or a restart policy other than that which makes it a sidecar."""
    if any(container.get("restartPolicy") for container in spec.get("containers") or ()):
        return True
    return any(
        container.get("restartPolicyRules") or container.get("restartPolicy") in ("Never", "OnFailure")
        for container in spec.get("initContainers") or ()
    )


def can_restart_all(spec: ObjView) -> bool:
    """Return whether a container's exit can restart all containers of the pod."""
    return any(
        rule.get("action") == RESTART_ALL
        for field in ("initContainers", "containers")
        for container in spec.get(field) or ()
        for rule in container.get("restartPolicyRules") or ()
    )
