"""Checks the command line of `windlass run`, and turns it into a run."""

import shlex
from dataclasses import dataclass, fields, replace
from functools import partial
from pathlib import Path
from typing import Any

import click

from windlass import Obj
from windlass.commands import Scope, is_interactive
from windlass_images.public import Program
from windlass_run import arrays, manifests, names, preflight, slurm
from windlass_run.options import Options
from windlass_run.programs import Package
from windlass_run.sessions import report, report_problems
from windlass_run.starting import NewRun

SHELL = ("/bin/sh", "-c", "command -v bash >/dev/null && exec bash --norc; exec sh")
"""bash's own files would greet a user without an account with an error, and may reset the image's PATH."""
SHELL_SECONDS = 8 * 3600


@dataclass(frozen=True, slots=True)
class _Shape:
    """The options that only a command line has."""

    nodes: int
    array: arrays.Trials | None
    parallel: int | None
    shell: bool
    detach: bool
    dry_run: bool
    no_launcher: bool
    allow_missing_results: bool
    allow_no_claim: bool
    quiet: bool

    def check(self, words: tuple[str, ...], options: Options) -> None:
        modes = [self.nodes > 1, bool(self.array), self.shell]
        if modes.count(True) > 1:
            raise click.UsageError("choose only one of --nodes, --array and --shell")
        if self.parallel and not self.array:
            raise click.UsageError("--parallel needs --array")
        if self.array and self.array.parallel and self.parallel:
            raise click.UsageError("give the number of trials at a time only once: after %, or with --parallel")
        if self.array and not (words or self.array.are_indexes):
            raise click.UsageError("name the command, or number the trials from 0 without gaps")
        if not (words or self.shell or options.image):
            raise click.UsageError("name a script, a module with -m, or a command; or use --shell")
        if "".join(words[1:2]).startswith("--image") and not words[0].endswith(".py"):
            report(f"warning: --image goes to the command {words[0]}; for a pod of that name, use `kubectl run`")
        if len(words) == 1 and " " in words[0] and not Path(words[0]).exists():
            raise click.UsageError(f"pass a command as separate words, or as `sh -c {shlex.quote(words[0])}`")
        if self.shell and not (self.detach or self.dry_run or is_interactive()):
            raise click.UsageError("--shell needs a terminal")

    def completed(self, options: Options) -> Options:
        """Return the options with the defaults of this shape."""
        if self.array:  # or all trials would start on one node at once
            return replace(options, cpus=options.cpus or "1")
        return replace(options, time=options.time or SHELL_SECONDS) if self.shell else options


def carry_out(scope: Scope, words: tuple[str, ...], given: dict[str, Any]) -> int:
    """Run the program in `words` with the options in `given`, and return the exit code. Raises WindlassError."""
    shape = _Shape(**{field.name: given.pop(field.name) for field in fields(_Shape)})
    options = shape.completed(Options.read(Path.cwd(), given, scope.connection))
    shape.check(words, options)
    _report_pitfalls(scope, words, given["time"], options)
    program = Program.of_command(Path.cwd(), words, has_image=bool(options.image))
    new = NewRun(
        scope=scope,
        program=program,
        options=options,
        objects=partial(_objects, scope, program, shape=shape),
        trials=shape.array.numbers if shape.array else (),
        is_shell=shape.shell,
        is_detached=shape.detach,
        is_dry_run=shape.dry_run,
        wants_launcher=not shape.no_launcher,
        allows_missing_results=shape.allow_missing_results,
        allows_no_claim=shape.allow_no_claim,
        report=report_problems if shape.quiet else report,
    )
    return new.run()


def _report_pitfalls(scope: Scope, words: tuple[str, ...], time: str | None, options: Options) -> None:
    """Report what will not work as the user may expect. `time` is the option as it was typed."""
    lines = list(slurm.hints(words, time))
    if options.notify in manifests.NOTIFY_VALUES:
        lines += preflight.delivery_warnings(scope)
    for line in lines:
        report(line)


def _objects(scope: Scope, program: Program, packaged: Package, options: Options, shape: _Shape) -> list[Obj]:
    is_bare_shell = shape.shell and not program.command
    name = manifests.new_name("shell" if is_bare_shell else program.stem)
    command = SHELL if is_bare_shell else packaged.command
    pods = len(shape.array.numbers) if shape.array else shape.nodes
    annotations = {names.COMMAND: shlex.join(program.command)[:200]}
    if shape.array and not shape.array.are_indexes:
        command = arrays.renumbering(command, shape.array, manifests.INDEX_PLACEHOLDER)
        annotations[arrays.ANNOTATION] = shape.array.text
    kind = {"is_gang": shape.nodes > 1, "is_array": bool(shape.array)}
    job = manifests.job(name, scope.namespace, packaged, command, options, pods=pods, **kind)
    job["metadata"]["annotations"] |= annotations
    if shape.array:
        job["spec"]["parallelism"] = min(pods, shape.parallel or shape.array.parallel or arrays.MAX_PARALLEL)
    if shape.shell:
        container = job["spec"]["template"]["spec"]["containers"][0]
        container |= {"stdin": True, "tty": True}
        variables = [variable for variable in container["env"] if not variable["name"].startswith("TQDM_")]
        container["env"] = [{"name": "PS1", "value": f"{name}:\\w\\$ "}, *variables]
    return manifests.objects_of(job, packaged, options)
