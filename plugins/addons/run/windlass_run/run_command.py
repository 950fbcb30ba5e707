"""`windlass run`."""

import shlex
from dataclasses import dataclass, fields, replace
from functools import partial
from pathlib import Path
from typing import Any

import click

from windlass import Obj
from windlass.commands import Scope, ScopedCommand, is_interactive, scoped_command
from windlass_images.public import Program
from windlass_run import arrays, manifests, names, preflight, slurm, states
from windlass_run.options import Options
from windlass_run.programs import Package
from windlass_run.sessions import report, report_problems
from windlass_run.starting import NewRun

MAX_PARALLEL = 100
SHELL = ("/bin/sh", "-c", "command -v bash >/dev/null && exec bash --norc; exec sh")
"""bash's own files would greet a user without an account with an error, and may reset the image's PATH."""
SHELL_SECONDS = 8 * 3600


class AttachingCommand(ScopedCommand):
    """A command that exits with a program's exit code, so its own errors need another one."""

    error_exit_code = states.NOT_RUN


class RunCommand(AttachingCommand):
    """Leaves everything from the script or the module on to the program."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Put `--` before the program."""
        with_value = {name for param in self.params if not getattr(param, "is_flag", True) for name in param.opts}
        at = 0
        while at < len(args) and args[at].startswith("-") and args[at] not in ("--", "-m", "--module"):
            at += 2 if args[at] in with_value else 1
        own = args[:at]
        program = args[at:]
        if program[:1] in (["-m"], ["--module"]):
            if not program[1:]:
                raise click.UsageError("-m needs the name of a module", ctx)
            program = ["python", "-m", *program[1:]]
        if program and program[0] != "--":
            program = ["--", *program]
        try:
            return super().parse_args(ctx, [*own, *program])
        except click.NoSuchOption as error:
            equivalent = slurm.equivalent_of(error.option_name)
            if not equivalent:
                raise
            raise click.UsageError(f"{error.option_name} is an option of Slurm; use {equivalent}", ctx) from None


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


def _read_trials(_ctx: click.Context, _param: click.Parameter, text: str | None) -> arrays.Trials | None:
    try:
        return None if text is None else arrays.parse_trials(text)
    except ValueError as error:
        raise click.BadParameter(str(error)) from None


def _report_pitfalls(scope: Scope, words: tuple[str, ...], time: str | None, options: Options) -> None:
    """Report what will not work as the user may expect. `time` is the option as it was typed."""
    lines = list(slurm.hints(words, time))
    if options.notify in manifests.NOTIFY_VALUES:
        lines += preflight.delivery_warnings(scope)
    for line in lines:
        report(line)


@scoped_command("run", RunCommand)
@click.argument("words", nargs=-1, type=click.UNPROCESSED, metavar="SCRIPT|-m MODULE|COMMAND [ARGUMENT]...")
@click.option("--cpus", metavar="N", help="CPUs for each pod.  [default: none reserved; 1 for a trial]")
@click.option("--memory", "--mem", metavar="SIZE", help="Memory for each pod, such as 16G.  [default: none reserved]")
@click.option("--gpus", metavar="N", help="GPUs for each pod, or a share of one such as 0.5.")
@click.option("--gpu-resource", metavar="NAME", help="The resource that --gpus counts.  [default: nvidia.com/gpu]")
@click.option("--time", metavar="DURATION", help="Time limit, such as 2h or 1:30:00.  [default: none; 8h for a shell]")
@click.option("--queue", metavar="NAME", help="Queue.  [default: the kubeconfig's, or the namespace's]")
@click.option("--priority", metavar="CLASS", help="A PriorityClass that you are granted; see `windlass queues`.")
@click.option("--notify", metavar="end|failure|never", help="When to send you a message.  [default: never]")
@click.option("--node-selector", multiple=True, metavar="LABEL=VALUE", help="Run only on such nodes. Repeatable.")
@click.option("--nodes", type=click.IntRange(1, 1000), default=1, metavar="N", help="Start a gang of N ranks.")
@click.option(
    "--array",
    callback=_read_trials,
    metavar="N|RANGES",
    help="Run N independent trials, or those such as 0-3 or 1,5-7.",
)
@click.option(
    "--parallel", type=click.IntRange(1), metavar="N", help=f"Most trials at a time.  [default: {MAX_PARALLEL}]"
)
@click.option("--shell", is_flag=True, help="Open a shell, or run the command on a terminal.")
@click.option("-d", "--detach", is_flag=True, help="Print the run's name, and return at once.")
@click.option("-e", "--env", multiple=True, metavar="NAME[=VALUE]", help="Set or pass on a variable. Repeatable.")
@click.option(
    "--secret", "secrets", multiple=True, metavar="NAME[:PATH]", help="Add a Secret as variables or files. Repeatable."
)
@click.option(
    "-v", "--volume", "volumes", multiple=True, metavar="SOURCE:PATH[:ro]", help="Mount a claim or a shared directory."
)
@click.option("--include", multiple=True, metavar="PATH", help="Send a file or directory that is left out. Repeatable.")
@click.option(
    "--output",
    multiple=True,
    metavar="DIR[:PATH]",
    help="Send and bring back DIR, which the run has at PATH. Repeatable.",
)
@click.option("--output-size", metavar="SIZE", help="Space for what the run writes.  [default: 1G]")
@click.option(
    "--keep", metavar="DURATION", help="How long a finished run stays.  [default: 1d; 14d until its output is fetched]"
)
@click.option("--image", metavar="IMAGE", help="Use an existing image instead of building one.")
@click.option("--base", metavar="IMAGE", help="Base image of the build.  [default: python:VERSION-slim]")
@click.option("--extra", "extras", multiple=True, metavar="NAME", help="Install an extra. Repeatable.")
@click.option("--group", "groups", multiple=True, metavar="NAME", help="Install a dependency group. Repeatable.")
@click.option("--user", metavar="UID", help="User ID in the pod.  [default: yours, or 1000 for root]")
@click.option("-q", "--quiet", is_flag=True, help="Print only the program's output, warnings and errors.")
@click.option("--no-launcher", is_flag=True, help="Start the command directly, in an image without a shell.")
@click.option("--dry-run", is_flag=True, help="Push the image, and print the manifests instead of submitting them.")
def run(scope: Scope, words: tuple[str, ...], **given: Any) -> None:
    """Run a script, a module or a command on the cluster.

    Builds the image of the project or the script, connects the program's standard streams, brings back the files that
    it has changed, and exits with its exit code. Ctrl-C cancels the run. It goes on if the connection is lost; see
    `windlass runs`.

    Options come before the script. Their defaults can stand in [tool.windlass.run] in pyproject.toml.
    """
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
        report=report_problems if shape.quiet else report,
    )
    click.get_current_context().exit(new.run())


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
        job["spec"]["parallelism"] = min(pods, shape.parallel or shape.array.parallel or MAX_PARALLEL)
    if shape.shell:
        container = job["spec"]["template"]["spec"]["containers"][0]
        container |= {"stdin": True, "tty": True}
        variables = [variable for variable in container["env"] if not variable["name"].startswith("TQDM_")]
        container["env"] = [{"name": "PS1", "value": f"{name}:\\w\\$ "}, *variables]
    return manifests.objects_of(job, packaged, options)
