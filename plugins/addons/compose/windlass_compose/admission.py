"""Keeps an apply that does not know the images and the claims from giving a service other data.

The API server converts Compose files without reading the cluster.
"""

from windlass import ForbiddenError, ObjView
from windlass.objects import annotations_of, labels_of
from windlass.plugin.interfaces.admission import AdmissionRequest
from windlass_compose.markers import IMAGE_PREFIX, PROJECT_LABEL, VOLUME_NAME


class ImageVolumeAdmission:
    """Rejects an update that removes both the record of an image and a mount that came from it."""

    name = "ComposeImageVolumes"
    admits = ()
    validates = ("deployments.apps",)

    def admit(self, request: AdmissionRequest) -> None:
        """Change nothing."""

    def validate(self, request: AdmissionRequest) -> None:
        """Check a write."""
        if request.old is None or request.obj is None:
            return
        for key, text in annotations_of(request.old).items():
            if not key.startswith(IMAGE_PREFIX) or key in annotations_of(request.obj):
                continue
            from windlass_compose.translation.inputs import ImageFacts  # noqa: PLC0415 - loads the translation

            service = key.removeprefix(IMAGE_PREFIX)
            image = ImageFacts.from_record(text)
            before = _mounts(request.old, service)
            after = _mounts(request.obj, service)
            if not image or not before or after is None:
                continue
            lost = sorted((before - after) & {*image.volumes})
            if lost:
                raise ForbiddenError(
                    f"service {service} would no longer mount its data at {', '.join(lost)}, a VOLUME of its image; "
                    "apply the file with a current `windlass` command, or list that path in the service's `volumes`"
                )


class VolumeNameAdmission:
    """Rejects an update that makes a claim stand for another volume of its project."""

    name = "ComposeVolumeNames"
    admits = ()
    validates = ("persistentvolumeclaims",)

    def admit(self, request: AdmissionRequest) -> None:
        """Change nothing."""

    def validate(self, request: AdmissionRequest) -> None:
        """Check a write."""
        before = annotations_of(request.old or {}).get(VOLUME_NAME)
        after = annotations_of(request.obj or {}).get(VOLUME_NAME)
        old_project = labels_of(request.old or {}).get(PROJECT_LABEL)
        new_project = labels_of(request.obj or {}).get(PROJECT_LABEL)
        is_taken_over = old_project != new_project
        if before and after and before != after and not is_taken_over:
            raise ForbiddenError(
                f"claim {request.name} has the data of volume {before}, not of {after}; "
                "apply the file with a current `windlass` command"
            )


def _mounts(deployment: ObjView, name: str) -> set[str] | None:
    """Return the mount paths of a container, or None if the Deployment has no such container."""
    for container in deployment["spec"]["template"]["spec"]["containers"]:
        if container["name"] == name:
            return {mount["mountPath"] for mount in container.get("volumeMounts") or ()}
    return None
