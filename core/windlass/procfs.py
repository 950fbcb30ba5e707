"""Whether `/proc` exists. A node needs it, but the test kit also runs on macOS."""

import os


def has_procfs() -> bool:
    """Return whether Linux's `/proc` is mounted."""
    try:
        os.close(os.open("/proc/self/stat", os.O_RDONLY))
    except FileNotFoundError:
        return False
    return True
