"""The pod templates in a cluster's backup, and the nodes that they name. Pure."""

from collections.abc import Collection, Iterator
from contextlib import suppress
from dataclasses import dataclass

from windlass import Obj
from windlass.apis import resources
from windlass.objects import get_controller_of, is_condition_true, is_terminal
from windlass.plugin.interfaces.stored_objects import StoredObjects
from windlass_backups.host_paths import HostPath, host_paths, template_of

HOSTNAME = "kubernetes.io/hostname"
NAME_KEYS = (HOSTNAME, "metadata.name")
WORKLOADS = (
    resources.DEPLOYMENTS,
    resources.STATEFULSETS,
    resources.DAEMONSETS,
    resources.CRONJOBS,
    resources.REPLICATIONCONTROLLERS,
    resources.REPLICASETS,
    resources.JOBS,
)


@dataclass(frozen=True, slots=True)
class Template:
    """A template or a bare `pod`, the stored object that is its `holder`, and the `workload` that the user manages."""

    pod: Obj
    holder: Obj
    workload: Obj

    @property
    def spec(self) -> Obj:
        """The pod's spec."""
        spec: Obj = self.pod["spec"]
        return spec

    @property
    def namespace(self) -> str:
        """The workload's namespace."""
        return str(self.holder["metadata"]["namespace"])

    @property
    def is_active(self) -> bool:
        """Whether it is the current template of a workload that has not finished."""
        conditions = (self.holder.get("status") or {}).get("conditions")
        has_finished = any(is_condition_true(conditions, end) for end in ("Complete", "Failed"))
        return self.holder is self.workload and not has_finished

    def paths(self) -> list[HostPath]:
        """Return the host paths that it mounts."""
        return list(host_paths(self.pod, self.workload))

    def node_names(self) -> set[str]:
        """Return the names and host names to which it restricts its pods."""
        names = {(self.spec.get("nodeSelector") or {}).get(HOSTNAME)}
        if self.pod is not self.holder:  # the scheduler gives every pod a name
            names.add(self.spec.get("nodeName"))
        names.update(name for values in self._name_lists() for name in values)
        return {name for name in names if name}

    def label_keys(self) -> set[str]:
        """Return the labels that a node may need."""
        required = {
            requirement["key"]
            for requirement in self._requirements()
            if requirement["operator"] not in ("NotIn", "DoesNotExist")
        }
        return required.union(self.spec.get("nodeSelector") or ())

    def move(self, old: Collection[str], new: str) -> None:
        """Name another node. A choice of several keeps the others, which may join again."""
        for fields, key in ((self.spec, "nodeName"), (self.spec.get("nodeSelector") or {}, HOSTNAME)):
            if fields.get(key) in old:
                fields[key] = new
        for values in self._name_lists():
            if any(name in old for name in values):
                values[:] = [new] if len(values) == 1 else [*values, new]

    def annotate(self, key: str, value: str) -> None:
        """Set an annotation of the pods."""
        self.pod.setdefault("metadata", {}).setdefault("annotations", {})[key] = value

    def give_to_applier(self, *path: str) -> None:
        """Let the next apply remove a field of the template, which is named as in `managedFields`."""
        for entry in self.holder["metadata"].get("managedFields") or ():
            fields = entry.get("fieldsV1", {}).get("f:spec", {}).get("f:template")
            if fields and entry.get("operation") == "Apply":
                for key in path:
                    fields = fields.setdefault(key, {})

    def _name_lists(self) -> list[list[str]]:
        return [
            requirement["values"]
            for requirement in self._requirements()
            if requirement["key"] in NAME_KEYS and requirement["operator"] == "In"
        ]

    def _requirements(self) -> Iterator[Obj]:
        affinity = (self.spec.get("affinity") or {}).get("nodeAffinity") or {}
        required = affinity.get("requiredDuringSchedulingIgnoredDuringExecution") or {}
        for term in required.get("nodeSelectorTerms") or ():
            yield from term.get("matchExpressions") or ()
            yield from term.get("matchFields") or ()


def templates_in(objects: StoredObjects) -> Iterator[Template]:
    """Yield the templates of workloads and of their revisions, and the pods that no controller would replace."""
    workloads = {obj["metadata"]["uid"]: obj for resource in WORKLOADS for obj in objects.of(resource)}

    def owner_of(obj: Obj) -> Obj | None:
        return workloads.get((get_controller_of(obj) or {}).get("uid"))

    for obj in workloads.values():
        yield Template(template_of(obj), obj, owner_of(obj) or obj)
    for revision in objects.of(resources.CONTROLLERREVISIONS):
        owner = owner_of(revision)
        if owner:
            with suppress(KeyError, TypeError):  # the API does not validate its data
                yield Template(revision["data"]["spec"]["template"], revision, owner)
    for pod in objects.of(resources.PODS):
        if not get_controller_of(pod) and not is_terminal(pod):
            yield Template(pod, pod, pod)
