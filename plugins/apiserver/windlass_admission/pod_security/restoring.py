"""Keeps a restore from lowering a namespace's Pod Security level. Pure."""

from windlass.apis.resources import NAMESPACES
from windlass.objects import labels_of
from windlass.plugin.interfaces.restore import Restore

ENFORCE = "pod-security.kubernetes.io/enforce"


def keep(restore: Restore) -> None:
    """Keep each namespace's present level, unless the backup's is at least as strict."""
    if restore.present is None or restore.allows_revoked_access:
        return
    names = []
    for namespace in restore.objects.of(NAMESPACES):
        current = labels_of(restore.present.counterpart(NAMESPACES, namespace) or namespace).get(ENFORCE)
        # Without the label, the configured level applies, which is at least `privileged`.
        if current == "privileged" or labels_of(namespace).get(ENFORCE) in (current, "restricted"):
            continue
        labels = namespace["metadata"].setdefault("labels", {})
        if current is not None:
            labels[ENFORCE] = current
        elif labels[ENFORCE] == "privileged":
            del labels[ENFORCE]
        else:
            continue
        names.append(restore.name_of(namespace))
    restore.note("keep the Pod Security level of namespaces (see --allow-revoked-access)", names)
