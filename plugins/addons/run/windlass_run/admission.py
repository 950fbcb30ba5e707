"""Keeps the directory of a rank or a trial after its pod is deleted, and gives it to the next attempt."""

import copy
from collections import defaultdict

from windlass import AdmissionRequest, Obj, ObjectReader, ObjView
from windlass.aio import on_loop
from windlass.apis.resources import JOBS, NODES, PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES, PODS
from windlass.objects import annotations_of, get_controller_of, is_being_deleted, is_condition_true, labels_of
from windlass_run.names import DIRECTORY, INDEX, LABEL, SELECTED_NODE, VOLUME, WAITS
from windlass_run.retention import is_unfetched

CLAIMS = PERSISTENTVOLUMECLAIMS.qualified


class _ClaimNames:
    """The names `RUN-INDEX-RANDOM-output`, by namespace and `RUN-INDEX`. A list for each trial would take quadratic time."""

    def __init__(self) -> None:
        self._seen = -1
        self._names: dict[tuple[str, str], set[str]] = defaultdict(set)

    def find(self, reader: ObjectReader, namespace: str, prefix: str) -> list[str]:
        self._seen, changed = reader.changed(CLAIMS, self._seen)
        if changed is None:
            self._names.clear()
            changed = [(claim["metadata"]["namespace"], claim["metadata"]["name"]) for claim in reader.list(CLAIMS)]
        for place, name in changed:
            key = (place, name.rsplit("-", 2)[0])
            if name.endswith(f"-{VOLUME}") and reader.get(CLAIMS, place, name):
                self._names[key].add(name)
            else:
                self._names[key].discard(name)
            if not self._names[key]:
                del self._names[key]
        return sorted(self._names.get((namespace, prefix), ()))


class RunOutput:
    """A Job's template can neither name a claim for each index, nor the owner of an ephemeral one."""

    name = "RunOutput"
    only_listed = True
    keeps_schema = True
    admits = ("persistentvolumeclaims", "pods")
    validates = ("jobs.batch",)

    def __init__(self) -> None:
        self._claims = _ClaimNames()

    def admit(self, request: AdmissionRequest) -> None:
        """Make the Job an owner of a new claim, and give a new pod the claim of its predecessor, unless that is lost."""
        obj = request.obj
        if request.old or not obj or "metadata" not in obj or LABEL not in labels_of(obj):
            return
        if request.kind == "Pod":
            self._choose_claim(request, obj)
        else:
            _add_owner(request, obj)

    def _choose_claim(self, request: AdmissionRequest, pod: Obj) -> None:
        name = labels_of(pod)[LABEL]
        volumes = (pod.get("spec") or {}).get("volumes") or ()
        volume = next((one for one in volumes if one.get("name") == VOLUME), None)
        job = request.reader.get(JOBS.qualified, request.namespace, name)
        if not (volume and job and DIRECTORY in annotations_of(job)):
            return
        prefix = f"{name}-{annotations_of(pod).get(INDEX)}"
        candidates = [*on_loop(self._claims.find, request.reader, request.namespace, prefix), f"{name}-{VOLUME}"]
        claims = (request.reader.get(CLAIMS, request.namespace, candidate) for candidate in candidates)
        earlier = [claim for claim in claims if claim and _belongs_to(claim, job)]
        if not earlier:
            return
        claim = max(earlier, key=lambda claim: claim["metadata"]["creationTimestamp"])
        if WAITS in annotations_of(job) or not _is_on_lost_node(request.reader, claim):
            volume.pop("ephemeral", None)
            volume["persistentVolumeClaim"] = {"claimName": claim["metadata"]["name"]}
        elif volume.pop("persistentVolumeClaim", None):
            spec = {key: copy.deepcopy(claim["spec"][key]) for key in ("accessModes", "resources", "volumeMode")}
            volume["ephemeral"] = {"volumeClaimTemplate": {"metadata": {"labels": {LABEL: name}}, "spec": spec}}

    def validate(self, request: AdmissionRequest) -> None:
        """Warn the user who deletes a run that has not been fetched."""
        job = request.old
        if request.obj is None and job and is_unfetched(job) and (job.get("status") or {}).get("startTime"):
            request.warnings.append(
                f"the files of the run {job['metadata']['name']} were not fetched, and are deleted with it"
            )


def _belongs_to(claim: ObjView, job: ObjView) -> bool:
    owners = [owner.get("uid") for owner in claim["metadata"].get("ownerReferences") or ()]
    return job["metadata"]["uid"] in owners and not is_being_deleted(claim)


def _is_on_lost_node(reader: ObjectReader, claim: ObjView) -> bool:
    """Return whether only one node can mount a claim, and that is deleted or not ready."""
    name = annotations_of(claim).get(SELECTED_NODE)
    volume = reader.get(PERSISTENTVOLUMES.qualified, "", claim["spec"].get("volumeName", ""))
    affinity = (volume["spec"].get("nodeAffinity") if volume else None) or {}
    terms = (affinity.get("required") or {}).get("nodeSelectorTerms") or ()
    rules = [rule for term in terms for key in ("matchExpressions", "matchFields") for rule in term.get(key) or ()]
    if not name or not any(rule.get("values") == [name] for rule in rules):
        return False
    node = reader.get(NODES.qualified, "", name)
    return not node or not is_condition_true((node.get("status") or {}).get("conditions"), "Ready")


def _add_owner(request: AdmissionRequest, claim: Obj) -> None:
    controller = get_controller_of(claim)
    pod = controller and request.reader.get(PODS.qualified, request.namespace, controller.get("name", ""))
    job = pod and get_controller_of(pod)
    if job and job["apiVersion"] == JOBS.api_version and job["name"] == labels_of(claim)[LABEL]:
        owners = [owner for owner in claim["metadata"]["ownerReferences"] if owner.get("uid") != job["uid"]]
        claim["metadata"]["ownerReferences"] = [
            *owners,
            {key: job[key] for key in ("apiVersion", "kind", "name", "uid")},
        ]
