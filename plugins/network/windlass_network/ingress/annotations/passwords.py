"""Turn a basic-auth Secret into the content of an htpasswd file. Pure."""

import base64
import binascii
import re

from windlass import ObjView

AUTH_FILE = "auth-file"
AUTH_MAP = "auth-map"
ENTRY = re.compile(rb"[^:\x00-\x1f]+:[^:\x00-\x1f][^\x00-\x1f]*")
SLOW_HASH = re.compile(
    rb"""[^:]+:\$(?:
        2[abxy]?\$(?:1[5-9]|[2-9]\d)\$           # bcrypt
        | (?:[56]\$|md5[,$])rounds=\d{7} | sha1\$\d{7}
        | g?y\$(?!j[0-9A-D][5T]\$) | 7\$          # yescrypt beyond its usual settings, and scrypt
    )""",
    re.VERBOSE,
)
"""A worker of nginx serves no other host while it checks a password, and these hashes can take days."""


def read_passwords(secret: ObjView, secret_type: str) -> bytes:
    """Return the `user:hash` lines of a Secret. Raises ValueError, whose message never contains a hash."""
    try:
        data = {key: base64.b64decode(value, validate=True) for key, value in (secret.get("data") or {}).items()}
    except binascii.Error as error:
        raise ValueError("its data is not valid base64") from error
    entries = _map_entries(data) if secret_type == AUTH_MAP else _file_entries(data)
    if not entries:
        raise ValueError("it lists no users")
    if any(map(SLOW_HASH.match, entries)):
        raise ValueError("a hash is too slow to check; use bcrypt with a cost of at most 14, as `htpasswd -B` does")
    return b"".join(entry + b"\n" for entry in entries)


def _map_entries(data: dict[str, bytes]) -> list[bytes]:
    entries = {user: user.encode() + b":" + value.strip() for user, value in sorted(data.items())}
    for user, entry in entries.items():
        if not ENTRY.fullmatch(entry):
            raise ValueError(f"the value of key {user!r} is not a password hash")
    return list(entries.values())


def _file_entries(data: dict[str, bytes]) -> list[bytes]:
    if "auth" not in data:
        raise ValueError(f"it has no key 'auth' (for one key per user, set auth-secret-type: {AUTH_MAP})")
    entries = []
    for number, raw in enumerate(data["auth"].removeprefix(b"\xef\xbb\xbf").splitlines(), 1):
        line = raw.strip()
        if not line or line.startswith(b"#"):
            continue
        if not ENTRY.fullmatch(line):
            raise ValueError(f"line {number} of key 'auth' is not in the form user:hash")
        entries.append(line)
    return entries
