"""Keeps the output of a rank or a trial after its pod is deleted, as it is at a preemption or a time limit."""

from windlass import AdmissionRequest
from windlass.apis.resources import JOBS, PODS
from windlass.objects import get_controller_of, labels_of
from windlass_run.names import LABEL


class RunOutput:
    """Makes a run's Job the second owner of its pods' ephemeral claims. A claim's template cannot name an owner."""

    name = "RunOutput"
    only_listed = True
    admits = ("persistentvolumeclaims",)
    validates = ()

    def admit(self, request: AdmissionRequest) -> None:
        """Add the owner to a new claim."""
        claim = request.obj
        if request.old or not claim or "metadata" not in claim or LABEL not in labels_of(claim):
            return
        controller = get_controller_of(claim)
        pod = controller and request.reader.get(PODS.qualified, request.namespace, controller.get("name", ""))
        job = pod and get_controller_of(pod)
        if job and job["apiVersion"] == JOBS.api_version and job["name"] == labels_of(claim)[LABEL]:
            owners = [owner for owner in claim["metadata"]["ownerReferences"] if owner.get("uid") != job["uid"]]
            claim["metadata"]["ownerReferences"] = [
                *owners,
                {key: job[key] for key in ("apiVersion", "kind", "name", "uid")},
            ]

    def validate(self, request: AdmissionRequest) -> None:
        """Accept everything."""
