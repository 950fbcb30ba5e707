"""What a restore of the cluster does with databases."""

from windlass import Obj, ObjView
from windlass.apis.resources import ENDPOINTS, ENDPOINTSLICES, PERSISTENTVOLUMECLAIMS, SECRETS, STATEFULSETS
from windlass.objects import labels_of
from windlass.plugin.interfaces.restore import Restore
from windlass_postgres.archiving import S3_URL
from windlass_postgres.manifests import stateful_set_spec
from windlass_postgres.names import DATABASES, SCOPE_LABEL, Names, ordinal_of


def _is_ours(obj: ObjView) -> bool:
    return SCOPE_LABEL in labels_of(obj)


def keep(restore: Restore) -> None:
    """Keep what describes the data, which a restore does not roll back. An earlier lease would promote a standby."""
    if restore.present is None:
        for record in filter(_is_ours, restore.objects.of(ENDPOINTS)):
            record["metadata"].get("annotations", {}).pop("leader", None)
            record.pop("subsets", None)
        return
    for resource in (ENDPOINTS, SECRETS, STATEFULSETS):
        restore.keep_existing(resource, _is_ours)
    restore.note("keep databases as they are now", restore.keep_existing(DATABASES))


def forget_machines(restore: Restore) -> None:
    """Start each database with one instance, because the new cluster has one machine, and with a read-only archive."""
    for database in restore.objects.of(DATABASES):
        _restart_alone(restore, database)


def _restart_alone(restore: Restore, database: Obj) -> None:
    names = Names.of(database)
    spec = database["spec"]
    status = database.pop("status", None) or {}
    title = restore.name_of(database)

    def belongs(obj: ObjView) -> bool:
        return obj["metadata"]["namespace"] == names.namespace and labels_of(obj).get(SCOPE_LABEL) == names.scope

    present = [entry["name"] for entry in status.get("instances") or ()]
    ordinal = ordinal_of(status.get("primary") or next(iter(present), names.pod(0)))
    archive = status.get("archive") or {}
    # The archive goes on to the last minute. One that was failing may end before the backup of the volume.
    uses_archive = bool(spec.get("backup") and archive.get("lastBackupTime") and not archive.get("error"))
    kept_claim = None if uses_archive else names.claim(ordinal)

    def is_unused(claim: ObjView) -> bool:
        name = claim["metadata"]["name"]
        return belongs(claim) and names.is_claim(name) and name != kept_claim

    for claim in restore.remove_all(PERSISTENTVOLUMECLAIMS, is_unused):
        # The claims were planned before the rules.
        restore.notes[:] = [note for note in restore.notes if f" claim {claim} " not in note]
    restore.remove_all(ENDPOINTS, belongs)
    restore.remove_all(ENDPOINTSLICES, belongs)
    if uses_archive:
        spec["restore"] = {"source": names.name}
    restore.note(f"fill database from {'its archive' if uses_archive else 'the backup of its volume'}", [title])
    if spec.get("backup"):
        spec["backup"]["readOnly"] = True
    _warn(restore, title, spec, uses_archive=uses_archive)
    if status.get("parameterError"):
        spec.pop("parameters", None)
        restore.warnings.append(f"database {title} starts without `spec.parameters`: {status['parameterError']}")
    spec["instances"] = 1
    spec.pop("nodeSelector", None)
    # The pod may start before the operator has run.
    for stateful_set in filter(belongs, restore.objects.of(STATEFULSETS)):
        stateful_set["spec"] |= stateful_set_spec(database, range(ordinal, ordinal + 1), stateful_set)


def _warn(restore: Restore, title: str, spec: Obj, *, uses_archive: bool) -> None:
    if restore.is_drill:
        if uses_archive and S3_URL.fullmatch(spec["backup"]["url"]):
            restore.warnings.append(f"database {title} reads its archive from S3, which needs --allow-egress")
        return
    if spec["instances"] > 1:
        restore.warnings.append(
            f"database {title} has one instance. When its machines have joined, set `spec.instances` to "
            f"{spec['instances']} again"
        )
    if spec.get("backup"):
        restore.warnings.append(
            f"database {title} archives nothing. If the original is gone for good, remove `spec.backup.readOnly`"
        )
