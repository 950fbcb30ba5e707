"""The `windlass` command: one file per group, plus the commands that plugins register."""

# ruff: noqa: E402 - collections during these imports would take 3% of a short command's time
from windlass.gc_tuning import collect_as_usual, collect_for_command, seldom_collecting

collect_for_command()

import atexit
import errno
import gc
import sys
from collections.abc import Callable
from contextlib import ExitStack
from typing import TYPE_CHECKING, Any

import click

from windlass.cli import overview
from windlass.cli.commands.version import version
from windlass.cli.disconnects import finishing
from windlass.cli.hints import directory_hint
from windlass.cli.kubectl.spelling import split_leading_options
from windlass.cli.own_commands import FALLBACK_COMMANDS, OWN_COMMANDS, Command, resolve
from windlass.cli.short_writes import complete_short_writes
from windlass.cli.terminal import filtered_output, report, unfiltered_output
from windlass.errors import ConfigError, WindlassError
from windlass.plugin.loading.entry_points import check_sole_owner
from windlass.plugin.loading.reserved import is_reserved
from windlass.plugin.registration import CommandRegistration
from windlass.serving import oom
from windlass.version import is_core_alone

if TYPE_CHECKING:
    from click.shell_completion import CompletionItem

    from windlass.cli.plugin_commands import PluginCommands

SERVERS = frozenset({"apiserver", "manager", "hostagent", "ingress"})

ARGUMENTS = "windlass.arguments"
COMMANDS = "windlass.plugin_commands"
AROUND_COMMAND = "windlass.around_command"
NOT_FINISHING = frozenset({"--help", "-h", "--dry-run", "--foreground"})
"""With these options, a command changes nothing, or never ends."""
BUILT_IN = "builtin:"
"""A prefix that selects the built-in command if a plugin has taken its name."""
FILE_SYSTEM_ADVICE: dict[int | None, str] = {
    **dict.fromkeys((errno.ENOSPC, errno.EDQUOT), "free some space, and run the command again"),
    errno.EROFS: "mount it writable, or choose another path, as with --data-dir",
}
IS_LINUX = sys.platform == "linux"


