"""Reads logs for a command that chooses its own containers and prefixes."""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property

from windlass import Obj
from windlass.client import Client
from windlass.commands import Scope
from windlass_cli.logs.history import read_records, with_records
from windlass_cli.logs.merging import print_merged
from windlass_cli.logs.printer import Printer
from windlass_cli.logs.sources import Query


@dataclass(frozen=True)
class LogReader:
    """Prints the logs of the pods that `selector` matches. `params` are the API's, such as `tailLines`.

    `prefixes` returns the containers to read of a pod, each with the text that begins its lines. With `redraws`,
    a terminal shows only the last state of a line that a program has redrawn.
    """

    scope: Scope
    selector: str
    prefixes: Callable[[Obj], Mapping[str, str]]
    params: Mapping[str, str]
    timestamps: bool = False
    colours: bool = True
    redraws: bool = False

    def recorded(self) -> list[Obj]:
        """Return the pods that the history knows, newest first, each with its `record`.

        Without a history, there are none.

        They include deleted pods, and have only their metadata and their containers' names. `print` reads all their
        runs.
        """
        return with_records([], read_records(self.scope, {"labelSelector": self.selector}, self.params) or [])

    def print(self, pods: Sequence[Obj]) -> bool:
        """Print the lines that exist now, merged by time.

        Report the logs that cannot be read, and return whether all could.
        """
        sources = [source for pod in pods for source in self._query().written(pod)]
        return print_merged(self.scope, sources, self.params, self._printer)

    async def follow(self, client: Client, pods: Sequence[Obj], finished: Callable[[], Awaitable[object]]) -> bool:
        """Print lines as they are written, until `finished` returns. `params` apply only to `pods`, not to later ones.

        It continues after the lines that `print` has printed. Report missing lines, and return whether there are none.
        """
        from windlass_cli.logs.following import Follower  # noqa: PLC0415 - imports asyncio

        follower = Follower(client, self._query(), self._printer)
        await follower.run(pods, finished)
        return follower.is_complete

    def _query(self) -> Query:
        return Query(self.scope.namespace, self.selector, "", "", False, self.params, self.prefixes)

    @cached_property
    def _printer(self) -> Printer:
        return Printer(prefixes=True, timestamps=self.timestamps, colours=self.colours, redraws=self.redraws)
