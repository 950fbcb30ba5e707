"""Finds out what the services' images are and declare. Like Compose, it pulls them before anything changes.

The result is recorded on each workload. That record is used when nothing may be written, or no node responds.
"""

import json
import posixpath
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from windlass import Obj
from windlass.objects import annotations_of
from windlass.plugin.formats import FormatRequest
from windlass_compose.facts.inspection import Inspection, inspect_images, inspecting_spec
from windlass_compose.image_names import canonical
from windlass_compose.loading import ComposeError
from windlass_compose.markers import IMAGE_PREFIX, services_of
from windlass_compose.names import object_name
from windlass_compose.rollouts.pods import is_live, statuses_of
from windlass_compose.translation.inputs import Deployed, ImageFacts

PULL_POLICIES = {"always": "Always", "missing": "IfNotPresent", "never": "Never"}
DURATIONS = {
    "Interval": "interval",
    "Timeout": "timeout",
    "StartPeriod": "start_period",
    "StartInterval": "start_interval",
}
MAX_NODES = 10
"""How many of a service's nodes inspect its image."""


@dataclass(slots=True)
class Service:
    """A service's container and pod spec as they will be, and its newest workload and its pods as they are."""

    name: str
    container: Obj
    spec: Obj
    workload: Obj | None = None
    pods: Sequence[Obj] = ()
    inspections: list[Inspection] = field(default_factory=list)

    @property
    def recorded(self) -> ImageFacts | None:
        """What the last apply has found."""
        return ImageFacts.from_record(
            annotations_of(self.workload or {}).get(IMAGE_PREFIX + self.container["name"], "")
        )


class _Pull(NamedTuple):
    """One container's image on one node. `spec` is that of the pod that pulls and inspects it."""

    service: Service
    container: Obj
    spec: Obj


def services_in(manifests: Sequence[Obj], names: Sequence[str], deployed: Deployed) -> list[Service]:
    """Return those of the named services that the manifests run."""
    by_age = sorted(deployed.workloads, key=lambda workload: workload["metadata"]["creationTimestamp"])
    workloads = {service: workload for workload in by_age for service in services_of(workload)}
    by_container = {object_name(name): name for name in names}
    specs = [manifest["spec"]["template"]["spec"] for manifest in manifests if "template" in manifest.get("spec", ())]
    return [
        Service(by_container[container["name"]], container, spec, workloads.get(container["name"]))
        for spec in specs
        for container in spec["containers"]
        if container["name"] in by_container
    ]


async def pull_images(
    request: FormatRequest,
    namespace: str,
    services: Sequence[Service],
    deployed: Deployed,
    policy: str,
    built: Mapping[str, Inspection] | None = None,
) -> None:
    """Fill in the services' `pods` and `inspections`. Raises ComposeError and ApiError.

    `policy` overrides the services' own. No node has to inspect the images that were just `built`.
    """
    assert request.client is not None
    if policy and policy not in PULL_POLICIES:
        raise ComposeError(f"the option pull must be one of {', '.join(PULL_POLICIES)}")
    pods = [pod for pod in deployed.pods if is_live(pod) or pod["status"]["phase"] == "Succeeded"]
    for service in services:
        service.pods = [pod for pod in pods if service.container["name"] in services_of(pod)]
    wanted = [pull for service in services for pull in _pulls(service, deployed, policy)]
    built = built or {}
    # With the spec as the key, services that have the same image on the same node share one pod.
    specs = {json.dumps(pull.spec): pull.spec for pull in wanted if pull.container["image"] not in built}
    results = await inspect_images(request.client, namespace, specs, request.report) if specs else {}
    errors = []
    for service, container, spec in wanted:
        result = built.get(container["image"]) or results[json.dumps(spec)]
        if result.has_failed:
            errors.append(
                f"services.{service.name}.image: node {result.node} cannot pull {container['image']}: {result.problem}"
            )
        elif container is service.container:
            service.inspections.append(result)
    if errors:
        raise ComposeError("\n".join(dict.fromkeys(errors)))


def _pulls(service: Service, deployed: Deployed, policy: str) -> Iterator[_Pull]:
    for container in (service.container, *service.spec.get("initContainers", ())):
        pull_policy = PULL_POLICIES.get(policy) or container.get("imagePullPolicy", "IfNotPresent")
        for placement in _placements(service, deployed):
            yield _Pull(service, container, inspecting_spec(container["image"], pull_policy, placement))


def _placements(service: Service, deployed: Deployed) -> Iterator[Obj]:
    """Yield the fields of the pods that inspect a service's images where it will run. An image may exist only there."""
    constraints = _constraints(service.spec)
    nodes = set()
    if service.workload and _constraints(service.workload["spec"]["template"]["spec"]) == constraints:
        nodes = {pod["spec"].get("nodeName", "") for pod in service.pods}
    if not any(nodes) and not constraints["nodeSelector"]:  # a local claim then determines the node
        for volume in service.spec.get("volumes", ()):
            nodes.add(deployed.node_of(volume.get("persistentVolumeClaim", {}).get("claimName", "")))
    common = {key: service.spec[key] for key in ("imagePullSecrets", "tolerations") if key in service.spec}
    for node in sorted(filter(None, nodes))[:MAX_NODES] or [""]:
        yield common | ({"nodeName": node} if node else constraints)


