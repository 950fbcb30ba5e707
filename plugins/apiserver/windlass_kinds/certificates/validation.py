"""Validation of signing requests: their PEM blocks, signer names and conditions."""

import base64
import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from windlass.apimachinery import names
from windlass.apimachinery.field_errors import duplicates, invalid, invalid_each, not_supported, required
from windlass.errors import FieldError

DECISIONS = ("Approved", "Denied")
FINAL = (*DECISIONS, "Failed")
"""Conditions that are only ever True, and never removed."""
USAGES = (
    "signing",
    "digital signature",
    "content commitment",
    "key encipherment",
    "key agreement",
    "data encipherment",
    "cert sign",
    "crl sign",
    "encipher only",
    "decipher only",
    "any",
    "server auth",
    "client auth",
    "code signing",
    "email protection",
    "s/mime",
    "ipsec end system",
    "ipsec tunnel",
    "ipsec user",
    "timestamping",
    "ocsp signing",
    "microsoft sgc",
    "netscape sgc",
)
MIN_SECONDS = 600
# As in Kubernetes: a domain (253), a slash, a namespace (63), a dot and a name (253).
MAX_SIGNER_LENGTH = 571
PEM_TYPE = re.compile(rb"-----BEGIN (.*)-----")


def validate_spec(spec: Mapping[str, Any]) -> Iterator[FieldError]:
    """Check a signing request's spec."""
    problem = _request_problem(base64.b64decode(spec.get("request") or ""))
    if problem:
        yield invalid("spec.request", "<certificate request>", problem)
    signer = spec.get("signerName") or ""
    yield from invalid_each("spec.signerName", signer, _signer_problems(signer))
    if not spec.get("usages"):
        yield required("spec.usages")
    yield from (
        not_supported("spec.usages", usage, USAGES) for usage in spec.get("usages") or () if usage not in USAGES
    )
    yield from duplicates("spec.usages", spec.get("usages") or ())
    seconds = spec.get("expirationSeconds")
    if seconds is not None and seconds < MIN_SECONDS:
        yield invalid(
            "spec.expirationSeconds", seconds, "may not specify a duration less than 600 seconds (10 minutes)"
        )


def _request_problem(pem: bytes) -> str:
    from cryptography import exceptions, x509  # noqa: PLC0415 - slow to import, and clients import this module

    if PEM_TYPE.findall(pem)[:1] != [b"CERTIFICATE REQUEST"]:
        return "PEM block type must be CERTIFICATE REQUEST"
    try:
        return "" if x509.load_pem_x509_csr(pem).is_signature_valid else "the request's signature is invalid"
    except (ValueError, exceptions.UnsupportedAlgorithm, x509.InvalidVersion) as error:
        return f"must be a PKCS#10 certificate request: {error}"


def _signer_problems(signer: str) -> list[str]:
    domain, *path = signer.split("/")
    if len(path) != 1:
        return ["must be a fully qualified domain and path of the form 'example.com/signer-name'"]
    if signer == "kubernetes.io/legacy-unknown":
        return ["the legacy signerName is not allowed via this API version"]
    if len(signer) > MAX_SIGNER_LENGTH:
        return [names.max_length_message(MAX_SIGNER_LENGTH)]
    segments = (problem for segment in path[0].split(".") for problem in names.validate_dns1123_subdomain(segment))
    return [*names.validate_domain_name(domain), *segments]


def validate_status(status: Mapping[str, Any]) -> Iterator[FieldError]:
    """Check the conditions and the certificate."""
    conditions: Sequence[Mapping[str, Any]] = status.get("conditions") or ()
    types = [condition.get("type") for condition in conditions]
    yield from duplicates("status.conditions", types, "type")
    if all(name in types for name in DECISIONS):
        yield invalid("status.conditions", "Denied", "Approved and Denied conditions are mutually exclusive")
    for index, condition in enumerate(conditions):
        allowed = ("True",) if types[index] in FINAL else ("True", "False", "Unknown")
        if condition.get("status") not in allowed:
            yield not_supported(f"status.conditions[{index}].status", condition.get("status"), allowed)
    if status.get("certificate") and not _has_only_certificates(base64.b64decode(status["certificate"])):
        yield invalid("status.certificate", "<certificate data>", "must be one or more PEM-encoded X.509 certificates")


def _has_only_certificates(pem: bytes) -> bool:
    from cryptography import x509  # noqa: PLC0415 - as above

    try:
        return len(x509.load_pem_x509_certificates(pem)) == len(PEM_TYPE.findall(pem))
    except ValueError, x509.InvalidVersion:
        return False
