"""The annotations that deny requests: source ranges, passwords, an authentication service and limits."""

import re
from collections.abc import Mapping

from windlass import ObjView
from windlass_network.ingress.annotations.passwords import AUTH_FILE, AUTH_MAP, read_passwords
from windlass_network.ingress.annotations.reader import A_URL, URL, URL_TEXT, Reader, list_of, split_list
from windlass_network.ingress.model import Access, ExternalAuth, Limits

MAX_REALM = 200
AUTH_URL = re.compile(
    r"(?P<scheme>https?)://"
    r"(?:\$(?:http_)?host|\$\{(?:http_)?host\}|(?P<host>[-a-zA-Z0-9.]{1,200})(?::(?P<port>[1-9][0-9]{0,4}))?)"
    rf"(?P<target>[/?]{URL_TEXT})?",
    re.ASCII,
)
"""The host is a name or, as a whole, the request's own. A client can never choose another server."""
METHOD = re.compile(r"GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS")
HEADER_NAMES = list_of(r"[-\w]{1,100}")
PARAMETER = re.compile(r"[-\w]{1,100}", re.ASCII)


def read_access(reader: Reader, secrets: Mapping[str, ObjView]) -> tuple[Access, bytes]:
    """Return who may use the Ingress, and the content of its password file."""
    allow = " ".join(_allowed(reader))
    deny = " ".join(reader.ranges("denylist-source-range"))
    realm = _realm(reader)
    password_file, passwords = _basic_auth(reader, secrets)
    return Access(allow, deny, password_file, realm if password_file else "", _external_auth(reader)), passwords


def read_limits(reader: Reader) -> Limits:
    """Return the limits for each client address."""
    return Limits(
        connections=min(reader.number("limit-connections", restricts=True), 65535),  # nginx's maximum
        per_second=reader.number("limit-rps", restricts=True),
        per_minute=reader.number("limit-rpm", restricts=True),
        burst_multiplier=reader.number("limit-burst-multiplier", restricts=True) or Limits().burst_multiplier,
        exempt=" ".join(sorted({*reader.ranges("limit-allowlist"), *reader.ranges("limit-whitelist")})),
        kilobytes_per_second=reader.number("limit-rate"),
        free_kilobytes=reader.number("limit-rate-after"),
    )


def _allowed(reader: Reader) -> tuple[str, ...]:
    """Return the allowed source ranges. The annotation has two names."""
    names = [name for name in ("allowlist-source-range", "whitelist-source-range") if name in reader]
    lists = {reader.ranges(name) for name in names}
    if len(lists) > 1:
        reader.close("allowlist-source-range and whitelist-source-range differ, so remove one")
    elif lists == {()} and not reader.closed:
        reader.close(f"{names[0]} is empty")
    return min(lists, default=())


def _realm(reader: Reader) -> str:
    value = reader.take("auth-realm")
    if value.isprintable() and len(value) <= MAX_REALM:
        return value
    reader.warn(f"auth-realm must be one line of at most {MAX_REALM} characters; using an empty realm")
    return ""


def _basic_auth(reader: Reader, secrets: Mapping[str, ObjView]) -> tuple[str, bytes]:
    """Return the name and content of the password file, both empty without basic authentication."""
    secret_type = reader.take("auth-secret-type") or AUTH_FILE
    if "auth-type" not in reader and "auth-secret" not in reader:
        return "", b""
    auth_type = reader.take("auth-type")
    reference = reader.take("auth-secret")
    namespace = reader.obj["metadata"]["namespace"]
    key = f"{namespace}/{reference.rpartition('/')[2]}"
    if auth_type != "basic":
        reader.close(f"auth-type must be 'basic', not {auth_type[:100]!r}")
    elif secret_type not in (AUTH_FILE, AUTH_MAP):
        reader.close(f"auth-secret-type: {secret_type[:100]!r} is neither {AUTH_FILE} nor {AUTH_MAP}")
    elif not reference or reference.rpartition("/")[0] not in ("", namespace):
        reader.close(f"auth-secret must name a Secret in namespace {namespace}")
    elif key not in secrets:
        reader.close(f"auth-secret {key} does not exist", "BadAuthSecret")
    else:
        try:
            return f"{key}/{secret_type}", read_passwords(secrets[key], secret_type)
        except ValueError as error:
            reader.close(f"auth-secret {key}: {error}", "BadAuthSecret")
    return "", b""


def _external_auth(reader: Reader) -> ExternalAuth | None:
    """Without `auth-url`, its companions stay unread and close the Ingress."""
    if "auth-url" not in reader:
        return None
    expected = f"{A_URL}, whose host is a name, an IPv4 address or $host"
    url = AUTH_URL.fullmatch(reader.text("auth-url", AUTH_URL, expected, restricts=True))
    method = reader.text("auth-method", METHOD, "an HTTP method", restricts=True)
    headers = reader.text("auth-response-headers", HEADER_NAMES, "a list of header names", restricts=True)
    redirect = reader.text("auth-request-redirect", re.compile(URL_TEXT, re.ASCII), A_URL, "$request_uri")
    signin = _signin(reader)
    always_set_cookie = reader.boolean("auth-always-set-cookie")
    if url is None or int(url["port"] or 0) > 65535:
        if not reader.closed:
            reader.close("auth-url is empty or has an invalid port")
        return None
    target = url["target"] or ""
    return ExternalAuth(
        scheme=url["scheme"],
        host=(url["host"] or "").lower(),
        port=int(url["port"] or (443 if url["scheme"] == "https" else 80)),
        target=target if target.startswith("/") else f"/{target}",
        method=method,
        response_headers=tuple(split_list(headers)),
        request_redirect=redirect,
        signin=signin,
        always_set_cookie=always_set_cookie,
    )


def _signin(reader: Reader) -> str:
    """Return the URL of the sign-in page, with the parameter that leads back to the request."""
    url = reader.text("auth-signin", re.compile(f"{URL.pattern}|/{URL_TEXT}", re.ASCII), A_URL)
    parameter = reader.text("auth-signin-redirect-param", PARAMETER, "the name of a query parameter", "rd")
    if not url or re.search(f"[?&]{parameter}=", url):
        return url
    return f"{url}{'&' if '?' in url else '?'}{parameter}=$scheme://$http_host$escaped_request_uri"
