"""No node gets a serving certificate for a name or address under which clients reach an API server."""

import base64
import ipaddress

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding

from windlass.admission.chain import AdmissionChain
from windlass.api.config import ApiConfig
from windlass.apimachinery.names import CONTROL_PLANE_LABEL
from windlass.auth.pki import CertificateAuthority, CertificateRequest, signing_request
from windlass.certificates import BUILT_IN_HOSTS, certified_hosts
from windlass.registry.backend import Backend, CacheReader
from windlass.testing.kinds import builtin_scheme
from windlass_api.certificates.certificate_signer import CertificateSigner
from windlass_api.certificates.server_hosts import ServerHosts

CONFIG_MAPS = "/api/v1/namespaces/kube-system/configmaps"
RENEWALS = "/apis/windlass.dev/v1/certificaterenewals"
BOOTSTRAPPER = {"user": "system:bootstrap:abcdef", "groups": ("system:bootstrappers", "system:authenticated")}
SERVICE_CIDRS = ("10.96.0.0/12",)
OWN_BALANCER, OTHER_BALANCER, STOPPED_SERVER = "192.0.2.100", "192.0.2.101", "192.0.2.3"


def certify_server(pki, *hosts):
    request = CertificateRequest("kube-apiserver", hosts=(*BUILT_IN_HOSTS, "10.96.0.1", *hosts))
    CertificateAuthority(pki).issue("apiserver", request)


@pytest.fixture
def pki(tmp_path):
    certify_server(tmp_path / "pki", "192.0.2.1", OWN_BALANCER, "api.example.org", "2001:db8::100")
    return tmp_path / "pki"


@pytest.fixture
def config(pki):
    return ApiConfig(pki_dir=str(pki), host="192.0.2.1", service_cidrs=SERVICE_CIDRS)


@pytest.fixture
async def backend(api, tmp_path):
    """A second control plane has published its hosts, and a third is stopped."""
    scheme = builtin_scheme()
    reader = CacheReader(api.cache, scheme)
    backend = Backend(api.store, api.cache, scheme, api.clock, AdmissionChain(), reader)
    certify_server(tmp_path / "second", "192.0.2.2", OTHER_BALANCER, "*.lb.example.org")
    await ServerHosts(backend, tmp_path / "second", "192.0.2.2", SERVICE_CIDRS).publish()
    metadata = {"name": "third", "labels": {CONTROL_PLANE_LABEL: ""}}
    status = {"addresses": [{"type": "InternalIP", "address": STOPPED_SERVER}]}
    await api.ok("POST", "/api/v1/nodes", {"metadata": metadata, "status": status})
    await api.get("/api/v1/nodes")
    return backend


@pytest.fixture
def join(api, backend, tmp_path):
    async def join(address, name="worker", **who):
        spec = {"request": base64.b64encode(signing_request(tmp_path, "node")).decode(), "addresses": [address]}
        body = {"metadata": {"name": name}, "spec": spec}
        return await api.call("POST", "/apis/windlass.dev/v1/nodejoins", body, **(who or BOOTSTRAPPER))

    return join


async def test_a_join_token_gets_no_certificate_for_a_host_of_any_api_server(join):
    for address in (OWN_BALANCER, f"::ffff:{OWN_BALANCER}", "::FFFF:C000:264", "2001:DB8:0::100", OTHER_BALANCER):
        response = await join(address)
        assert (response.status, "clients reach an API server there" in response.json["message"]) == (422, True)
    assert (await join(STOPPED_SERVER)).status == 422


async def test_a_node_does_not_get_the_address_by_reporting_it_or_by_its_name(api, join):
    certificate = base64.b64decode((await join("192.0.2.7", "api.example.org")).json["status"]["certificate"])
    assert certified_hosts(certificate) == ["192.0.2.7"]
    status = {"addresses": [{"type": "InternalIP", "address": OWN_BALANCER}]}
    await api.patch("/api/v1/nodes/api.example.org/status", {"status": status})
    assert (await join(OWN_BALANCER, "api.example.org")).status == 422


async def test_a_host_that_is_added_to_a_running_server_is_reserved_at_once(join, pki):
    assert (await join("192.0.2.7")).status == 201
    certify_server(pki, "192.0.2.7")
    assert (await join("192.0.2.7")).status == 422


async def test_a_control_plane_may_join_at_a_listed_address(join):
    assert (await join(OWN_BALANCER, user="system:apiserver", groups=("system:masters",))).status == 201


async def test_a_removed_control_plane_may_join_as_a_worker(join):
    assert (await join("192.0.2.2")).status == 201


