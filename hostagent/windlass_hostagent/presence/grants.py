"""Reads the requests for names and networks in Docker, and keeps those that are granted. Pure.

A container's name receives an administrator's `docker exec`, and a Docker network leads to containers outside the
cluster. Any tenant can write the annotation. So it counts only if the Namespace has a label with the hash of its exact
text.
"""

import hashlib
import json
import re
from collections.abc import Iterable, Sequence
from typing import Any

from windlass import Obj
from windlass.apimachinery.meta import (
    annotations_of,
    is_being_deleted,
    is_ready,
    is_terminal,
    labels_of,
    namespaced_name,
)
from windlass_hostlib.presence import Member, Presence, Problem

REQUEST = "windlass.dev/docker-presence"
"""On a Service or a pod: the names in Docker by container, and the aliases by Docker network.

An example is `{"names": {"web": "shop-web-{}"}, "networks": {"edge": ["web"]}}`, where `{}` is the replica's number.
On a pod, only the networks count.
"""
GRANT_PREFIX = "docker.windlass.dev/"
"""The start of the Namespace's label that grants a request. The request's hash follows."""
_NAME = re.compile(r"(?!k8s_)[a-zA-Z0-9][\w.-]+(\{\})?", re.ASCII)


def is_granted(obj: Obj, namespace: Obj | None) -> bool:
    """Return whether a Service or a pod has a request that its Namespace grants."""
    text = annotations_of(obj).get(REQUEST)
    if not text or namespace is None:
        return False
    return GRANT_PREFIX + hashlib.sha256(text.encode()).hexdigest()[:32] in labels_of(namespace)


def selects(service: Obj, pod: Obj) -> bool:
    """Return whether a pod belongs to a Service."""
    selector = service["spec"].get("selector")
    is_near = service["metadata"]["namespace"] == pod["metadata"]["namespace"]
    return bool(is_near and selector and selector.items() <= labels_of(pod).items())


def plan_presence(granted: Iterable[Obj], pods: Sequence[Obj]) -> tuple[list[Presence], list[Problem]]:
    """Return what this node's pods get from the requests of Services and pods.

    A name stays with the oldest Service, even while that has no pod. A restart must not hand it to another project.
    """
    wanted: list[Presence] = []
    problems: list[Problem] = []
    holders: dict[str, str] = {}
    served: set[str] = set()
    for obj in sorted(granted, key=lambda obj: (obj["metadata"]["creationTimestamp"], namespaced_name(obj))):
        key = "/".join([obj["kind"], *namespaced_name(obj)])
        members = _members([obj] if obj["kind"] == "Pod" else [pod for pod in pods if selects(obj, pod)])
        # Copies of a granted request must not multiply a pod's addresses on a network.
        members = [member for member in members if member.uid not in served]
        served.update(member.uid for member in members)
        try:
            names, networks = _parse(annotations_of(obj)[REQUEST])
        except ValueError as error:
            problems += _rejections(members, "InvalidDockerPresence", f"{REQUEST} of {key} is invalid: {error}")
            continue
        if obj["kind"] == "Pod":  # a task only opens connections
            names = {}
            networks = {network: [] for network in networks}
        for container, name in list(names.items()):
            if holders.setdefault(name, key) != key:
                del names[container]
                problems += _rejections(members, "DockerNameInUse", f"the name {name} belongs to {holders[name]}")
        if members:
            wanted.append(Presence(key, members, names, networks))
    return wanted, problems


def _rejections(members: Sequence[Member], reason: str, message: str) -> list[Problem]:
    return [Problem(member.uid, reason, message, is_retried=False) for member in members]


def _members(pods: Sequence[Obj]) -> list[Member]:
    newest_first = sorted(pods, key=lambda pod: pod["metadata"]["creationTimestamp"], reverse=True)
    members = []
    for pod in sorted(newest_first, key=lambda pod: (is_being_deleted(pod), is_terminal(pod))):
        owner = "".join(reference["uid"] for reference in pod["metadata"].get("ownerReferences") or ())
        is_active = not (is_being_deleted(pod) or is_terminal(pod))
        members.append(Member(pod["metadata"]["uid"], owner, is_active, is_ready(pod)))
    return members


def _parse(text: str) -> tuple[dict[str, str], dict[str, list[str]]]:
    """Return the names and the networks of a request. Raises ValueError."""
    request = json.loads(text)
    names = _section(request, "names")
    networks = _section(request, "networks")
    for name in names.values():
        if not isinstance(name, str) or not _NAME.fullmatch(name):
            raise ValueError(f"{name!r} cannot be the name of a container")
    for network, aliases in networks.items():
        if not isinstance(aliases, list) or not all(isinstance(alias, str) for alias in aliases):
            raise ValueError(f"the aliases on {network} must be a list of strings")
    return names, networks


def _section(request: Any, key: str) -> Obj:
    section = request.get(key, {}) if isinstance(request, dict) else None
    if isinstance(section, dict):
        return section
    raise ValueError(f"{key} must be an object within an object")
