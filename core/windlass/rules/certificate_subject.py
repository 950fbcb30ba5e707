"""The identity in a certificate signing request."""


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
