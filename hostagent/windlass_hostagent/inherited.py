"""Reset what the agent inherits from the shell that started it, so that it reaches neither pods nor host tools."""

import os
import resource
import signal

UMASK = 0o022
"""Volumes must be readable by any user of a pod. Whatever is private is created with an explicit mode."""
SYSTEM_PATH = ("/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin")
SOFT_LIMITS = (
    resource.RLIMIT_AS,
    resource.RLIMIT_CPU,
    resource.RLIMIT_DATA,
    resource.RLIMIT_FSIZE,
    resource.RLIMIT_NOFILE,
    resource.RLIMIT_NPROC,
)


def reset_process() -> None:
    """Reset the umask, signals, soft limits and locale, and complete PATH. Call it before any thread is started."""
    os.umask(UMASK)
    signal.pthread_sigmask(signal.SIG_SETMASK, ())
    if signal.getsignal(signal.SIGCHLD) == signal.SIG_IGN:  # never under the supervisor, where this may be a thread
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)  # while it is ignored, the exit codes of tools are lost
    for kind in SOFT_LIMITS:
        hard = resource.getrlimit(kind)[1]
        resource.setrlimit(kind, (hard, hard))
    os.environ["LC_ALL"] = "C"  # the output of tools is parsed and quoted in events
    path = [*filter(None, os.environ.get("PATH", "").split(os.pathsep)), *SYSTEM_PATH]
    os.environ["PATH"] = os.pathsep.join(dict.fromkeys(path))
