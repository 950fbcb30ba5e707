"""Schema checks for the names of drivers, pools and device attributes."""

from windlass.apimachinery import names
from windlass.apimachinery.field_errors import invalid, invalid_each, too_long
from windlass.errors import FieldError
from windlass_kinds.core.v1.volumes.persistent_volume_validation import validate_driver_name

MAX_POOL_NAME = 253
MAX_IDENTIFIER = 32


def driver_name(name: str, path: str) -> list[FieldError]:
    """Check the name of a driver. The rules are those of CSI."""
    return validate_driver_name(name, path)


def pool_name(name: str, path: str) -> list[FieldError]:
    """Check a pool's name: DNS subdomains that are joined by slashes."""
    if len(name) > MAX_POOL_NAME:
        return [too_long(path, MAX_POOL_NAME)]
    return [
        error for part in name.split("/") for error in invalid_each(path, part, names.validate_dns1123_subdomain(part))
    ]


def attribute_name(name: str, path: str) -> list[FieldError]:
    """Check the name of an attribute or a capacity: a C identifier, optionally after a driver's name and a slash."""
    *domains, identifier = name.split("/")
    if len(domains) > 1:
        return []  # Kubernetes accepts such names unchecked
    found = [error for domain in domains for error in driver_name(domain, path)]
    if len(identifier) > MAX_IDENTIFIER:
        found.append(too_long(path, MAX_IDENTIFIER))
    return found + invalid_each(path, identifier, names.validate_c_identifier(identifier))


def qualified_attribute_name(name: str, path: str) -> list[FieldError]:
    """Check the name of an attribute that must have a domain."""
    return attribute_name(name, path) if "/" in name else [invalid(path, name, "must include a domain")]
