"""Describes a project's services in Compose's terms, from its objects in the cluster. Pure."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import product
from typing import NamedTuple

from windlass import Obj
from windlass.apis.resources import DAEMONSETS, DEPLOYMENTS, INGRESSES, JOBS, PODS, SERVICES
from windlass.objects import (
    annotations_of,
    get_controller_of,
    has_condition,
    is_being_deleted,
    is_controlled_by,
    is_terminal,
    labels_of,
)
from windlass_compose.markers import (
    GATE_FAILED,
    HOST_ADDRESS,
    PODS_LOST,
    PROJECT_LABEL,
    RESTART_LIMITS,
    UNHEALTHY_AFTER,
    pairs_in,
    services_of,
)
from windlass_compose.names import object_name
from windlass_compose.rollouts.pods import is_observed, number_of, state_of, statuses_of
from windlass_compose.switches import EXIT_CODES, is_created, is_stopped, stopped_replicas
from windlass_kinds.objects.pods import has_failed_for_good, restart_limits

WORKLOADS = {"Deployment": DEPLOYMENTS, "Job": JOBS, "DaemonSet": DAEMONSETS}
RESOURCES = (*WORKLOADS.values(), PODS, SERVICES, INGRESSES)
EVERY_ADDRESS = "0.0.0.0"  # noqa: S104 - shown, not bound
MAX_SEPARATORS = 6
"""`written_name` tries three characters in place of each separator, so its time is exponential in their number."""
KILLED = 137
"""The exit code of a container that was lost."""


class Port(NamedTuple):
    """A published port. `protocol` is in lower case."""

    address: str
    published: int
    target: int
    protocol: str

    def __str__(self) -> str:
        return f"{self.address}:{self.published}->{self.target}/{self.protocol}"


class Volume(NamedTuple):
    """A mount. `source` is a claim or a path on the node."""

    source: str
    target: str


@dataclass(frozen=True, slots=True)
class Container:
    """One replica. `key` is its name in `pod`, which is {} if it has none, as after `stop`.

    `state` is created, running, restarting or exited. `health` is starting, healthy, unhealthy, or '' without a check.
    It `is_current` unless a rollout is going to replace it.
    """

    name: str
    key: str
    image: str
    pod: Obj
    state: str
    id: str = ""
    health: str = ""
    exit_code: int = 0
    is_current: bool = True


@dataclass(frozen=True, slots=True)
class Service:
    """A deployed service. `key` is its name in labels. Services that share a pod have the same `workload`."""

    name: str
    key: str
    project: str
    workload: Obj
    containers: Sequence[Container]
    ports: Sequence[Port]
    urls: Sequence[str]
    volumes: Sequence[Volume]

    @property
    def is_stopped(self) -> bool:
        """Whether a user has stopped it."""
        return is_stopped(self.workload)

    @property
    def is_finished(self) -> bool:
        """Whether all its containers have done their work."""
        return has_condition(self.workload, "Completed") or has_condition(self.workload, "Complete")

    @property
    def has_exited(self) -> bool:
        """Whether its present version has run and ended, without being stopped by a user."""
        if self.workload["kind"] == "Job" and (self.is_finished or has_condition(self.workload, "Failed")):
            return True
        current = [container for container in self.containers if container.is_current]
        return bool(current) and not self.is_stopped and all(container.state == "exited" for container in current)

    @property
    def why_blocked(self) -> str:
        """Why its new version cannot start, if it has an earlier one that can. Otherwise ''."""
        annotations = annotations_of(self.workload)
        return annotations.get(GATE_FAILED, "") if "deployment.kubernetes.io/revision" in annotations else ""

    @property
    def unhealthy_after_seconds(self) -> float:
        """After how long a container that has never passed its health check is unhealthy."""
        by_service = pairs_in(annotations_of(self.workload).get(UNHEALTHY_AFTER, ""))
        seconds = number_of(by_service.get(self.key, ""))
        return float(seconds or "inf")

    @property
    def is_healthy(self) -> bool:
        """Whether all its containers have passed their health check or have exited with 0."""
        return all(
            container.health == "healthy" or (container.state, container.exit_code) == ("exited", 0)
            for container in self.containers
        )

    @property
    def state(self) -> str:
        """The state of its most active container."""
        states = {container.state for container in self.containers}
        return next((state for state in ("running", "restarting", "created") if state in states), "exited")


def describe(objects: Iterable[Obj]) -> list[Service]:
    """Return the services by name, given one project's objects of `RESOURCES`."""
    objects = sorted(objects, key=lambda obj: (obj["metadata"]["creationTimestamp"], obj["metadata"]["name"]))
    objects = [obj for obj in objects if not is_being_deleted(obj)]
    workloads = [obj for obj in objects if obj["kind"] in WORKLOADS]
    newest = {key: workload for workload in workloads for key in services_of(workload)}
    # A service that has joined another one's pod may still have its earlier workload, so the shared pod wins.
    for workload in workloads:
        for guest in services_of(workload)[1:]:
            newest[guest] = workload
    services = (_service(key, newest[key], [obj for obj in objects if key in services_of(obj)]) for key in newest)
    return sorted(services, key=lambda service: service.name)


