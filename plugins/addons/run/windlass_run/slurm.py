"""Hints for the habits of Slurm's users that would otherwise go wrong in silence."""

import re
import shlex
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path

HEAD_BYTES = 64 * 1024
SCRIPT_WORDS = 3
"""How many words of a command may name its script, as in `bash -e job.sh`."""
DIRECTIVE = re.compile(r"^#SBATCH[ \t]+(.*)", re.MULTILINE)
SETTING = re.compile(r"(?<!\S)(--[\w-]+|-\w)(?:=|\s+)?([^\s-]\S*)?")
OPTIONS = {
    "--array": ("-a", "--array"),
    "--cpus": ("-c", "--cpus-per-task"),
    "--gpus": ("-G", "--gpus", "--gpus-per-node", "--gres"),
    "--mem": ("--mem",),
    "--nodes": ("-N", "--nodes"),
    "--notify": ("--mail-type",),
    "--priority": ("-q", "--qos"),
    "--queue": ("-p", "--partition"),
    "--time": ("-t", "--time"),
}
"""The options of `windlass run`, each with those of sbatch that it replaces."""


def hints(words: Sequence[str], time: str | None) -> Iterator[str]:
    """Yield the hints for a command and the text of its `--time`."""
    if time and re.fullmatch("[0-9.]+", time):
        yield f"warning: --time {time} means {time} seconds; for minutes, as in Slurm, write --time {time}m"
    for word in words[:SCRIPT_WORDS]:
        text = _head_of(Path(word))
        lines = [line.partition("#")[0] for line in DIRECTIVE.findall(text)]
        if not lines:
            continue
        options = [part for line in lines for setting in SETTING.findall(line) for part in _translated(*setting)]
        advice = f"pass these options before it: {shlex.join(options)}" if options else "see `windlass run --help`"
        yield f"hint: the #SBATCH lines of {word} are ignored; {advice}"
        if "SLURM_" in text:
            yield "hint: a run has no SLURM_ variables; a trial's number is in WINDLASS_INDEX, and a rank's in RANK"


def equivalent_of(name: str) -> str:
    """Return the option that replaces one of sbatch, or ''."""
    return next((own for own, theirs in OPTIONS.items() if name in theirs), "")


def _head_of(path: Path) -> str:
    with suppress(OSError):
        # /dev/stdin can be a regular file, and on some systems reading it would consume the program's input.
        if path.is_file() and not path.is_relative_to("/dev"):
            with path.open("rb") as file:
                return file.read(HEAD_BYTES).decode(errors="replace")
    return ""


def _translated(name: str, value: str) -> list[str]:
    """Return the option and the value for a setting of sbatch, or nothing if there is none."""
    option = equivalent_of(name)
    value = value.strip("\"'")
    if name == "--gres":
        # The form is gpu[:TYPE][:COUNT], in a list with commas.
        gpus = re.search(r"(?:^|,)gpu(?::[^,:]*[^\d,:][^,:]*)?(?::(\d+))?(?:,|$)", value)
        value = (gpus[1] or "1") if gpus else ""
    elif option == "--gpus":
        value = value.rpartition(":")[2]
    elif option == "--notify":
        events = {"END": "end", "ALL": "end", "FAIL": "failure"}
        value = next((own for theirs, own in events.items() if theirs in value.upper().split(",")), "")
    elif value.isdecimal():  # a bare number means something else to Slurm
        value += {"--time": "m", "--mem": "M", "--array": f"-{value}"}.get(option, "")
    return [option, value] if option and value else []
