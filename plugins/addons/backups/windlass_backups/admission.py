"""Limits the backups that tenants request, and keeps a restoring claim from getting an empty volume."""

from windlass import ObjView
from windlass.errors import ForbiddenError
from windlass.objects import annotations_of, labels_of
from windlass.plugin.interfaces.admission import AdmissionRequest
from windlass.plugin.interfaces.authn import Attributes
from windlass.plugin.node_workers import is_holder_pod
from windlass_backups import names
from windlass_backups.state import choose_repository
from windlass_kinds.objects.volumes import claims_of

MAX_OPEN_REQUESTS = 100
COMMAND_ANNOTATIONS = (names.BEFORE_COMMAND, names.AFTER_COMMAND, names.COMMAND_CONTAINER)


class BackupAdmission:
    """Checks VolumeBackups, the claims that name one, and the pods that could interfere with a task."""

    name = "VolumeBackupAdmission"
    keeps_schema = True
    admits = ("persistentvolumeclaims",)
    validates = ("pods", names.BACKUPS.qualified)

    def admit(self, request: AdmissionRequest) -> None:
        """Ensure that a claim that names a backup gets no empty volume."""
        spec = (request.obj or {}).get("spec") or {}
        source = spec.get("dataSourceRef") or spec.get("dataSource") or {}
        if request.resource != "persistentvolumeclaims" or source.get("apiGroup") != names.GROUP:
            return
        if source.get("namespace") not in (None, "", request.namespace):
            raise _deny(request, "a claim can restore only a backup of its own namespace")
        spec["dataSourceRef"] = {key: value for key, value in source.items() if key != "namespace"}
        # The selector is immutable, so an update may repeat this term, but must not add it.
        if request.old is None or names.excludes_free_volumes(request.old["spec"]):
            names.exclude_free_volumes(spec)

    def validate(self, request: AdmissionRequest) -> None:
        """Check a write."""
        if request.obj is None:
            return
        if request.resource != "pods":
            _check_backup(request, request.obj)
        elif request.old is None:
            _check_claims(request, request.obj)
        else:  # the creator of a pod chooses its commands anyway
            _check_commands(request, request.obj, request.old)


def _deny(request: AdmissionRequest, problem: str) -> ForbiddenError:
    return ForbiddenError(f'{request.resource} "{request.name}" is forbidden: {problem}')


def _may(request: AdmissionRequest, verb: str, subresource: str) -> bool:
    """Return whether the requesting user has a permission on a subresource of the same object."""
    where = (request.group, request.version, request.resource, subresource, request.namespace, request.name)
    return request.authorize is None or bool(request.authorize(Attributes(request.user, verb, *where)).allowed)


def _check_claims(request: AdmissionRequest, pod: ObjView) -> None:
    """Keep containers from a volume that restic fills as root. On another node, a symbolic link could redirect it."""
    claims = {name for name, _ in claims_of(pod)}
    if not claims or is_holder_pod(pod):
        return
    for restore in request.reader.list(names.RESTORES.qualified, request.namespace):
        name = names.temporary_name(restore)
        if name in claims:
            raise _deny(request, f"claim {name} is being filled from a backup; use {restore['spec']['claimName']}")


def _check_commands(request: AdmissionRequest, pod: ObjView, old: ObjView) -> None:
    """Reject a change of the backup commands, which run in the container, by a user who may not use `exec`."""
    new_annotations = annotations_of(pod)
    old_annotations = annotations_of(old)
    for key in COMMAND_ANNOTATIONS:
        if new_annotations.get(key) != old_annotations.get(key) and not _may(request, "create", "exec"):
            raise _deny(request, f"changing the annotation {key} needs the permission to create pods/exec")


def _system_marks(backup: ObjView | None) -> tuple[str | None, str | None]:
    """Return the label of a scheduled backup and the annotation of an imported one. Both exempt it from limits."""
    if backup is None:
        return None, None
    return labels_of(backup).get(names.SCHEDULED), annotations_of(backup).get(names.IMPORTED)


def _check_backup(request: AdmissionRequest, backup: ObjView) -> None:
    is_system = _may(request, "update", "status")
    if _system_marks(backup) != _system_marks(request.old) and not is_system:
        raise _deny(request, f"only the system sets {names.SCHEDULED} and {names.IMPORTED}")
    if request.old is not None or any(_system_marks(backup)):
        return
    namespace = request.reader.get("namespaces", "", request.namespace)
    repositories = request.reader.list(names.REPOSITORIES.qualified)
    if namespace is not None and choose_repository(backup, namespace, repositories) is None:
        advice = "An administrator can run `windlass volumes repository add`, or change a namespaceSelector"
        raise _deny(request, f"namespace {request.namespace} may use no such BackupRepository. {advice}")
    if not is_system and _count_open_requests(request) >= MAX_OPEN_REQUESTS:
        raise _deny(request, f"the namespace has {MAX_OPEN_REQUESTS} unfinished or failed VolumeBackups. Delete some")


def _count_open_requests(request: AdmissionRequest) -> int:
    backups = request.reader.list(names.BACKUPS.qualified, request.namespace)
    requested = [backup for backup in backups if not any(_system_marks(backup))]
    return len([backup for backup in requested if not names.is_stored(backup)])
