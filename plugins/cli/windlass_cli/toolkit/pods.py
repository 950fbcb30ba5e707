"""Finds the pods behind a workload or a Service, and the container that a command means."""

import click

from windlass import Obj, WindlassError
from windlass.apimachinery.meta import annotations_of, is_being_deleted, is_ready
from windlass.apis.resources import PODS
from windlass.commands import Scope, Target

DEFAULT_CONTAINER = "kubectl.kubernetes.io/default-container"
CONTAINER_LISTS = ("initContainers", "containers", "ephemeralContainers")


def pod_selector(target: Target, obj: Obj) -> str:
    """Return the label selector of an object's pods. Raises WindlassError if it has none."""
    from windlass.apimachinery.selectors import format_label_selector  # noqa: PLC0415 - a named pod needs none

    selector = obj.get("spec", {}).get("selector")
    if isinstance(selector, dict):
        text = format_label_selector(selector)
        if text:
            return text
    advice = "; name one of its Jobs, which `windlass get jobs` lists" if target.kind.kind == "CronJob" else ""
    raise WindlassError(f"{target.label} does not select any pods{advice}")


def running_pod(scope: Scope, target: Target) -> Obj:
    """Return the named pod, or the healthiest pod of a workload or Service. Raises WindlassError unless it runs."""
    pod = scope.get(target.kind.resource, target.name)
    if target.kind.resource != PODS:
        pods = scope.items(PODS, pod_selector(target, pod))
        if not pods:
            raise WindlassError(f"{target.label} has no pods; `windlass why {target.label}` shows the cause")
        pod = max(pods, key=_health)
    name = pod["metadata"]["name"]
    status = pod["status"]
    # An init container can run while its pod is Pending.
    if status.get("phase") != "Running" and not any("running" in entry["state"] for entry in container_statuses(pod)):
        raise WindlassError(f"pod/{name} is not running: it is {status.get('phase')}; see `windlass why pod/{name}`")
    return pod


def _health(pod: Obj) -> tuple[bool, ...]:
    return pod["status"].get("phase") == "Running", not is_being_deleted(pod), is_ready(pod)


def container_names(pod: Obj) -> list[str]:
    """Return the names of all containers of a pod, in the order in which they start."""
    return [container["name"] for key in CONTAINER_LISTS for container in pod["spec"].get(key) or ()]


def container_statuses(pod: Obj) -> list[Obj]:
    """Return the statuses of all containers of a pod."""
    keys = (f"{key.removesuffix('s')}Statuses" for key in CONTAINER_LISTS)
    return [status for key in keys for status in pod.get("status", {}).get(key) or ()]


def default_container(pod: Obj) -> str:
    """Return the container that the pod's annotation names, or else its first one."""
    annotated = annotations_of(pod).get(DEFAULT_CONTAINER)
    return str(annotated if annotated in container_names(pod) else pod["spec"]["containers"][0]["name"])


def choose_container(pod: Obj, requested: str) -> str:
    """Return the requested container or the default one, and report a choice among several."""
    names = container_names(pod)
    if requested and requested not in names:
        raise WindlassError(f'pod/{pod["metadata"]["name"]} has no container "{requested}", only {", ".join(names)}')
    if not requested and len(names) > 1 and DEFAULT_CONTAINER not in annotations_of(pod):
        click.echo(f'Defaulted container "{default_container(pod)}" out of: {", ".join(names)}', err=True)
    return requested or default_container(pod)
