"""Expiring certificates of Ingresses and of the cluster's CA. Each node reports its machine's other certificates."""

from base64 import b64decode
from collections.abc import AsyncIterator
from datetime import timedelta

from cryptography import x509

from windlass import Obj
from windlass.apis.resources import CONFIGMAPS, SECRETS
from windlass.clock import rfc3339
from windlass.objects import annotations_of
from windlass_diagnosis.checks.ingresses import ISSUER_ANNOTATIONS
from windlass_diagnosis.problem import Problem
from windlass_diagnosis.reader import ClusterReader
from windlass_diagnosis.wording import command, event_line

NOTICE = timedelta(days=21)
CA_NOTICE = timedelta(days=365)
OVERDUE = 1 / 6
"""Issuers renew when a third of the lifetime is left. With this much left, they have failed for a long time."""
REASON = "CertificateExpiring"


async def examine_ingress(ingress: Obj, cluster: ClusterReader) -> AsyncIterator[Problem]:
    """Yield a warning for a certificate that expires soon, and an error for one that has expired."""
    for name in dict.fromkeys(entry.get("secretName", "") for entry in ingress["spec"].get("tls") or ()):
        secret = None
        with cluster.optional():  # the check of Ingresses reports a Secret that is missing or cannot be read
            secret = await cluster.get(SECRETS, name, ingress["metadata"]["namespace"])
        if not secret:
            continue
        chain = _parsed(b64decode(secret.get("data", {}).get("tls.crt", "")))
        if not chain:
            continue
        annotations = {**annotations_of(ingress), **annotations_of(secret)}
        is_renewed = any(
            annotations.get(key, "false") != "false" for key in (*ISSUER_ANNOTATIONS, "cert-manager.io/issuer-name")
        )
        left = chain[0].not_valid_after_utc - cluster.now
        notice = min(NOTICE, _lifetime(chain[0]) * OVERDUE) if is_renewed else NOTICE
        if left < notice:
            fix = "Replace `tls.crt` and `tls.key` in the Secret."
            if is_renewed:
                fix = f"Fix what keeps it from being renewed: see {command('describe', ingress)}."
            evidence = [*map(event_line, (await cluster.warnings(ingress, "CertificateFailed"))[:1])]
            cause = f'The certificate in Secret "{name}" {_end(chain[0], cluster)}.'
            yield Problem(
                REASON, cause, fix, evidence, severity="warning" if left > timedelta() else "error", grace_seconds=None
            )


async def examine_authority(namespace: Obj, cluster: ClusterReader) -> AsyncIterator[Problem]:
    """Yield a warning for kube-system if the CA expires soon. During a rotation, the newest one counts."""
    if namespace["metadata"]["name"] != "kube-system":
        return
    published = await cluster.get(CONFIGMAPS, "kube-root-ca.crt", "kube-system") or {}
    bundle = _parsed(published.get("data", {}).get("ca.crt", "").encode())
    newest = max(bundle, key=lambda certificate: certificate.not_valid_after_utc, default=None)
    if newest and newest.not_valid_after_utc - cluster.now < CA_NOTICE:
        fix = "Replace it before then, with `windlass rotate-ca start`."
        yield Problem(REASON, f"The cluster's CA {_end(newest, cluster)}.", fix, severity="warning")


def _parsed(pem: bytes) -> list[x509.Certificate]:
    try:
        return x509.load_pem_x509_certificates(pem)
    except ValueError, x509.InvalidVersion:
        return []


def _lifetime(certificate: x509.Certificate) -> timedelta:
    return certificate.not_valid_after_utc - certificate.not_valid_before_utc


def _end(certificate: x509.Certificate, cluster: ClusterReader) -> str:
    end = certificate.not_valid_after_utc
    return f"{'expires' if end > cluster.now else 'expired'} at {rfc3339(end)}"
