"""Moves the workloads that were tied to a lost machine to the new one. Pure.

A workload's ReplicaSets and revisions get the same edits, so no rollout begins, and an undo does not return to the lost
machine. A node would create a missing host path, so a pod whose files are in no backup waits for them instead.

A kept node is one that will join again, so its workloads wait for it. A drill is a trial restore, possibly on a machine
of the original cluster.
"""

import json
from collections import defaultdict
from collections.abc import Collection, Iterator
from itertools import combinations, product
from pathlib import PurePosixPath

from windlass import Obj
from windlass.apis.resources import NODES, PERSISTENTVOLUMECLAIMS, SECRETS
from windlass.errors import BackupError
from windlass.objects import annotations_of, labels_of
from windlass.plugin.interfaces.restore import Restore
from windlass_backups.cluster.templates import HOSTNAME, Template, templates_in
from windlass_backups.host_paths import SPARE_VOLUMES, HostPath, spares_of
from windlass_backups.names import RESTORE_NOW, awaits_backup

LOST_PATHS = "windlass.dev/lost-paths"
"""Annotation of a pod: a JSON list of the host paths that the node waits for instead of creating them."""
AUTOMATIC_LABELS = ("kubernetes.io/", "beta.kubernetes.io/", "node-role.kubernetes.io/control-plane", "windlass.dev/")
SOCKET_DIRECTORIES = ("/run", "/var/run")


def keep_nodes(restore: Restore, names: Collection[str]) -> None:
    """Note the nodes that the user will join again. Raises BackupError for an unknown one."""
    known = sorted(node["metadata"]["name"] for node in restore.backup.of(NODES))
    for name in names:
        if name not in known:
            raise BackupError(f"--keep-node {name}: the backup has no such node. Use one of {', '.join(known)}")
    restore.kept_nodes |= set(names) - {restore.node_name}


def keep_nodes_apart(restore: Restore) -> None:
    """Also keep the nodes whose data would share a directory with another's."""
    if not restore.node_name:
        return
    nodes = _nodes_by_alias(restore)
    paths: defaultdict[str, set[HostPath]] = defaultdict(set)
    for template in templates_in(restore.backup):
        names = template.node_names() & nodes.keys() if template.is_active else set()
        if len(names) == 1:
            paths[nodes[names.pop()]].update(path for path in template.paths() if path.has_data)
    # Of two nodes that collide, the second is kept. The one with this machine's name must therefore come first.
    ordered = sorted(paths, key=lambda name: (name != restore.node_name, name))
    for first, second in combinations(ordered, 2):
        shared = [path.path for path, other in product(paths[first], paths[second]) if _collide(path, other)]
        if shared and restore.kept_nodes.isdisjoint({first, second}):
            restore.kept_nodes.add(second)
            restore.warnings.append(f"nodes {first} and {second} both had data in {min(shared)}, so they stay apart")


def move_workloads(restore: Restore) -> None:
    """Edit the templates that name a lost node or mount its files."""
    nodes = _nodes_by_alias(restore)
    for template in templates_in(restore.objects):
        try:
            lost = {alias: nodes[alias] for alias in template.node_names() & nodes.keys()}
            _move(restore, template, lost)
            if restore.is_drill and lost and restore.node_name not in template.node_names():
                continue  # it stays tied to a node that the drill does not have
            _provide_files(restore, template, is_pinned=bool(lost))
            _warn_of_labels(restore, template)
        except AttributeError, KeyError, TypeError:
            if template.holder["kind"] != "ControllerRevision":  # the API does not validate its data
                raise


def _nodes_by_alias(restore: Restore) -> dict[str, str]:
    """Return the names of the lost nodes, by name and by host name."""
    names = {}
    for node in restore.backup.of(NODES):
        name = node["metadata"]["name"]
        names[name] = name
        names.setdefault(labels_of(node).get(HOSTNAME, name), name)
    return names


def _collide(first: HostPath, second: HostPath) -> bool:
    """Return whether a pod could write to the other's files if both paths were on one machine."""
    first_path = PurePosixPath(first.path)
    second_path = PurePosixPath(second.path)
    is_nested = first_path.is_relative_to(second_path) or second_path.is_relative_to(first_path)
    return is_nested and (first.is_writable or second.is_writable)


def _report(lines: list[str], template: Template, text: str) -> None:
    """Add a line to the plan, once for each workload and not for each of its revisions."""
    if template.is_active:
        lines.append(f"{template.workload['kind'].lower()} {Restore.name_of(template.workload)} {text}")


