"""Limits the request bodies that are in memory as objects, which take up to 25 times the size of their text."""

import asyncio
from dataclasses import dataclass, field

MAX_BYTES_PER_USER = 2 << 20
"""The text of one user's parsed bodies. A larger body is parsed alone."""
SMALL_BYTES = 16 << 10
"""Smaller bodies are not counted. Flow control limits their number."""


@dataclass(slots=True)
class _Account:
    requests: int = 0
    parsed_bytes: int = 0
    queue: asyncio.Lock = field(default_factory=asyncio.Lock)
    """Serves requests in order, so that small bodies cannot starve a large one."""
    has_shrunk: asyncio.Event = field(default_factory=asyncio.Event)


class ParsedBodies:
    """The bodies of one server. A request waits only for those of its own user."""

    def __init__(self) -> None:
        self._accounts: dict[str, _Account] = {}

    async def reserve(self, user: str, size: int) -> None:
        """Wait until a body may be parsed. Unless this is cancelled, `release` must follow."""
        account = self._accounts.setdefault(user, _Account())
        account.requests += 1
        try:
            async with account.queue:
                while account.parsed_bytes and account.parsed_bytes + size > MAX_BYTES_PER_USER:
                    account.has_shrunk.clear()
                    await account.has_shrunk.wait()
        except BaseException:
            self.release(user, 0)
            raise
        account.parsed_bytes += size

    def release(self, user: str, size: int) -> None:
        """Stop counting the body of a request that has ended."""
        account = self._accounts[user]
        account.parsed_bytes -= size
        account.requests -= 1
        account.has_shrunk.set()
        if not account.requests:
            del self._accounts[user]
