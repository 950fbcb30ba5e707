"""Questions to the user. Redirecting a stream is not consent, and neither is the lack of a terminal."""

import errno
import os
import signal
import sys
import termios
import threading
from collections.abc import Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext, redirect_stderr, suppress
from typing import TextIO

import click

from windlass.cli.terminal import escaped, is_terminal
from windlass.errors import ConfigError

CONTROLLING_TERMINAL = "/dev/tty"


def is_interactive() -> bool:
    """Return whether standard input is a terminal, on which a user can reply to a question."""
    return is_terminal(sys.stdin)


def confirm(question: str, *, details: str = "", err: bool = True) -> None:
    """Ask a question, and raise `click.Abort` unless the reply on standard input is yes. Blocks.

    The question appears on the terminal even if the output is redirected. `details` is text that the command has
    already printed on stderr, or without `err` on stdout. It is repeated on the terminal if that stream is redirected.
    """
    if sys.stdin is None:
        raise click.Abort
    has_missed_details = is_interactive() and not is_terminal(sys.stderr if err else sys.stdout)
    with _asking():
        if details and has_missed_details:
            click.echo(escaped(details), err=True)
        try:
            is_confirmed = click.confirm(escaped(question), err=True)
        except click.Abort:
            _suggest_yes()
            raise
    if not is_confirmed:
        raise click.Abort


def _suggest_yes() -> None:
    """Name the option that a script needs, after standard input has ended without a reply."""
    context = click.get_current_context(silent=True)
    if context is not None and "yes" in context.params and not is_interactive():
        click.echo("\nThere is no terminal to reply on. To confirm, pass --yes.", err=True)


def require_consent(question: str, *, details: str = "", err: bool = True) -> None:
    """Ask as `confirm` does, on the user's terminal even if standard input is redirected. Blocks.

    Raises ConfigError if there is no terminal. The command must have the option --yes.
    """
    if is_interactive():
        confirm(question, details=details, err=err)
        return
    keyboard = _open_keyboard()
    if keyboard is None:
        raise ConfigError("there is no terminal to ask on; check the output above, and pass --yes to confirm it")
    redirected = sys.stdin
    with keyboard:
        sys.stdin = keyboard
        try:
            confirm(question, details=details, err=err)
        finally:
            sys.stdin = redirected


def _open_keyboard() -> TextIO | None:
    """Open the controlling terminal, unless this is a background job, which a read would suspend."""
    with suppress(OSError), ExitStack() as opened:
        keyboard = opened.enter_context(os.fdopen(os.open(CONTROLLING_TERMINAL, os.O_RDONLY)))
        if os.tcgetpgrp(keyboard.fileno()) == os.getpgrp():
            opened.pop_all()
            return keyboard
    return None


def prompt_secret(label: str, *, twice: bool = False) -> str:
    """Read a line from the terminal without showing it. Blocks. Raises `click.Abort` after Ctrl-C or Ctrl-D.

    Check `is_interactive` first. With `twice`, the user must repeat the line.
    """
    with _asking():
        return str(click.prompt(escaped(label), hide_input=True, confirmation_prompt=twice, err=True))


@contextmanager
def _asking() -> Iterator[None]:
    with _screen() as screen, redirect_stderr(screen), _interruptible():
        try:
            yield
        except (OSError, termios.error) as error:
            if error.args[0] != errno.EIO:
                raise
            raise click.Abort from None  # the terminal has hung up


def _screen() -> AbstractContextManager[TextIO]:
    """Return a stream to the terminal of standard input, or else stderr."""
    if is_interactive() and not is_terminal(sys.stderr):
        with suppress(OSError):  # after `su`, the device belongs to another user
            return _open_terminal(os.ttyname(sys.stdin.fileno()))
        with suppress(OSError):
            return _open_terminal(CONTROLLING_TERMINAL)
    return nullcontext(sys.stderr)


def _open_terminal(path: str) -> TextIO:
    return os.fdopen(os.open(path, os.O_WRONLY | os.O_NOCTTY), "w", errors="backslashreplace")


@contextmanager
def _interruptible() -> Iterator[None]:
    """Let Ctrl-C interrupt a read. The handler of `asyncio.run` only cancels a task, and the read would continue."""
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    handler = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, handler)
