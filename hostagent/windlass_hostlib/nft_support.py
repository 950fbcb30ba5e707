"""Finds out whether the kernel accepts a ruleset, and which of its parts of nftables are missing. All functions block.

A kernel may have nftables without some of its expressions, and nft then reports only "No such file or directory".
"""

import subprocess
from collections.abc import Sequence
from typing import NamedTuple, Protocol, runtime_checkable

from windlass.errors import NetworkDriverError
from windlass_hostlib.hostnet.tools import MAX_ERROR_LENGTH, find_tool, run_tool
from windlass_hostlib.tool_input import whole_input

NFT_SECONDS = 120
TRIAL_TABLE = "inet windlass-trial"
UNKNOWN_TO_KERNEL = ("No such file or directory", "not supported")


@runtime_checkable
class RulesetTrying(Protocol):
    """A driver that the agent chooses only if the kernel accepts its rules."""

    def try_rules(self) -> str:
        """Return the result of `try_ruleset`."""
        ...


class KernelPart(NamedTuple):
    """A module, and a rule that needs it."""

    module: str
    rule: str


INET = KernelPart("nf_tables_inet", "accept")
FIB = KernelPart("nft_fib_inet", "fib daddr type local")
EXPRESSIONS = (
    FIB,
    KernelPart("nft_ct", "ct state new"),
    KernelPart("nft_nat", "snat ip to 192.0.2.1"),
    KernelPart("nft_masq", "masquerade"),
    KernelPart("nft_numgen", "numgen random mod 2 0"),
    KernelPart("nft_reject_inet", "reject"),
)


def find_nft_error(*arguments: str, script: str = "") -> str:
    """Run nft, and return its error or ''. Raises NetworkDriverError if it hangs, which says nothing of the kernel."""
    path = find_tool("nft")
    if path is None:
        return "nft is not installed"
    try:
        with whole_input(script) as stdin:
            done = subprocess.run(  # noqa: S603 - a fixed tool, no shell
                [path, *arguments], stdin=stdin, capture_output=True, errors="replace", check=False, timeout=NFT_SECONDS
            )
    except subprocess.TimeoutExpired:
        raise NetworkDriverError(f"`nft {' '.join(arguments)}` did not finish within {NFT_SECONDS} s") from None
    if not done.returncode:
        return ""
    return " ".join(done.stderr.split())[:MAX_ERROR_LENGTH] or f"exit status {done.returncode}"


def try_ruleset(commands: Sequence[str]) -> str:
    """Have the kernel load commands in a transaction that it then aborts. Return why they fail and the fix, or ''."""
    error = _check(commands)
    if not error:
        return ""
    return describe_missing(missing_parts()) or f"nft rejects the rules: {error}; upgrade nftables or the kernel"


def load_ruleset(script: str) -> None:
    """Run one transaction. Raises NetworkDriverError, which names the kernel's missing parts."""
    try:
        run_tool("nft", "-f", "-", stdin=script)
    except NetworkDriverError as error:
        raise NetworkDriverError(explain_failure(str(error))) from error


def explain_failure(error: str) -> str:
    """Return an error of nft, preceded by the kernel's missing parts if they can be its cause."""
    may_lack_part = any(text in error for text in UNKNOWN_TO_KERNEL)
    cause = describe_missing(missing_parts()) if may_lack_part else ""
    return f"{cause}: {error}" if cause else error


def missing_parts() -> list[KernelPart]:
    """Return what the kernel lacks. The list is empty if nft does not work at all."""
    if find_nft_error("list", "tables"):
        return []
    if not _has(INET):
        return [INET]
    return [part for part in EXPRESSIONS if not _has(part)]


def describe_missing(parts: Sequence[KernelPart]) -> str:
    """Return the cause and the fix, or '' without parts."""
    if not parts:
        return ""
    modules = ", ".join(part.module for part in parts)
    options = ", ".join(f"CONFIG_{part.module.upper()}" for part in parts)
    return (
        f"the kernel lacks {modules}; install its full set of modules, or boot one with {options} "
        "(on WSL, run `wsl --update`; with Docker Desktop, update it)"
    )


def _has(part: KernelPart) -> bool:
    # The chain has no hook, so that each rule needs only its own module.
    commands = [
        f"add table {TRIAL_TABLE}",
        f"add chain {TRIAL_TABLE} trial",
        f"add rule {TRIAL_TABLE} trial {part.rule}",
    ]
    return not _check(commands)


def _check(commands: Sequence[str]) -> str:
    return find_nft_error("--check", "-f", "-", script="\n".join(commands) + "\n")
