"""Executes its arguments with the default action for every signal.

Containers inherit ignored signals from containerd. glibc's `posix_spawn`, which starts all daemons, leaves the two
signals ignored that it reserves, and only the system call can change those.
"""

import os
import signal
import sys

from windlass_runtime.linux import syscalls

if __name__ == "__main__":
    for number in set(range(1, signal.NSIG)) - {signal.SIGKILL, signal.SIGSTOP}:
        syscalls.default_signal_action(number)
    os.execvp(sys.argv[1], sys.argv[1:])  # noqa: S606 - the command of `containerd.daemon`
