"""Keeps an apply that does not know a service's image from unmounting the data of its VOLUME.

The API server converts Compose files without reading the cluster, and so does the command of an earlier release.
"""

from windlass import ForbiddenError, ObjView
from windlass.objects import annotations_of
from windlass.plugin.interfaces.admission import AdmissionRequest
from windlass_compose.markers import IMAGE_PREFIX


class ImageVolumeAdmission:
    """Rejects an update that removes both the record of an image and a mount that came from it."""

    name = "ComposeImageVolumes"
    only_listed = True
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

            service, image = key.removeprefix(IMAGE_PREFIX), ImageFacts.from_record(text)
            before, after = _mounts(request.old, service), _mounts(request.obj, service)
            if image and before and after is not None and (lost := sorted((before - after) & {*image.volumes})):
                raise ForbiddenError(
                    f"service {service} would no longer mount its data at {', '.join(lost)}, a VOLUME of its image; "
                    "apply the file with a current `windlass` command, or list that path in the service's `volumes`"
                )


def _mounts(deployment: ObjView, name: str) -> set[str] | None:
    for container in deployment["spec"]["template"]["spec"]["containers"]:
        if container["name"] == name:
            return {mount["mountPath"] for mount in container.get("volumeMounts") or ()}
    return None
