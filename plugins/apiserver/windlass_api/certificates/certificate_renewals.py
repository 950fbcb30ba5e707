"""`/apis/windlass.dev/v1/certificaterenewals`: a node exchanges its certificate for one with a later expiry."""

import base64
from collections.abc import Container
from datetime import timedelta
from pathlib import Path

from windlass.aio.fairness import offload
from windlass.api.http.body import read_body
from windlass.api.http.request import ApiRequest
from windlass.api.http.response import ApiResponse, json_response
from windlass.api.resources.endpoints import RawResource
from windlass.api.resources.handler import creation_context
from windlass.apimachinery.schema import Nested, ObjectSchema, Str
from windlass.apimachinery.scheme import KindDefinition
from windlass.apis.meta.v1 import ApiObject
from windlass.apiserver.context import Server
from windlass.auth.revocation import is_revoked, record_issue, revoked_message
from windlass.errors import FieldError, ForbiddenError
from windlass.plugin.interfaces.authn import NODE_PREFIX
from windlass.registry.errors import invalid
from windlass.registry.generic.decoding import decode_body
from windlass_api.certificates.api_hosts import api_hosts, is_control_plane
from windlass_api.certificates.authority import load_authority

RESOLUTION = timedelta(seconds=1)
"""The resolution of a certificate's times.

A renewal in the second of its Node's deletion must not escape revocation.
"""


class CertificateRenewalSpec(ObjectSchema):
    """The certificate to renew."""

    openapi_name = "dev.windlass.v1.CertificateRenewalSpec"

    certificate = Str("The node's current certificate, PEM in base64.", required=True)


class CertificateRenewalStatus(ObjectSchema):
    """The result."""

    openapi_name = "dev.windlass.v1.CertificateRenewalStatus"

    certificate = Str(
        "The new certificate, PEM in base64. It has the same key, subject and addresses, except an API server's."
    )


class CertificateRenewal(ApiObject):
    """Renews the certificate of the node that sends it."""

    openapi_name = "dev.windlass.v1.CertificateRenewal"

    spec = Nested("The certificate to renew.", CertificateRenewalSpec, required=True)
    status = Nested("The result.", CertificateRenewalStatus)


CERTIFICATE_RENEWALS = KindDefinition(
    "windlass.dev",
    "v1",
    "CertificateRenewal",
    "certificaterenewals",
    "certificaterenewal",
    namespaced=False,
    schema=CertificateRenewal,
    verbs=("create",),
)


class CertificateRenewalHandler:
    """Renews with the CA key in `pki`."""

    def __init__(self, server: Server) -> None:
        self._pki = Path(server.settings.pki_dir)
        self._lifetime_seconds = server.settings.certificate_seconds
        self._backend = server.backend
        self._service_cidrs = server.settings.service_cidrs

    async def create(self, req: ApiRequest) -> ApiResponse:
        """Handle a CertificateRenewal. Raises 403, 422, or 503 if this server has no CA key."""
        context = creation_context(req)
        body = await read_body(req)
        renewal, errors = await offload(decode_body, CERTIFICATE_RENEWALS, body, context, when=body.large)
        if errors:
            raise invalid(CERTIFICATE_RENEWALS, "", errors)
        authority = load_authority(self._pki, self._lifetime_seconds)
        try:
            pem = base64.b64decode(renewal["spec"]["certificate"])
            user, validity = authority.read_own(pem)
        except ValueError as error:
            raise invalid(
                CERTIFICATE_RENEWALS, "", [FieldError("spec.certificate", f"Invalid value: {error}")]
            ) from error
        node = user.removeprefix(NODE_PREFIX)
        if user != req.context.user.name or node == user:
            raise ForbiddenError(f"only a node may renew a certificate, and only its own; this one belongs to {user}")
        if is_revoked(self._backend.cache.lookup, node, validity.issued):
            raise ForbiddenError(revoked_message(node))
        if validity.expires < self._backend.clock.now():
            raise ForbiddenError(f"the certificate of node {node} has expired; run `windlass join` with a new token")
        if not context.dry_run:
            renewed = authority.renew(pem, RESOLUTION, without=self._reserved_hosts(node))
            await record_issue(self._backend.store, node, authority.read_own(renewed)[1].issued)
            renewal["status"] = {"certificate": base64.b64encode(renewed).decode()}
        return json_response(renewal, 201)

    def _reserved_hosts(self, node: str) -> Container[str]:
        """Return what a node may no longer serve. A rejection would let its identity expire, and the node with it."""
        reader = self._backend.reader
        known = reader.get("nodes", "", node)
        if (self._pki / f"node-{node}.crt").exists() or (known is not None and is_control_plane(known)):
            return ()  # it shares the address of its API server, and its machine has the CA's key
        return api_hosts(self._pki, reader, self._service_cidrs, node)


def endpoints(server: Server) -> list[RawResource]:
    """Return `certificaterenewals`."""
    return [RawResource(CERTIFICATE_RENEWALS, {"create": CertificateRenewalHandler(server).create})]
