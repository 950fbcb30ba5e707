"""The identity in a certificate signing request."""

CERTIFICATES_GROUP = "certificates.k8s.io"


def subject_of(pem: bytes) -> tuple[str, list[str]]:
    """Return the user ('' for none) and the groups in the subject of a PEM request. Raises ValueError."""
    from cryptography import x509  # noqa: PLC0415 - slow to import

    try:
        subject = x509.load_pem_x509_csr(pem).subject
    except x509.InvalidVersion as error:
        raise ValueError(str(error)) from error
    names, groups = (
        [str(attribute.value) for attribute in subject.get_attributes_for_oid(oid)]
        for oid in (x509.NameOID.COMMON_NAME, x509.NameOID.ORGANIZATION_NAME)
    )
    return (names[-1] if names else ""), groups  # authentication also uses the last one


def requested_hosts(pem: bytes) -> list[str]:
    """Return every host that a TLS client may read from the certificate for a PEM request. Raises ValueError."""
    from cryptography import x509  # noqa: PLC0415 - slow to import

    try:
        request = x509.load_pem_x509_csr(pem)
        extensions = [extension.value for extension in request.extensions]
    except (x509.InvalidVersion, x509.DuplicateExtension, x509.UnsupportedGeneralNameType) as error:
        raise ValueError(str(error)) from error
    # Without a DNS name, OpenSSL matches the host against each common name.
    hosts = [str(name.value) for name in request.subject.get_attributes_for_oid(x509.NameOID.COMMON_NAME)]
    for names in extensions:
        if isinstance(names, x509.SubjectAlternativeName):
            hosts += names.get_values_for_type(x509.DNSName)
            hosts += map(str, names.get_values_for_type(x509.IPAddress))
    return hosts