class WindlassGroup(click.Group):
    """Imports each command on first use, so that `windlass version` does not import the API server."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Accept `windlass -n NAMESPACE get pods`, as kubectl does, by moving such options behind the command."""
        ctx.meta[ARGUMENTS] = list(args)
        if args[:1] != ["version"]:
            from windlass.cli.plugin_commands import use_cluster_plugins  # noqa: PLC0415 - see the class docstring

            use_cluster_plugins(args)
        leading, rest = split_leading_options(args)
        # They go before the command's own arguments, which may end with another program's.
        command = self.get_command(ctx, rest[0]) if leading and rest else None
        is_group = isinstance(command, click.Group) and all(param.name != "kubeconfig" for param in command.params)
        words = 2 if is_group and not split_leading_options(rest[1:])[0] else 1
        try:
            return super().parse_args(ctx, [*rest[:words], *leading, *rest[words:]] if rest else [])
        except click.UsageError as error:
            raise self._with_pointer(ctx, error, rest) from None

    def invoke(self, ctx: click.Context) -> Any:
        """Run the command."""
        try:
            # Not `ctx.with_resource`: the context is closed without the exception that has the exit code.
            with ExitStack() as ctx.meta[AROUND_COMMAND]:
                return super().invoke(ctx)
        except click.UsageError as error:
            _, rest = split_leading_options(ctx.meta[ARGUMENTS])
            if error.ctx is not ctx:
                advice = directory_hint(rest[0])
                if advice:
                    raise click.UsageError(f"{error.format_message()}\nhint: {advice}", error.ctx) from None
            raise self._with_pointer(ctx, error, rest[:1]) from None

    def _with_pointer(self, ctx: click.Context, error: click.UsageError, words: list[str]) -> click.UsageError:
        """Add the command line for kubectl, if one of the words is a command of kubectl that lacks a feature here."""
        from windlass.cli.kubectl import pointer  # noqa: PLC0415 - only an error needs it

        arguments = ctx.meta[ARGUMENTS]
        name = next((word for word in words if word in overview.KUBECTL_COMMANDS.split()), "")
        if not name or not pointer.is_missing_feature(error, arguments) or self._from_plugins(ctx).third_party(name):
            return error
        return click.UsageError(f"{error.format_message()}\n{pointer.advice(arguments)}", error.ctx)

    def format_help_text(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Describe what is installed."""
        if is_core_alone():
            formatter.write_paragraph()
            with formatter.indentation():
                formatter.write_text(overview.CORE_ALONE)
        else:
            super().format_help_text(ctx, formatter)

    def list_commands(self, ctx: click.Context) -> list[str]:
        """Return the names of all commands, including hidden ones."""
        return list(self._all(ctx))

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """List the commands by group."""
        overview.write_groups(formatter, self._visible(ctx))

    def shell_complete(self, ctx: click.Context, incomplete: str) -> list[CompletionItem]:
        """Complete a command or an option. Click's version would import every command that matches."""
        from click.shell_completion import CompletionItem  # noqa: PLC0415 - only a shell needs it

        matching = {name: command for name, command in self._visible(ctx).items() if name.startswith(incomplete)}
        commands = [CompletionItem(name, help=overview.summary(command)) for name, command in matching.items()]
        return commands + click.Command.shell_complete(self, ctx, incomplete)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        """Find a command. Core's own come first; `resolve_command` makes the exceptions."""
        with seldom_collecting():
            found = self._find(ctx, cmd_name)
            return resolve(found) if found else None

    def _find(self, ctx: click.Context, given: str) -> Command | None:
        name = given.removeprefix(BUILT_IN)
        if own := self._own(ctx, name):
            return own
        plugins = self._from_plugins(ctx)
        return plugins.get(name) if name == given else plugins.built_in(name)

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        """Find the command to run.

        Its arguments may name its plugin's directory, or name a configuration that disables it.
        """
        if overriding := self._overriding(ctx, args[0]):
            collect_as_usual()
            ctx.with_resource(unfiltered_output())
            _protect(ctx, overriding, args[1:])
            return args[0], resolve(overriding), args[1:]
        if not IS_LINUX and not ctx.resilient_parsing and {*ctx.help_option_names}.isdisjoint(args):
            _check_portable(self._all(ctx).get(args[0].removeprefix(BUILT_IN)))
        if not ctx.resilient_parsing and not args[0].startswith("-"):
            self._prepare(ctx, args[0])
        name, command, rest = super().resolve_command(ctx, args)
        is_own = not name or name.startswith(BUILT_IN) or self._own(ctx, name)
        if not is_own and not self._from_plugins(ctx).is_built_in(args[0]):
            ctx.with_resource(unfiltered_output())
        if name:
            _protect(ctx, self._find(ctx, name), rest)
        return name, command, rest

    def _prepare(self, ctx: click.Context, name: str) -> None:
        """Reject an unknown command. Keep the collector tuned for a client, but not for what may become a server."""
        with seldom_collecting():
            found = self._find(ctx, name)
        if not found:
            ctx.fail(overview.unknown_command(name, self._visible(ctx)))
        if not isinstance(found, CommandRegistration) or found.group != "applications":
            collect_as_usual()

    def _own(self, ctx: click.Context, name: str) -> Command | None:
        """Return core's command of this name, unless it is a fallback for a built-in plugin that is installed."""
        if name in FALLBACK_COMMANDS and self._from_plugins(ctx).built_in(name) is None:
            return FALLBACK_COMMANDS[name]
        return OWN_COMMANDS.get(name)

    def _overriding(self, ctx: click.Context, name: str) -> Command | None:
        """Return a third party's command that has the name of a newer built-in one."""
        if name.startswith(BUILT_IN) or is_reserved("commands", name):
            return None
        with seldom_collecting():
            plugins = self._from_plugins(ctx)
            is_built_in = self._own(ctx, name) or plugins.built_in(name)
            owned = plugins.third_party(name) if is_built_in else None
        if owned is None:
            return None
        advice = f"run `windlass {BUILT_IN}{name}` for that one"
        click.echo(f"warning: plugin {owned.owner} overrides the built-in command {name}; {advice}", err=True)
        return owned.value

    def _all(self, ctx: click.Context) -> dict[str, Command]:
        """Return core's own commands, then those of the plugins."""
        with seldom_collecting():
            enabled = self._from_plugins(ctx).enabled()
        found = {name: command for name, command in enabled.items() if " " not in name}  # others are subcommands
        candidates = {name: self._own(ctx, name) for name in (*FALLBACK_COMMANDS, *OWN_COMMANDS)}
        own = {name: command for name, command in candidates.items() if command}
        return own | {name: command for name, command in found.items() if name not in own}

    def _visible(self, ctx: click.Context) -> dict[str, Command]:
        return {name: command for name, command in self._all(ctx).items() if not getattr(command, "hidden", False)}

    def _from_plugins(self, ctx: click.Context) -> PluginCommands:
        from windlass.cli.plugin_commands import PluginCommands  # noqa: PLC0415 - see the class docstring

        if COMMANDS not in ctx.meta:
            ctx.meta[COMMANDS] = PluginCommands(ctx.meta.get(ARGUMENTS, ()))
        found: PluginCommands = ctx.meta[COMMANDS]
        return found


def _protect(ctx: click.Context, command: Command | None, arguments: list[str]) -> None:
    """Let a command outlast its terminal and its reader, if its registration requests that."""
    if not isinstance(command, CommandRegistration) or AROUND_COMMAND not in ctx.meta:
        return
    _, words = split_leading_options(arguments)
    finishes = command.finishes
    if not isinstance(finishes, bool):
        finishes = bool(words) and words[0] in finishes
    if finishes and NOT_FINISHING.isdisjoint(arguments):
        ctx.meta[AROUND_COMMAND].enter_context(finishing())


def _check_portable(command: Command | None) -> None:
    if isinstance(command, CommandRegistration) and (command.needs_linux or command.group == "daemons"):
        raise ConfigError(
            f"`windlass {command.name}` needs Linux: run it on the cluster's machine or in a virtual machine. "
            "The commands for applications work here, with --kubeconfig or KUBECONFIG"
        )


def _print_version(context: click.Context, _option: click.Parameter, is_given: bool) -> None:  # noqa: FBT001
    if is_given and not context.resilient_parsing:
        context.invoke(version)
        context.exit()


@click.command(
    cls=WindlassGroup,
    context_settings={"help_option_names": ["-h", "--help"]},
    epilog="`windlass COMMAND --help` describes a command and its options.",
)
@click.option(
    "--version", is_flag=True, is_eager=True, expose_value=False, callback=_print_version, help="Print the version."
)
def cli() -> None:
    """Run containers on many machines from Kubernetes manifests or Docker Compose files."""


def _is_server() -> bool:
    return not SERVERS.isdisjoint(sys.argv[1:2]) or "windlass.cli.single_process" in sys.orig_argv


def main(run: Callable[..., Any] = cli.main) -> None:
    """Run the command line. An expected error is reported as one line on stderr, with exit code 1."""
    atexit.register(gc.freeze)  # the interpreter's last collections take a fifth of a short command's time
    complete_short_writes(sys.stdout)
    complete_short_writes(sys.stderr)
    # A traceback quotes users' text, and is printed after the block below has ended.
    sys.excepthook = filtered_output()(sys.excepthook)
    with filtered_output(), oom.as_server() if _is_server() else oom.as_command():
        try:
            check_sole_owner()
            run(prog_name="windlass")
        except WindlassError as error:
            hints = (f"hint: {line}" for line in getattr(error, "hint", "").splitlines())
            report("\n".join([f"windlass: {error}", *hints]), err=True)
            sys.exit(1)
        except OSError as error:
            if error.errno not in FILE_SYSTEM_ADVICE:
                raise
            click.echo(f"windlass: {error}; {FILE_SYSTEM_ADVICE[error.errno]}", err=True)
            sys.exit(1)
