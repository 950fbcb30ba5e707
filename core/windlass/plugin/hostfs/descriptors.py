"""Linux's descriptors for processes, and for files in memory.

Python's own functions for these depend on the headers that it was built with, and conda's and uv's builds lack them.
"""

from windlass.libc import P_PIDFD, memfd_create, pidfd_open, pidfd_send_signal

__all__ = ["P_PIDFD", "memfd_create", "pidfd_open", "pidfd_send_signal"]
