"""The scheduler plugin. It holds back queued pods, and starts a dispatcher once something uses a Queue."""

from collections.abc import Callable
from typing import ClassVar

from windlass import ObjView
from windlass.apis.resources import JOBS, NAMESPACES, PODS
from windlass.plugin.interfaces.cluster_view import PodInfo
from windlass.plugin.interfaces.scheduler import SUCCESS, PluginStatus, SchedulerHandle
from windlass_queues.dispatcher import Dispatcher
from windlass_queues.names import QUEUES, queue_name


class Queues:
    """The plugin of one scheduler profile. All profiles share a dispatcher, because they share the nodes."""

    _dispatchers: ClassVar[dict[SchedulerHandle | None, Dispatcher]] = {}

    def __init__(self) -> None:
        self._handle: SchedulerHandle | None = None
        self._stops: list[Callable[[], None]] = []

    async def start(self, handle: SchedulerHandle) -> None:
        """See `StartPlugin`."""
        if handle.is_read_only:
            return
        informers = [handle.informers.informer(resource) for resource in (QUEUES, JOBS, PODS)]
        for informer in (*informers, handle.informers.informer(NAMESPACES)):
            await informer.wait_settled()
        self._handle = handle

        def on_event(_event: str, _old: ObjView | None, new: ObjView | None) -> None:
            is_used = new is not None and (queue_name(new) is not None or new.get("kind") == "Queue")
            if is_used and handle not in self._dispatchers:
                self._dispatchers[handle] = Dispatcher(handle)

        self._stops = [informer.on_event(on_event, replay=True) for informer in informers]

    def stop(self) -> None:
        """See `StopPlugin`."""
        for stop in self._stops:
            stop()
        dispatcher = self._dispatchers.pop(self._handle, None)
        if dispatcher:
            dispatcher.stop()

    def pre_enqueue(self, pod: PodInfo) -> PluginStatus:
        """See `PreEnqueuePlugin`. Queued pods never enter the scheduler's queue."""
        dispatcher = self._dispatchers.get(self._handle) if self._dispatchers else None
        return SUCCESS if dispatcher is None else dispatcher.hold(pod)
