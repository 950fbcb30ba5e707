"""ServiceAccount: set a pod's service account, and add its token volume and image pull secrets."""

from windlass import AdmissionRequest, ForbiddenError, Obj, ObjView
from windlass.apimachinery.names import MIRROR_ANNOTATION, ROOT_CA
from windlass.objects import annotations_of
from windlass_admission.phases import Mutating
from windlass_kinds.objects.pods import TOKEN_MOUNT_PATH

DEFAULT = "default"
VOLUME_PREFIX = "kube-api-access-"
VOLUME = f"{VOLUME_PREFIX}token"
"""The same name in all pods, so that pods of one template have equal specs."""
TOKEN_SECONDS = 3607
"""Kubernetes' value: about an hour, and distinct from any lifetime that a user would request."""


class ServiceAccount(Mutating):
    """Sets a pod's service account, `default` if it names none, and adds that account's token and pull secrets."""

    name = "ServiceAccount"
    keeps_schema = True
    admits = ("pods",)

    def admit(self, request: AdmissionRequest) -> None:
        """Fill the account's name, its pull secrets and its volume.

        Raises ForbiddenError for an account that does not exist.
        """
        pod = request.obj
        if (
            request.operation != "CREATE"
            or request.resource != "pods"
            or request.subresource
            or request.group
            or pod is None
        ):
            return
        if MIRROR_ANNOTATION in annotations_of(pod):
            return  # a static pod does not use the API, so it has no account
        spec = pod["spec"]
        name = spec.get("serviceAccountName") or spec.get("serviceAccount") or DEFAULT
        # `serviceAccount` is the deprecated alias, which Kubernetes keeps equal.
        spec["serviceAccountName"] = spec["serviceAccount"] = name
        account = request.reader.get("serviceaccounts", request.namespace, name)
        if account is None and name != DEFAULT:
            raise ForbiddenError(
                f'pods "{request.name}" is forbidden: error looking up service account {request.namespace}/{name}: '
                f'serviceaccount "{name}" not found'
            )
        # The account `default` is created shortly after its namespace. Until then, assume that it exists.
        account = account or {}
        if account.get("imagePullSecrets") and not spec.get("imagePullSecrets"):
            spec["imagePullSecrets"] = [dict(reference) for reference in account["imagePullSecrets"]]
        if mounts_token(spec, account):
            add_volume(spec)


def mounts_token(spec: ObjView, account: ObjView) -> bool:
    """Return whether a pod gets the token. The pod's setting overrides the account's, and the default is True."""
    own = spec.get("automountServiceAccountToken")
    return bool(account.get("automountServiceAccountToken", True) if own is None else own)


def add_volume(spec: Obj) -> None:
    """Mount the volume in every container that has no mount at its path. An existing volume of that name is kept."""
    volumes = spec.get("volumes") or []
    own = next((volume["name"] for volume in volumes if volume["name"].startswith(VOLUME_PREFIX)), "")
    name = own or VOLUME
    is_used = False
    for container in (*(spec.get("initContainers") or ()), *(spec.get("containers") or ())):
        mounts = container.get("volumeMounts") or []
        if all(mount["mountPath"] != TOKEN_MOUNT_PATH for mount in mounts):
            container["volumeMounts"] = [*mounts, {"name": name, "readOnly": True, "mountPath": TOKEN_MOUNT_PATH}]
            is_used = True
    if is_used and not own:
        # 420 is 0644, Kubernetes' default mode.
        spec["volumes"] = [*volumes, {"name": name, "projected": {"defaultMode": 420, "sources": _sources()}}]


def _sources() -> list[Obj]:
    """Return a new copy of the volume's sources, because later plugins may change them."""
    namespace = {"path": "namespace", "fieldRef": {"apiVersion": "v1", "fieldPath": "metadata.namespace"}}
    return [
        {"serviceAccountToken": {"expirationSeconds": TOKEN_SECONDS, "path": "token"}},
        {"configMap": {"name": ROOT_CA, "items": [{"key": "ca.crt", "path": "ca.crt"}]}},
        {"downwardAPI": {"items": [namespace]}},
    ]
