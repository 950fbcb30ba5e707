"""The process's limit of open files."""

import resource

MAX_OPEN_FILES = 1 << 20
"""The hard limit can be a billion, and some programs that inherit it close every possible
descriptor when they start.
"""
PORTABLE_OPEN_FILES = 10_240
"""macOS starts with 256, and may reject more than this although it reports no hard limit."""


def raise_open_files_limit(at_most: int = MAX_OPEN_FILES) -> None:
    """Raise the soft limit to the hard one. A shell's default of 1,024 exists only for programs that call `select`."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, min(hard, at_most)), hard))
