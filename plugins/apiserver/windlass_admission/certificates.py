"""CertificateSubjectRestriction: record who requests a certificate, and deny requests for `system:masters`."""

import base64

from windlass import AdmissionRequest, ForbiddenError
from windlass.plugin.interfaces.authn import ADMIN_GROUP
from windlass_kinds.objects.access import CERTIFICATES_GROUP, subject_of

CLIENT_SIGNER = "kubernetes.io/kube-apiserver-client"
REQUESTER_FIELDS = ("username", "uid", "groups", "extra")
"""The fields that identify the requester."""


class CertificateSubjectRestriction:
    """Records the requester, and denies administrator certificates, which cannot be revoked."""

    name = "CertificateSubjectRestriction"
    keeps_schema = True
    admits = validates = ("certificatesigningrequests.certificates.k8s.io",)

    def admit(self, request: AdmissionRequest) -> None:
        """Set the requester's fields, and overwrite those that the client sent."""
        if request.obj is None or not _is_new(request):
            return
        user = request.user
        spec = request.obj["spec"]
        for key in REQUESTER_FIELDS:
            spec.pop(key, None)
        spec["username"] = user.name
        found = {"uid": user.uid, "groups": list(user.groups), "extra": {k: list(v) for k, v in user.extra.items()}}
        spec |= {key: value for key, value in found.items() if value}

    def validate(self, request: AdmissionRequest) -> None:
        """Reject a client certificate for the group of administrators. Raises ForbiddenError."""
        if request.obj is None or not _is_new(request) or request.obj["spec"].get("signerName") != CLIENT_SIGNER:
            return
        try:
            _, groups = subject_of(base64.b64decode(request.obj["spec"]["request"]))
        except ValueError as error:
            raise ForbiddenError(f"the certificate signing request cannot be read: {error}") from error
        if ADMIN_GROUP in groups:
            raise ForbiddenError(f"use of {CLIENT_SIGNER} signer with {ADMIN_GROUP} group is not allowed")


def _is_new(request: AdmissionRequest) -> bool:
    requested = (request.group, request.resource, request.subresource)
    return request.operation == "CREATE" and requested == (CERTIFICATES_GROUP, "certificatesigningrequests", "")
