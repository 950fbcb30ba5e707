"""The names that users and other programs see."""

from windlass import Resource

PLUGIN = "windlass-dns"
ZONES = Resource("dns.windlass.dev", "v1", "dnszones", namespaced=False)
SECRET_NAMESPACE = "kube-system"  # noqa: S105
FINALIZER = "dns.windlass.dev/records"
"""Keeps a DNSZone until its records are removed."""
HOSTS_ANNOTATION = "dns.windlass.dev/hosts"
EXTERNAL_DNS_PREFIXES = ("external-dns.kubernetes.io", "external-dns.alpha.kubernetes.io")
"""Of external-dns's annotations since and before its release 0.22. The first that an object has counts."""
OVERRIDE_ANNOTATION = "dns.windlass.dev/override-wildcard"
ACME_ANNOTATION = "windlass.dev/tls-acme"
NEEDS_PLUGIN_ANNOTATION = "windlass.dev/needs-plugin"
"""On a DNSZone, the plugin of its provider."""
ALL_NAMESPACES = "*"
MAX_REJECTIONS = 100
"""In a DNSZone's status."""

# The states of a host in a DNSZone's status.
PENDING = "Pending"
PUBLISHED = "Published"
RESERVED = "Reserved"
NO_ADDRESS = "NoAddress"
UNMANAGED = "Unmanaged"
CONFLICT = "Conflict"
FAILED = "Failed"
STATES = (PENDING, PUBLISHED, RESERVED, NO_ADDRESS, UNMANAGED, CONFLICT, FAILED)

# The states of a challenge, besides PENDING and PUBLISHED.
FINISHED = "Finished"
