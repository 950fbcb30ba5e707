"""Ingresses with their Services, EndpointSlices and TLS Secrets."""

import base64
import datetime as dt
from ipaddress import ip_address

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from cryptography.x509.oid import NameOID

from windlass.apimachinery.meta import key_of
from windlass_network.ingress.certificates import read_certificate
from windlass_network.ingress.model import Cluster
from windlass_network.ingress.plan import group_slices, plan_ingress


def make_secret(name="tls", host="a.example", other_key=False, key=None):
    key, second = key or ec.generate_private_key(ec.SECP256R1()), ec.generate_private_key(ec.SECP256R1())
    subject = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, host)])
    now = dt.datetime.now(dt.UTC)
    alternative = x509.IPAddress(ip_address(host)) if host.replace(".", "").isdecimal() else x509.DNSName(host)
    certificate = (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(subject)
        .public_key(key.public_key())
        .serial_number(1)
        .not_valid_before(now - dt.timedelta(days=1))
        .not_valid_after(now + dt.timedelta(days=1))
        .add_extension(x509.SubjectAlternativeName([alternative]), critical=False)
        .sign(key, hashes.SHA256())
    )
    kept = (second if other_key else key).private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    data = {"tls.crt": certificate.public_bytes(Encoding.PEM), "tls.key": kept}
    return {
        "metadata": {"name": name, "namespace": "shop"},
        "type": "kubernetes.io/tls",
        "data": {field: base64.b64encode(value).decode() for field, value in data.items()},
    }


def service(name="web", **spec):
    ports = [{"name": "http", "port": 80}, {"name": "admin", "port": 81}]
    return {"metadata": {"name": name, "namespace": "shop"}, "spec": {"ports": ports, **spec}}


def slice_of(service_name="web", *addresses, ready=True):
    return {
        "metadata": {
            "name": f"{service_name}-x", "namespace": "shop", "labels": {"kubernetes.io/service-name": service_name},
        },
        "addressType": "IPv4",
        "endpoints": [{"addresses": [a], "conditions": {"ready": ready}} for a in addresses],
        "ports": [{"name": "http", "port": 8080}, {"name": "admin", "port": 8081}],
    }  # fmt: skip


def path(text="/", kind="Prefix", name="web", port=None):
    return {"path": text, "pathType": kind, "backend": {"service": {"name": name, "port": port or {"number": 80}}}}


def ingress(name="main", *paths, host="a.example", created="2026-01-01T00:00:00Z", annotations=None, **spec):
    rule = {"http": {"paths": list(paths or [path()])}}
    rule = {**rule, "host": host} if host else rule
    prefixed = {f"nginx.ingress.kubernetes.io/{key}": value for key, value in (annotations or {}).items()}
    return {
        "apiVersion": "networking.k8s.io/v1",
        "kind": "Ingress",
        "metadata": {
            "name": name, "namespace": "shop", "uid": name, "creationTimestamp": created, "annotations": prefixed,
        },
        "spec": {"rules": [rule], **spec},
    }  # fmt: skip


def cluster(*ingresses, services=None, slices=None, secrets=()):
    services = services if services is not None else [service(), service("next")]
    slices = slices if slices is not None else [slice_of("web", "10.0.0.1", "10.0.0.2"), slice_of("next", "10.0.0.3")]
    return Cluster(
        ingresses,
        {f"shop/{one['metadata']['name']}": one for one in services},
        group_slices({one["metadata"]["name"]: one for one in slices}),
        {key_of(one): one for one in secrets},
    )


def plan(*ingresses, **objects):
    return plan_ingress(cluster(*ingresses, **objects), read_certificate)


def opaque_secret(name, **data):
    encoded = {key: base64.b64encode(value).decode() for key, value in data.items()}
    return {"metadata": {"name": name, "namespace": "shop"}, "data": encoded}


def route(host, text="/", annotations=None, kind="Prefix", service="web", **spec):
    """Return an Ingress with one path."""
    name = f"{host}{text}{service}".replace("\n", "")
    return ingress(name, path(text, kind, service), host=host, annotations=annotations, **spec)


def foreign(obj):
    """Return an Ingress or a Secret in a second namespace."""
    return {**obj, "metadata": {**obj["metadata"], "namespace": "other"}}


def tls(secret, *hosts):
    return [{"secretName": secret, "hosts": list(hosts)}]
