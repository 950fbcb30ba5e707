"""Check the fields of a kubeconfig's cluster, user and context.

kubectl ignores a field that it does not know. A client that ignores `as`, or a misspelling of it, acts with more rights
than its user intended, so such fields are rejected. Other unknown fields are notes or belong to other tools.
"""

import base64
from string import punctuation
from typing import Any
from urllib.parse import SplitResult, quote, unquote, urlsplit

from windlass.apimachinery.types import Obj
from windlass.client.access.options import Headers

IMPERSONATION_FIELDS = ("as", "as-uid", "as-groups", "as-user-extra")
FIELDS = {
    "cluster": [
        "server",
        "tls-server-name",
        "proxy-url",
        "insecure-skip-tls-verify",
        "certificate-authority",
        "certificate-authority-data",
        "disable-compression",
        "extensions",
    ],
    "user": [
        "token",
        "tokenFile",
        "client-certificate",
        "client-certificate-data",
        "client-key",
        "client-key-data",
        "username",
        "password",
        "exec",
        *IMPERSONATION_FIELDS,
        "extensions",
    ],
    "context": ["cluster", "user", "namespace", "extensions"],
}
PROXY_SCHEMES = ("http", "https", "socks5")
_SECTION_OF = {field.lower(): (field, section) for section, fields in FIELDS.items() for field in fields}


def check_names(section: str, settings: Obj) -> None:
    """Raise ValueError for a field that is unsupported, misspelled or in the wrong section."""
    for name in (name for name, value in settings.items() if value and name not in FIELDS[section]):
        if name == "auth-provider":
            advice = "use an `exec` credential plugin, such as kubelogin for OpenID Connect"
            raise ValueError(f"{name} is not supported; {advice}")
        from difflib import get_close_matches  # noqa: PLC0415 - only an error needs it

        for close in get_close_matches(name.lower(), _SECTION_OF, n=1, cutoff=0.85):
            field, home = _SECTION_OF[close]
            advice = f"did you mean {field}?" if home == section else f"{field} belongs to the {home}"
            raise ValueError(f"unknown field {name}; {advice}")


def server_url(cluster: Obj) -> str:
    """Return `server` with a scheme, and without a login, a query or a trailing slash. Raises ValueError."""
    url = _split_server(cluster)
    path = "".join(f"/{quote(part, safe=punctuation)}" for part in url.path.split("/") if part)
    return f"{url.scheme}://{url.netloc.rpartition('@')[2]}{path}"


def basic_login(cluster: Obj, user: Obj) -> str:
    """Return the login in the server's URL, or else `username` and `password`, in base64, or ''. Raises ValueError."""
    url = _split_server(cluster)
    login = f"{one_line(user, 'username')}:{one_line(user, 'password')}"
    if login != ":" and user.get("token"):
        raise ValueError("give either a token, or username and password")
    if url.username is not None:
        login = unquote(f"{url.username}:{url.password or ''}")
    return "" if login == ":" else base64.b64encode(login.encode()).decode()


def _split_server(cluster: Obj) -> SplitResult:
    """As in kubectl, the default scheme is `http`, also for a cluster that has a CA."""
    server = one_line(cluster, "server")
    url = urlsplit(server if "://" in server else f"http://{server}")
    if url.scheme not in ("http", "https") or not url.hostname or url.port == 0:
        raise ValueError("no server URL; write one such as https://192.0.2.10:6443")
    return url


def skips_verification(cluster: Obj) -> bool:
    """Return `insecure-skip-tls-verify`. Raises ValueError unless it is a boolean: the string "false" is truthy."""
    value = cluster.get("insecure-skip-tls-verify") or False
    if not isinstance(value, bool):
        raise ValueError("insecure-skip-tls-verify must be true or false, without quotes")  # noqa: TRY004 - the input is at fault
    return value


def proxy_url(cluster: Obj) -> str | None:
    """Return `proxy-url`, or None. Raises ValueError, which does not repeat the URL: it may have a password."""
    url = one_line(cluster, "proxy-url")
    if not url:
        return None
    parts = urlsplit(url)
    if parts.scheme not in PROXY_SCHEMES or not parts.hostname or parts.port == 0:
        raise ValueError("proxy-url must be a URL that starts with http://, https:// or socks5://")
    return url


def impersonation(user: Obj) -> Headers:
    """Return the headers for `as`, `as-uid`, `as-groups` and `as-user-extra`. Raises ValueError."""
    extra = user.get("as-user-extra") or {}
    if not isinstance(extra, dict):
        raise ValueError("as-user-extra must map names to lists of strings")  # noqa: TRY004 - the input is at fault
    headers = [
        *(("Impersonate-Uid", uid) for uid in [one_line(user, "as-uid")] if uid),
        *(("Impersonate-Group", group) for group in _lines("as-groups", user.get("as-groups"))),
        *(
            (f"Impersonate-Extra-{quote(key, safe='')}", value)
            for key, values in extra.items()
            for value in _lines(f"as-user-extra.{key}", values)
        ),
    ]
    if name := one_line(user, "as"):
        return [("Impersonate-User", name), *headers]
    if headers:
        raise ValueError("as-uid, as-groups and as-user-extra need a user name in `as`")
    return []


def one_line(settings: Obj, field: str) -> str:
    """Return a field that is sent in a header or a handshake, or ''. Raises ValueError."""
    value = settings.get(field)
    if value is not None and not _is_line(value):
        raise ValueError(f"{field} must be a string of one line")
    return str(value or "")


def _lines(field: str, values: Any) -> list[str]:
    if values is not None and not (isinstance(values, list) and all(map(_is_line, values))):
        raise ValueError(f"{field} must be a list of strings of one line")
    return list(values or ())


def _is_line(value: Any) -> bool:
    return isinstance(value, str) and value.isprintable()
