"""The Services that stand for host names which are not valid as a Service's name, such as `my_db` or `db.internal`."""

import hashlib
import re

_PLAIN = re.compile(r"[a-z][a-z0-9]*(-[a-z0-9]+)*")
_ENCODED = re.compile(r".*--[0-9a-f]{8}")
MAX_LENGTH = 63
READABLE_LENGTH = 50


def service_name_for(host: str) -> str:
    """Return the name of the Service that the cluster DNS resolves a host name to, for pods of its namespace."""
    host = host.lower()
    if len(host) <= MAX_LENGTH and _PLAIN.fullmatch(host):
        return host
    words = "-".join(re.findall("[a-z0-9]+", host))
    readable = words if words[:1].isalpha() else f"x{words}"
    digest = hashlib.sha256(host.encode(errors="replace")).hexdigest()
    return f"{readable[:READABLE_LENGTH].rstrip('-')}--{digest[:8]}"


def is_encoded(service_name: str) -> bool:
    """Return whether a Service may stand for a host name other than its own."""
    return bool(_ENCODED.fullmatch(service_name))
