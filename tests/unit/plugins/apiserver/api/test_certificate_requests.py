"""CertificateSigningRequests: asked for, decided on, signed (C149)."""

import asyncio
import base64

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding

from windlass.admission.chain import AdmissionChain
from windlass.auth.pki import CertificateAuthority
from windlass.registry.backend import Backend, CacheReader
from windlass.testing.kinds import builtin_scheme
from windlass_api.certificates.certificate_signer import CertificateSigner

CSRS = "/apis/certificates.k8s.io/v1/certificatesigningrequests"
CLIENT = "kubernetes.io/kube-apiserver-client"
KUBELET = f"{CLIENT}-kubelet"


def request(*groups, user="ann"):
    attributes = [
        *(x509.NameAttribute(x509.NameOID.ORGANIZATION_NAME, group) for group in groups),
        x509.NameAttribute(x509.NameOID.COMMON_NAME, user),
    ]
    builder = x509.CertificateSigningRequestBuilder().subject_name(x509.Name(attributes))
    signed = builder.sign(ec.generate_private_key(ec.SECP256R1()), hashes.SHA256())
    return base64.b64encode(signed.public_bytes(Encoding.PEM)).decode()


def of_unknown_curve():
    """Return a request whose key is on a curve that nobody knows."""
    der = x509.load_pem_x509_csr(base64.b64decode(request("dev"))).public_bytes(Encoding.DER)
    odd = der.replace(bytes.fromhex("2a8648ce3d030107"), bytes.fromhex("2a8648ce3d030177"))
    begin, end = (f"-----{word} CERTIFICATE REQUEST-----\n".encode() for word in ("BEGIN", "END"))
    return base64.b64encode(begin + base64.encodebytes(odd) + end).decode()


def csr(name="ann", signer=CLIENT, usages=("client auth",), asked=None, **spec):
    whole = {"request": asked or request("dev"), "signerName": signer, "usages": list(usages), **spec}
    return {"metadata": {"name": name}, "spec": whole}


def decision(kind):
    return {"status": {"conditions": [{"type": kind, "status": "True", "reason": "Test", "message": ""}]}}


@pytest.fixture
async def signer(api, tmp_path):
    authority = CertificateAuthority(tmp_path / "pki")
    scheme = builtin_scheme()
    backend = Backend(api.store, api.cache, scheme, api.clock, AdmissionChain(), CacheReader(api.cache, scheme))
    running = asyncio.create_task(CertificateSigner(backend, authority.directory, ()).run())
    yield authority
    running.cancel()
    await asyncio.wait((running,))


async def becomes(api, name, key):
    async with asyncio.timeout(30):
        while not (found := (await api.get(f"{CSRS}/{name}"))["status"]).get(key):
            await api.clock.advance(1)
    return found[key]


async def test_every_verb_on_the_object_and_both_subresources(api, tmp_path):
    """C149."""
    group = await api.get("/apis/certificates.k8s.io/v1")
    names = {one["name"] for one in group["resources"]}
    assert {
        "certificatesigningrequests",
        f"{CSRS.rsplit('/', 1)[1]}/approval",
        f"{CSRS.rsplit('/', 1)[1]}/status",
    } <= names
    made = await api.ok("POST", CSRS, csr(username="somebody-else"))
    assert (made["spec"]["username"], made["spec"]["groups"]) == ("admin", ["system:masters", "system:authenticated"])
    async with api.watch(f"{CSRS}?watch=1&resourceVersion={made['metadata']['resourceVersion']}") as events:
        changed = {
            **made,
            "metadata": {**made["metadata"], "labels": {"a": "b"}},
            "spec": {**made["spec"], "signerName": "x/y"},
        }
        put = await api.ok("PUT", f"{CSRS}/ann", changed)
        assert put["spec"] == made["spec"]
        assert (await events.next())["type"] == "MODIFIED"
    assert (await api.patch(f"{CSRS}/ann", {"metadata": {"labels": {"c": "d"}}}))["metadata"]["labels"] == {
        "a": "b",
        "c": "d",
    }
    for part in ("approval", "status"):
        assert (await api.get(f"{CSRS}/ann/{part}"))["metadata"]["name"] == "ann"
    approved = await api.ok("PUT", f"{CSRS}/ann/approval", {**put, "metadata": {"name": "ann"}, **decision("Approved")})
    assert approved["status"]["conditions"][0]["type"] == "Approved"
    issued = base64.b64encode(CertificateAuthority(tmp_path).certificate_path.read_bytes()).decode()
    await api.patch(f"{CSRS}/ann/status", {"status": {"certificate": issued}})
    assert len((await api.get(f"{CSRS}?fieldSelector=spec.signerName%3D{CLIENT}"))["items"]) == 1
    await api.ok("DELETE", f"{CSRS}/ann")
    await api.ok("POST", CSRS, csr())
    await api.ok("DELETE", CSRS)
    assert (await api.get(CSRS))["items"] == []


