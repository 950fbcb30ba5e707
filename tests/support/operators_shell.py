"""Follow the guides for operators, whose examples start clusters and can span several machines.

shell = OperatorsShell(environment, tmp_path, machines=[Machine("machine1", data_dir, enter), ...])
shell.follow_example("operate/high_availability.md")

A block runs on the machines that the text before it last named, as in "on `machine2` and then `machine3`", or else on the
first. Each command has a shell of its own.
"""

import re
import subprocess
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path

from tests.support.manual import FILE, ONLY_READS, SCRIPT, Shell, opening, sections, steps_of
from tests.support.transcripts import matches
from tests.support.waiting import wait_until

DATA_DIR = "/var/lib/windlass"
COMMAND_SECONDS = 800
PLACE = re.compile(r"\b[Oo]n\s(`[\w-]+`(?:\sand\sthen\s`[\w-]+`)*)")
STARTS_NODE = re.compile(r"windlass (up|join)\b")
SLOW_START = re.compile(r"^(waiting for |\S+ is not ready yet: ).*\n", re.MULTILINE)
"""Progress that only a slow machine reports."""
VARYING = (
    r"\bpid \d+",
    r"(?<=:)6443\b|(?<=127\.0\.0\.1:)\d+",
    r"--(?:token|ca-cert-hash|certificate-key) \S+",
    r"\b\d{8}T\d{6}Z\b",
    r"\b\d+ (?:objects(?: and \d+ changes)?|bytes)\b|\brevision \d+",
    r"\b\d+m(?= +v\d)",
    r"\bv\d[\d.]+\+windlass\.0\.\S+",
    r"\bleader machine\d|(?<=voter) +(?:leader|follower)$",
)


@dataclass
class Machine:
    """`enter` is a command that runs its arguments on the machine. `options` are added to `windlass up` and `join`."""

    name: str
    data_dir: Path
    enter: Sequence[str] = ()
    options: str = ""


@dataclass
class OperatorsShell(Shell):
    machines: Sequence[Machine] = ()
    _join_commands: dict[str, str] = field(default_factory=dict)
    """The commands that were printed, by what the page shows in their place."""

    def follow(self, page, heading):
        return self._follow_on_machines(sections(page)[heading])

    def follow_example(self, page):
        return self._follow_on_machines(opening(page))

    def _follow_on_machines(self, text):
        for old, new in self.replacements.items():
            text = text.replace(old, new)
        for name, content in FILE.findall(text):
            (self.folder / name).write_text(content)
        by_name, outputs = {machine.name: machine for machine in self.machines}, []
        for block in SCRIPT.finditer(text):
            places = (re.findall(r"`(.*?)`", place) for place in PLACE.findall(text, 0, block.start()))
            *_, names = [[self.machines[0].name], *(names for names in places if names[0] in by_name)]
            for name in names:
                for command, shown in steps_of(block[0]):
                    if not command.startswith("apt-get install "):  # the test's markers require the packages
                        outputs.append(self._check(by_name[name], command, shown and shown.replace(names[0], name)))
        return "".join(outputs)

    def _check(self, machine, command, shown):
        attempts = []

        def is_as_shown():
            attempts.append(self._run_on(machine, self._join_commands.get(command, command)))
            status, printed = attempts[-1]
            return status == 0 and (shown is None or matches(shown, printed, (*self.varying, *VARYING)))

        def describe():
            status, printed = attempts[-1]
            return f"{machine.name}$ {command}\nThe manual shows:\n{shown}\nIt exited with {status} after:\n{printed}"

        if ONLY_READS.match(command):
            wait_until(is_as_shown, interval=0.5, details=describe)
        else:
            assert is_as_shown(), describe()
        _, printed = attempts[-1]
        if printed.startswith("windlass join "):
            self._join_commands[shown.strip()] = printed.strip()
        return printed

    def _run_on(self, machine, command):
        """Return the exit status and the output of a command, which has the manual's path for the data directory."""
        if STARTS_NODE.match(command):
            command += f" --node-name {machine.name} {machine.options}"
        done = subprocess.run(
            [*machine.enter, "bash", "-euo", "pipefail", "-c", command.replace(DATA_DIR, str(machine.data_dir))],
            cwd=self.folder,
            env={**self.environment, "PATH": self.path, "WINDLASS_DATA_DIR": str(machine.data_dir)},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=COMMAND_SECONDS,
            check=False,
        )
        return done.returncode, SLOW_START.sub("", done.stdout).replace(str(machine.data_dir), DATA_DIR)
