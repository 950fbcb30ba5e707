"""What a request for a certificate is judged by is what the certificate would prove."""

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from windlass.auth.authenticators import CertificateAuthenticator
from windlass.plugin.interfaces.authn import Credentials
from windlass_kinds.rules.certificate_subject import subject_of


def test_the_effective_one_of_two_common_names_is_checked():
    names = ("system:node:n1", "ann")
    subject = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, name) for name in names])
    key = ec.generate_private_key(ec.SECP256R1())
    request = x509.CertificateSigningRequestBuilder().subject_name(subject).sign(key, hashes.SHA256())
    shown = Credentials({"subject": tuple((("commonName", name),) for name in names)}, "")
    judged, _ = subject_of(request.public_bytes(serialization.Encoding.PEM))
    assert judged == CertificateAuthenticator().authenticate(shown).name
