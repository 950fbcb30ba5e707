"""A daemon starts in a session of its own, on any build of Python."""

import os
import signal
import sys

import pytest

from tests.support.needs import not_applicable_if
from windlass.plugin.hostfs.sessions import spawn_in_session

REPORT = """
import os, signal, sys
print(os.getsid(0) == os.getpid(), os.environ["GREETING"], os.path.exists(f"/dev/fd/{sys.argv[1]}"))
print(signal.getsignal(signal.SIGHUP).name, signal.pthread_sigmask(signal.SIG_BLOCK, ()))
"""
pytestmark = not_applicable_if(sys.platform != "linux", "only Linux runs daemons")


def test_a_child_has_its_own_session_and_inherits_no_signal_settings(tmp_path):
    handler = signal.signal(signal.SIGHUP, signal.SIG_IGN)
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGUSR1})
    try:
        with (tmp_path / "output").open("wb") as output:
            descriptor = output.fileno()
            os.set_inheritable(descriptor, True)
            command = [sys.executable, "-IS", "-c", REPORT, str(descriptor)]
            pid = spawn_in_session(command, {"GREETING": "a=b"}, {1: descriptor}, [descriptor])
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)
        signal.signal(signal.SIGHUP, handler)
    assert os.waitpid(pid, 0) == (pid, 0)
    assert (tmp_path / "output").read_text() == "True a=b False\nSIG_DFL set()\n"


def test_a_missing_program_is_named(tmp_path):
    with pytest.raises(FileNotFoundError, match="absent"):
        spawn_in_session([str(tmp_path / "absent")], {}, {})


def test_a_null_byte_is_rejected():
    with pytest.raises(ValueError, match="null byte"):
        spawn_in_session(["true"], {"NAME": "a\0b"}, {})
