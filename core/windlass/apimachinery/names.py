"""The well-known names, and validators of DNS labels, qualified names, label values and port names.

Two parts of Windlass must agree on each well-known name, because it decides access or what happens to data.
Certificates and stored objects contain them, so a value never changes. The identities that plugins need are public, in
`windlass.plugin.interfaces.authn`.

Each validator returns a list of Kubernetes' messages, empty for valid input. All are pure and run in linear time.
"""

import ipaddress
import re
from functools import lru_cache

from windlass.caches import transient

# Users and groups
API_SERVER_USER = "system:apiserver"
MANAGER_USER = "system:kube-controller-manager"
ACCOUNTS_GROUP = "system:serviceaccounts"
"""The group of all service accounts. That of one namespace's accounts adds `:NAMESPACE`."""

# Service accounts' Secrets and ConfigMaps
ACCOUNT_TOKEN_TYPE = "kubernetes.io/service-account-token"  # noqa: S105 - the type of a Secret
ACCOUNT_NAME_ANNOTATION = "kubernetes.io/service-account.name"
ACCOUNT_UID_ANNOTATION = "kubernetes.io/service-account.uid"
LEGACY_ISSUER = "kubernetes/serviceaccount"
"""The issuer of the tokens in such Secrets. They have neither an audience nor an expiry.

A TokenRequest with this as its audience returns a token that is valid for as long as the Secret contains it.
"""
ROOT_CA = "kube-root-ca.crt"
"""The ConfigMap in every namespace that has the cluster's CA."""

# Nodes
NODE_LEASE_NAMESPACE = "kube-node-lease"
CONTROL_PLANE_LABEL = "node-role.kubernetes.io/control-plane"
OUT_OF_SERVICE = "node.kubernetes.io/out-of-service"
"""The taint with which an operator confirms that a node is powered off."""

# Annotations of pods and Services
MIRROR_ANNOTATION = "kubernetes.io/config.mirror"
APPARMOR_PREFIX = "container.apparmor.security.beta.kubernetes.io/"
HOST_ADDRESS = "windlass.dev/host-address"
"""Serves a Service's ports on this address of the nodes, like a `hostPort` with this `hostIP`."""
HOST_DEVICES = "windlass.dev/host-devices"
SOURCE_RANGES = "service.beta.kubernetes.io/load-balancer-source-ranges"

# Volumes
HOSTPATH_PROVISIONER = "windlass.dev/hostpath"
"""The built-in provisioner of plain directories."""
IS_DEFAULT_CLASS = "storageclass.kubernetes.io/is-default-class"
IS_DEFAULT_CLASS_BETA = "storageclass.beta.kubernetes.io/is-default-class"
RETAINED = "windlass.dev/retained"

# The labels of Compose projects that network policies, pruning and Docker's volumes depend on
COMPOSE_PROJECT_LABEL = "compose.windlass.dev/project"
"""Also on a NetworkPolicy that was generated for the project."""
COMPOSE_VOLUME_LABEL = "compose.windlass.dev/volume"

# The syntax of names
DNS1123_LABEL_MAX = 63
DNS1123_SUBDOMAIN_MAX = 253
QUALIFIED_NAME_MAX = 63
LABEL_VALUE_MAX = 63
PORT_NAME_MAX = 15
NATIVE_DOMAIN = "kubernetes.io/"

_LABEL = "[a-z0-9]([-a-z0-9]*[a-z0-9])?"
_SUBDOMAIN = _LABEL + r"(\." + _LABEL + ")*"
_LABEL_1035 = "[a-z]([-a-z0-9]*[a-z0-9])?"
_QUALIFIED = "([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]"
_LABEL_VALUE = "(" + _QUALIFIED + ")?"
_CONFIG_KEY = "[-._a-zA-Z0-9]+"
_ENV_NAME = r"[ -<>-~]+"
_C_IDENTIFIER = "[A-Za-z_][A-Za-z0-9_]*"

_IPV4 = re.compile(r"\.".join(["(?:25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])"] * 4))
_LABEL_RE = re.compile(_LABEL)
_SUBDOMAIN_RE = re.compile(_SUBDOMAIN)
_LABEL_1035_RE = re.compile(_LABEL_1035)
_QUALIFIED_RE = re.compile(_QUALIFIED)
_LABEL_VALUE_RE = re.compile(_LABEL_VALUE)
_CONFIG_KEY_RE = re.compile(_CONFIG_KEY)
_ENV_NAME_RE = re.compile(_ENV_NAME)
_C_IDENTIFIER_RE = re.compile(_C_IDENTIFIER)

