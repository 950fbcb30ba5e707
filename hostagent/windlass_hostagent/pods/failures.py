"""Tracks failed container starts: which waiting reason to show, and when to retry."""

from dataclasses import dataclass, field

from windlass.backoff import doubled
from windlass_hostagent.pods.observation import Waiting
from windlass_hostagent.pods.restart import INITIAL_SECONDS, MAX_SECONDS

QUICK_RETRY_SECONDS = 5.0
SHOW_SECONDS = 1.0
"""How long the error itself is shown before the waiting reason becomes ImagePullBackOff."""
IMAGE_REASONS = frozenset({"ErrImagePull", "ErrImageInspect", "RegistryUnavailable"})
START_BLOCKED = "StartBlocked"
QUICK_RETRY_REASONS = frozenset(
    {"CreateContainerConfigError", "ErrImageNeverPull", "InvalidImageName", "RuntimeUnavailable", START_BLOCKED}
)


@dataclass(slots=True)
class Failure:
    """One container's failed start. `pulled_image` is the container's `image`, or that of one of its volumes."""

    image: str
    pulled_image: str
    waiting: Waiting
    retry_at: float
    delay_seconds: float
    shown_until: float
    attempt: int
    announced: bool = False


@dataclass(slots=True)
class Failures:
    """Failures by container name."""

    entries: dict[str, Failure] = field(default_factory=dict)

    def add(
        self, container: str, image: str, waiting: Waiting, *, now: float, attempt: int, volume_image: str = ""
    ) -> None:
        """Record a failure. The retry backs off from 10 s to 5 min, except for `QUICK_RETRY_REASONS`."""
        old = self.entries.get(container)
        delay = QUICK_RETRY_SECONDS
        if waiting.reason not in QUICK_RETRY_REASONS:
            delay = doubled(old.delay_seconds, max_seconds=MAX_SECONDS) if old else INITIAL_SECONDS
        self.entries[container] = Failure(
            image, volume_image or image, waiting, now + delay, delay, now + SHOW_SECONDS, attempt
        )

    def forget(self, container: str) -> None:
        """Clear a container's failure."""
        self.entries.pop(container, None)

    def is_about(self, container: str, attempt: int) -> bool:
        """Return whether the start of this attempt is the container's recorded failure."""
        return container in self.entries and self.entries[container].attempt == attempt

    def forget_if_changed(self, container: str, image: str) -> None:
        """Forget a failure with another image, so that a changed image is tried at once."""
        entry = self.entries.get(container)
        if entry is not None and entry.image != image:
            del self.entries[container]

    def is_blocked(self, container: str, now: float) -> bool:
        """Return whether a start must wait for its back-off."""
        entry = self.entries.get(container)
        return entry is not None and now < entry.retry_at

    def waiting(self, now: float) -> dict[str, Waiting]:
        """Return the waiting state of each failed container."""
        shown: dict[str, Waiting] = {}
        for name, entry in self.entries.items():
            if entry.waiting.reason in IMAGE_REASONS and now >= entry.shown_until:
                error = f"{entry.waiting.reason}: {entry.waiting.message}"
                shown[name] = Waiting("ImagePullBackOff", f'Back-off pulling image "{entry.pulled_image}": {error}')
            else:
                shown[name] = entry.waiting
        return shown

    def newly_backing_off(self, now: float) -> list[tuple[str, str]]:
        """Return (container, image) of pulls that have just begun to be backed off, each once per failure."""
        found = []
        for name, entry in self.entries.items():
            if entry.waiting.reason in IMAGE_REASONS and now >= entry.shown_until and not entry.announced:
                entry.announced = True
                found.append((name, entry.pulled_image))
        return found

    def wake_seconds(self, now: float) -> float | None:
        """Return the seconds until the next sync, or None if nothing has failed."""
        times = [
            e.shown_until if e.waiting.reason in IMAGE_REASONS and now < e.shown_until else e.retry_at
            for e in self.entries.values()
        ]
        return max(0.0, min(times) - now) if times else None
