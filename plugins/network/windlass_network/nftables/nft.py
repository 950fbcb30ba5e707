"""Runs nft transactions, with the command or the library."""

import asyncio
import json
from collections.abc import Mapping, Sequence
from contextlib import suppress

from windlass import NetworkDriverError
from windlass.logs import get_logger
from windlass_hostlib.hostnet.namespaces import entered
from windlass_hostlib.nft_support import explain_failure
from windlass_hostlib.tool_input import whole_input
from windlass_network.nftables.generation import read_generation
from windlass_network.nftables.library import Session
from windlass_network.nftables.monitor import TableMonitor
from windlass_network.nftables.ruleset import TABLE

TIMEOUT_SECONDS = 60.0
MAX_ERROR_CHARS = 500
MAX_LIBRARY_CHARS = 65_536
"""The largest transaction for the library. Larger ones use the command, whose memory is freed when it exits."""
log = get_logger(__name__)


class Nft:
    """Works on one table, in this network namespace or in another one."""

    def __init__(self, *, table: str = TABLE, namespace: str = "") -> None:
        self._command = (*(["nsenter", f"--net={namespace}"] if namespace else []), "nft")
        self._table = table
        self.namespace = namespace
        self.monitor = TableMonitor(table.rsplit(maxsplit=1)[-1], namespace=namespace)
        self._session: Session | None = Session(namespace)
        self._listed: tuple[int, Mapping[str, int] | None] | None = None
        """A generation of the ruleset, and what `rules` returned in it."""
        self._listed_during: int | None = None
        """The monitor's `unbroken_watch` at that time. A change of any other table also starts a new generation."""
        self._commits = 0
        self._listed_after_commits = 0

    async def _run(self, *arguments: str, text: str = "") -> tuple[int, str, str]:
        try:
            with whole_input(text) as script:
                process = await asyncio.create_subprocess_exec(
                    *self._command,
                    *arguments,
                    stdin=script,
                    stdout=asyncio.subprocess.PIPE,
                    stderr=asyncio.subprocess.PIPE,
                )
        except OSError as error:
            raise NetworkDriverError(f"cannot run nft: {error}") from error
        try:
            async with asyncio.timeout(TIMEOUT_SECONDS):
                out, err = await process.communicate()
        except TimeoutError:
            raise NetworkDriverError(f"nft timed out after {TIMEOUT_SECONDS:g} s") from None
        finally:
            if process.returncode is None:
                process.kill()
        return process.returncode or 0, out.decode(errors="replace"), err.decode(errors="replace")

    async def commit(self, lines: Sequence[str]) -> None:
        """Apply all commands or none. Raises NetworkDriverError with nft's message."""
        with self.monitor.own_transaction(replaces_table=f"delete table {self._table}" in lines):
            try:
                await self._commit("\n".join(lines) + "\n")
            finally:
                self._commits += 1

    async def _commit(self, text: str) -> None:
        if self._session is not None and len(text) <= MAX_LIBRARY_CHARS:
            code, err = await self._run_small(self._session, text)
            # The library always quotes the first line. A dry run of the command names the faulty one.
            if code:
                with suppress(NetworkDriverError):
                    err = (await self._run("--check", "-f", "-", text=text))[2] or err
        else:
            code, _, err = await self._run("-f", "-", text=text)
        if code:
            raise NetworkDriverError(await asyncio.to_thread(explain_failure, f"nft: {err.strip()[:MAX_ERROR_CHARS]}"))

    async def _run_small(self, session: Session, text: str) -> tuple[int, str]:
        """Use the library. If it is missing or hangs, use the command from now on."""
        try:
            async with asyncio.timeout(TIMEOUT_SECONDS):
                return await session.run(text)
        except TimeoutError:
            self._session = None
            raise NetworkDriverError(f"libnftables timed out after {TIMEOUT_SECONDS:g} s") from None
        except OSError as error:
            self._session = None
            log.info(
                "nft_library_missing", error=str(error), effect="each update runs the nft command, which is slower"
            )
        code, _, err = await self._run("-f", "-", text=text)
        return code, err

    async def rules(self) -> Mapping[str, int] | None:
        """Return how many rules each chain of our table has; None when there is no table."""
        with entered(self.namespace):
            generation = read_generation()
        watch = self.monitor.unbroken_watch()
        commits = self._commits
        is_untouched = watch is not None and (watch, commits) == (self._listed_during, self._listed_after_commits)
        if self._listed is not None and (is_untouched or self._listed[0] == generation):
            return self._listed[1]
        rules = await self._count_rules()
        self._listed = None if generation is None else (generation, rules)
        self._listed_during = watch
        self._listed_after_commits = commits
        return rules

    async def _count_rules(self) -> Mapping[str, int] | None:
        code, out, err = await self._run("-j", "-t", "list", "table", *self._table.split())
        if code:
            if "No such file or directory" in err:
                return None
            raise NetworkDriverError(f"nft: {err.strip()[:MAX_ERROR_CHARS]}")
        found: dict[str, int] = {}
        for item in json.loads(out)["nftables"]:
            if "chain" in item:
                found.setdefault(item["chain"]["name"], 0)
            elif "rule" in item:
                found[item["rule"]["chain"]] = found.get(item["rule"]["chain"], 0) + 1
        return found

    async def drop(self) -> None:
        """Remove the table, if it exists."""
        await self.commit([f"add table {self._table}", f"delete table {self._table}"])
        if self._session is not None:
            await self._session.close()