def written_name(key: str) -> str:
    """Return the name in the Compose file for a label's value, or the value itself if the name cannot be found.

    `object_name` turns `_` and `.` into `-` and appends a hash. This tries the separators until that hash matches.
    """
    first, *words = key.rpartition("--")[0].split("-")
    if len(words) > MAX_SEPARATORS:
        return key
    for separators in product("_-.", repeat=len(words)):
        name = first + "".join(separator + word for separator, word in zip(separators, words, strict=True))
        if name and object_name(name) == key:
            return name
    return key


def wanted_replicas(workload: Obj) -> int:
    """Return how many containers a service has once it has started."""
    if workload["kind"] == "DaemonSet":
        return int((workload.get("status") or {}).get("desiredNumberScheduled", 1))
    return int(workload["spec"].get("replicas", workload["spec"].get("completions", 1)))


def _service(key: str, workload: Obj, objects: Sequence[Obj]) -> Service:
    name = written_name(key)
    project = written_name(labels_of(workload)[PROJECT_LABEL])
    template = workload["spec"]["template"]
    spec = _spec_of(template, key)
    pods = [obj for obj in objects if obj["kind"] == "Pod" and get_controller_of(obj)]
    active = [pod for pod in pods if not is_terminal(pod)]
    # Of the pods that have finished, such as a Job's attempts, the latest stand for the missing replicas.
    finished = [pod for pod in reversed(pods) if is_terminal(pod) and _is_current(pod, workload)]
    pods = active + finished[: max(wanted_replicas(workload) - len(active), 0)]
    pods.sort(key=lambda pod: not _is_current(pod, workload))
    containers = [_container(f"{project}-{name}-{number}", key, pod, workload) for number, pod in enumerate(pods, 1)]
    # A failed attempt's pod stays until a later one has been ready, and is not shown.
    if any(container.is_current for container in containers):
        containers = [container for container in containers if container.is_current or container.state != "exited"]
    if is_created(workload) or not containers:
        containers = [
            Container(f"{project}-{name}-{number}", key, spec["image"], {}, state, exit_code=code)
            for number, (state, code) in enumerate(_states_without_pods(key, workload), 1)
        ]
    ports = [port for obj in objects if obj["kind"] == "Service" for port in _published_ports(obj)]
    ports += [
        Port(port.get("hostIP") or EVERY_ADDRESS, port["hostPort"], port["containerPort"], port["protocol"].lower())
        for port in spec.get("ports") or ()
        if port.get("hostPort")
    ]
    urls = [url for obj in objects if obj["kind"] == "Ingress" for url in _urls(obj)]
    return Service(name, key, project, workload, containers, ports, urls, list(_volumes(template, spec)))


def recorded_exit_codes(key: str, workload: Obj) -> list[int]:
    """Return the exit codes of a stopped service's containers, as far as the command that stopped it saw them."""
    entries = (entry.partition("=") for entry in annotations_of(workload).get(EXIT_CODES, "").split())
    return [number_of(code) for service, _, code in entries if service == key]


