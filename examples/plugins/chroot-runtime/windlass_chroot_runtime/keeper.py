# ruff: noqa: PTH104, PTH123
"""Stays beside one container: starts it, writes its log, waits for its end. It outlives the agent, which finds files.

    python -S keeper.py keep DIR            # returns when the command has begun, or says why it cannot
    python -S keeper.py exec DIR COMMAND... # becomes another command in the container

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
    """Become a process of the container."""
    os.chroot(f"{directory}/root")
    os.chdir(config["working_dir"] or "/")
    user, _, group = config["user"].partition(":")
    if user:
        os.setgroups([])
        os.setgid(int(group or user))
        os.setuid(int(user))


def write(path, content):
    """Write a file that is there whole or not at all."""
    with open(f"{path}.new", "w") as file:
        json.dump(content, file)
    os.rename(f"{path}.new", path)


def write_log(child, path):
    """Copy both streams to a log as CRI has it: time, stream, F or P (the line goes on), text."""
    with selectors.DefaultSelector() as selector, open(path, "ab", buffering=0) as log:
        for name in ("stdout", "stderr"):
            selector.register(getattr(child, name), selectors.EVENT_READ, [name, b""])
        while selector.get_map():
            for key, _ in selector.select():
                name, rest = key.data
                data = os.read(key.fd, MAX_LINE_BYTES)
                *lines, rest = (rest + data).split(b"\n")
                now, part = time.time_ns(), b""
                stamp = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(now // 10**9)) + f".{now % 10**9:09d}Z"
                if rest and (not data or len(rest) >= MAX_LINE_BYTES):
                    part, rest = b"%s %s P %s\n" % (stamp.encode(), name.encode(), rest), b""
                log.write(b"".join(b"%s %s F %s\n" % (stamp.encode(), name.encode(), line) for line in lines) + part)
                key.data[1] = rest
                if not data:
                    selector.unregister(key.fileobj)


def keep(directory, config):
    """Run the container in a pid namespace, so that nothing of it is left when its first process ends."""
    if ctypes.CDLL(None).unshare(CLONE_NEWPID):
        raise OSError("cannot create a PID namespace")
    started_at = time.time()
    child = subprocess.Popen(
        config["command"], env=config["env"], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
        stderr=subprocess.PIPE, start_new_session=True, preexec_fn=lambda: enter(directory, config),  # noqa: PLW1509 - no threads
    )  # fmt: skip
    write(f"{directory}/started.json", {"pid": child.pid, "keeper": os.getpid(), "at": started_at})
    for stream in (0, 1, 2):
        os.dup2(os.open(os.devnull, os.O_RDWR), stream)  # whoever started us waits for the end of these
    write_log(child, config["log_path"])
    code = child.wait()
    write(f"{directory}/exited.json", {"code": code if code >= 0 else 128 - code, "at": time.time()})


def main(verb, directory, *command):
    """Do one of the two things."""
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