def _constraints(spec: Obj) -> Obj:
    affinity = {key: value for key, value in spec.get("affinity", {}).items() if key == "nodeAffinity"}
    return {"nodeSelector": spec.get("nodeSelector", {}), "affinity": affinity}


def resolve_images(services: Sequence[Service], applied: Sequence[Service]) -> tuple[dict[str, ImageFacts], list[str]]:
    """Return the facts by service, and warnings about those that are `applied`. Pure."""
    images = {}
    warnings = []
    unknown: dict[str, list[str]] = {}
    for service in services:
        found = {inspection.id: inspection for inspection in service.inspections if inspection.description is not None}
        facts = _inspected(service, found) if found else _remembered(service)
        if facts:
            images[service.name] = facts
        # One pulled image has another id on each architecture.
        digests = [set((inspection.description or {})["RepoDigests"]) for inspection in found.values()]
        if len(found) > 1 and not set.intersection(*digests):
            nodes = ", ".join(inspection.node for inspection in found.values())
            text = f"the nodes {nodes} have different images of this name; pull or import it on all of them"
            warnings.append(f"services.{service.name}.image: {text}")
        elif not found and (service.inspections or (not facts and service in applied)):
            problem = "only an apply with the windlass command does that"
            if service.inspections:
                problem = service.inspections[0].problem
            unknown.setdefault(problem, []).append(service.name)
    for problem, names in unknown.items():
        warnings.append(
            f"services: the images of {', '.join(names)} were not inspected ({problem}), "
            "so a newer image is not noticed, "
            "and a HEALTHCHECK or VOLUME counts only if an earlier apply has recorded it"
        )
    return images, warnings


def _remembered(service: Service) -> ImageFacts | None:
    """Return the record. If the file now names another image, its volumes still have the service's data."""
    recorded = service.recorded
    image = service.container["image"]
    if recorded is None or recorded.image == image:
        return recorded
    if _repository(recorded.image) == _repository(image):
        return replace(recorded, image=image, id="", is_pinned=False)
    return ImageFacts(image, volumes=recorded.volumes)


def _inspected(service: Service, found: Mapping[str, Inspection]) -> ImageFacts:
    """Return the facts of the image to deploy. Where nodes differ, that is one that no earlier apply has seen."""
    recorded = service.recorded
    image = service.container["image"]
    known = [recorded.id, *recorded.other_ids] if recorded else []
    chosen = min(found, key=lambda image_id: (known.index(image_id) if image_id in known else -1, image_id))
    description = found[chosen].description or {}
    facts = replace(_declared(image, description["Config"]), id=chosen, other_ids=sorted(found.keys() - {chosen}))
    name = service.container["name"]
    if recorded or service.workload is None:
        return replace(facts, is_pinned=not recorded or recorded.is_pinned or recorded.id != chosen)
    # The workload was applied without facts. The annotation that pins its image must not restart it.
    running = {status["imageID"] for pod in service.pods for status in statuses_of(pod) if status["name"] == name}
    digests = {reference.rpartition("@")[2] for reference in ("", chosen, *description["RepoDigests"])}
    has_tag_moved = any(image_id.rpartition("@")[2] not in digests for image_id in running)
    unsaved = _unmounted_volumes(service, facts) if any(running) else set()
    return replace(facts, is_pinned=has_tag_moved, unsaved=sorted(unsaved))


def _unmounted_volumes(service: Service, facts: ImageFacts) -> set[str]:
    """Return the image's VOLUMEs at which a live container has no mount. Their data would be lost with it."""
    unmounted: set[str] = set()
    for pod in filter(is_live, service.pods):
        for container in pod["spec"]["containers"]:
            is_own = container["name"] == service.container["name"]
            if is_own and _repository(container["image"]) == _repository(facts.image):
                mounted = {posixpath.normpath(mount["mountPath"]) for mount in container.get("volumeMounts", ())}
                unmounted |= set(facts.volumes) - mounted
    return unmounted


def _declared(image: str, config: Obj) -> ImageFacts:
    check = config.get("Healthcheck") or {}
    healthcheck: Obj = {key: f"{check[name]}ns" for name, key in DURATIONS.items() if check.get(name, 0) > 0}
    healthcheck |= {name.lower(): check[name] for name in ("Test", "Retries") if check.get(name)}
    if healthcheck.get("test") == ["NONE"]:  # unlike the file's `disable`, it does not turn off waiting for a port
        del healthcheck["test"]
    ports = (re.fullmatch(r"(\d{1,5})(/tcp)?", port) for port in config.get("ExposedPorts", ()))
    return ImageFacts(
        image,
        volumes=sorted({posixpath.normpath("/" + path.lstrip("/")) for path in config.get("Volumes", ())} - {"/"}),
        healthcheck=healthcheck,
        ports=sorted({int(port[1]) for port in ports if port}),
        command=config.get("Cmd", []),
        shell=config.get("Shell", []),
    )


def _repository(image: str) -> str:
    return re.sub(r"(:[^:/@]+)?(@.*)?$", "", canonical(image))
