"""Which logs to read, and with which parameters."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from windlass import Obj
from windlass.apis.resources import PODS
from windlass.client.messages import path_of
from windlass_cli.toolkit.pods import container_names, container_statuses, default_container


@dataclass(frozen=True, slots=True)
class Source:
    """One container. The pod's UID distinguishes the successive pods of a StatefulSet."""

    namespace: str
    pod: str
    uid: str
    container: str
    prefix: str | None = None
    """What begins its lines, instead of its label."""
    record: Obj | None = field(default=None, compare=False)
    """Its pod's record, if the log is read through the history."""

    @property
    def path(self) -> str:
        """The URL path of the pod's logs."""
        return path_of(PODS, self.namespace, self.pod, "log")

    @property
    def label(self) -> str:
        """The container as kubectl's prefixes name it."""
        return f"pod/{self.pod}/{self.container}"


class Query(NamedTuple):
    """The pods and containers to read. `params` limit the lines that are already there."""

    namespace: str
    label_selector: str
    field_selector: str
    container: str
    all_containers: bool
    params: Mapping[str, str]
    prefixes: Callable[[Obj], Mapping[str, str]] | None = None
    """Chooses a pod's containers in place of `container`, and returns the prefix of each."""
    is_wanted: Callable[[Obj], bool] = bool
    """Narrows the pods where a selector cannot."""

    def sources(self, pod: Obj) -> list[Source]:
        """Return the chosen containers of a pod."""
        names = container_names(pod)
        wanted = names if self.all_containers else [self.container or default_container(pod)]
        chosen = self.prefixes(pod) if self.prefixes else dict.fromkeys(wanted)
        place = self.namespace, pod["metadata"]["name"], pod["metadata"]["uid"]
        return [
            Source(*place, name, prefix) for name, prefix in chosen.items() if name in names and self.is_wanted(pod)
        ]

    def written(self, pod: Obj) -> list[Source]:
        """Return the chosen containers that have a log, each with the pod's record if the history is to be read."""
        record = pod.get("record")
        is_previous = self.params.get("previous")
        found = []
        for source in self.sources(pod):
            status = _status_of(pod, source.container)
            if record and "status" not in pod:  # only the history knows it
                has_log = record["restarts" if is_previous else "started"]
            else:
                has_log = status.get("lastState") if is_previous else latest_run(pod, source.container)
            # During a back-off, the live log's previous run is the last one. The history's is the one before.
            is_live = is_previous and "waiting" in status.get("state", {})
            if has_log:
                found.append(replace(source, record=None if is_live else record))
        return found


class Run(NamedTuple):
    """The latest run of a container that has started. The first run has the number 0."""

    number: int
    has_ended: bool


def latest_run(pod: Obj, container: str) -> Run | None:
    """Return the run whose log the server sends, or None if the container has never started."""
    status = _status_of(pod, container)
    state = status.get("state") or {}
    if "running" in state or "terminated" in state or "terminated" in (status.get("lastState") or {}):
        return Run(status.get("restartCount", 0), has_ended="running" not in state)
    return None


def has_restart_rules(pod: Obj) -> bool:
    """Return whether a container of a pod has restart rules."""
    return any(container.get("restartPolicyRules") for container in _declared(pod))


def can_restart(pod: Obj) -> bool:
    """Return whether a container of a pod may run more than once."""
    if pod["spec"].get("restartPolicy") != "Never" or has_restart_rules(pod):
        return True
    return any(container.get("restartPolicy") in ("Always", "OnFailure") for container in _declared(pod))


def _declared(pod: Obj) -> list[Obj]:
    return [*(pod["spec"].get("initContainers") or ()), *pod["spec"]["containers"]]


def _status_of(pod: Obj, container: str) -> Obj:
    return next((status for status in container_statuses(pod) if status["name"] == container), {})


def timestamp_of(line: bytes) -> bytes:
    """Return a line's timestamp without its Z, so that timestamps of different precision compare as bytes."""
    return line.partition(b" ")[0].removesuffix(b"Z")
