"""Signs approved CertificateSigningRequests in every API server that has the CA key."""

import base64
from collections.abc import Sequence
from datetime import timedelta
from pathlib import Path

from windlass.aio.fairness import each
from windlass.apimachinery.names import API_SERVER_USER
from windlass.apimachinery.types import Obj, ObjView
from windlass.apiserver.context import Server
from windlass.certificates import is_rotating
from windlass.clock import housekeeping, rfc3339
from windlass.errors import ApiError, FieldError, StoreUnavailableError, UnknownOutcomeError
from windlass.logs import get_logger
from windlass.plugin.interfaces.authn import ADMIN_GROUP, NODE_GROUP, NODE_PREFIX, UserInfo
from windlass.registry.backend import Backend
from windlass.registry.generic.update import modify
from windlass.registry.options import RequestContext, Target
from windlass_api.certificates.api_hosts import api_hosts
from windlass_kinds.certificates.v1 import GROUP, KINDS, conditions_of
from windlass_kinds.rules.certificate_subject import requested_hosts, subject_of

INTERVAL_SECONDS = 1.0
LIFETIME_SECONDS = 365 * 86400
SIGNERS = {
    "kubernetes.io/kube-apiserver-client": "client auth",
    "kubernetes.io/kube-apiserver-client-kubelet": "client auth",
    "kubernetes.io/kubelet-serving": "server auth",
}
"""The built-in signers and their usages. A client certificate must never be valid for a server."""
KEY_USAGES = frozenset({"digital signature", "key encipherment"})
"""Additional usages that every signer allows."""
(KIND,) = KINDS
log = get_logger(__name__)


def is_due(obj: ObjView) -> bool:
    """Return whether a request is waiting for one of the built-in signers. Pure."""
    decided = conditions_of(obj)
    done = (obj.get("status") or {}).get("certificate") or "Failed" in decided or "Denied" in decided
    return "Approved" in decided and not done and obj["spec"]["signerName"] in SIGNERS


class CertificateSigner:
    """Polls the API server's cache every second."""

    def __init__(self, backend: Backend, pki: Path, service_cidrs: Sequence[str]) -> None:
        self._backend = backend
        self._pki = pki
        self._service_cidrs = service_cidrs

    async def run(self) -> None:
        """Sign until cancelled."""
        while (self._pki / "ca.key").exists():
            await housekeeping(self._backend.clock).sleep(INTERVAL_SECONDS)
            if is_rotating(self._pki):  # the holder of a leaked key can still approve requests
                continue
            async for obj in each(self._backend.reader.list(f"{KIND.plural}.{GROUP}"), 20):
                if is_due(obj):
                    await self._reconcile(obj)

    async def _reconcile(self, obj: ObjView) -> None:
        """Write the certificate, or a Failed condition."""
        name = obj["metadata"]["name"]
        try:
            status: Obj = {"certificate": base64.b64encode(self._sign(obj["spec"])).decode()}
        except ValueError as error:
            now = rfc3339(self._backend.clock.now())
            times = {"lastUpdateTime": now, "lastTransitionTime": now}
            failed = {"type": "Failed", "status": "True", "reason": "SignerValidationFailure", "message": str(error)}
            status = {"conditions": [*conditions_of(obj).values(), {**failed, **times}]}

        def write(current: Obj) -> tuple[Obj, list[FieldError]]:
            if is_due(current):
                current["status"] = {**(current.get("status") or {}), **status}
            return current, []

        context = RequestContext(UserInfo(API_SERVER_USER, (ADMIN_GROUP,)), manager="windlass-signer")
        try:
            await modify(self._backend, context, Target(KIND, "", name, "status"), write)
        except (ApiError, StoreUnavailableError, UnknownOutcomeError) as error:
            log.warning("certificate_not_written", name=name, error=str(error))

    def _sign(self, spec: ObjView) -> bytes:
        from windlass.auth.pki import CertificateAuthority  # noqa: PLC0415 - imports cryptography, which is slow

        usages = spec.get("usages") or ()
        signer = spec["signerName"]
        if set(usages) - KEY_USAGES != {SIGNERS[signer]}:
            raise ValueError(f"usages must be {SIGNERS[signer]!r} and optionally {' and '.join(sorted(KEY_USAGES))}")
        request = base64.b64decode(spec["request"])
        if signer != "kubernetes.io/kube-apiserver-client":
            _check_node(*subject_of(request))
        if "server auth" in usages:
            self._check_hosts(request)
        lifetime = timedelta(seconds=spec.get("expirationSeconds") or LIFETIME_SECONDS)
        return CertificateAuthority(self._pki).certify_request(request, usages, lifetime)

    def _check_hosts(self, request: bytes) -> None:
        """Raise ValueError if the certificate would let a node pose as an API server."""
        user, _ = subject_of(request)
        reserved = api_hosts(self._pki, self._backend.reader, self._service_cidrs, user.removeprefix(NODE_PREFIX))
        for host in requested_hosts(request):
            if host in reserved:
                raise ValueError(f"{host} is reserved for the API servers; request a certificate without it")


def _check_node(user: str, groups: Sequence[str]) -> None:
    """Raise ValueError unless the subject is a node."""
    if groups != [NODE_GROUP]:
        raise ValueError(f"the subject's organization must be {NODE_GROUP}")
    if not user.startswith(NODE_PREFIX):
        raise ValueError(f"the subject's common name must begin with {NODE_PREFIX}")


def build(server: Server) -> CertificateSigner | None:
    """Return the signer, unless the server has no certificate authority."""
    pki_dir = server.settings.pki_dir
    return CertificateSigner(server.own_backend, Path(pki_dir), server.settings.service_cidrs) if pki_dir else None
