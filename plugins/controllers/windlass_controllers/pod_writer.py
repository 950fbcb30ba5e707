"""Creates and deletes a workload's pods exactly once, records Events, and waits for the cache to show the change."""

from collections.abc import Callable, Sequence

from windlass import AlreadyExistsError, ApiError, Obj, RequestTimeoutError, UnavailableError
from windlass.apis.resources import PODS
from windlass.backoff import doubled
from windlass.controllers.batches import slow_start
from windlass.controllers.keyed import delete_existing
from windlass.objects import random_suffix
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.expectations import Expectations
from windlass_controllers.ownership import is_owned_by

Build = Callable[[str], Obj]
"""Builds a pod from a random name suffix. A function that ignores the suffix requires that exact name."""
CREATE_ATTEMPTS = 4
RETRY_SECONDS = 0.2


class PodWriter:
    """The pod writes of one controller."""

    def __init__(self, context: ControllerContext, expected: Expectations) -> None:
        self._client = context.client
        self._clock = context.clock
        self._recorder = context.recorder
        self._expected = expected

    async def create(self, key: str, owner: Obj, build: Build) -> Obj:
        """Create one pod and return it. On failure, records an event and raises ApiError."""
        try:
            pod = await self._create_once(owner, build)
        except ApiError as error:
            if not error.namespace_is_going:
                self._recorder.event(owner, "Warning", "FailedCreate", f"Error creating: {error}")
            raise
        self._expected.wrote(key, pod)
        self._recorder.event(owner, "Normal", "SuccessfulCreate", f"Created pod: {pod['metadata']['name']}")
        return pod

    async def _create_once(self, owner: Obj, build: Build) -> Obj:
        """Create exactly one pod, even if a response is lost: a retry uses the same name and finds the first pod."""
        namespace = owner["metadata"]["namespace"]
        pod = build(random_suffix())
        uncertain = False
        for attempt in range(CREATE_ATTEMPTS):
            try:
                return await self._client.create(PODS, pod, namespace)
            except AlreadyExistsError:
                found = await self._client.get(PODS, pod["metadata"]["name"], namespace)
                if uncertain and is_owned_by(found, owner):
                    return found
                other = build(random_suffix())
                if other["metadata"]["name"] == pod["metadata"]["name"]:
                    raise
                pod = other
            except RequestTimeoutError, UnavailableError:
                uncertain = True
                if attempt == CREATE_ATTEMPTS - 1:
                    raise
                await self._clock.sleep(doubled(RETRY_SECONDS, times=attempt))
        return await self._client.create(PODS, pod, namespace)

    async def delete_all(self, key: str, owner: Obj, pods: Sequence[Obj]) -> ApiError | None:
        """Delete pods concurrently, and return the first error."""
        return await slow_start(pods, lambda pod: self.delete(key, owner, pod), first=len(pods))

    async def delete(self, key: str, owner: Obj, pod: Obj) -> None:
        """Delete one pod, ignoring NotFound. On failure, records an event and raises ApiError."""
        try:
            if not await delete_existing(self._client, PODS, pod):
                return
        except ApiError as error:
            self._recorder.event(owner, "Warning", "FailedDelete", f"Error deleting: {error}")
            raise
        self._expected.deleted(key, pod)
        self._recorder.event(owner, "Normal", "SuccessfulDelete", f"Deleted pod: {pod['metadata']['name']}")
