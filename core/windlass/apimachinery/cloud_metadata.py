"""The addresses at which clouds serve a machine's credentials and user data."""

import ipaddress

METADATA_RANGES = (
    "169.254.0.0/16",
    "100.100.100.200/32",  # Alibaba Cloud
    "168.63.129.16/32",  # Azure's WireServer
    "192.0.0.192/32",  # Oracle Cloud Classic
    "fd00:ec2::254/128",  # AWS
    "fd00:ec2::23/128",  # EKS Pod Identity
    "fd20:ce::254/128",  # Google Cloud
    "fd00:c1::a9fe:a9fe/128",  # Oracle Cloud
    "fd00:42::42/128",  # Scaleway
    "fd00:a9fe:a9fe::1/128",  # Akamai
    "fe80::a9fe:a9fe/128",  # OpenStack
)
_NETWORKS = tuple(map(ipaddress.ip_network, METADATA_RANGES))


def is_metadata_address(text: str) -> bool:
    """Return whether a text is an IP address of a cloud's metadata service, in any notation."""
    try:
        address = ipaddress.ip_address(text)
    except ValueError:
        return False
    address = getattr(address, "ipv4_mapped", None) or address
    return any(address in network for network in _NETWORKS)
