"""The revisions of a workload: a Deployment's ReplicaSets, or the ControllerRevisions of the other kinds."""

from typing import NamedTuple

from windlass import Obj
from windlass.apimachinery.meta import annotations_of, is_controlled_by
from windlass.apimachinery.selectors import format_label_selector
from windlass.apis.resources import CONTROLLERREVISIONS, REPLICASETS
from windlass.commands import Scope

NUMBER = "deployment.kubernetes.io/revision"
CHANGE_CAUSE = "kubernetes.io/change-cause"
HASH_LABEL = "pod-template-hash"
GATE_FAILED = "windlass.dev/gate-failed"
GATE_KEYS = ("windlass.dev/gate", "windlass.dev/gate-opened", "windlass.dev/gate-waiting", GATE_FAILED)


class Revision(NamedTuple):
    """A pod template that a workload has had."""

    number: int
    template: Obj
    change_cause: str | None

    def is_current(self, workload: Obj) -> bool:
        """Return whether the workload has this template now."""
        from windlass_kinds.objects.workloads import comparable_template  # noqa: PLC0415 - imports the schemas

        return comparable_template(self.template) == comparable_template(workload["spec"]["template"])

    def restoring_patch(self, workload: Obj) -> list[Obj]:
        """Return the JSON patch that gives the workload this template, and the change cause that describes it.

        It removes a gate, which was meant for the template that is replaced.
        """
        annotations = {**annotations_of(workload), CHANGE_CAUSE: self.change_cause, **dict.fromkeys(GATE_KEYS)}
        kept = {key: value for key, value in annotations.items() if value is not None}
        # Only if they differ: the controller writes annotations too, and a stale copy would undo that.
        is_changed = kept != annotations_of(workload)
        changes = [{"op": "add", "path": "/metadata/annotations", "value": kept}] if is_changed else []
        return [{"op": "replace", "path": "/spec/template", "value": self.template}, *changes]


def revisions_of(scope: Scope, workload: Obj) -> dict[int, Revision]:
    """Return the revisions by number, the oldest first."""
    is_deployment = workload["kind"] == "Deployment"
    selector = format_label_selector(workload["spec"]["selector"])
    revisions = [
        _of_replica_set(obj) if is_deployment else _of_controller_revision(obj)
        for obj in scope.items(REPLICASETS if is_deployment else CONTROLLERREVISIONS, selector)
        if is_controlled_by(obj, workload["metadata"]["uid"])
    ]
    return {
        revision.number: revision
        for revision in sorted(revisions, key=lambda revision: revision.number)
        if revision.number
    }


def _of_replica_set(replica_set: Obj) -> Revision:
    annotations = annotations_of(replica_set)
    template = replica_set["spec"]["template"]
    template["metadata"]["labels"].pop(HASH_LABEL, None)
    number = annotations.get(NUMBER, "")
    return Revision(int(number) if number.isdecimal() else 0, template, annotations.get(CHANGE_CAUSE))


def _of_controller_revision(revision: Obj) -> Revision:
    """Read a revision's data, which is a strategic merge patch that replaces the template."""
    template = {key: value for key, value in revision["data"]["spec"]["template"].items() if key != "$patch"}
    return Revision(revision["revision"], template, annotations_of(revision).get(CHANGE_CAUSE))
