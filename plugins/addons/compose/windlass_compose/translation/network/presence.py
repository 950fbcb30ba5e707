"""Requests the container names and the networks that a service would have in Docker. Nodes with that runtime obey it.

The request is on a Service, so it changes no pod. A label on the Namespace grants its exact text.
"""

import hashlib
import json
import re

from windlass import Obj
from windlass_compose.markers import ADDS_LABELS, DOCKER_GRANT_PREFIX, DOCKER_PRESENCE
from windlass_compose.names import namespace_of
from windlass_compose.translation.drafts import Draft, Project
from windlass_compose.translation.network.networks import BRIDGE, networks_of

NUMBER = "{}"
_NAME = re.compile(r"(?!k8s_)[a-zA-Z0-9][\w.-]+", re.ASCII)


def add_presence(project: Project, namespace: Obj) -> None:
    """Annotate one Service of each pod, and add the grants to the manifest of the Namespace."""
    metadata = namespace["metadata"]
    reported = metadata["annotations"][ADDS_LABELS].split()
    for draft in project.drafts.values():
        if draft.host:
            continue  # its host's request includes it
        members = [draft, *draft.guests]
        names = {member.object_name: docker_name(member) for member in members if docker_name(member)}
        networks = _aliases(members)
        services = [obj for obj in draft.objects if obj.get("spec", {}).get("selector") == draft.selector]
        if not services or not (names or networks):
            continue
        text = json.dumps({"names": names, "networks": networks}, sort_keys=True)
        draft.charge(text)
        services[0]["metadata"].setdefault("annotations", {})[DOCKER_PRESENCE] = text
        label = DOCKER_GRANT_PREFIX + hashlib.sha256(text.encode()).hexdigest()[:32]
        metadata["labels"][label] = draft.object_name
        if any(map(_is_explicit, members)):
            reported.append(label)
    metadata["annotations"][ADDS_LABELS] = " ".join(reported)


def docker_name(draft: Draft) -> str:
    """Return the name of a service's containers, with NUMBER for that of the replica, or '' if they get none."""
    project = draft.project
    name: str = draft.source.get("container_name") or ""
    if _NAME.fullmatch(name):
        return name
    if name:
        draft.warn("container_name", "`docker` will not know it; use letters, digits and `_.-`, and no leading `k8s_`")
        return ""
    stem = f"{project.model['name']}-{draft.name}-"
    # A copy in another namespace must not receive the commands that are meant for the original.
    return stem + NUMBER if project.namespace == namespace_of(project.model) and _NAME.fullmatch(stem) else ""


def _aliases(members: list[Draft]) -> dict[str, list[str]]:
    aliases: dict[str, list[str]] = {}
    for draft in members:
        everywhere = [draft.name, *draft.container_names, draft.source.get("hostname") or draft.name]
        for network in networks_of(draft):
            if network.leaves_namespace and network.name != BRIDGE:
                own = draft.section("networks", network.key).get("aliases") or ()
                aliases[network.name] = sorted({*aliases.get(network.name, ()), *everywhere, *own})
    return aliases


def _is_explicit(draft: Draft) -> bool:
    """Return whether the file asks for a name or a shared network, so that a missing grant is worth a warning."""
    return "container_name" in draft.source or any(network.is_named for network in networks_of(draft))
