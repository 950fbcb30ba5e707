"""Runs a program in a built image, with only Python 3.8's standard library. See the package for the contract."""

from __future__ import annotations

import errno
import os
import signal
import sys
import threading
import time
from contextlib import suppress

STOP_SIGNALS = {signal.SIGTERM, signal.SIGINT, signal.SIGQUIT, signal.SIGHUP}
NOT_RUN = 125
NOT_EXECUTABLE = 126
NOT_FOUND = 127
KILLED_BY = 128
POLL_SECONDS = 0.02
LEFTOVER_SECONDS = 2
"""Helpers such as a `tee` or the resource tracker of multiprocessing exit just after the program."""
GRACE_SECONDS = 30
MARK = b"WINDLASS_ATTEMPT"


def read_file(path: str) -> bytes:
    """Return a file's content."""
    with open(path, "rb") as file:
        return file.read()


def write_file(path: str, text: str) -> None:
    """Write a short note. The program may have filled the disk or /dev/shm, which must not end the launcher."""
    with suppress(OSError), open(path, "wb") as file:
        file.write(os.fsencode(text))


def write_all(descriptor: int, data: bytes) -> None:
    """Write all of the data."""
    while data:
        data = data[os.write(descriptor, data) :]


class Processes:
    """The program and all processes that it has started.

    They are recognized by session, parent or environment. A process can change each of these, but rarely all.
    """

    def __init__(self, leader: int, attempt: bytes) -> None:
        self._leader = leader
        self._mark = MARK + b"=" + attempt
        self._known = {leader}

    def find(self) -> list[int]:
        """Return those that are alive, parents first."""
        found = []
        for pid in sorted(int(name) for name in os.listdir("/proc") if name.isdigit()):
            with suppress(OSError, ValueError):  # it has exited, or belongs to another user
                state, parent, _, session = read_file(f"/proc/{pid}/stat").rpartition(b")")[2].split()[:4]
                is_related = pid in self._known or int(parent) in self._known or int(session) == self._leader
                if state != b"Z" and (is_related or self._mark in read_file(f"/proc/{pid}/environ")):
                    self._known.add(pid)
                    found.append(pid)
        self._known = set(found)
        return found

    def send(self, number: int) -> None:
        """Send each of them a signal."""
        for pid in self.find():
            with suppress(OSError):
                os.kill(pid, number)

    def wait(self, seconds: float) -> bool:
        """Return whether all have exited in time. Polls are counted, so that a stall of the node does not use it up."""
        while self.find():
            seconds -= POLL_SECONDS
            if seconds < 0:
                return False
            time.sleep(POLL_SECONDS)
        return True


