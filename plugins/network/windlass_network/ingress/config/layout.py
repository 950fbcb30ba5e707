"""Where the files are that the configuration refers to.

nginx's master reads the private prefix. Its unprivileged workers cannot enter that, and reach their files through
their working directory instead.
"""

import hashlib

from windlass_network.ingress.model import Certificate

CERTIFICATES = "certificates"
PLACEHOLDER = f"{CERTIFICATES}/placeholder"
ACCESS_LOG = "access.log"

WORKING_DIRECTORY = "passwords"
"""Below the prefix. The name must stay, because it identifies an nginx that runs across an upgrade."""
AS_WORKER = "/proc/self/cwd"
"""The working directory, for directives that would resolve a relative path against the prefix."""
ENDPOINTS = "endpoints"
"""Has a file for each upstream that has endpoints."""
CURRENT_REVISION = "current"
"""Has one file, named after the revision of the newest configuration."""
REVISION = "\0"
"""Stands for the digest of a configuration in its own text. No text of a user contains it."""


def certificate_stem(certificate: Certificate) -> str:
    """Return the path of a certificate without a suffix. A renewal changes it, and with it the configuration."""
    return f"{CERTIFICATES}/{hashlib.sha256(certificate.chain).hexdigest()[:32]}"


def password_file(name: str) -> str:
    """Return the name of a password file in the working directory."""
    return hashlib.sha256(name.encode()).hexdigest()[:32]
