"""Resolves a container's user and groups from the image's own files. Standard library only."""

import os
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

MAX_FILE = 8 << 20
MAX_ID = 2**31 - 1
"""The API's limit, which a shim cannot import. To the kernel, 2**32 - 1 means "stay root", and CRI wraps 2**32 to 0."""
_ID = re.compile(r"0*([0-9]{1,10})")


@dataclass(frozen=True, slots=True)
class Identity:
    """The ids of a user and its groups, and its home directory."""

    uid: int
    gid: int
    groups: tuple[int, ...]
    home: str


def is_number(text: str) -> bool:
    """Return whether some program would read a user or group as a number. It is then never looked up as a name."""
    return text.lstrip("+-").isdigit()


def parse_id(text: str | int, subject: str) -> int:
    """Return a user or group ID. Every runtime passes its IDs through here. Raises OSError."""
    found = _ID.fullmatch(str(text))
    if found is None or int(found[1]) > MAX_ID:
        raise OSError(f"{subject} has the invalid ID {str(text)[:32]!r}; use a number from 0 to {MAX_ID}")
    return int(found[1])


def _entries(file: Path, fields: int) -> Iterator[list[str]]:
    """Yield the well-formed lines in the first `MAX_FILE` bytes of a passwd or group file, if it is a regular file."""
    if not file.is_file():  # opening a device of the image could have effects
        return
    try:
        descriptor = os.open(file, os.O_RDONLY | os.O_NONBLOCK | os.O_CLOEXEC)
    except OSError:
        return
    with os.fdopen(descriptor, "rb") as opened:
        text = opened.read(MAX_FILE).decode(errors="replace")
    for line in re.finditer(r"[^\r\n]+", text):  # a list of all lines could take 50 times the file's size
        parts = line[0].split(":", 7)
        if len(parts) >= fields and is_number(parts[2]):
            yield parts


def _matches(name: str, entry: Sequence[str]) -> bool:
    """Return whether an entry matches a name or id. A number is never a name, because an image could name root 1000."""
    return name.lstrip("0") == entry[2].lstrip("0") if is_number(name) else name == entry[0]


def resolve(
    user: str,
    supplemental: Sequence[int],
    root: Path = Path("/"),
    *,
    group_root: Path | None = None,
    strict: bool = False,
) -> Identity:
    """Look `user[:group]` up in the container's files; numbers need no entry.

    `group_root` is the layer that has /etc/group, if that is not `root`. Raises OSError for an unknown name or an
    invalid ID.
    """
    name, _, group = (user or "0").partition(":")
    entry = next((e for e in _entries(root / "etc/passwd", 6) if _matches(name, e)), None)
    if entry is None and not is_number(name):
        raise OSError(f"unable to find user {name}: no matching entries in passwd file")
    uid = parse_id(entry[2] if entry else name, "the user")
    group_file = (group_root or root) / "etc/group"
    if group:
        found = next((e[2] for e in _entries(group_file, 3) if _matches(group, e)), None)
        if found is None and not is_number(group):
            raise OSError(f"unable to find group {group}: no matching entries in group file")
        gid = parse_id(found or group, "the group")
    else:
        gid = parse_id((entry and entry[3]) or 0, "the user's group in /etc/passwd")
    others = {parse_id(number, "a supplemental group") for number in supplemental}
    if entry and not strict:  # as in containerd, the group that is named after the user is not supplemental
        listed = (e[2] for e in _entries(group_file, 4) if e[0] != entry[0] and f",{entry[0]}," in f",{e[3]},")
        others |= {parse_id(number, "a group of the user in /etc/group") for number in listed}
    return Identity(uid, gid, tuple(sorted({*others, gid})), entry[5] if entry else "/")


def become(identity: Identity) -> None:
    """Switch this process to an identity. The uid is set last, because the other calls need root. Raises OSError."""
    os.setgroups(list(identity.groups))
    os.setresgid(identity.gid, identity.gid, identity.gid)
    os.setresuid(identity.uid, identity.uid, identity.uid)