class Launcher:
    """One attempt of a run, a rank or a trial."""

    def __init__(self, settings: dict[str, str], command: list[str]) -> None:
        self._settings = settings
        self._command = command
        self._volume = settings["volume"]
        self._state = settings["state"]
        self._attempt = os.urandom(8).hex().encode()
        self._started = time.monotonic()
        self._is_interrupted = False
        self._fault = ""

    def run(self) -> int:
        """Return the container's exit code."""
        if self._settings["streams"] == "terminal":
            return self._become_program()
        os.makedirs(self._state, exist_ok=True)
        signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGCHLD, *STOP_SIGNALS})
        pid, copiers = self._start()
        processes = Processes(pid, self._attempt)
        code = self._wait(pid, processes)
        self._end_leftovers(processes)
        for copier in copiers:
            copier.join(GRACE_SECONDS)
            if copier.is_alive():
                self._fault = "may have lost output: a background process kept it open"
        if code == NOT_EXECUTABLE and self._has_no_modes():
            self._warn(
                "the default StorageClass has no executable files, so start a script with its interpreter, such as sh"
            )
        if self._is_interrupted:
            self._record(f"was interrupted, and exited with {code}")
            code = code or KILLED_BY + signal.SIGTERM
        elif self._fault:
            self._record(self._fault)
            code = code or NOT_RUN
        write_file(f"{self._state}/ended", "interrupted" if self._is_interrupted else "exited")
        self._linger()
        return code

    def _start(self) -> tuple[int, list[threading.Thread]]:
        stdin, feeding = os.pipe()
        from_stdout, stdout = os.pipe()
        from_stderr, stderr = os.pipe()
        pid = os.fork()
        if not pid:
            os.setsid()  # so that `kill 0` spares the launcher
            if self._settings["input"] != "none":
                os.dup2(stdin, 0)
            os.dup2(stdout, 1)
            os.dup2(stdout if self._settings["streams"] == "merged" else stderr, 2)
            os._exit(self._become_program())
        for descriptor in (stdin, stdout, stderr):
            os.close(descriptor)
        if self._settings["input"] != "none":
            threading.Thread(target=self._feed, args=[feeding], daemon=True).start()
        copiers = [
            threading.Thread(target=self._copy, args=(from_stdout, "stdout", 1), daemon=True),
            threading.Thread(target=self._copy, args=(from_stderr, "stderr", 2), daemon=True),
        ]
        for copier in copiers:
            copier.start()
        return pid, copiers

    def _become_program(self) -> int:
        """Execute the program without Python's changes to signals and the locale. Return an exit code if that fails."""
        for number in (signal.SIGPIPE, signal.SIGXFSZ, signal.SIGINT):
            signal.signal(number, signal.SIG_DFL)
        signal.pthread_sigmask(signal.SIG_SETMASK, ())
        assignments = (text.partition(b"=") for text in read_file("/proc/self/environ").split(b"\0"))
        variables = {name: value for name, _, value in assignments if name}
        variables[MARK] = self._attempt
        variables[b"PWD"] = os.getcwdb()
        try:
            os.execvpe(self._command[0], self._command, variables)  # noqa: S606
        except OSError as error:
            if error.errno == errno.ENOEXEC:  # a shell runs a script that has no `#!`
                with suppress(OSError):
                    os.execve("/bin/sh", ["sh", "-c", 'exec "$@"', "sh", *self._command], variables)  # noqa: S606
            self._record(f"could not start: {self._command[0]}: {error.strerror}")
            return NOT_FOUND if error.errno == errno.ENOENT else NOT_EXECUTABLE

    def _wait(self, pid: int, processes: Processes) -> int:
        while True:
            number = signal.sigwait({signal.SIGCHLD, *STOP_SIGNALS})
            exited, status = os.waitpid(pid, os.WNOHANG)
            if exited:
                return KILLED_BY + os.WTERMSIG(status) if os.WIFSIGNALED(status) else os.WEXITSTATUS(status)
            if number in STOP_SIGNALS and not self._is_interrupted:
                self._is_interrupted = True
                processes.send(number)

    def _end_leftovers(self, processes: Processes) -> None:
        if self._is_interrupted:
            processes.wait(float("inf"))  # the node ends the grace period
        elif not processes.wait(LEFTOVER_SECONDS):
            self._warn("the program has exited, so its background processes are stopped; `wait` for them")
            processes.send(signal.SIGTERM)
            processes.wait(GRACE_SECONDS)
            processes.send(signal.SIGKILL)

    def _copy(self, source: int, name: str, log: int) -> None:
        """Copy a stream to the volume and to the container's log. After a failure, the log gets the rest."""
        chunks = iter(lambda: os.read(source, 1 << 16), b"")
        try:
            with open(f"{self._volume}/{name}", "ab", buffering=0) as file:
                for data in chunks:
                    with suppress(OSError):
                        write_all(log, data)
                    write_all(file.fileno(), data)
        except OSError:
            self._fault = "lost output: its volume is full or failing; raise --output-size"
        for data in chunks:
            with suppress(OSError):
                write_all(log, data)

    def _feed(self, target: int) -> None:
        number = 0
        try:
            while self._await_chunk(number):
                data = read_file(f"{self._volume}/input/{number}")
                if not data:
                    return
                write_all(target, data)
                number += 1
            if self._settings["input"] == "data" or (self._settings["input"] == "open" and number):
                self._fault = "got only a part of its standard input"
            elif self._settings["input"] == "open":
                self._warn("standard input is closed, because `windlass run` is no longer connected")
        except BrokenPipeError:  # the program wants no more
            pass
        except OSError:
            self._fault = "got only a part of its standard input"
        finally:
            os.close(target)

    def _await_chunk(self, number: int) -> bool:
        write_file(f"{self._state}/taken", str(number))
        began = time.monotonic()
        connected = began
        while not os.path.exists(f"{self._volume}/input/{number}"):
            if self._is_connected("sender"):
                connected = time.monotonic()
            elif time.monotonic() - connected > int(self._settings["timeout"]):
                return False
            time.sleep(POLL_SECONDS * min(1 + time.monotonic() - began, 10))
        return True

    def _linger(self) -> None:
        deadline = self._started + int(self._settings["expect"])
        while not os.path.exists(f"{self._state}/visited") and time.monotonic() < deadline:
            time.sleep(POLL_SECONDS)
        deadline = time.monotonic() + int(self._settings["linger"])
        while self._is_connected("client") and time.monotonic() < deadline:
            time.sleep(POLL_SECONDS)

    def _is_connected(self, role: str) -> bool:
        # A runtime may kill the process of a lost `exec`, whose marker then stays.
        with suppress(OSError):
            markers = (name.partition(".") for name in os.listdir(self._state))
            return any(kind == role and os.path.exists(f"/proc/{pid}") for kind, _, pid in markers)
        return False

    def _has_no_modes(self) -> bool:
        probe = f"{self._volume}/before"
        with suppress(OSError):
            os.chmod(probe, 0o744)
            return not os.stat(probe).st_mode & 0o100
        return False

    def _record(self, text: str) -> None:
        write_file(self._settings["message"], f"windlass: {text}")

    def _warn(self, text: str) -> None:
        line = f"windlass: warning: {text}\n".encode()
        with suppress(OSError), open(f"{self._volume}/stderr", "ab") as file:
            file.write(line)
            write_all(2, line)


if __name__ == "__main__":
    end = sys.argv.index("--")
    os._exit(Launcher(dict(word.split("=", 1) for word in sys.argv[1:end]), sys.argv[end + 1 :]).run())
