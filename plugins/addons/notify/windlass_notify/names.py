"""The names that users and other programs see."""

from windlass import ObjView, Resource

PLUGIN = "windlass-notify"
TARGETS = Resource("notify.windlass.dev", "v1", "notificationtargets", namespaced=False)
SECRET_NAMESPACE = "kube-system"  # noqa: S105
JOB_ANNOTATION = "windlass.dev/notify"
ON_END = "true"
ON_FAILURE = "failure"


def secret_name(target: str) -> str:
    """Return the name of the Secret whose key `url` has a target's URL."""
    return f"{PLUGIN}-{target}"


def namespaces_of(target: ObjView) -> list[str]:
    """Return the namespaces whose members a target belongs to. A target of the whole cluster has none."""
    return list(target.get("spec", {}).get("namespaces") or ())
