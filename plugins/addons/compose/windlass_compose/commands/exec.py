"""`compose exec`. Options that the exec API lacks are implemented by a shell in the container."""

import io
import os
import sys
from collections.abc import Sequence
from functools import partial
from typing import Any

import click

from windlass import WindlassError
from windlass.errors import BadRequestError, ForbiddenError, NotFoundError
from windlass.plugin.interfaces.exec_extras import AS_USER_COMMAND
from windlass_cli.public import run_in_container
from windlass_compose.commands.options import PASSES_ARGUMENTS, flag, ignored, index_option, rejected, value
from windlass_compose.commands.target import Target
from windlass_compose.status import Container

IN_DIRECTORY = 'cd "$0" && exec "$@"'
DETACHED = '"$@" </dev/null >/dev/null 2>&1 &'
AS_USER = """
reason=$1; shift
name=${0%%:*} uid=${0%%:*} gid=0 HOME=/
while IFS=: read -r n _ u g _ h _; do
  if [ "$name" = "$n" ] || [ "$name" = "$u" ]; then uid=$u gid=$g HOME=$h login=$n; break; fi
done </etc/passwd
case $0 in *:*) gid=${0#*:} login=; while IFS=: read -r n _ g _; do [ "$gid" = "$n" ] && gid=$g; done </etc/group; esac
case $uid$gid in *[!0-9]*) echo "unable to find user $0 in the container" >&2; exit 1; esac
export HOME
[ "$(id -u)" = "$uid" ] && { [ "$0" = "$name" ] || [ "$(id -g)" = "$gid" ]; } && exec "$@"
[ "$(id -u)" = 0 ] || { echo "$reason; use \\`windlass compose run -u $0\\`" >&2; exit 126; }
groups=$gid; [ -z "$login" ] || groups=$(id -G "$login" | tr ' ' ,)
chroot --version >/dev/null 2>&1 && exec chroot --userspec="$uid:$gid" --groups="$groups" --skip-chdir / "$@"
[ "$groups" = "$gid" ] || exec su -p -s /bin/sh "$login" -c 'exec "$@"' -- sh "$@"
exec nsenter -F -S "$uid" -G "$gid" -- "$@"
"""
"""Changes the user with GNU's tools or with BusyBox's, where the node cannot. The container must run as root."""

no_terminal_option = flag("-T --no-tty --no-TTY no_tty", "Do not give the command a terminal.")
environment_option = value("-e --env", "NAME[=VALUE]", "Set a variable. Repeatable.", multiple=True)
user_option = value("-u --user", "USER[:GROUP]", "Run as this user.")
directory_option = value("-w --workdir", "DIR", "Run in this directory.")


def variables_of(assignments: Sequence[str]) -> dict[str, str]:
    """Return the variables of `-e`. One without a value has that of this process, if any."""
    variables = {}
    for assignment in assignments:
        name, has_value, text = assignment.partition("=")
        if has_value:
            variables[name] = text
        elif name in os.environ:
            variables[name] = os.environ[name]
    return variables


def has_terminal(given: dict[str, Any]) -> bool:
    """Return whether the command gets a terminal."""
    return not (given["no_tty"] or given["detach"]) and os.isatty(0) and os.isatty(1)


@click.command("exec", context_settings=PASSES_ARGUMENTS)
@flag("-d --detach", "Run the command in the background.")
@no_terminal_option
@environment_option
@user_option
@directory_option
@index_option
@ignored("-i --interactive -t --tty")
@rejected("--privileged", "set `privileged: true` on the service")
@click.argument("service")
@click.argument("command", nargs=-1, required=True)
@click.pass_obj
def exec_command(target: Target, /, service: str, command: Sequence[str], index: int, **given: Any) -> None:
    """Run a command in a service's running container, and exit with its exit code."""
    container = target.running(service, index)[0]
    command = command[1:] if command[0] == "--" else command
    variables = variables_of(given["env"])
    if variables:
        command = ["env", *map("=".join, variables.items()), *command]
    if given["detach"]:
        command = ["sh", "-c", DETACHED, "sh", *command]
    in_directory = ["sh", "-c", IN_DIRECTORY, given["workdir"]] if given["workdir"] else []
    stdin = None if given["detach"] else 0
    run = partial(
        run_in_container, target.scope, container.pod, container.key, stdin=stdin, terminal=has_terminal(given)
    )
    if given["user"] and not _has_users(target, container):
        command = ["sh", "-c", AS_USER, given["user"], "the container does not run as root", *command]
    elif given["user"]:
        # As with the key `user`, root needs no entry in the image.
        user = ":".join("0" if part == "root" else part for part in given["user"].split(":"))
        try:
            sys.exit(run([AS_USER_COMMAND, user, *in_directory, *command]))
        except (BadRequestError, ForbiddenError, NotFoundError) as error:  # nothing has run
            command = ["sh", "-c", AS_USER, given["user"], str(error), *command]
    sys.exit(run([*in_directory, *command]))


def _has_users(target: Target, container: Container) -> bool:
    """Return whether the API server supports `AS_USER_COMMAND`. If so, it rejects a call without a user with 400."""
    try:
        run_in_container(target.scope, container.pod, container.key, [AS_USER_COMMAND], stdout=io.BytesIO())
    except WindlassError as error:
        return isinstance(error, BadRequestError)
    return False
