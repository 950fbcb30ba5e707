"""Explain why a wait timed out: the object's status, its events, and the diagnosis of `windlass why`."""

import asyncio
from collections.abc import Callable, Sequence
from textwrap import indent

import orjson
import yaml

from windlass.apimachinery.meta import key_of, labels_of
from windlass.apimachinery.types import Obj
from windlass.apis.job_pods import is_job_pod
from windlass.apis.resources import EVENTS, JOBS, PODS
from windlass.client.client import Client
from windlass.client.discovery import discover
from windlass.client.rollout.diagnosis import PATH, describe_problem
from windlass.controllers import WITHOUT
from windlass.errors import WindlassError
from windlass.logs import redact
from windlass.testing.cluster.objects import Expectation
from windlass.testing.cluster.options import ClusterOptions
from windlass.wording import shortened

MAX_EVENTS = 15
MAX_NAMES = 10
SECTION_SECONDS = 10.0
HINT_SECONDS = 2.0
LINE_WIDTH = 120
JOB_ADVICE = (
    "hint: a simulated container runs until it is stopped, so a Job does not complete by itself.\n"
    "  Pass complete_jobs=True, as in @pytest.mark.windlass(complete_jobs=True), or call finish_pod."
)


async def explain(client: Client, expected: Expectation, last: Obj, options: ClusterOptions) -> str:
    """Return the lines that follow a timeout's first one. `last` is the object, or {}. A failed request is noted."""
    sections = [_state(last), _deletion_hint(last, options)] if last else []
    try:
        async with asyncio.timeout(SECTION_SECONDS):
            served = (await discover(client)).resources
            found = next(kind for kind in served if expected.plural in (kind.resource.plural, kind.resource.qualified))
            namespace = expected.namespace if found.resource.namespaced else ""
            if last:
                sections.append(_section("events", await _events(client, last)))
                target = {"kind": f"{found.kind}.{found.resource.group}".rstrip("."), "name": expected.name}
            else:
                others = (await client.list(found.resource, namespace))["items"]
                names = [other["metadata"]["name"] for other in others]
                sections.append(f"the object does not exist; existing {expected.plural}: {_names(names)}")
                target = {}
            if not options.complete_jobs:
                hint = await job_hint(client, namespace)
                sections.append(hint or (JOB_ADVICE if found.resource == JOBS else ""))
            diagnosis = await _diagnosis(client, {"namespace": namespace, **target})
            sections.append(_section("diagnosis", diagnosis))
    except (WindlassError, OSError, StopIteration) as error:
        sections.append(f"no further details: {str(error) or type(error).__name__}")
    return "\n".join(section for section in sections if section)


def _deletion_hint(obj: Obj, options: ClusterOptions) -> str:
    """Return advice if an object may be waiting for a controller that the option `controllers` leaves out."""
    if options.controllers is None or not {"deletionTimestamp", "ownerReferences"} & obj["metadata"].keys():
        return ""
    missing = [name for name in WITHOUT if name not in options.controllers]
    return "\n".join(f"hint: the option `controllers` does not list {name}, so {WITHOUT[name]}" for name in missing)


async def job_hint(client: Client, namespace: str = "") -> str:
    """Return the advice to set `complete_jobs` if the pod of a Job is running, otherwise ''."""
    running = (await client.list(PODS, namespace, field_selector="status.phase=Running"))["items"]
    names = [key_of(pod) for pod in running if is_job_pod(pod)]
    return f"{JOB_ADVICE}\n  Running pods of Jobs and hooks: {_names(names)}" if names else ""


def hint_after_failure(connect: Callable[[], Client]) -> str:
    """Return `job_hint` from a loop of its own, because the cluster's may hang. Raises TimeoutError and ApiError."""

    async def request() -> str:
        async with connect() as client:
            return await asyncio.wait_for(job_hint(client), HINT_SECONDS)

    # With a factory, the runner leaves the thread's current event loop as it is.
    with asyncio.Runner(loop_factory=asyncio.new_event_loop) as runner:
        return runner.run(request())


def _names(names: Sequence[str]) -> str:
    return shortened(names, MAX_NAMES) or "none"


def _section(title: str, lines: Sequence[str]) -> str:
    return f"{title}:\n" + indent("\n".join(lines), "  ") if lines else f"{title}: none"


def _state(obj: Obj) -> str:
    """Return the status as YAML, or the content of an object that has none. A Secret's values are hidden."""
    if obj.get("status"):
        shown = {"status": obj["status"]}
    else:
        metadata = {key: value for key, value in obj["metadata"].items() if key != "managedFields"}
        shown = {**obj, "metadata": metadata}
        if "type" in obj and "data" in obj:  # a Secret; the items of a list have no kind
            shown = redact({**shown, "kind": "Secret"})
    return yaml.safe_dump(shown, sort_keys=False, allow_unicode=True, width=LINE_WIDTH).rstrip()


async def _events(client: Client, obj: Obj) -> list[str]:
    """Return the latest events of an object, and of the pods that its selector matches."""
    namespace = obj["metadata"].get("namespace", "")
    uids = {obj["metadata"].get("uid")}
    if wanted := _selected_labels(obj):
        pods = (await client.list(PODS, namespace))["items"]
        uids |= {pod["metadata"]["uid"] for pod in pods if wanted.items() <= labels_of(pod).items()}
    listed = (await client.list(EVENTS, namespace))["items"]
    events = [event for event in listed if event["involvedObject"].get("uid") in uids]
    events.sort(key=lambda event: int(event["metadata"]["resourceVersion"]))
    return [_event_line(event) for event in events[-MAX_EVENTS:]]


def _selected_labels(obj: Obj) -> Obj:
    """Return `spec.selector.matchLabels`. In a custom resource, each of these may have any type."""
    value = obj
    for key in ("spec", "selector", "matchLabels"):
        value = value[key] if isinstance(value.get(key), dict) else {}
    return value


def _event_line(event: Obj) -> str:
    about = event["involvedObject"]
    count = f" (x{event['count']})" if event.get("count", 1) > 1 else ""
    label = f"{about.get('kind', '').lower()}/{about.get('name')}"
    return f"{event.get('type')} {event.get('reason')} {label}{count}: {event.get('message', '')}"


async def _diagnosis(client: Client, params: dict[str, str]) -> list[str]:
    diagnosis = orjson.loads((await client.raw("GET", PATH, params=params)).body)
    lines = []
    for problem in diagnosis["problems"]:
        heading, *details = describe_problem(problem)
        lines += [f"{problem['severity']}: {heading}", *details]
    for pending in diagnosis["pending"]:
        lines.append(
            f"not ready: {pending['object']['kind'].lower()}/{pending['object']['name']}: {pending['message']}"
        )
    return lines or ["no problem is known"]
