"""Turns a task's manifests into those of `compose run`. Pure.

The pod lacks the service's label, so it gets no traffic, and neither a writer nor a rollout waits for it.
"""

from collections.abc import Sequence

from windlass import Obj
from windlass.objects import annotations_of, labels_of
from windlass_compose.commands.target import RUN_LABEL
from windlass_compose.loading import ComposeError
from windlass_compose.markers import ALIAS_PREFIX, DOCKER_PRESENCE, HOST_ADDRESS, OWN_NAMES, SERVICE_LABEL
from windlass_compose.names import digest_of, is_anonymous_claim


def one_off_objects(
    objects: Sequence[Obj], service: str, name: str, *, publishes: bool
) -> tuple[list[Obj], Obj, list[Obj]]:
    """Return the objects that belong to the project, the pod, and the objects that are deleted with the pod."""
    job = next((obj for obj in objects if obj["kind"] == "Job"), None)
    if job is None:
        raise ComposeError(f"service {service} shares a pod with another one; use `windlass compose exec {service}`")
    template = job["spec"]["template"]
    place = {"namespace": job["metadata"]["namespace"]}
    labels = {
        key: text for key, text in labels_of(template).items() if not key.startswith((SERVICE_LABEL, ALIAS_PREFIX))
    }
    annotations = {key: text for key, text in annotations_of(template).items() if key != OWN_NAMES}
    # No Service selects the pod, so it requests Docker's networks itself.
    annotations |= {key: text for obj in objects for key, text in annotations_of(obj).items() if key == DOCKER_PRESENCE}
    metadata = place | {"name": name, "labels": labels | {RUN_LABEL: name}, "annotations": annotations}
    spec = template["spec"]
    for kind in ("podAffinity", "podAntiAffinity"):
        spec.get("affinity", {}).pop(kind, None)
    if not publishes:
        spec["containers"][0].pop("ports", None)
    shared = []
    owned = []
    renamed = {}
    for obj in objects:
        kind = obj["kind"]
        old_name = obj["metadata"]["name"]
        own = obj | {"metadata": place | {"name": f"{name}-{digest_of([kind, old_name])}"}}
        if kind == "PersistentVolumeClaim" and is_anonymous_claim(old_name):
            # As in Compose, it is a new one. A second database must not start on the first one's files.
            renamed[old_name] = own["metadata"]["name"]
            owned.append(own | {"spec": {key: obj["spec"][key] for key in ("accessModes", "resources")}})
        elif SERVICE_LABEL not in labels_of(obj) or kind in ("Secret", "ConfigMap"):
            shared.append(obj)
        elif kind == "NetworkPolicy":
            owned.append(own | {"spec": obj["spec"] | {"podSelector": {"matchLabels": {RUN_LABEL: name}}}})
        elif (
            kind == "Service"
            and publishes
            and (HOST_ADDRESS in annotations_of(obj) or obj["spec"].get("type") == "NodePort")
        ):
            own["metadata"]["annotations"] = annotations_of(obj)
            owned.append(own | {"spec": obj["spec"] | {"selector": {RUN_LABEL: name}}})
    for source in filter(None, (volume.get("persistentVolumeClaim") for volume in spec.get("volumes", ()))):
        source["claimName"] = renamed.get(source["claimName"], source["claimName"])
    return shared, {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}, owned
