"""The metadata of the directory that is backed up. restic stores only what is inside it."""

import errno
import json
import os
import stat
from pathlib import Path

from windlass_backups.restic.errors import ResticError

MAX_CHARACTERS = 16 * 1024  # it is stored in a tag, which is an argument of restic


def describe_root(directory: Path) -> str:
    """Return the owner, mode, time and extended attributes of a directory as text."""
    status = directory.stat()
    try:
        names = os.listxattr(directory)
    except OSError as error:
        if error.errno != errno.ENOTSUP:
            raise
        names = []
    # The label belongs to the mount.
    xattrs = {name: os.getxattr(directory, name).hex() for name in names if name != "security.selinux"}
    fields = [status.st_uid, status.st_gid, stat.S_IMODE(status.st_mode), status.st_mtime_ns, xattrs]
    described = json.dumps(fields, separators=(",", ":"))
    if len(described) > MAX_CHARACTERS:
        raise ResticError("Invalid", "the extended attributes of the volume's top directory exceed 8 KiB. Remove some")
    return described


def apply_root(directory: Path, described: str) -> None:
    """Give a directory the metadata that `describe_root` returned."""
    uid, gid, mode, modified_ns, xattrs = json.loads(described)
    os.chown(directory, uid, gid)
    for name, value in xattrs.items():
        try:
            os.setxattr(directory, name, bytes.fromhex(value))
        except OSError as error:
            # NFS reports one for every directory, and no other file system accepts it.
            if error.errno != errno.ENOTSUP or not name.startswith("system.nfs4_"):
                raise
    directory.chmod(mode)
    os.utime(directory, ns=(modified_ns, modified_ns))
