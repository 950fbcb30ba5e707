"""An expect-style script drives shells and prompts on a pseudo-terminal.

Manual: start/everyday_commands.md, python/run.md, operate/backups.md
"""

import fcntl
import json
import os
import re
import select
import struct
import subprocess
import termios
from pathlib import Path

from observe import expect, finish, show, windlass

POD = {
    "apiVersion": "v1",
    "kind": "Pod",
    "metadata": {"name": "box"},
    "spec": {
        "terminationGracePeriodSeconds": 1,
        "containers": [
            {
                "name": "main",
                "image": "busybox:local",
                "command": ["sh", "-c", r"printf '\033[31mred\033[0m\n'; exec sleep 3600"],
            }
        ],
    },
}


class Terminal:
    """A command whose controlling terminal and three streams are a new pseudo-terminal."""

    def __init__(self, command):
        self.master, self.slave = os.openpty()
        self.resize(30, 100)
        self.modes = termios.tcgetattr(self.slave)
        self.screen = ""
        self.process = subprocess.Popen(
            ["setsid", "--ctty", "windlass", *command.split()], stdin=self.slave, stdout=self.slave, stderr=self.slave
        )

    def resize(self, rows, columns):
        fcntl.ioctl(self.master, termios.TIOCSWINSZ, struct.pack("HHHH", rows, columns, 0, 0))

    def type(self, text):
        os.write(self.master, text.encode())

    def read(self, seconds):
        if not select.select([self.master], [], [], seconds)[0]:
            return False
        self.screen += os.read(self.master, 65536).decode(errors="replace")
        return True

    def wait_for(self, pattern):
        while not (match := re.search(pattern, self.screen)):
            if not self.read(120):
                self.process.kill()
                raise TimeoutError(f"{pattern!r} is not in {self.screen!r}")
        self.screen = self.screen[match.end() :]
        return match.group(match.lastindex or 0)

    def exit_code(self):
        while self.read(0.2) or self.process.poll() is None:
            pass
        return self.process.returncode

    def is_restored(self):
        return termios.tcgetattr(self.slave) == self.modes


windlass("create", "namespace", "terminal")
windlass("apply", "-n", "terminal", "-f", "-", "--wait", stdin=json.dumps(POD))

shell = Terminal("exec -n terminal -it box -- sh")
shell.wait_for("# ")
shell.type("test -t 0 && test -t 1; echo terminal=$?\n")
expect("exec -it has a terminal", shell.wait_for(r"terminal=(\d)"), "0")
shell.type("stty size\n")
expect("its size", shell.wait_for(r"(\d+ \d+)\r"), "30 100")
shell.resize(40, 120)
shell.type("until stty size | grep 120; do sleep 1; done\n")
expect("its size after a change", shell.wait_for(r"(\d+ 120)\r"), "40 120")
shell.type("sh -c 'echo started=$((1+1)); exec sleep 600'\n")
shell.wait_for("started=2")
shell.type("\x03")
shell.wait_for("# ")
shell.type("echo interrupted=$?\n")
expect("Ctrl-C reaches the command", shell.wait_for(r"interrupted=(\d+)\r"), "130")
shell.type("exit 5\n")
expect("the shell's exit code", shell.exit_code(), 5)
expect("the terminal is restored", shell.is_restored(), True)

command = Terminal("exec -n terminal box -- test -t 1")
expect("exec without -t has no terminal", command.exit_code(), 1)

logs = Terminal("logs -n terminal box")
expect("logs on a terminal", logs.exit_code(), 0)
expect("the container's colour is shown", "\x1b[31m" in logs.screen, False)
show("the screen", logs.screen)
follower = Terminal("logs -n terminal -f box")
follower.wait_for("red")
follower.type("\x03")
show("Ctrl-C ends logs -f", follower.exit_code())

run = Terminal("run -n terminal --image busybox:local --shell sh")
run.wait_for(r"\$ ")
run.type("test -t 0; echo terminal=$?; exit 6\n")
expect("run --shell has a terminal", run.wait_for(r"terminal=(\d)"), "0")
expect("its exit code", run.exit_code(), 6)

backup = Terminal("backup prompted.backup --include-keys")
for _ in range(2):
    show("backup asks", backup.wait_for(r"[^\n]*: $"))
    backup.type("a-long-passphrase\n")
expect("backup with a typed passphrase", backup.exit_code(), 0)
expect("the passphrase is shown", "a-long-passphrase" in backup.screen, False)
Path("passphrase.txt").write_text("a-long-passphrase\n")
plan = windlass(
    "restore", "prompted.backup", "--dry-run", "--force", "--passphrase-file", "passphrase.txt", check=False
)
expect("it opens the backup", plan.returncode, 0)

purge = Terminal("down --purge")
show("down --purge asks", purge.wait_for(r"\[y/N\]"))
purge.type("n\n")
show("after no", purge.exit_code())
expect("the cluster still runs", windlass("get", "--raw", "/readyz").stdout.strip(), "ok")

windlass("delete", "-n", "terminal", "pod/box")
finish()
