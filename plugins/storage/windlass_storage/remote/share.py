"""A share, as the parameters of a StorageClass and the attributes of its volumes describe it. Pure.

A volume's attributes are immutable. Once a share's address has changed, the class's Secret therefore has the current
one, which takes precedence. It changes there in one write with the credentials, so that those of one server are never
sent to another.
"""

import json
import posixpath
import re
from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Self
from urllib.parse import unquote, urlsplit

from windlass import Obj, VolumeDriverError

PROVISIONER = "windlass.dev/remote"
DRIVER = "remote.windlass.dev"
SYSTEM = "kube-system"
DIRECTORY = "directory"
RCLONE_SCHEMES = ("s3", "sftp", "webdav", "webdavs")
FORMS = "nfs://HOST/EXPORT, /DIRECTORY, s3://BUCKET/PREFIX, sftp://USER@HOST/PATH or webdavs://USER@HOST/PATH"
LOCATION = "windlass.location"
"""The Secret's key for the current parameters. As JSON, they match no part of a message, which would be redacted."""
_NAME = re.compile(r"[a-z0-9][a-z0-9.-]{0,252}")
_HOST = re.compile(r"[a-z0-9:][a-z0-9_.:-]*")


@dataclass(frozen=True, slots=True)
class Address:
    """The parts of a share's URL. An IPv6 `host` has brackets."""

    scheme: str
    path: str
    host: str = ""
    port: int | None = None
    user: str = ""
    needs_endpoint: bool = False
    """Whether an S3 bucket is known not to be at Amazon's default endpoint."""

    @property
    def uses_rclone(self) -> bool:
        """Whether rclone mounts it."""
        return self.scheme in RCLONE_SCHEMES


def parse_address(url: str) -> Address:
    """Parse a URL or an absolute path. Raises VolumeDriverError, which does not quote it: it may have a password."""
    if not unquote(url).isprintable():
        raise invalid("the address contains a control character")
    if ".." in unquote(url).split("/"):
        raise invalid("the address must not contain '..'")
    if url.startswith("/") and not url.startswith("//"):
        return Address(DIRECTORY, posixpath.normpath(url))
    return _parse_url(url)


def _parse_url(url: str) -> Address:
    try:
        parts = urlsplit(url)
        port = parts.port
    except ValueError:
        raise invalid(f"the address has an invalid host or port; expected {FORMS}") from None
    if parts.password is not None:
        raise invalid("the address must not contain a password, which all users could read; use --password-file")
    host = parts.hostname or ""
    if parts.scheme not in ("nfs", *RCLONE_SCHEMES) or not _HOST.fullmatch(host):
        raise invalid(f"expected {FORMS}")
    if parts.query or parts.fragment:
        raise invalid("the address must not contain '?' or '#'; pass settings with --option")
    if parts.username and parts.scheme in ("nfs", "s3"):
        raise invalid(f"an {parts.scheme}:// address has no user")
    if port and parts.scheme == "s3":
        raise invalid("an s3:// address names the bucket; pass the server with --endpoint")
    if ":" in host:
        host = f"[{host}]"
    path = posixpath.normpath(unquote(parts.path)) if parts.path else ""
    return Address(parts.scheme, path, host, port, unquote(parts.username or ""))


@dataclass(frozen=True, slots=True)
class Share:
    """A share. `id` names its marker, and `owner` the class's directory on it. `options` are NFS mount options."""

    url: str
    id: str
    owner: str
    options: str = ""
    needs_endpoint: bool = False

    @classmethod
    def of(cls, parameters: Mapping[str, str]) -> Self:
        """Read a class's parameters or a volume's attributes. Raises VolumeDriverError."""
        missing = [key for key in ("url", "share", "owner") if not parameters.get(key)]
        if missing:
            raise invalid(f"the parameters lack {', '.join(missing)}; create the class with `windlass storage add`")
        parse_address(parameters["url"])
        share_id = checked_name(parameters["share"])
        owner = checked_name(parameters["owner"])
        needs_endpoint = parameters.get("needsEndpoint") == "true"
        return cls(parameters["url"], share_id, owner, parameters.get("options", ""), needs_endpoint)

    def according_to(self, secret: Mapping[str, str]) -> Self:
        """Return the share at the address that its class's Secret has, if any. Raises VolumeDriverError."""
        if LOCATION not in secret:
            return self
        try:
            current = self.of(json.loads(secret[LOCATION]))
        except ValueError, TypeError, AttributeError:
            raise invalid(f"the key {LOCATION} of the class's Secret is damaged; run `windlass storage add`") from None
        if current.id != self.id:  # a later class of the same name
            return self
        return replace(self, url=current.url, options=current.options)

    def location(self) -> dict[str, str]:
        """Return what `according_to` reads."""
        return {LOCATION: json.dumps(self.parameters(), sort_keys=True)}

    @property
    def address(self) -> Address:
        """The parts of the URL."""
        return replace(parse_address(self.url), needs_endpoint=self.needs_endpoint)

    def parameters(self) -> dict[str, str]:
        """Return what `of` reads."""
        found = {"url": self.url, "share": self.id, "owner": self.owner}
        if self.options:
            found["options"] = self.options
        if self.needs_endpoint:
            found["needsEndpoint"] = "true"
        return found


def locate(persistent_volume: Obj) -> tuple[Share, str]:
    """Return a volume's share, and its name there. Raises VolumeDriverError."""
    source = persistent_volume["spec"].get("csi") or {}
    if source.get("driver") != DRIVER:
        raise invalid(f"{persistent_volume['metadata']['name']} is not a volume of {PROVISIONER}")
    return Share.of(source.get("volumeAttributes") or {}), checked_name(source["volumeHandle"])


def checked_name(name: str) -> str:
    """Return a name that is safe as one part of a path. Raises VolumeDriverError."""
    if not _NAME.fullmatch(name):
        raise invalid(f"{name!r} is not a valid name: use lowercase letters, digits, '-' and '.'")
    return name


def invalid(message: str) -> VolumeDriverError:
    """Return the error for a request that can never succeed."""
    return VolumeDriverError(message, reason="InvalidArgument")
