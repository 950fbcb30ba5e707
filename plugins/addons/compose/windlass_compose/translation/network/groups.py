"""Services that share a network, PID or IPC namespace. Only the containers of one pod can, so they become that.

The service that the others refer to is the host, and has the workload. Each guest is assembled like any service, and
then moved into the host's pod. All are regular containers, which keep their restart policies; the node starts them in
order.
"""

import re
from collections.abc import Sequence
from typing import Any

from windlass import Obj
from windlass_compose.markers import (
    FILL_VOLUMES,
    GUEST_PREFIX,
    SELINUX_RELABEL,
    SERVICE_LABEL,
    SPARE_VOLUMES,
    START_AFTER,
    STOP_SIGNAL,
    UNPACK_VOLUMES,
    services_of,
)
from windlass_compose.translation.drafts import SHARING, Draft, Project

NAMESPACE_KEYS = ("network_mode", "pid", "ipc")
NETWORK_KEYS = ("ports", "hostname", "extra_hosts", "links", "dns", "mac_address")
"""Docker rejects these in a container that uses the network of another."""
POD_WIDE = {"hostPID": "pid", "hostIPC": "ipc", "runtimeClassName": "runtime"}
GOALS = {"service_started": "started", "service_healthy": "ready", "service_completed_successfully": "completed"}
"""In the order of their strength."""
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"


def find_groups(project: Project) -> None:
    """Set `host` and `guests`. A service without replicas stays by itself, and without a network."""
    targets = {name: _targets(draft) for name, draft in project.drafts.items()}
    for draft in project.drafts.values():
        # Follow the references to the services that use no other's namespaces. Such a root becomes the host.
        roots = []
        pending = [draft]
        seen = {draft.name}
        for member in pending:
            if not targets[member.name]:
                roots.append(member)
            pending += [target for target in targets[member.name] if target.name not in seen]
            seen.update(target.name for target in targets[member.name])
        if len(roots) > 1:
            key = next(key for key in NAMESPACE_KEYS if draft.source.get(key))
            draft.reject(key, f"it can share namespaces with {roots[0].name} or {roots[1].name}; choose one of them")
        elif roots and roots[0] is not draft and draft.replicas:
            draft.host = roots[0]
            draft.host.guests.append(draft)
            _check_guest(draft, draft.host)


def _targets(draft: Draft) -> list[Draft]:
    """Return the services whose namespaces a service uses, and make it depend on them."""
    found = {}
    for key in NAMESPACE_KEYS:
        mode = draft.source.get(key) or ""
        if not mode.startswith(SHARING):
            continue
        kind, _, name = mode.partition(":")
        drafts = draft.project.drafts
        if kind == "service":
            target = drafts.get(name)
        else:
            target = next((other for other in drafts.values() if name in other.container_names), None)
        if target:
            found[target.name] = target
        else:
            draft.reject(key, f"{name} is not in this project; move this service into its file, and use `service:NAME`")
    if found:
        implied = {name: {"condition": "service_started"} for name in found}
        draft.source = draft.source | {"depends_on": implied | draft.section("depends_on")}
    return list(found.values())


def _check_guest(guest: Draft, host: Draft) -> None:
    if guest.borrows_network:
        for key in filter(guest.source.get, NETWORK_KEYS):
            guest.reject(key, f"as in Docker, it conflicts with `network_mode`; move it to the service {host.name}")
    else:
        key = next(key for key in NAMESPACE_KEYS if (guest.source.get(key) or "").startswith(SHARING))
        has_same_mode = guest.source.get("network_mode") == host.source.get("network_mode")
        has_same_networks = sorted(guest.section("networks")) == sorted(host.section("networks"))
        if not (has_same_mode and has_same_networks):
            guest.reject(key, f"it also shares the network of {host.name}; give both the same `networks`")
        guest.warn(key, f"it also shares the network of {host.name}, so they cannot listen on the same port")
    if guest.replicas != host.replicas and host.replicas:
        guest.reject("deploy.replicas", f"it runs in the pods of {host.name}; give both the same number")
    if guest.source.get("pre_start"):
        guest.reject("pre_start", f"it would run before {host.name}; make it a service that this one depends on")


def merge_groups(project: Project, order: Sequence[Draft]) -> None:
    """Move the guests into their hosts' pods. `order` has each service after its dependencies."""
    hosts = [draft for draft in order if draft.guests]
    for host in hosts:
        members = [host, *host.guests]
        for member in members:
            _keep_own_settings(member, members)
        host.pod["containers"] = [member.container for member in members]
        for guest in host.guests:
            _move_volumes(guest, host)
            _move_pod(guest, host)
            _move_metadata(guest, host)
        if any((member.source.get("pid") or "").startswith(SHARING) for member in members):
            host.pod["shareProcessNamespace"] = not host.pod.get("hostPID")
    _merge_dependencies(project, order)


