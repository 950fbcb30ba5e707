"""Build AdmissionReview requests and parse the responses. Pure."""

import binascii
from typing import Any, NamedTuple

import orjson

from windlass.apimachinery.decoding.nulls import null_fields, with_nulls
from windlass.apimachinery.patches.patch import apply_json_patch
from windlass.apimachinery.types import Obj, ObjView
from windlass.errors import ApiError
from windlass.plugin.interfaces.admission import AdmissionRequest
from windlass_api.dynamic_admission.matching import IDENTITY, request_attributes

OPTIONS = {"CREATE": "CreateOptions", "UPDATE": "UpdateOptions", "DELETE": "DeleteOptions"}


class WebhookError(Exception):
    """A webhook's response is missing or invalid."""


class Response(NamedTuple):
    """A webhook's parsed response."""

    allowed: bool
    status: ObjView
    patch: list[Any]
    warnings: list[str]


def build_review(request: AdmissionRequest, uid: str, versions: list[str]) -> bytes:
    """Return the AdmissionReview for a webhook, in the first version that both sides support."""
    version = next(offered for offered in versions if offered in ("v1", "v1beta1"))
    options: Obj = {"apiVersion": "meta.k8s.io/v1", "kind": OPTIONS.get(request.operation, "CreateOptions")}
    if request.dry_run:
        options["dryRun"] = ["All"]
    review_request = {
        "uid": uid,
        **request_attributes(request),
        "object": request.obj and with_nulls(request.obj),
        "oldObject": request.old and with_nulls(request.old),
        "options": None if request.operation == "CONNECT" else options,
    }
    return orjson.dumps(
        {"kind": "AdmissionReview", "apiVersion": f"admission.k8s.io/{version}", "request": review_request}
    )


def read_response(body: bytes, uid: str) -> Response:
    """Parse a webhook's AdmissionReview response. Raises WebhookError."""
    try:
        response = orjson.loads(body)["response"]
        if response["uid"] != uid:
            raise WebhookError(f"expected response.uid={uid!r}, got {response['uid']!r}")
        patch = response.get("patch")
        if patch and response.get("patchType") != "JSONPatch":
            raise WebhookError(f"unsupported patchType {response.get('patchType')!r}")
        decoded = orjson.loads(binascii.a2b_base64(patch, strict_mode=True)) if patch else []
        warnings = [str(text)[:256] for text in response.get("warnings") or ()]
        return Response(response["allowed"] is True, dict(response.get("status") or {}), decoded, warnings)
    except (ValueError, KeyError, TypeError, AttributeError) as error:
        raise WebhookError(f"the response is not an AdmissionReview: {type(error).__name__}: {error}") from None


def patched(obj: Obj, patch: list[Any]) -> Obj:
    """Apply a webhook's patch. It cannot change the object's type or identity. Raises WebhookError."""
    try:
        changed = apply_json_patch(with_nulls(obj), patch)
    except ApiError as error:
        raise WebhookError(f"the patch cannot be applied: {error}") from None
    null_fields(obj).drop(changed)
    if isinstance(changed, dict) and "metadata" not in obj:  # the options of a CONNECT
        return {**changed, "apiVersion": obj["apiVersion"], "kind": obj["kind"]}
    if not isinstance(changed, dict) or not isinstance(changed.get("metadata"), dict):
        raise WebhookError("the result of the patch is not an object")
    before = obj["metadata"]
    metadata = {key: value for key, value in changed["metadata"].items() if key not in IDENTITY}
    metadata |= {key: before[key] for key in IDENTITY if key in before}
    return {**changed, "apiVersion": obj["apiVersion"], "kind": obj["kind"], "metadata": metadata}
