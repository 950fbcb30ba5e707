"""Names and contents of znodes. Pure."""

import hashlib
import re
from dataclasses import dataclass
from typing import Any, NamedTuple
from urllib.parse import quote, unquote

import orjson

from windlass.store.interface import ChangeType

SHARDS = tuple(f"{number:02x}" for number in range(256))
"""With a million objects, a shard has 4,000 names. Its `getChildren` reply is 250 kB, well under the 1 MiB limit."""

PLAIN_KEY = re.compile(r"[a-z0-9_./-]*")
"""Nearly every key: only its slashes need quoting."""

FORMAT_VERSION = 1

VALUE_BYTES = (1 << 20) - 4096
"""The largest value: its blob, with path, ACL and encryption, fits the default `jute.maxbuffer` of 1 MiB."""

INLINE_BYTES = 400 << 10
"""A larger value goes to a blob: a commit carries its value twice, and a request is limited to 1 MiB."""


class MalformedZnodeError(ValueError):
    """A znode contains data that this store did not write."""


@dataclass(frozen=True, slots=True)
class Paths:
    """The paths of the znodes under one root."""

    root: str

    @property
    def objects(self) -> str:
        """Parent of the shards."""
        return f"{self.root}/objects"

    @property
    def log(self) -> str:
        """Parent of the segments."""
        return f"{self.root}/log"

    @property
    def blobs(self) -> str:
        """Parent of large values."""
        return f"{self.root}/blobs"

    def shard(self, shard: str) -> str:
        """Parent of a shard's objects."""
        return f"{self.root}/objects/{shard}"

    def object(self, key: str) -> str:
        """Return an object's znode."""
        return f"{self.root}/objects/{shard_of(key)}/{encode_name(key)}"

    def segment(self, segment: int) -> str:
        """Return a log segment's znode."""
        return f"{self.root}/log/{segment:010d}"

    def entry(self, segment: int, sequence: int) -> str:
        """Return a change entry's znode."""
        return f"{self.root}/log/{segment:010d}/{sequence:010d}"

    def blob(self, blob: str) -> str:
        """Return a large value's znode."""
        return f"{self.root}/blobs/{blob}"


def encode_offset(offset: int) -> bytes:
    """Return the content of the objects' parent: the offset from zxids to revisions, and the format version."""
    return orjson.dumps({"offset": offset, "version": FORMAT_VERSION})


def decode_version(data: bytes) -> int:
    """Read the format version from it.

    A store without one has version 1. Raises MalformedZnodeError.
    """
    try:
        return int(orjson.loads(data).get("version", 1)) if data else 1
    except (AttributeError, TypeError, ValueError) as error:
        raise MalformedZnodeError(f"invalid format version: {error}") from error


def decode_offset(data: bytes) -> int:
    """Read the offset from it; empty content means 0. Raises MalformedZnodeError."""
    try:
        return int(orjson.loads(data)["offset"]) if data else 0
    except (KeyError, TypeError, ValueError) as error:
        raise MalformedZnodeError(f"invalid revision offset: {error}") from error


def shard_of(key: str) -> str:
    """Return a key's shard. The hash is part of the stored format and must never change."""
    return hashlib.blake2b(key.encode(), digest_size=1).hexdigest()


def encode_name(key: str) -> str:
    """Encode a key, with any characters, as one path component."""
    name = key.replace("/", "%2F") if PLAIN_KEY.fullmatch(key) else quote(key, safe="")
    return name.replace(".", "%2E") if name in {".", ".."} else name


def decode_name(name: str) -> str:
    """Undo `encode_name`. Raises MalformedZnodeError for a name that it does not produce."""
    key = unquote(name)
    if encode_name(key) != name:
        raise MalformedZnodeError(f"unexpected znode name {name!r}")
    return key


class ObjectNode(NamedTuple):
    """The contents of an object's znode. `create_revision` is 0 if this write created it. `blob` has a large value."""

    value: bytes = b""
    create_revision: int = 0
    blob: str = ""
    deleted: bool = False


def encode_object(node: ObjectNode) -> bytes:
    """Write an object's znode."""
    if node.deleted:
        return b'{"d":1}\n'
    header: dict[str, object] = {"c": node.create_revision}
    if node.blob:
        header["b"] = node.blob
    return orjson.dumps(header) + b"\n" + (b"" if node.blob else node.value)


def decode_object(data: bytes) -> ObjectNode:
    """Read an object's znode. Raises MalformedZnodeError."""
    header, value = _split(data)
    create_revision = header.get("c", 0)
    blob = header.get("b", "")
    if not isinstance(create_revision, int) or not isinstance(blob, str) or not ("c" in header or "d" in header):
        raise MalformedZnodeError("the header has no valid creation revision")
    return ObjectNode(value, create_revision, blob, "d" in header)


class EntryNode(NamedTuple):
    """The contents of a change entry.

    `version` is the object's new znode version, and `previous` the blob it replaced.
    """

    type: ChangeType
    key: str
    create_revision: int
    version: int
    commit_id: str
    value: bytes = b""
    blob: str = ""
    previous: str = ""


def encode_entry(entry: EntryNode) -> bytes:
    """Write a change entry."""
    header: dict[str, object] = {
        "t": entry.type.value,
        "k": entry.key,
        "c": entry.create_revision,
        "v": entry.version,
        "i": entry.commit_id,
    }
    if entry.blob:
        header["b"] = entry.blob
    if entry.previous:
        header["p"] = entry.previous
    return orjson.dumps(header) + b"\n" + (b"" if entry.blob else entry.value)


def decode_entry(data: bytes) -> EntryNode:
    """Read a change entry. Raises MalformedZnodeError."""
    header, value = _split(data)
    try:
        return EntryNode(
            ChangeType(header["t"]),
            str(header["k"]),
            int(header["c"]),
            int(header["v"]),
            str(header["i"]),
            value,
            str(header.get("b", "")),
            str(header.get("p", "")),
        )
    except (KeyError, TypeError, ValueError) as error:
        raise MalformedZnodeError(f"invalid entry header: {error}") from error


def _split(data: bytes) -> tuple[dict[str, Any], bytes]:
    end = data.find(b"\n")
    try:
        header = orjson.loads(data[:end]) if end > 0 else None
    except ValueError as error:
        raise MalformedZnodeError(f"header: {error}") from error
    if not isinstance(header, dict):
        raise MalformedZnodeError("no header line")
    return header, data[end + 1 :]
