"""Gives each pod of a run what its Job's template cannot: above all, the directory of the attempt before it."""

from collections import defaultdict

from windlass import AdmissionRequest, ForbiddenError, Obj, ObjectReader, ObjView
from windlass.aio import on_loop
from windlass.apis.resources import JOBS, NAMESPACES, NODES, PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES, PODS
from windlass.objects import annotations_of, get_controller_of, is_being_deleted, labels_of
from windlass_run import fallback, names, placement
from windlass_run.names import DIRECTORY, INDEX, LABEL, VOLUME, WAITS
from windlass_run.retention import is_unfetched, would_expire_unfetched

CLAIMS = PERSISTENTVOLUMECLAIMS.qualified
MANAGER_USER = "system:kube-controller-manager"


class _ClaimNames:
    """An index of the claim names `RUN-INDEX-RANDOM-output`, by namespace and `RUN-INDEX`.

    Listing all claims for each trial would take quadratic time.
    """

    def __init__(self) -> None:
        self._seen = -1
        self._names: dict[tuple[str, str], set[str]] = defaultdict(set)

    def find(self, reader: ObjectReader, namespace: str, prefix: str) -> list[str]:
        self._seen, changed = reader.changed(CLAIMS, self._seen)
        if changed is None:
            self._names.clear()
            changed = [(claim["metadata"]["namespace"], claim["metadata"]["name"]) for claim in reader.list(CLAIMS)]
        for claim_namespace, name in changed:
            key = (claim_namespace, name.rsplit("-", 2)[0])
            if name.endswith(f"-{VOLUME}") and reader.get(CLAIMS, claim_namespace, name):
                self._names[key].add(name)
            else:
                self._names[key].discard(name)
            if not self._names[key]:
                del self._names[key]
        return sorted(self._names.get((namespace, prefix), ()))


class RunOutput:
    """The admission plugin that keeps a run's claims from one attempt to the next.

    A Job's template can name neither a claim for each index nor the owner of an ephemeral claim.
    """

    name = "RunOutput"
    keeps_schema = True
    admits = ("persistentvolumeclaims", "pods")
    validates = ("jobs.batch",)

    def __init__(self) -> None:
        self._claims = _ClaimNames()

    def admit(self, request: AdmissionRequest) -> None:
        """Make the Job an owner of a new claim, and adapt a new pod to what has happened to its run."""
        obj = request.obj
        if request.old or not obj or "metadata" not in obj or LABEL not in labels_of(obj):
            return
        if request.kind == "Pod":
            self._admit_pod(request, obj)
        else:
            _add_owner(request, obj)

    def _admit_pod(self, request: AdmissionRequest, pod: Obj) -> None:
        volumes = (pod.get("spec") or {}).get("volumes") or ()
        volume = next((entry for entry in volumes if entry.get("name") == VOLUME), None)
        job = request.reader.get(JOBS.qualified, request.namespace, labels_of(pod)[LABEL])
        if not (volume and job):
            return
        annotations = annotations_of(job)
        has_claim = DIRECTORY in annotations
        if fallback.reason_of(job):
            output = annotations.get(names.FALLBACK, "")
            fallback.remove_launcher(pod, output)
            has_claim = bool(output)  # that of the failed check, since a quota may allow no second one
        elif names.FALLBACK in annotations:
            _annotate(pod, names.FALLBACK, annotations[names.FALLBACK])
        claim = self._earlier_claim(request, job, pod) if has_claim else None
        if claim:
            _choose_claim(request.reader, job, pod, volume, claim)

    def _earlier_claim(self, request: AdmissionRequest, job: ObjView, pod: Obj) -> ObjView | None:
        """Return the claim of the last attempt. One without a volume has no files, so any other goes first."""
        name = job["metadata"]["name"]
        index = "0" if job["spec"].get("completions") == 1 else annotations_of(pod).get(INDEX)
        found = on_loop(self._claims.find, request.reader, request.namespace, f"{name}-{index}")
        claims = (
            request.reader.get(CLAIMS, request.namespace, claim_name) for claim_name in (*found, f"{name}-{VOLUME}")
        )
        earlier = [claim for claim in claims if claim and _belongs_to(claim, job)]
        used = [claim for claim in earlier if claim["spec"].get("volumeName")]
        return max(used or earlier, key=lambda claim: claim["metadata"]["creationTimestamp"], default=None)

    def validate(self, request: AdmissionRequest) -> None:
        """Warn the user who deletes a run that has not been fetched, and keep its former TTL from doing so."""
        job = request.old
        if request.obj is not None or not job:
            return
        if _is_early_expiry(request, job):
            raise ForbiddenError(f"the run {job['metadata']['name']} stays until its files are fetched")
        if is_unfetched(job) and (job.get("status") or {}).get("startTime"):
            request.warnings.append(
                f"the files of the run {job['metadata']['name']} were not fetched, and are deleted with it"
            )


def _is_early_expiry(request: AdmissionRequest, job: Obj) -> bool:
    """Return whether the TTL controller was faster than `ExpiryController`, as it can be at the start of an upgrade."""
    if request.user.name != MANAGER_USER or not would_expire_unfetched(job) or is_being_deleted(job):
        return False
    namespace = request.reader.get(NAMESPACES.qualified, "", request.namespace)
    return namespace is not None and not is_being_deleted(namespace) and not job["metadata"].get("ownerReferences")


def _belongs_to(claim: ObjView, job: ObjView) -> bool:
    owners = [owner.get("uid") for owner in claim["metadata"].get("ownerReferences") or ()]
    return job["metadata"]["uid"] in owners and not is_being_deleted(claim)


def _annotate(pod: Obj, key: str, value: str) -> None:
    pod["metadata"]["annotations"] = {**annotations_of(pod), key: value}


def _choose_claim(reader: ObjectReader, job: ObjView, pod: Obj, volume: Obj, earlier: ObjView) -> None:
    stored = reader.get(PERSISTENTVOLUMES.qualified, "", earlier["spec"].get("volumeName", ""))
    node = "" if WAITS in annotations_of(job) else placement.only_node_of(earlier, stored)
    if node:
        _annotate(pod, names.HOME_NODE, node)
    if not node or placement.is_available(reader.get(NODES.qualified, "", node), pod):
        volume.pop("ephemeral", None)
        volume["persistentVolumeClaim"] = {"claimName": earlier["metadata"]["name"]}
        return
    placement.use_new_claim(volume, earlier, job["metadata"]["name"])
    if INDEX in annotations_of(pod):  # otherwise it is a Queue's model, which must still fit when the node returns
        placement.avoid_node(pod, node)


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
