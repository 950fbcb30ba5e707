"""The part of NodeRestriction that limits a node's token requests to the audiences that its pods need."""

from collections.abc import Iterator

from windlass import AdmissionRequest, Attributes, ForbiddenError, ObjView
from windlass_kinds.objects.volumes import claims_of

VERB = "request-serviceaccounts-token-audience"


def check_audience(request: AdmissionRequest, node: str) -> None:
    """Reject a TokenRequest for an audience that the bound pod's volumes do not name, and that no role allows."""
    spec = (request.obj or {}).get("spec") or {}
    pod = request.reader.get("pods", request.namespace, (spec.get("boundObjectRef") or {}).get("name") or "")
    if pod is None or pod["spec"].get("nodeName") != node:
        return  # the API server rejects the binding
    audience, *others = spec.get("audiences") or [""]
    if others:
        raise ForbiddenError(f"node {node} may only request a token for one audience")
    if not (_is_projected(pod, audience) or _is_for_driver(pod, audience, request) or _is_granted(audience, request)):
        raise ForbiddenError(
            f'node {node} may not request a token for the audience "{audience}", because no volume of pod '
            f"{pod['metadata']['name']} needs it; add it to the tokenRequests of a CSIDriver, or grant the verb {VERB}"
        )


def _is_projected(pod: ObjView, audience: str) -> bool:
    sources = (
        source for volume in pod["spec"].get("volumes", ()) for source in volume.get("projected", {}).get("sources", ())
    )
    return any(
        source["serviceAccountToken"].get("audience", "") == audience
        for source in sources
        if "serviceAccountToken" in source
    )


def _is_for_driver(pod: ObjView, audience: str, request: AdmissionRequest) -> bool:
    """Return whether the driver of a pod's volume requests the audience.

    A volume plugin of Windlass has no CSIDriver object in which to declare its audiences, so it may request any.
    """
    for volume in _volumes(pod, request):
        if "flexVolume" in volume:
            return True
        if "csi" in volume:
            driver = request.reader.get("csidrivers.storage.k8s.io", "", volume["csi"]["driver"])
            if driver is None or any(
                token.get("audience", "") == audience for token in driver["spec"].get("tokenRequests", ())
            ):
                return True
    return False


def _volumes(pod: ObjView, request: AdmissionRequest) -> Iterator[ObjView]:
    """Yield a pod's volumes, and the specs of the PersistentVolumes of its claims."""
    yield from pod["spec"].get("volumes", ())
    for name, _ in claims_of(pod):
        claim = request.reader.get("persistentvolumeclaims", request.namespace, name)
        if not claim:
            continue
        volume = request.reader.get("persistentvolumes", "", claim["spec"].get("volumeName", ""))
        if volume:
            yield volume["spec"]


def _is_granted(audience: str, request: AdmissionRequest) -> bool:
    wanted = Attributes(request.user, VERB, "", "v1", audience, namespace=request.namespace, name=request.name)
    return request.authorize is not None and request.authorize(wanted).allowed is True
