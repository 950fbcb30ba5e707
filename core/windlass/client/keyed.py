"""The loop that controllers share: informers feed a queue of keys, and workers reconcile them."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sized
from typing import Any

from windlass.apimachinery.meta import key_of
from windlass.apimachinery.types import ObjectT, ObjView
from windlass.client.informer import Handler, Informer
from windlass.client.reconcile import reconcile_loop
from windlass.client.workqueue import WorkQueue
from windlass.clock import Clock

Keys = Callable[[ObjectT], Iterable[str]]
WORKERS = 8


def _at_once(_key: str) -> float:
    return 0.0


class KeyedLoop:
    """A controller's work queue and the informers that feed it. Create it with the controller, and run it once.

    `gather_seconds(key)` delays a key so that its changes are batched. Use it for keys that are expensive to reconcile.
    """

    def __init__(
        self, name: str, clock: Clock, *, workers: int = WORKERS, gather_seconds: Callable[[str], float] = _at_once
    ) -> None:
        self.name = name
        self.queue = WorkQueue(clock)
        self._workers = workers
        self._gather_seconds = gather_seconds
        self._feeds: list[tuple[Informer[ObjView], Handler[Any], Sized | None]] = []
        self._waits: list[Callable[[], Awaitable[None]]] = []

    def feed(
        self,
        informer: Informer[ObjectT],
        keys: Keys[ObjectT],
        *,
        among: Informer[ObjView] | Sized | None = None,
        optional: bool = False,
        relevant: Callable[[ObjectT], object] | None = None,
    ) -> None:
        """Enqueue `keys(object)` whenever an object changes, for both its old and its new state.

        `among` is an optimization for keys that derive from the objects of another informer, which also feeds this
        queue. While that informer is empty, `keys` is not called. This matters for frequent events, such as those of
        pods. If only some of its objects count, pass the `index_values` of an index of those.

        The loop does not start while a resource is not served, unless it is `optional`. See `Informer.wait_settled`.
        With `relevant`, a modification counts only if it changes that function's result.
        """
        candidates = among.keys if isinstance(among, Informer) else among
        self._feeds.append((informer, self._handler(keys, candidates, relevant), candidates))
        self._waits.append(informer.wait_settled if optional else informer.wait_synced)

    async def run(self, reconcile: Callable[[str], Awaitable[float | None]]) -> None:
        """Wait for the informers to sync, then call `reconcile(key)` for all objects and changes, until cancelled.

        `reconcile` returns None, or the seconds after which to reconcile the key again. If it raises, the key is
        retried with back-off.
        """
        stops: list[Callable[[], None]] = []
        try:
            await asyncio.gather(*(wait() for wait in self._waits))
            for informer, handler, candidates in self._feeds:
                is_idle = candidates is not None and not candidates
                stops.append(informer.on_event(handler) if is_idle else await informer.subscribe(handler))
            await reconcile_loop(self.queue, reconcile, controller=self.name, workers=self._workers)
        finally:
            for stop in stops:
                stop()

    def _handler(
        self, keys: Keys[Any], candidates: Sized | None, relevant: Callable[[Any], object] | None
    ) -> Handler[Any]:
        def handle(_event_type: str, old: ObjView | None, new: ObjView | None) -> None:
            if candidates is not None and not candidates:
                return
            if relevant and old and new and relevant(old) == relevant(new):
                return
            concerned = (*keys(old), *keys(new)) if old and new else keys(old or new or {})
            if concerned:
                for key in dict.fromkeys(concerned):
                    self.queue.add_after(key, self._gather_seconds(key))

        return handle


def own_key(obj: Mapping[str, Any]) -> list[str]:
    """Return an object's own key, for use as the `keys` of `KeyedLoop.feed`."""
    return [key_of(obj)]


def split_key(key: str) -> tuple[str, str]:
    """Return a key's namespace and name. The namespace of a cluster-scoped object is ''."""
    namespace, _, name = key.rpartition("/")
    return namespace, name