async def test_a_server_publishes_only_additional_hosts_and_follows_its_certificate(api, backend, tmp_path):
    async def published():
        await ServerHosts(backend, tmp_path / "new", "2001:db8::", SERVICE_CIDRS).publish()
        return [config_map["data"]["hosts"].split() for config_map in (await api.get(CONFIG_MAPS))["items"]]

    second = ["*.lb.example.org", OTHER_BALANCER]
    certify_server(tmp_path / "new", "2001:db8::")
    assert await published() == [second]
    for host in ("a.example.org", "b.example.org"):
        certify_server(tmp_path / "new", "2001:db8::", host)
        assert await published() == [second, [host]]


def serving_request(name=None, common_names=()):
    subject = [x509.NameAttribute(x509.NameOID.COMMON_NAME, text) for text in (*common_names, "system:node:worker")]
    subject.append(x509.NameAttribute(x509.NameOID.ORGANIZATION_NAME, "system:nodes"))
    builder = x509.CertificateSigningRequestBuilder().subject_name(x509.Name(subject))
    if name is not None:
        builder = builder.add_extension(x509.SubjectAlternativeName([name]), critical=False)
    pem = builder.sign(ec.generate_private_key(ec.SECP256R1()), hashes.SHA256()).public_bytes(Encoding.PEM)
    return {"request": base64.b64encode(pem), "signerName": "kubernetes.io/kubelet-serving", "usages": ["server auth"]}


async def test_an_approved_request_for_a_host_of_an_api_server_is_not_signed(backend, pki):
    names = ["API.Example.org", "api.example.org.", "*.example.org", "a*.example.org", "x.lb.example.org", OWN_BALANCER]
    names += ["kubernetes", "kubernetes.default.svc", "*.default.svc.cluster.local", "localhost"]
    addresses = [OWN_BALANCER, f"::ffff:{OTHER_BALANCER}", STOPPED_SERVER, "10.96.0.1", "::ffff:127.0.0.1"]
    requests = [serving_request(x509.DNSName(name)) for name in names]
    requests += [serving_request(x509.IPAddress(ipaddress.ip_address(address))) for address in addresses]
    signer = CertificateSigner(backend, pki, SERVICE_CIDRS)
    for request in (*requests, serving_request(common_names=["api.example.org"])):
        with pytest.raises(ValueError, match="is reserved for the API servers"):
            signer._sign(request)
    for name in ("worker", "worker.example.org", "a.b.lb.example.org"):
        assert certified_hosts(signer._sign(serving_request(x509.DNSName(name)))) == [name]


@pytest.mark.parametrize(
    ("node", "hosts", "kept"),
    [
        ("worker", ("worker", "API.example.org", "192.0.2.7", OTHER_BALANCER), ["worker", "192.0.2.7"]),
        ("worker", (OWN_BALANCER,), []),
        ("worker", (STOPPED_SERVER,), []),
        ("third", ("192.0.2.1",), ["192.0.2.1"]),
        ("local", ("127.0.0.1",), ["127.0.0.1"]),
    ],
)
async def test_a_renewal_drops_the_hosts_of_api_servers_except_on_their_machines(api, backend, pki, node, hosts, kept):
    (pki / "node-local.crt").touch()
    user = f"system:node:{node}"
    path, _ = CertificateAuthority(pki, api.clock).issue("earlier", CertificateRequest(user, ("system:nodes",), hosts))
    body = {"spec": {"certificate": base64.b64encode(path.read_bytes()).decode()}}
    response = await api.call("POST", RENEWALS, body, user=user, groups=("system:nodes",))
    renewed = base64.b64decode(response.json["status"]["certificate"])
    usages = x509.load_pem_x509_certificate(renewed).extensions.get_extension_for_class(x509.ExtendedKeyUsage).value
    assert certified_hosts(renewed) == kept
    assert (x509.ExtendedKeyUsageOID.SERVER_AUTH in usages) == bool(kept)


async def test_the_hosts_are_published_again_after_a_change_of_the_certificate_or_the_config_map(
    api, backend, tmp_path
):
    hosts, path = (
        ServerHosts(backend, tmp_path / "second", "192.0.2.2", SERVICE_CIDRS),
        f"{CONFIG_MAPS}/apiserver-hosts-192-0-2-2",
    )
    await hosts.publish_if_changed()
    certify_server(tmp_path / "second", "192.0.2.2", "a.example.org")
    await hosts.publish_if_changed()
    assert (await api.get(path))["data"] == {"hosts": "a.example.org"}
    await hosts.publish_if_changed()
    await api.ok("DELETE", path)
    await api.get(CONFIG_MAPS)
    await hosts.publish_if_changed()
    assert (await api.get(path))["data"] == {"hosts": "a.example.org"}
