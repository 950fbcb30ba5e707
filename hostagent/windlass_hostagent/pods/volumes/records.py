"""The in-memory state of a pod's volumes. All of it can be rebuilt."""

import asyncio
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from windlass import Obj
from windlass.apimachinery.meta import annotations_of, labels_of
from windlass.backoff import doubled
from windlass.plugin.interfaces.volume import NodeVolumeDriver, Published, VolumeUsage
from windlass_hostagent.driver_calls import without_secret
from windlass_hostagent.pod_fields import desired_resources
from windlass_hostagent.pods.volumes.uses import Use

VOLUMES = "volumes"
SUBPATHS = "volume-subpaths"
"""With `VOLUMES`, the folders for mounts in a pod's directory."""
FIRST_RETRY_SECONDS = 0.5
MAX_RETRY_SECONDS = 122.0
"""With `FIRST_RETRY_SECONDS`, the kubelet's back-off for volume operations: from 500 ms to 2 min 2 s."""
GRANT_RETRY_SECONDS = 4.0
"""The longest back-off of a volume that waits for another node. A node may not watch another's volumes."""
REPORT_AGAIN_SECONDS = 300.0
HUNG_POLLS = 4
"""A measurement that has not finished by this sample is logged."""
FOLLOWS_POD = frozenset({"downwardAPI", "projected"})
CLAIM = "persistentVolumeClaim"


@dataclass(slots=True)
class PodVolume:
    """One volume. Times are on the monotonic clock. `error` is why the last attempt to publish it failed.

    For a claim, `use`, `driver`, `target` and `is_provisioned` are known once its PersistentVolume is. `measured`
    caches the usage of a volume that only its driver writes to, until it is published again.
    """

    spec: Obj
    source: str
    driver: NodeVolumeDriver | None
    target: Path
    published: Published | None = None
    use: Use | None = field(default=None, kw_only=True)
    is_provisioned: bool = False
    backing: Obj = field(default_factory=dict)
    """What describes the storage: the spec of a claim's PersistentVolume, and otherwise `spec`."""
    stale: bool = True
    refresh_at: float | None = None
    retry_at: float = 0.0
    delay_seconds: float = FIRST_RETRY_SECONDS
    error: str = ""
    reported_at: float = 0.0
    measured: VolumeUsage | None = None
    last_usage: VolumeUsage = field(default_factory=VolumeUsage)
    polls: int = 0
    measuring: asyncio.Task[VolumeUsage] | None = None

    def due_at(self) -> float | None:
        """Return when to publish the volume next; None if it is up to date."""
        if self.stale:
            return self.retry_at
        return self.refresh_at

    def succeeded(self, published: Published, now: float) -> None:
        """Record a successful publication, and reset the back-off."""
        self.published = published
        self.error = ""
        self.stale = False
        self.measured = None
        self.retry_at = 0.0
        self.delay_seconds = FIRST_RETRY_SECONDS
        wait = published.refresh_seconds
        self.refresh_at = None if wait is None else now + wait

    def failed(self, error: str, now: float) -> None:
        """Record a failed publication, and double the back-off."""
        self.error = error
        self.stale = True
        self.retry_at = now + self.delay_seconds
        self.delay_seconds = doubled(self.delay_seconds, max_seconds=MAX_RETRY_SECONDS)

    def not_granted(self, why: str, now: float) -> bool:
        """Record that another node has the volume. Return whether an Event is due."""
        is_due = why != self.error or now - self.reported_at >= REPORT_AGAIN_SECONDS
        if is_due:
            self.reported_at = now
        self.delay_seconds = min(self.delay_seconds, GRANT_RETRY_SECONDS)
        self.failed(why, now)
        return is_due

    def changed(self) -> None:
        """Mark the content as stale, so that the volume is published again at once."""
        self.stale = True
        self.retry_at = 0.0
        self.delay_seconds = FIRST_RETRY_SECONDS

    async def usage(self, seconds: float) -> VolumeUsage:
        """Start a measurement and wait at most `seconds` for it, else return the last one.

        Raises what the driver raises.

        A measurement that hangs, as on a file server that is down, is neither repeated nor waited for again. It raises
        TimeoutError once.
        """
        task = self.measuring
        if task is None:
            task = self.measuring = asyncio.ensure_future(self._measure())
            await asyncio.wait({task}, timeout=seconds)
            self.polls = 0
        self.polls += 1
        if self.polls == HUNG_POLLS and not task.done():
            raise TimeoutError("the measurement hangs, so the last one is reported")
        if task.done():
            self.measuring = None
            self.last_usage = task.result()
        return self.last_usage

    async def _measure(self) -> VolumeUsage:
        """Call the driver, which walks the files."""
        published = self.published
        driver = self.driver
        if published is None or driver is None:
            return VolumeUsage()
        if self.measured is not None:
            return self.measured
        found = await without_secret(driver.node_get_volume_stats(published.path))
        if published is self.published and published.readonly and self.source != CLAIM:
            self.measured = found
        return found


@dataclass(slots=True)
class PodVolumes:
    """All volumes of one pod. `wake` triggers a sync of the pod's worker."""

    pod: Obj
    volumes: dict[str, PodVolume]
    ips: Sequence[str] = ()
    wake: Callable[[], None] = field(default=lambda: None)
    lock: asyncio.Lock = field(default_factory=asyncio.Lock)
    subpaths: asyncio.Lock = field(default_factory=asyncio.Lock)
    refreshing: bool = False

    def take(self, pod: Obj) -> bool:
        """Accept a newer version of the pod.

        Return whether volumes that show its metadata or resources became stale.
        """
        old = self.pod
        self.pod = pod
        if _shown(old) == _shown(pod):
            return False
        following = [v for v in self.volumes.values() if v.source in FOLLOWS_POD]
        for volume in following:
            volume.changed()
        return bool(following)

    @property
    def ready(self) -> bool:
        """Whether every volume has been published once."""
        return all(v.published is not None for v in self.volumes.values())

    def due_at(self) -> float | None:
        """Return when the first volume is due."""
        times = [volume.due_at() for volume in self.volumes.values()]
        return min((due_at for due_at in times if due_at is not None), default=None)


def _shown(pod: Obj) -> tuple[object, ...]:
    return labels_of(pod), annotations_of(pod), desired_resources(pod)
