"""Which logs to read, and with which parameters."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import NamedTuple

from windlass import Obj
from windlass.apis.resources import PODS
from windlass.cli.toolkit.kinds import path_of
from windlass_cli.toolkit.pods import container_names, container_statuses, default_container


class Source(NamedTuple):
    """One container. The pod's UID distinguishes the successive pods of a StatefulSet."""

    namespace: str
    pod: str
    uid: str
    container: str
    prefix: str | None = None
    """What begins its lines, instead of its label."""

    @property
    def path(self) -> str:
        """The URL path of the pod's logs."""
        return path_of(PODS, self.namespace, self.pod, "log")

    @property
    def label(self) -> str:
        """The container as kubectl's prefixes name it."""
        return f"pod/{self.pod}/{self.container}"


@dataclass(frozen=True, slots=True)
class Query:
    """The pods and containers to read. `params` limit the lines that are already there."""

    namespace: str
    label_selector: str
    field_selector: str
    container: str
    all_containers: bool
    params: Mapping[str, str]
    prefixes: Callable[[Obj], Mapping[str, str]] | None = None
    """Chooses a pod's containers in place of `container`, and returns the prefix of each."""

    def sources(self, pod: Obj) -> list[Source]:
        """Return the chosen containers of a pod."""
        names = container_names(pod)
        wanted = names if self.all_containers else [self.container or default_container(pod)]
        chosen = self.prefixes(pod) if self.prefixes else dict.fromkeys(wanted)
        place = self.namespace, pod["metadata"]["name"], pod["metadata"]["uid"]
        return [Source(*place, name, prefix) for name, prefix in chosen.items() if name in names]


class Run(NamedTuple):
    """The latest run of a container that has started. The first run has the number 0."""

    number: int
    has_ended: bool


def latest_run(pod: Obj, container: str) -> Run | None:
    """Return the run whose log the server sends, or None if the container has never started."""
    status = next((status for status in container_statuses(pod) if status["name"] == container), {})
    state = status.get("state") or {}
    if "running" in state or "terminated" in state or "terminated" in (status.get("lastState") or {}):
        return Run(status.get("restartCount", 0), has_ended="running" not in state)
    return None


def timestamp_of(line: bytes) -> bytes:
    """Return a line's timestamp. Timestamps have a fixed width, so they compare as bytes."""
    return line.partition(b" ")[0]
