"""The Secrets of a database."""

import base64
import secrets
from datetime import datetime, timedelta

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from windlass import Obj, ObjView
from windlass_postgres.names import APPLICATION, PORT, Names

VALIDITY = timedelta(days=36500)
"""An expiry would stop replication, and the operator may be uninstalled by then."""


def server_secret(names: Names, now: datetime) -> Obj:
    """Return a new password, and the certificate with which the instances serve clients and recognize each other."""
    authority_key = ec.generate_private_key(ec.SECP256R1())  # discarded, so that it never signs anything else
    key = ec.generate_private_key(ec.SECP256R1())
    issuer = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, f"{names.scope} CA")])
    common = x509.CertificateBuilder(
        issuer_name=issuer, not_valid_before=now - timedelta(days=1), not_valid_after=now + VALIDITY
    )
    signs_certificates = x509.KeyUsage(
        digital_signature=False,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        key_cert_sign=True,
        crl_sign=True,
        encipher_only=False,
        decipher_only=False,
    )
    authority = (
        common.subject_name(issuer)
        .serial_number(x509.random_serial_number())
        .public_key(authority_key.public_key())
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .add_extension(signs_certificates, critical=True)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(authority_key.public_key()), critical=False)
    )
    hosts = [names.scope, f"{names.scope}.{names.namespace}", names.host]
    purposes = [ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH]
    instance = (
        common.subject_name(x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, "instance")]))
        .serial_number(x509.random_serial_number())
        .public_key(key.public_key())
        .add_extension(x509.SubjectAlternativeName(list(map(x509.DNSName, hosts))), critical=False)
        .add_extension(x509.ExtendedKeyUsage(purposes), critical=False)
        .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(authority_key.public_key()), critical=False)
    )
    pem = serialization.Encoding.PEM
    data = {
        "password": secrets.token_hex(24).encode(),
        "ca.crt": authority.sign(authority_key, hashes.SHA256()).public_bytes(pem),
        "tls.crt": instance.sign(authority_key, hashes.SHA256()).public_bytes(pem),
        "tls.key": key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()),
    }
    encoded = {name: base64.b64encode(value).decode() for name, value in data.items()}
    return {"kind": "Secret", "metadata": {"name": names.server_secret}, "data": encoded}


def application_secret(names: Names, server: ObjView) -> Obj:
    """Return the Secret from which an application takes its environment variables."""
    password = base64.b64decode(server["data"]["password"]).decode()
    variables = {
        "DATABASE_URL": f"postgresql://{APPLICATION}:{password}@{names.host}:{PORT}/{APPLICATION}?sslmode=require",
        "PGHOST": names.host,
        "PGPORT": str(PORT),
        "PGDATABASE": APPLICATION,
        "PGUSER": APPLICATION,
        "PGPASSWORD": password,
        "PGSSLMODE": "require",
    }
    data = {name: base64.b64encode(value.encode()).decode() for name, value in variables.items()}
    return {"kind": "Secret", "data": data | {"DATABASE_CA": server["data"]["ca.crt"]}}
