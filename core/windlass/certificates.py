"""Certificate files: when they expire, when they are due for renewal, and how running processes pick up new ones.

A renewal keeps the private key, so it replaces one file atomically and a reader never sees a mismatched pair. This
module does not import `cryptography`, which the host agent and the manager otherwise do not need.
"""

import base64
import ipaddress
import re
import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import NamedTuple

from windlass.errors import WindlassError
from windlass.files import write_atomically

LIFETIME_SECONDS = 365 * 86400
BACKDATE = timedelta(minutes=5)
"""Users' certificates, and some stored ones, are valid from this long before they were issued."""
LONG_BACKDATE = timedelta(days=20 * 365)
"""The same for the cluster's own, which must survive a clock that is set back.

From 1970, it reaches the earliest X.509 date.
"""
RENEW_AFTER = 2 / 3
"""The fraction of its lifetime after which a certificate is renewed."""
RELOAD_SECONDS = 2.0
"""A running process uses a changed file after this long at most."""
ROTATION = "rotation"
"""The folder of `pki` that exists while `windlass rotate-ca` is unfinished."""
PREVIOUS = f"{ROTATION}/previous"
"""A copy of the old CAs meanwhile, in the layout of `pki`."""
EMBEDDED_CERTIFICATE = rb"""(client-certificate-data["']?:\s*["']?)([A-Za-z0-9+/=]+)"""
EXPLICIT_VERSION_TAG = 0xA0
UTC_TIME_LENGTH = 13
EXTENSIONS_TAG = 0xA3
DNS_NAME_TAG = 0x82
IP_ADDRESS_TAG = 0x87
ALTERNATIVE_NAMES_OID = bytes.fromhex("551d11")
BUILT_IN_HOSTS = (
    "127.0.0.1",
    "::1",
    "localhost",
    "kubernetes",
    "kubernetes.default",
    "kubernetes.default.svc",
    "kubernetes.default.svc.cluster.local",
)
"""Every API server's certificate has these."""


class Validity(NamedTuple):
    """The period in which a certificate is valid."""

    starts: datetime
    expires: datetime

    @property
    def issued(self) -> datetime:
        """When it was issued, by its issuer's clock. No lifetime is as long as `LONG_BACKDATE`."""
        return self.starts + (LONG_BACKDATE if self.expires - self.starts > LONG_BACKDATE else BACKDATE)

    @property
    def renewal(self) -> datetime:
        """The time from which it is due for renewal."""
        return self.issued + (self.expires - self.issued) * RENEW_AFTER

    def is_due(self, now: datetime, lifetime: timedelta) -> bool:
        """Return whether it is not valid yet, old enough for renewal, or was issued for longer than `lifetime`."""
        return not self.starts <= now < self.renewal or self.expires - self.issued > lifetime


def read_validity(path: Path) -> Validity:
    """Return the validity of the first certificate in a PEM file. Raises OSError, or ValueError if it has none."""
    try:
        start, end = (_time(value.decode()) for _, value in _elements(_fields(path.read_bytes()).validity))
    except (IndexError, ValueError) as error:
        raise ValueError(f"{path} has no PEM certificate") from error
    return Validity(start, end)


class _Fields(NamedTuple):
    """The leading fields of an X.509 certificate, each still in DER."""

    serial: bytes
    algorithm: bytes
    issuer: bytes
    validity: bytes
    subject: bytes
    public_key: bytes


def _fields(pem: bytes) -> _Fields:
    """Parse the first certificate. Raises IndexError or ValueError if there is none."""
    values = [value for tag, value in _signed_elements(pem) if tag != EXPLICIT_VERSION_TAG]
    return _Fields(*(values[index] for index in range(len(_Fields._fields))))


def certified_hosts(pem: bytes) -> list[str]:
    """Return the DNS names and IP addresses of the first certificate. Raises ValueError if there is none."""
    try:
        names = _alternative_names(pem)
    except IndexError as error:
        raise ValueError("expected a PEM certificate") from error
    dns_names = [value.decode() for tag, value in names if tag == DNS_NAME_TAG]
    return dns_names + [str(ipaddress.ip_address(value)) for tag, value in names if tag == IP_ADDRESS_TAG]


