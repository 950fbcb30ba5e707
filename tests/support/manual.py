"""Run the commands of a page of the manual as they are written, on a PATH without kubectl.

shell = Shell(cluster.environment, tmp_path, replacements={"10.243.0.1": address})
output = shell.follow("start/getting_started.md", "Deploy an application")
shell.follow_example("manifests/storage.md")
"""

import os
import re
import shutil
import subprocess
import sys
import uuid
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path

from tests.meta.reference.markdown import anchor
from tests.support.cluster import COMMAND_TIMEOUT
from tests.support.transcripts import matches, steps
from tests.support.waiting import wait_until

DOCS = Path(__file__).parents[2] / "docs"
SCRIPT = re.compile(r"^```(sh|console)\n(.*?)^```", re.MULTILINE | re.DOTALL)
FILE = re.compile(r"as `([\w.-][\w./-]*)`:\n\n```\w*\n(.*?)^```", re.MULTILINE | re.DOTALL)
"""A block that the reader is told to save "as `NAME`:"."""
ONLY_READS = re.compile(
    r"(windlass (get|releases|status|logs|history|usage|top|why|explain|compose ps|\w+ list|exec \S+ -- (cat|ls))"
    r"|\S*kubectl (get|auth can-i)|docker ps|ip -brief|cat [\w./*-]+$|ls|curl|grep)\b"
)
"""These are repeated until their output matches, because the cluster has more time to settle when a person types."""


def text_of(page):
    """Return a page. `PAGE#ANCHOR` is one of its second-level sections, with the headings of a page of its own."""
    name, _, wanted = page.partition("#")
    text = (DOCS / name).read_text(encoding="utf-8")
    if not wanted:
        return text
    [section] = [part for part in text.split("\n## ")[1:] if anchor(part.partition("\n")[0]) == wanted]
    return "# " + section.replace("\n###", "\n##")


def sections(page):
    """Return the text of a page's second-level sections, by heading."""
    return dict(part.split("\n", 1) for part in text_of(page).split("\n## ")[1:])


def opening(page):
    """Return the start of a page, up to the end of the first second-level section that shows commands."""
    parts = re.split(r"(?=\n## )", text_of(page))
    last = next((index for index, part in enumerate(parts) if SCRIPT.search(part)), 0)
    return "".join(parts[: last + 1])


def steps_of(text):
    """Return the commands of a text, each with the output that it shows. A `sh` block is one step and shows none."""
    blocks = SCRIPT.findall(text)
    return [step for kind, body in blocks for step in (steps(body) if kind == "console" else [(body.rstrip(), None)])]


def script_of(text):
    return "".join(f"{command}\n" for command, _ in steps_of(text))


def commands_of(page, heading):
    """Return the `windlass` commands in a section's shell blocks: the arguments of each, and its comment."""
    lines = script_of(sections(page)[heading]).splitlines()
    parts = (line.partition("#") for line in lines if line.startswith("windlass "))
    return [(command.split()[1:], comment.strip()) for command, _, comment in parts]


def enter(bash, command):
    """Run a command in a shell that reads its input, and return the output. The command must succeed."""
    end, output = f"{uuid.uuid4().hex}\n", ""
    print(f"{{ :\n{command}\n}} </dev/null; echo {end}", end="", file=bash.stdin, flush=True)
    while not output.endswith(end):
        line = bash.stdout.readline()
        assert line, f"exit status {bash.wait()} of\n{command}\n{output}"
        output += line
    return output.removesuffix(end)


@dataclass
class Shell:
    """A reader's shell in `folder`.

    `replacements` adapt a page's text to the cluster under test. `varying` has patterns of output that is not compared.
    """

    environment: dict[str, str]
    folder: Path
    replacements: dict[str, str] = field(default_factory=dict)
    varying: tuple[str, ...] = ()
    section_seconds: int = field(default=COMMAND_TIMEOUT, kw_only=True)

    def follow(self, page, heading):
        """Save the files of a section, run its commands, check the output that it shows, and return all output."""
        return self._follow(sections(page)[heading])

    def follow_example(self, page):
        """Follow the example with which a guide opens."""
        return self._follow(opening(page))

    def _follow(self, text):
        for old, new in self.replacements.items():
            text = text.replace(old, new)
        for name, content in FILE.findall(text):
            (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
            (self.folder / name).write_text(content)
        with self.session() as bash:
            return "".join(self._check_step(bash, command, shown) for command, shown in steps_of(text))

    @contextmanager
    def session(self):
        """Yield the shell in which one section's commands are entered."""
        command = ["timeout", str(self.section_seconds), "bash", "-euo", "pipefail"]
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
        with subprocess.Popen(command, cwd=self.folder, env={**self.environment, "PATH": self.path}, **pipes) as bash:
            yield bash
            bash.communicate()

    def _check_step(self, bash, command, shown):
        attempts = []

        def is_as_shown():
            attempts.append(enter(bash, command))
            return shown is None or matches(shown, attempts[-1], self.varying)

        def describe():
            return f"$ {command}\nThe manual shows:\n{shown}\nIt printed:\n{attempts[-1]}"

        if ONLY_READS.match(command):
            wait_until(is_as_shown, interval=0.5, details=describe)
        else:
            assert is_as_shown(), describe()
        return attempts[-1]

    def run(self, script):
        """Return the output and the errors of a script, which must succeed."""
        done = subprocess.run(
            ["bash", "-euo", "pipefail", "-c", script],
            cwd=self.folder,
            env={**self.environment, "PATH": self.path},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=COMMAND_TIMEOUT,
            check=False,
        )
        assert done.returncode == 0, f"exit status {done.returncode} of\n{script}\n{done.stdout}"
        return done.stdout

    @cached_property
    def path(self):
        """A PATH with this environment's `windlass` and every other program, except kubectl."""
        links = self.folder / ".bin"
        links.mkdir()
        for directory in map(Path, [Path(sys.executable).parent, *self.environment["PATH"].split(os.pathsep)]):
            for program in directory.glob("*"):
                if program.name != "kubectl" and not (links / program.name).is_symlink():
                    (links / program.name).symlink_to(program)
        assert shutil.which("kubectl", path=links) is None
        return str(links)
