"""Questions on a real terminal. Each command's own tests cover what its question protects."""

import asyncio
import os
import signal
import sys
from concurrent.futures import ThreadPoolExecutor
from unittest.mock import Mock

import click
import pytest

from tests.support.command_line import run_windlass
from tests.support.terminal import CTRL_C, CTRL_D, on_terminal
from windlass.commands import confirm, prompt_secret


@pytest.mark.parametrize("key", [CTRL_C, CTRL_D])
@pytest.mark.parametrize("ask", [confirm, prompt_secret])
def test_one_key_ends_a_question_in_an_event_loop(command, ask, key):
    async def work():
        ask("Well")

    session = on_terminal(command(lambda: asyncio.run(work())), (": ", key))
    assert session.screen.endswith("Aborted!\n")
    assert (session.exit_code, session.is_restored) == (1, True)


def test_the_signal_handler_is_restored(command):
    def work():
        signal.signal(signal.SIGINT, signal.SIG_IGN)
        confirm("Well")
        print(signal.getsignal(signal.SIGINT).name)

    assert on_terminal(command(work), (": ", "y\n")).screen.endswith("SIG_IGN\n")


def test_a_thread_can_ask(command):
    line = command(lambda: ThreadPoolExecutor().submit(confirm, "Well").result())
    assert on_terminal(line, (": ", "y\n")).exit_code == 0


def test_questions_are_escaped(command):
    def work():
        confirm("a\x07", details="b\x07")
        print(prompt_secret("c\x07").upper())

    session = on_terminal(command(work), ("[y/N]: ", "y\n"), (": ", "secret\n"), redirect=["stderr"])
    assert session.screen == "b\\x07\na\\x07 [y/N]: y\nc\\x07: \nSECRET\n"


def test_a_terminal_of_another_user_gets_the_question(command, monkeypatch):
    monkeypatch.setattr(os, "ttyname", Mock(side_effect=PermissionError))
    assert on_terminal(command(lambda: confirm("Well")), ("Well", "y\n"), redirect=["stderr"]).exit_code == 0


@pytest.mark.parametrize(("reply", "exit_code"), [("y\n", 0), ("n\n", 1), ("", 1)])
def test_a_script_replies_on_standard_input(command, reply, exit_code):
    result = run_windlass(command(lambda: confirm("Well", details="printed before")), stdin=reply)
    assert result.stderr.startswith("Well [y/N]")
    assert result.exit_code == exit_code


@pytest.mark.parametrize(
    ("option", "reply", "is_named"), [("--yes", "", True), ("--yes", "n\n", False), ("--all", "", False)]
)
def test_a_script_without_a_reply_learns_the_option(command, option, reply, is_named):
    name = command(lambda **_: confirm("Well"), click.Option([option], is_flag=True))
    result = run_windlass(name, stdin=reply)
    assert ("pass --yes" in result.stderr, result.exit_code) == (is_named, 1)


def test_closed_input_is_no_consent(command):
    def work():
        sys.stdin = None  # as the interpreter sets it after `<&-`
        confirm("Well")

    assert on_terminal(command(work)).screen == "Aborted!\n"