def _keep_own_settings(member: Draft, members: Sequence[Draft]) -> None:
    """Restrict to one container what would otherwise apply to the whole pod."""
    signal = member.annotations.get(STOP_SIGNAL)
    if signal:
        member.annotations[STOP_SIGNAL] = f"{member.object_name}={signal}"
    if member.pod.pop("shareProcessNamespace", False):  # images with s6-overlay fail unless they are PID 1
        member.warn("init", "it has no effect in a shared pod; start the command with an init of the image's own")
    for other in members:
        use = member.section("depends_on", other.name)
        if use:
            # The node would wait for ever for an optional dependency that has failed.
            goal = GOALS[use.get("condition") or "service_started"] if use.get("required", True) else "started"
            rules = member.annotations.get(START_AFTER, "")
            member.annotations[START_AFTER] = f"{rules} {member.object_name}={other.object_name}:{goal}".lstrip()


def _move_volumes(guest: Draft, host: Draft) -> None:
    renamed = {
        volume["name"]: host.add_volume({key: value for key, value in volume.items() if key != "name"})
        for volume in guest.pod.pop("volumes", ())
    }
    for mount in guest.container.get("volumeMounts", ()):
        mount["name"] = renamed[mount["name"]]
    for key in guest.annotations.keys() & {FILL_VOLUMES, SELINUX_RELABEL, SPARE_VOLUMES, UNPACK_VOLUMES}:
        guest.annotations[key] = re.sub(r"[\w-]+", lambda name: renamed.get(name[0], name[0]), guest.annotations[key])
    if guest.node:
        host.pin(guest.node, "volumes")


def _move_pod(guest: Draft, host: Draft) -> None:
    for field, key in POD_WIDE.items():
        if guest.pod.get(field) != host.pod.get(field) and not (guest.source.get(key) or "").startswith(SHARING):
            guest.reject(key, f"it runs in the pod of {host.name}; give both the same value")
    # The guest's own term stays, and keeps this pod apart from one in which the guest runs before or afterwards.
    terms = guest.pod.get("affinity", {}).get("podAntiAffinity", {}).get(REQUIRED, [])
    terms += [term | {"labelSelector": {"matchLabels": host.selector}} for term in terms]
    guest.pod.pop("hostname", None)
    host.pod = _merged(host.pod, guest.pod)
    guest.pod = {}
    names = [sysctl["name"] for sysctl in host.pod.get("securityContext", {}).get("sysctls", ())]
    if len(set(names)) < len(names):
        guest.reject("sysctls", f"they are shared with {host.name}; give each sysctl one value")


def _merged(ours: Any, theirs: Any, field: str = "") -> Any:
    """Merge parts of two pods' specs. Of two grace periods, the longer one wins."""
    if isinstance(ours, dict):
        return theirs | {key: _merged(own, theirs[key], key) if key in theirs else own for key, own in ours.items()}
    if field == "nodeSelectorTerms":  # they are alternatives
        return [_merged(ours[0], theirs[0])]
    if isinstance(ours, list):
        return [*ours, *(item for item in theirs if item not in ours)]
    return max(ours, theirs) if isinstance(ours, int) else ours


def _move_metadata(guest: Draft, host: Draft) -> None:
    host.labels = guest.labels | host.labels | {GUEST_PREFIX + guest.object_name: "true"}
    for key, value in guest.annotations.items():
        if "windlass.dev/" in key:  # these are lists
            host.annotations[key] = " ".join(dict.fromkeys([*host.annotations.get(key, "").split(), *value.split()]))
        host.annotations.setdefault(key, value)
    for manifest in guest.objects:
        spec = manifest.get("spec") or {}
        if "selector" in spec:
            spec["selector"] = spec["selector"] | {SERVICE_LABEL: host.object_name}
        if "podSelector" in spec:
            spec["podSelector"] = {"matchLabels": host.selector}


def _merge_dependencies(project: Project, order: Sequence[Draft]) -> None:
    """Make each host wait for what its guests depend on outside of the pod, unless that in turn waits for the pod."""
    merged: dict[str, Obj] = {draft.name: {} for draft in order if not draft.host}
    awaited: dict[str, set[str]] = {name: {name} for name in merged}  # includes what is awaited indirectly
    for draft in order:
        own = (draft.host or draft).name
        for name in draft.section("depends_on"):
            if name not in project.drafts:
                continue
            other = (project.drafts[name].host or project.drafts[name]).name
            if own not in awaited[other]:
                uses = [use for use in (merged[own].get(name), draft.section("depends_on", name)) if use is not None]
                merged[own][name] = _strictest(uses)
                for names in awaited.values():
                    if own in names and other not in names:
                        names.update(awaited[other])
            elif own != other:
                draft.warn("depends_on", f"it does not wait for {name}, which waits for the pod of {own}")
    for draft in order:  # a guest comes after its host, and so does whatever waits for it
        draft.source = draft.source | {"depends_on": {draft.host.name: {}} if draft.host else merged[draft.name]}


def _strictest(uses: Sequence[Obj]) -> Obj:
    ranks = {condition: rank for rank, condition in enumerate(GOALS)}
    strictest = max(uses, key=lambda use: (use.get("required", True), ranks.get(use.get("condition", ""), 0)))
    return strictest | {"restart": any(use.get("restart") for use in uses)}


def record_guests(workloads: Sequence[Obj]) -> None:
    """Name the guests on their hosts' workloads."""
    for workload in workloads:
        guests = services_of(workload["spec"]["template"])[1:]
        workload["metadata"]["labels"] |= {GUEST_PREFIX + name: "true" for name in guests}
