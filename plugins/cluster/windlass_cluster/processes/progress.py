"""Runs a command of ours whose duration grows with the node's pods and the machine's load, so that no deadline fits."""

import subprocess
from collections.abc import Callable, Mapping, Sequence

from windlass.aio.liveness import CHECK_SECONDS, Silence, last_beat


def run_while_progressing(
    command: Sequence[str],
    environment: Mapping[str, str],
    stall_seconds: float,
    on_line: Callable[[str], None] = lambda _line: None,
) -> subprocess.CompletedProcess[str]:
    """Run a command that calls `beat` after each step, and capture its output. `on_line` follows its stdout.

    After `stall_seconds` without a step, kill it and raise TimeoutExpired. Its waits for a CPU do not count.
    """
    silence = Silence()
    pipe = subprocess.PIPE
    shown = 0

    def show_new_lines(output: str) -> None:
        nonlocal shown
        *lines, _ = output.split("\n")
        for line in lines[shown:]:
            on_line(line)
        shown = len(lines)

    with subprocess.Popen(command, env=environment, stdout=pipe, stderr=pipe, text=True) as process:  # noqa: S603
        try:
            while silence.measure(process.pid, last_beat(process.pid) or 0) < stall_seconds:
                try:
                    output, errors = process.communicate(timeout=CHECK_SECONDS)
                except subprocess.TimeoutExpired as waiting:
                    show_new_lines((waiting.output or b"").decode(errors="replace"))
                    continue
                show_new_lines(output)
                return subprocess.CompletedProcess(command, process.returncode, output, errors)
        finally:
            process.kill()
    raise subprocess.TimeoutExpired(command, stall_seconds)