def _states_without_pods(key: str, workload: Obj) -> list[tuple[str, int]]:
    """Return the state and the exit code of each container to show for a service that has no pod."""
    if is_created(workload):
        return [("created", 0)] * stopped_replicas(workload)
    if is_stopped(workload):
        return [("exited", code) for code in recorded_exit_codes(key, workload) or [0]]
    if not wanted_replicas(workload):
        return []
    for condition, code in (("Complete", 0), ("Completed", 0), ("Failed", KILLED), (PODS_LOST, KILLED)):
        if is_observed(workload) and has_condition(workload, condition):
            return [("exited", code)]
    return [("created", 0)]


def _spec_of(pod: Obj, key: str) -> Obj:
    containers: list[Obj] = pod["spec"]["containers"]
    return next((container for container in containers if container["name"] == key), containers[0])


def _is_current(pod: Obj, workload: Obj) -> bool:
    if workload["kind"] == "Job":
        return is_controlled_by(pod, workload["metadata"]["uid"])
    own = annotations_of(pod)
    wanted = annotations_of(workload["spec"]["template"])
    # The controller raises the restart limits of a pod that has run for a while.
    return all(own.get(key) == value for key, value in wanted.items() if key != RESTART_LIMITS)


def _container(name: str, key: str, pod: Obj, workload: Obj) -> Container:
    spec = _spec_of(pod, key)
    status = next((status for status in statuses_of(pod) if status["name"] == key), {})
    ended = state_of(status, "terminated") or (status.get("lastState") or {}).get("terminated") or {}
    state = "created"
    health = ""
    if state_of(status, "running"):
        state = "running"
        ended = {}
        if "readinessProbe" in spec:
            health = _health_of(status)
    elif is_terminal(pod) or has_failed_for_good(pod, status) or _has_succeeded(pod, status):
        state = "exited"
    elif ended:
        state = "restarting"
    container_id = status.get("containerID", "").rpartition("/")[2]
    default_code = 1 if pod.get("status", {}).get("phase") == "Failed" else 0
    exit_code = ended.get("exitCode", default_code)
    return Container(name, key, spec["image"], pod, state, container_id, health, exit_code, _is_current(pod, workload))


def _health_of(status: Obj) -> str:
    """Return the health of a running container. The check is also its startup probe, so `started` means it passed."""
    if status.get("ready"):
        return "healthy"
    return "unhealthy" if status.get("started") else "starting"


def _has_succeeded(pod: Obj, status: Obj) -> bool:
    """Return whether a container has finished, while others in its pod may go on."""
    return state_of(status, "terminated").get("exitCode") == 0 and status["name"] in restart_limits(pod)


def _published_ports(service: Obj) -> Iterator[Port]:
    address = annotations_of(service).get(HOST_ADDRESS)
    for port in service["spec"].get("ports") or ():
        published = port["port"] if address or service["spec"]["type"] == "LoadBalancer" else port.get("nodePort")
        if published:
            yield Port(address or EVERY_ADDRESS, published, port["targetPort"], port["protocol"].lower())


def _urls(ingress: Obj) -> Iterator[str]:
    secure = {host for entry in ingress["spec"].get("tls") or () for host in entry.get("hosts") or ()}
    balancers = ((ingress.get("status") or {}).get("loadBalancer") or {}).get("ingress") or [{}]
    # The built-in ingress lists its HTTP and HTTPS ports if they are not the default ones.
    ports = dict(zip(("http", "https"), balancers[0].get("ports") or (), strict=False))
    for rule in ingress["spec"].get("rules") or ():
        scheme = "https" if rule.get("host") in secure else "http"
        port = f":{ports[scheme]['port']}" if scheme in ports else ""
        host = rule.get("host") or balancers[0].get("ip")
        if host:
            yield from (f"{scheme}://{host}{port}{path['path']}" for path in rule["http"]["paths"])


def _volumes(template: Obj, container: Obj) -> Iterator[Volume]:
    volumes = {volume["name"]: volume for volume in template["spec"].get("volumes") or ()}
    for mount in container.get("volumeMounts") or ():
        volume = volumes[mount["name"]]
        source = volume.get("persistentVolumeClaim", {}).get("claimName") or volume.get("hostPath", {}).get("path")
        if source:
            yield Volume("/".join(filter(None, (source, mount.get("subPath")))), mount["mountPath"])
