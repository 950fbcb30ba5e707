"""The setting `registries`: how a node reaches image registries.

The agent validates it and passes it to the runtime.
"""

import re
from collections.abc import Callable
from urllib.parse import urlsplit

from marshmallow import Schema, ValidationError, fields, validate

_HOST = r"(?:[a-z0-9](?:[a-z0-9.-]*[a-z0-9])?|\[[0-9a-f:]+\])(?::[0-9]{1,5})?"


def _check_registry(name: str) -> None:
    if not re.fullmatch(_HOST, name):
        raise ValidationError(f"{name!r} must be a lowercase HOST or HOST:PORT, such as registry.example.com:5000")


def _url_check(pattern: str, expected: str) -> Callable[[str], None]:
    """Return a validator whose message does not repeat the URL, which may contain a password."""

    def check(url: str) -> None:
        try:
            is_valid = re.fullmatch(pattern, url, re.ASCII) and urlsplit(url).port != 0
        except ValueError:
            is_valid = False
        if not is_valid:
            raise ValidationError(f"must be {expected}")

    return check


_check_mirror = _url_check(
    rf"https?://{_HOST}(/[a-z0-9][a-z0-9._-]*)*/?",
    "a lowercase URL without a password, such as https://mirror.example.com",
)
_check_proxy = _url_check(
    rf"((https?|socks5h?)://([\w.~%!$&'()*+,;=:-]+@)?(?i:{_HOST})/?)?",
    "a URL such as http://proxy.example.com:3128, or empty",
)


class RegistriesSchema(Schema):
    """How the node reaches image registries."""

    mirrors = fields.Dict(
        keys=fields.String(validate=_check_registry),
        values=fields.List(fields.String(validate=_check_mirror)),
        metadata={"description": "For each registry, the URLs to try before it, in order."},
    )
    ca_files = fields.Dict(
        keys=fields.String(validate=_check_registry),
        values=fields.String(validate=validate.Regexp(r"/[^\0\n]+\Z", error="must be an absolute path")),
        metadata={"description": "For each registry or mirror, a PEM file with CAs to trust besides the system's."},
    )
    plain_http = fields.List(
        fields.String(validate=_check_registry), metadata={"description": "Registries that are reached without TLS."}
    )
    proxy = fields.String(
        validate=_check_proxy,
        metadata={
            "description": "URL of the HTTP or SOCKS5 proxy for pulls. An empty string disables it.",
            "default": "`$HTTPS_PROXY` and `$HTTP_PROXY`",
        },
    )
    no_proxy = fields.List(
        fields.String(
            validate=validate.Regexp(r"[\w.:/*\[\]-]+\Z", error="must be one host, domain or CIDR per list item")
        ),
        metadata={"description": "Hosts, domains and CIDRs that are reached directly.", "default": "`$NO_PROXY`"},
    )
