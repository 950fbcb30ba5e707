"""Finds out whether a process still has a file open for writing."""

import os
import re
from contextlib import suppress

MAX_DESCRIPTORS = 256
"""With more, the search could take longer than the upload that it saves."""
_FLAGS = re.compile(rb"^flags:\s(\d+)$", re.MULTILINE)


def has_for_writing(thread_id: int, inode_number: int) -> bool:
    """Return False if that is unknown, as it is before Linux 5.14, whose `fdinfo` has no inode numbers."""
    directory = f"/proc/{thread_id}/fdinfo"
    try:
        descriptors = os.listdir(directory)
    except OSError:  # it has exited
        return False
    if len(descriptors) > MAX_DESCRIPTORS:
        return False
    for descriptor in descriptors:
        with suppress(OSError), open(f"{directory}/{descriptor}", "rb") as file:
            details = file.read(256)
            flags = _FLAGS.search(details)
            is_writable = flags is not None and int(flags[1], 8) & os.O_ACCMODE != os.O_RDONLY
            if is_writable and f"\nino:\t{inode_number}\n".encode() in details:
                return True
    return False