def _move(restore: Restore, template: Template, lost: dict[str, str]) -> None:
    """Point a template at the new node. `lost` maps each name or host name in it to the lost node's name."""
    moving = {alias for alias, name in lost.items() if name not in restore.kept_nodes}
    former = ", ".join(sorted(set(lost.values())))
    if lost and not moving:
        _report(restore.notes, template, f"waits until node {former} has joined again")
        return
    if moving and template.spec.get("nodeName"):  # the scheduler never sees its pods
        _fill_claims_now(restore, template)
    if not moving or restore.node_name in lost:
        return
    exposed = ", ".join(path.path for path in template.paths() if _can_change_host(path))
    if restore.is_drill and exposed:
        _report(restore.warnings, template, f"does not run in this drill: it could change the original's {exposed}")
        _fill_claims_now(restore, template)
        return
    template.move(moving, restore.node_name)
    _report(restore.notes, template, f"moves from node {former} to {restore.node_name}")


def _can_change_host(path: HostPath) -> bool:
    """Return whether a mount is writable, or may have a socket, which works in a read-only mount too."""
    place = PurePosixPath(path.path)
    is_socket = path.type == "Socket" or place.suffix == ".sock" or any(map(place.is_relative_to, SOCKET_DIRECTORIES))
    return path.is_writable or is_socket


def _claims(restore: Restore, template: Template) -> Iterator[Obj]:
    sources = (volume.get("persistentVolumeClaim") for volume in template.spec.get("volumes") or ())
    names = [source["claimName"] for source in sources if source]
    for claim_template in template.workload["spec"].get("volumeClaimTemplates") or ():
        prefix = f"{claim_template.get('metadata', {}).get('name')}-{template.workload['metadata']['name']}"
        existing = (claim["metadata"]["name"] for claim in restore.objects.of(PERSISTENTVOLUMECLAIMS))
        names += [name for name in existing if name.rpartition("-")[0] == prefix]
    return filter(None, (restore.objects.get(PERSISTENTVOLUMECLAIMS, name, template.namespace) for name in names))


def _fill_claims_now(restore: Restore, template: Template) -> None:
    """Let a template's claims be restored without waiting for a pod to be scheduled."""
    if not template.is_active:
        return
    for claim in filter(awaits_backup, _claims(restore, template)):
        claim["metadata"].setdefault("annotations", {})[RESTORE_NOW] = "true"


def _provide_files(restore: Restore, template: Template, *, is_pinned: bool) -> None:
    """Give the pod a saved copy of each host path, or let it wait instead of starting with an empty one."""
    paths = [path for path in template.paths() if path.has_data]
    if not paths or (template.workload["kind"] == "DaemonSet" and not is_pinned):
        return  # it runs on any new node
    awaited = []
    for path in paths:
        secret = restore.objects.get(SECRETS, path.copy, template.namespace) or {}
        if secret.get("data"):
            _mount_copy(template, path)
            _report(restore.notes, template, f"gets {path.path} as it was last deployed, while that path is missing")
            continue
        _report(restore.warnings, template, f"mounts {path.path}, which is in no backup. It waits until that exists")
        awaited.append(path.path)
    if awaited:
        template.annotate(LOST_PATHS, json.dumps(sorted(awaited)))


def _mount_copy(template: Template, path: HostPath) -> None:
    if path.volume in spares_of(template.pod):
        return
    name = f"saved-{len(template.spec['volumes'])}"
    source = {"secretName": path.copy, "optional": True, "defaultMode": 0o644}
    template.spec["volumes"].append({"name": name, "secret": source})
    earlier = annotations_of(template.pod).get(SPARE_VOLUMES, "")
    template.annotate(SPARE_VOLUMES, f"{earlier} {name}={path.volume}".strip())
    # The next apply may number its volumes differently.
    template.give_to_applier("f:metadata", "f:annotations", f"f:{SPARE_VOLUMES}")
    template.give_to_applier("f:spec", "f:volumes", f'k:{{"name":"{name}"}}')


def _warn_of_labels(restore: Restore, template: Template) -> None:
    """Name the labels that an administrator had set. They describe a machine, so the new one does not get them."""
    for key in sorted(template.label_keys()):
        if not key.startswith(AUTOMATIC_LABELS) and any(key in labels_of(node) for node in restore.backup.of(NODES)):
            _report(restore.warnings, template, f"selects nodes by the label {key}. Set it with `windlass label node`")