def _alternative_names(pem: bytes) -> list[tuple[int, bytes]]:
    extensions = dict(_signed_elements(pem)).get(EXTENSIONS_TAG)
    for _, extension in _children(extensions) if extensions else ():
        (_, identifier), *_, (_, value) = _elements(extension)
        if identifier == ALTERNATIVE_NAMES_OID:
            return _children(value)
    return []


def _signed_elements(pem: bytes) -> list[tuple[int, bytes]]:
    der = base64.b64decode(pem.split(b"-----BEGIN CERTIFICATE-----")[1].partition(b"-----")[0])
    return _elements(_children(der)[0][1])


def _children(sequence: bytes) -> list[tuple[int, bytes]]:
    return _elements(_elements(sequence)[0][1])


def _elements(der: bytes) -> list[tuple[int, bytes]]:
    """Split DER into the tags and values of one level."""
    found = []
    at = 0
    while at < len(der):
        tag = der[at]
        length = der[at + 1]
        at += 2
        if length & 0x80:
            size = length & 0x7F  # the long form: this many bytes of length follow
            length = int.from_bytes(der[at : at + size])
            at += size
        found.append((tag, der[at : at + length]))
        at += length
    return found


def _time(text: str) -> datetime:
    # RFC 5280: a UTCTime has a two-digit year from 1950 to 2049, and a GeneralizedTime has four digits.
    if len(text) <= UTC_TIME_LENGTH:
        century = "20" if text < "50" else "19"
        text = century + text
    return datetime.strptime(text, "%Y%m%d%H%M%SZ").replace(tzinfo=UTC)


def replace_certificate(path: Path, renewed: bytes, kubeconfigs: Iterable[Path]) -> None:
    """Replace a certificate, and each one with its subject and key that a kubeconfig embeds. Raises OSError.

    The kubeconfigs come first, so that an interrupted replacement leaves the certificate due and is repeated.
    """
    new = _fields(renewed)

    def replaced(embedded: re.Match[bytes]) -> bytes:
        with suppress(IndexError, ValueError):
            old = _fields(base64.b64decode(embedded[2]))
            if (old.subject, old.public_key) == (new.subject, new.public_key):
                return embedded[1] + base64.b64encode(renewed)
        return embedded[0]

    for kubeconfig in kubeconfigs:
        content = kubeconfig.read_bytes()
        updated = re.sub(EMBEDDED_CERTIFICATE, replaced, content)
        if updated != content:
            write_private(kubeconfig, updated)
    write_private(path, renewed)


def write_private(path: Path, content: bytes) -> None:
    """Replace a file that only its owner may read, and that must survive a power failure."""
    write_atomically(path, content, sync=True)


def is_rotating(pki: Path) -> bool:
    """Return whether a rotation of the CA is unfinished. `ca.crt` may then have both the old CA and the new one."""
    return (pki / ROTATION).is_dir()


class Reloader[T]:
    """A value that is loaded again when its files have changed, such as a TLS context.

    The value is replaced instead of updated, because a TLS context cannot forget a CA. The files are checked when the
    value is used, not by a timer, so that `RELOAD_SECONDS` is a limit on a busy machine too.
    """

    def __init__(self, files: Callable[[], Iterable[Path]], load: Callable[[], T]) -> None:
        """Load the first value, and raise the errors of `load`."""
        self._files = files
        self._load = load
        self._failures = 0
        self._checked_at = time.monotonic()
        self._stamps = self._read_stamps()
        self._value = load()

    @property
    def current(self) -> T:
        """The value. The previous one stays while the files are unusable, as between two writes of a key pair."""
        now = time.monotonic()
        if now - self._checked_at >= RELOAD_SECONDS:
            self._checked_at = now
            self._reload()
        return self._value

    def _reload(self) -> None:
        try:
            stamps = self._read_stamps()
            if stamps != self._stamps:
                self._value = self._load()
                self._stamps = stamps
            self._failures = 0
        except (OSError, ValueError, WindlassError) as error:
            self._failures += 1
            if self._failures == 2:  # the first can be a replacement in progress
                files = ", ".join(map(str, self._files()))
                import logging  # noqa: PLC0415 - every command that reads a kubeconfig imports this module

                logging.getLogger(__name__).warning("cannot reload %s; keeping what was loaded: %s", files, error)

    def _read_stamps(self) -> list[tuple[int, int]]:
        return [(found.st_ino, found.st_mtime_ns) for found in map(Path.stat, filter(Path.exists, self._files()))]