_LABEL_MESSAGE = (
    "a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', "
    "and must start and end with an alphanumeric character"
)
_SUBDOMAIN_MESSAGE = (
    "a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or '.', "
    "and must start and end with an alphanumeric character"
)
_LABEL_1035_MESSAGE = (
    "a DNS-1035 label must consist of lower case alphanumeric characters or '-', "
    "start with an alphabetic character, and end with an alphanumeric character"
)
_QUALIFIED_MESSAGE = (
    "must consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character"
)
_LABEL_VALUE_MESSAGE = (
    "a valid label must be an empty string or consist of alphanumeric characters, '-', '_' or '.', "
    "and must start and end with an alphanumeric character"
)
_CONFIG_KEY_MESSAGE = "a valid config key must consist of alphanumeric characters, '-', '_' or '.'"
_ENV_NAME_MESSAGE = "a valid environment variable name must consist only of printable ASCII characters other than '='"
_C_IDENTIFIER_MESSAGE = (
    "a valid C identifier must start with alphabetic character or '_', "
    "followed by a string of alphanumeric characters or '_'"
)
_WILDCARD_MESSAGE = (
    "a wildcard DNS-1123 subdomain must start with '*.', followed by a valid DNS subdomain, which must consist of "
    "lower case alphanumeric characters, '-' or '.' and end with an alphanumeric character"
)


def max_length_message(limit: int) -> str:
    """Return Kubernetes' message for a string that is too long."""
    return f"must be no more than {limit} characters"


def regex_message(message: str, pattern: str, *examples: str) -> str:
    """Return Kubernetes' message for a string that does not match a pattern, including its double space."""
    if not examples:
        return f"{message} (regex used for validation is '{pattern}')"
    shown = " or ".join(f"'{example}', " for example in examples)
    return f"{message} (e.g. {shown}regex used for validation is '{pattern}')"


def validate_dns1123_label(text: str) -> list[str]:
    """Check a DNS label by RFC 1123: `my-name`, `123-abc`."""
    errors = [max_length_message(DNS1123_LABEL_MAX)] if len(text) > DNS1123_LABEL_MAX else []
    if not _LABEL_RE.fullmatch(text):
        if _SUBDOMAIN_RE.fullmatch(text):
            return [*errors, "must not contain dots"]
        errors.append(regex_message(_LABEL_MESSAGE, _LABEL, "my-name", "123-abc"))
    return errors


def validate_dns1123_subdomain(text: str) -> list[str]:
    """Check a DNS subdomain: labels joined by dots."""
    errors = [max_length_message(DNS1123_SUBDOMAIN_MAX)] if len(text) > DNS1123_SUBDOMAIN_MAX else []
    if not _SUBDOMAIN_RE.fullmatch(text):
        errors.append(regex_message(_SUBDOMAIN_MESSAGE, _SUBDOMAIN, "example.com"))
    return errors


def validate_domain_name(text: str) -> list[str]:
    """Check a fully qualified domain name: at least two DNS-1123 labels."""
    if "." not in text:
        return ["should be a domain with at least two segments separated by dots"]
    labels = (problem for label in text.split(".") for problem in validate_dns1123_label(label))
    return validate_dns1123_subdomain(text) or list(labels)


def validate_wildcard_dns1123_subdomain(text: str) -> list[str]:
    """Check `*.` followed by a DNS subdomain, as Ingress hosts may be."""
    errors = [max_length_message(DNS1123_SUBDOMAIN_MAX)] if len(text) > DNS1123_SUBDOMAIN_MAX else []
    if not (text.startswith("*.") and _SUBDOMAIN_RE.fullmatch(text[2:])):
        errors.append(regex_message(_WILDCARD_MESSAGE, r"\*\." + _SUBDOMAIN, "*.example.com"))
    return errors


def validate_dns1035_label(text: str) -> list[str]:
    """Check a DNS label by RFC 1035: it starts with a letter."""
    errors = [max_length_message(DNS1123_LABEL_MAX)] if len(text) > DNS1123_LABEL_MAX else []
    if not _LABEL_1035_RE.fullmatch(text):
        errors.append(regex_message(_LABEL_1035_MESSAGE, _LABEL_1035, "my-name", "abc-123"))
    return errors


def _qualified_part(text: str) -> list[str]:
    if not text:
        return ["must be non-empty"]
    errors = [max_length_message(QUALIFIED_NAME_MAX)] if len(text) > QUALIFIED_NAME_MAX else []
    if not _QUALIFIED_RE.fullmatch(text):
        errors.append(regex_message(_QUALIFIED_MESSAGE, _QUALIFIED, "MyName", "my.name", "123-abc"))
    return errors


def validate_qualified_name(text: str) -> list[str]:
    """Check `[prefix/]name`, as label keys, annotation keys, finalizers and resource names are."""
    if len(text) > DNS1123_SUBDOMAIN_MAX + 1 + QUALIFIED_NAME_MAX:
        return _qualified_name(text)
    return list(_known_qualified_name(text))


@transient
@lru_cache(maxsize=16384)
def _known_qualified_name(text: str) -> tuple[str, ...]:
    """Cache the result for a short name. A cluster's objects share a few hundred names."""
    return tuple(_qualified_name(text))


