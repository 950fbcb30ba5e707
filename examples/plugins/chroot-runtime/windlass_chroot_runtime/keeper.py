# ruff: noqa: PTH104, PTH123
"""Supervises one container: starts it, writes its log and records its exit in files. It outlives the agent.

    python -S keeper.py keep DIR            # returns when the command has started or failed to start
    python -S keeper.py exec DIR COMMAND... # executes another command in the container

DIR has `config.json` and the root file system `root`; `started.json` and `exited.json` are written here. It imports
little, not even pathlib: there is one per container.
"""

import ctypes
import json
import os
import selectors
import subprocess
import sys
import time

CLONE_NEWPID = 0x20000000
MAX_LINE_BYTES = 16384


def enter(directory, config):
    """Enter the container's root, and switch to its user."""
    os.chroot(f"{directory}/root")
    os.chdir(config["working_dir"] or "/")
    user, _, group = config["user"].partition(":")
    if user:
        os.setgroups([])
        os.setgid(int(group or user))
        os.setuid(int(user))


def write(path, content):
    """Write a file atomically."""
    with open(f"{path}.new", "w") as file:
        json.dump(content, file)
    os.rename(f"{path}.new", path)


def write_log(child, path):
    """Copy both streams to a log in CRI's format: time, stream, F (full line) or P (partial line), text."""
    with selectors.DefaultSelector() as selector, open(path, "ab", buffering=0) as log:
        for name in ("stdout", "stderr"):
            selector.register(getattr(child, name), selectors.EVENT_READ, [name, b""])
        while selector.get_map():
            for key, _ in selector.select():
                name, rest = key.data
                data = os.read(key.fd, MAX_LINE_BYTES)
                *lines, rest = (rest + data).split(b"\n")
                now = time.time_ns()
                part = b""
                stamp = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(now // 10**9)) + f".{now % 10**9:09d}Z"
                if rest and (not data or len(rest) >= MAX_LINE_BYTES):
                    part = b"%s %s P %s\n" % (stamp.encode(), name.encode(), rest)
                    rest = b""
                log.write(b"".join(b"%s %s F %s\n" % (stamp.encode(), name.encode(), line) for line in lines) + part)
                key.data[1] = rest
                if not data:
                    selector.unregister(key.fileobj)


def keep(directory, config):
    """Run the container in a PID namespace, so that all of its processes are killed when the first one exits."""
    if ctypes.CDLL(None).unshare(CLONE_NEWPID):
        raise OSError("cannot create a PID namespace")
    started_at = time.time()
    child = subprocess.Popen(
        config["command"],
        env=config["env"],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        start_new_session=True,
        preexec_fn=lambda: enter(directory, config),  # noqa: PLW1509 - no threads
    )
    write(f"{directory}/started.json", {"pid": child.pid, "keeper": os.getpid(), "at": started_at})
    for stream in (0, 1, 2):
        os.dup2(os.open(os.devnull, os.O_RDWR), stream)  # the driver waits for EOF on stderr
    write_log(child, config["log_path"])
    code = child.wait()
    write(f"{directory}/exited.json", {"code": code if code >= 0 else 128 - code, "at": time.time()})


def main(verb, directory, *command):
    """Run `keep` or `exec`."""
    with open(f"{directory}/config.json") as file:
        config = json.load(file)
    if verb == "exec":
        enter(directory, config)
        os.execvpe(command[0], command, config["env"])
    if os.fork():
        os._exit(0)
    os.setsid()
    try:
        keep(directory, config)
    except (OSError, subprocess.SubprocessError) as error:
        write(f"{directory}/exited.json", {"code": 128, "at": time.time(), "error": f"{config['command'][0]}: {error}"})


if __name__ == "__main__":
    main(*sys.argv[1:])
