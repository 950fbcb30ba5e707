"""`windlass run`."""

from typing import Any

import click

from windlass.commands import Scope, ScopedCommand, scoped_command
from windlass_run import arrays, slurm, states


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


def _read_trials(_ctx: click.Context, _param: click.Parameter, text: str | None) -> arrays.Trials | None:
    try:
        return None if text is None else arrays.parse_trials(text)
    except ValueError as error:
        raise click.BadParameter(str(error)) from None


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
    "--parallel", type=click.IntRange(1), metavar="N", help=f"Most trials at a time.  [default: {arrays.MAX_PARALLEL}]"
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
    "--keep", metavar="DURATION", help="How long a finished run stays.  [default: 1d, and until it is fetched]"
)
@click.option("--image", metavar="IMAGE", help="Use an existing image instead of building one.")
@click.option("--base", metavar="IMAGE", help="Base image of the build.  [default: python:VERSION-slim]")
@click.option("--extra", "extras", multiple=True, metavar="NAME", help="Install an extra. Repeatable.")
@click.option("--group", "groups", multiple=True, metavar="NAME", help="Install a dependency group. Repeatable.")
@click.option("--user", metavar="UID", help="User ID in the pod.  [default: yours, or 1000 for root]")
@click.option("-q", "--quiet", is_flag=True, help="Print only the program's output, warnings and errors.")
@click.option("--no-launcher", is_flag=True, help="Start the command directly, in an image without a shell.")
@click.option("--allow-missing-results", is_flag=True, help="Send only the newest earlier results if not all fit.")
@click.option("--allow-no-claim", is_flag=True, help="Start even without a claim. A disconnection then loses files.")
@click.option("--dry-run", is_flag=True, help="Push the image, and print the manifests instead of submitting them.")
def run(scope: Scope, words: tuple[str, ...], **given: Any) -> None:
    """Run a script, a module or a command on the cluster.

    Builds the image of the project or the script, connects the program's standard streams, brings back the files that
    it has changed, and exits with its exit code. Ctrl-C cancels the run. It goes on if the connection is lost; see
    `windlass runs`.

    Options come before the script. Their defaults can stand in [tool.windlass.run] in pyproject.toml.
    """
    from windlass_run.request import carry_out  # noqa: PLC0415 - `--help` and `windlass runs` build nothing

    click.get_current_context().exit(carry_out(scope, words, given))