def _qualified_name(text: str) -> list[str]:
    prefix, slash, name = text.rpartition("/")
    if "/" in prefix:
        message = regex_message(_QUALIFIED_MESSAGE, _QUALIFIED, "MyName", "my.name", "123-abc")
        return [f"a qualified name {message} with an optional DNS subdomain prefix and '/' (e.g. 'example.com/MyName')"]
    errors = []
    if slash:
        found = ["must be non-empty"] if not prefix else validate_dns1123_subdomain(prefix)
        errors = [f"prefix part {message}" for message in found]
    return errors + [f"name part {message}" for message in _qualified_part(name)]


def validate_label_value(text: str) -> list[str]:
    """Check a label's value; it may be empty."""
    errors = [max_length_message(LABEL_VALUE_MAX)] if len(text) > LABEL_VALUE_MAX else []
    if not _LABEL_VALUE_RE.fullmatch(text):
        errors.append(regex_message(_LABEL_VALUE_MESSAGE, _LABEL_VALUE, "MyValue", "my_value", "12345"))
    return errors


def _is_not_path(text: str) -> list[str]:
    if text == ".":
        return ["must not be '.'"]
    if text == "..":
        return ["must not be '..'"]
    return ["must not start with '..'"] if text.startswith("..") else []


def validate_env_var_name(text: str) -> list[str]:
    """Check the name of an environment variable: any printable ASCII but `=`."""
    if not text:
        return ["environment variable name must be non-empty"]
    return [] if _ENV_NAME_RE.fullmatch(text) else [regex_message(_ENV_NAME_MESSAGE, f"^{_ENV_NAME}$")]


def validate_config_key(text: str) -> list[str]:
    """Check a key of a ConfigMap or Secret: it may become a file name."""
    errors = [max_length_message(DNS1123_SUBDOMAIN_MAX)] if len(text) > DNS1123_SUBDOMAIN_MAX else []
    if not _CONFIG_KEY_RE.fullmatch(text):
        errors.append(regex_message(_CONFIG_KEY_MESSAGE, _CONFIG_KEY, "key.name", "KEY_NAME", "key-name"))
    return errors + _is_not_path(text)


def validate_c_identifier(text: str) -> list[str]:
    """Check a C identifier."""
    return (
        []
        if _C_IDENTIFIER_RE.fullmatch(text)
        else [regex_message(_C_IDENTIFIER_MESSAGE, _C_IDENTIFIER, "my_name", "MY_NAME", "MyName")]
    )


def validate_port_name(text: str) -> list[str]:
    """Check a port's name: an IANA service name (RFC 6335)."""
    errors = [max_length_message(PORT_NAME_MAX)] if len(text) > PORT_NAME_MAX else []
    if not re.fullmatch("[-a-z0-9]+", text):
        errors.append("must contain only alpha-numeric characters (a-z, 0-9), and hyphens (-)")
    if not re.search("[a-z]", text):
        errors.append("must contain at least one letter (a-z)")
    if "--" in text:
        errors.append("must not contain consecutive hyphens")
    if text.startswith("-") or text.endswith("-"):
        errors.append("must not begin or end with a hyphen")
    return errors


def validate_port_number(port: int) -> list[str]:
    """Check a port's number."""
    return [] if 1 <= port <= 65535 else ["must be between 1 and 65535, inclusive"]


def validate_path_segment(text: str, *, prefix: bool = False) -> list[str]:
    """Check that a name is a valid URL path segment. With `prefix`, `.` and `..` are allowed."""
    if not prefix and text in (".", ".."):
        return [f"may not be '{text}'"]
    return [f"may not contain '{banned}'" for banned in ("/", "%") if banned in text]


def validate_ip_address(text: str) -> list[str]:
    """Check an IPv4 or IPv6 address, without zone."""
    if _IPV4.fullmatch(text):
        return []
    try:
        if "%" not in text:
            ipaddress.ip_address(text)
            return []
    except ValueError:
        pass
    return ["must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)"]


def canonical_ip(text: str) -> str:
    """Return the canonical form of an IP address (RFC 5952), for comparison. Other text is returned unchanged."""
    try:
        return str(ipaddress.IPv6Address(text)) if ":" in text else text
    except ValueError:
        return text


def validate_cidr(text: str) -> list[str]:
    """Check that a string is an address with a prefix length and no zone. Host bits may be set, as in Kubernetes."""
    try:
        if (
            "/" in text
            and "%" not in text
            and text.rpartition("/")[2].isascii()
            and text.rpartition("/")[2].isdecimal()
        ):
            ipaddress.ip_interface(text)
            return []
    except ValueError:
        pass
    return ["must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)"]


def is_extended(name: str) -> bool:
    """Return whether a resource is an extended resource: its domain is not Kubernetes'."""
    domain, slash, _ = name.rpartition("/")
    return bool(slash) and not f"{domain}/".endswith(NATIVE_DOMAIN) and not name.startswith("requests.")