async def test_an_approved_request_is_signed_for_its_requested_duration(api, signer):
    await api.ok("POST", CSRS, csr(expirationSeconds=3600))
    await api.patch(f"{CSRS}/ann/approval", decision("Approved"))
    made = x509.load_pem_x509_certificate(base64.b64decode(await becomes(api, "ann", "certificate")))
    made.verify_directly_issued_by(x509.load_pem_x509_certificate(signer.certificate_path.read_bytes()))
    assert made.subject.rfc4514_string() == "CN=ann,O=dev"
    lifetime = made.not_valid_after_utc - made.not_valid_before_utc
    assert 3600 <= lifetime.total_seconds() <= 3900


@pytest.mark.parametrize(
    ("asked", "why"),
    [
        (csr(signer=KUBELET), "organization must be system:nodes"),
        (csr(signer=KUBELET, asked=request("system:nodes")), "common name must begin with system:node:"),
        (csr(usages=("client auth", "server auth")), "usages must be 'client auth'"),
        (csr(usages=("digital signature",)), "usages must be 'client auth'"),
    ],
)
async def test_a_signing_failure_reports_its_reason(api, signer, asked, why):
    """No client gets what would pass for the API server's own certificate."""
    await api.ok("POST", CSRS, asked)
    await api.patch(f"{CSRS}/ann/approval", decision("Approved"))
    async with asyncio.timeout(30):
        while len(found := await becomes(api, "ann", "conditions")) < 2:
            await api.clock.advance(1)
    assert (found[1]["type"], why in found[1]["message"]) == ("Failed", True), found


async def test_a_decision_stays(api):
    await api.ok("POST", CSRS, csr())
    await api.patch(f"{CSRS}/ann/approval", decision("Denied"))
    assert (await api.call("PATCH", f"{CSRS}/ann/approval", decision("Approved"),
                           headers={"content-type": "application/merge-patch+json"})).status == 422  # fmt: skip


@pytest.mark.parametrize(
    ("asked", "status", "why"),
    [
        (csr(asked="bm9wZQ=="), 422, "PEM block type must be CERTIFICATE REQUEST"),
        (csr(signer="nobody"), 422, "fully qualified domain"),
        (csr(usages=()), 422, "spec.usages"),
        (csr(expirationSeconds=60), 422, "10 minutes"),
        (csr(asked=request("system:masters")), 403, "is not allowed"),
    ],
)
async def test_invalid_requests_are_rejected(api, asked, status, why):
    """Nobody becomes an administrator that way."""
    answer = await api.call("POST", CSRS, asked)
    assert answer.status == status, answer
    assert why in answer.json["message"]


async def test_a_request_with_an_unsupported_key_is_rejected(api):
    refused = await api.call("POST", CSRS, csr(signer="example.com/signer", asked=of_unknown_curve()))
    assert [cause["field"] for cause in refused.json["details"]["causes"]] == ["spec.request"]
