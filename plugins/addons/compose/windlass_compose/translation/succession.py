"""Relates a new workload to the deployed ones: a finished one stays, a failed one runs again, others are replaced."""

from windlass import Obj
from windlass.objects import annotations_of, has_condition, is_being_deleted, labels_of
from windlass_compose.kept_files.identity import instance_of
from windlass_compose.markers import (
    ATTEMPT,
    FOLLOWS,
    IMAGE_IDS,
    INSTANCE,
    PODS_LOST,
    REPLACES,
    REVISION,
    SERVICE_LABEL,
    services_of,
    template_revision,
)
from windlass_compose.rollouts.pods import has_failed, is_current, number_of
from windlass_compose.translation.drafts import Draft
from windlass_compose.translation.inputs import Deployed

PROCESS_FIELDS = ("image", "command", "args", "workingDir", "envFrom", "env")
JOB_FIELDS = ("completions", "parallelism", "backoffLimit", "podFailurePolicy")
JOB_LABELS = ("controller-uid", "job-name")
"""The API server adds them to a Job's template, with and without a prefix."""


def predecessors(draft: Draft, kind: str) -> list[Obj]:
    """Return a service's deployed workloads of one kind."""
    workloads = draft.project.facts.deployed.workloads
    own = (found for found in workloads if labels_of(found).get(SERVICE_LABEL) == draft.object_name)
    return [found for found in own if found["kind"] == kind and not is_being_deleted(found)]


def revision_of(workload: Obj) -> str:
    """Return the revision that a workload runs. A Job that `completed_job` has kept stands for a later one."""
    kept = annotations_of(workload).get(REVISION) if workload["kind"] == "Job" else None
    return kept or template_revision(workload)


def completed_job(draft: Draft, template: Obj, revision: str) -> Obj | None:
    """Return the manifest of a Job that has done a service's work, whatever kind and template it would get today."""
    if _is_rerun(draft):
        return None
    for job in predecessors(draft, "Job"):
        is_of_first_release = REVISION not in annotations_of(job)
        is_same = revision_of(job) == revision or (is_of_first_release and _does_the_same(job, draft, template))
        if is_same and has_condition(job, "Complete") and annotations_of(job["spec"]["template"])[REVISION] != revision:
            return draft.manifest("batch/v1", "Job", job["metadata"]["name"], spec=job_spec_of(job))
    return None


def _is_rerun(draft: Draft) -> bool:
    return any(member.name in draft.project.facts.rerun for member in (draft, *draft.guests))


def job_spec_of(job: Obj) -> Obj:
    """Return the spec of a stored Job, without what the API server has derived from its identity."""
    template = job["spec"]["template"]
    labels = {key: value for key, value in labels_of(template).items() if not key.endswith(JOB_LABELS)}
    spec = {field: job["spec"][field] for field in JOB_FIELDS}
    return spec | {"template": template | {"metadata": template["metadata"] | {"labels": labels}}}


def _does_the_same(job: Obj, draft: Draft, template: Obj) -> bool:
    """Compare what users write, since the rest of a template differs between releases."""
    old = job["spec"]["template"]["spec"]
    new = template["spec"]
    has_same_process = all(old["containers"][0].get(key) == new["containers"][0].get(key) for key in PROCESS_FIELDS)
    has_same_image = IMAGE_IDS not in annotations_of(template)  # only a tag that has moved is pinned
    has_same_size = job["spec"].get("completions") == draft.replicas and len(new["containers"]) == 1
    return has_same_process and has_same_image and has_same_size and _sources(old) <= _sources(new)


def _sources(pod: Obj) -> set[str]:
    """Return the names of a pod's claims, paths and Secrets. A Secret is named after its content."""
    sources = (source for volume in pod.get("volumes") or () for source in volume.values() if isinstance(source, dict))
    return {source[key] for source in sources for key in ("claimName", "path", "secretName") if key in source}


def job_name(draft: Draft, revision: str) -> str:
    """Return the name of a revision's Job. A Job runs only once, so each further attempt has another name."""
    first = f"{draft.object_name}-{revision}"
    jobs = {job["metadata"]["name"]: job for job in predecessors(draft, "Job")}
    attempts = {name: number_of(name.removeprefix(f"{first}-")) or 1 for name in jobs if name.startswith(first)}
    last = max(attempts, key=attempts.__getitem__, default=first)
    is_failed = any(has_condition(jobs.get(last, {}), condition) for condition in ("Failed", "FailureTarget"))
    return f"{first}-{attempts[last] + 1}" if is_failed or (attempts and _is_rerun(draft)) else last


def inherited_instance(draft: Draft, workload: Obj) -> dict[str, str]:
    """Return the annotation with which a further run of a Job has the files of the last one."""
    jobs = [job for job in predecessors(draft, "Job") if revision_of(job) == annotations_of(workload)[REVISION]]
    if not jobs:
        return {}
    same = next((job for job in jobs if job["metadata"]["name"] == workload["metadata"]["name"]), None)
    if same is not None:
        return {INSTANCE: instance_of(same)} if INSTANCE in annotations_of(same) else {}
    return {INSTANCE: instance_of(max(jobs, key=lambda job: job["metadata"].get("creationTimestamp", "")))}


def add_attempt(draft: Draft, template: Obj) -> None:
    """Change the template of an unchanged Deployment if it has failed for good, or is to run again."""
    for deployment in predecessors(draft, "Deployment"):
        if revision_of(deployment) == annotations_of(template)[REVISION]:
            pods = (pod for pod in draft.project.facts.deployed.pods if is_current(pod, deployment))
            attempt = number_of(annotations_of(deployment["spec"]["template"]).get(ATTEMPT, "1"))
            if _is_rerun(draft) or has_condition(deployment, PODS_LOST) or any(map(has_failed, pods)):
                attempt += 1
            if attempt > 1:
                template["metadata"]["annotations"][ATTEMPT] = str(attempt)


def follows(draft: Draft) -> dict[str, str]:
    """Return the annotation that lists the removed services whose data a service writes, as after it was renamed."""
    facts = draft.project.facts
    sharing = (
        found for found in facts.deployed.workloads if _sources(found["spec"]["template"]["spec"]) & _sources(draft.pod)
    )
    removed = sorted({labels_of(found)[SERVICE_LABEL] for found in sharing}.intersection(facts.pruned))
    return {FOLLOWS: " ".join(removed)} if removed and draft.writes else {}


def replaced_by(workload: Obj, deployed: Deployed) -> dict[str, str]:
    """Return the annotation that lists the other workloads of a workload's services, if there ever were any.

    Its sequence number decides between two that list each other, as after a change that was reverted at once.
    """
    identity = (workload["kind"], workload["metadata"]["name"])
    services = set(services_of(workload["spec"]["template"]))
    related = [found for found in deployed.workloads if services.intersection(services_of(found))]
    others = [found for found in related if (found["kind"], found["metadata"]["name"]) != identity]
    records = [annotations_of(found)[REPLACES] for found in related if REPLACES in annotations_of(found)]
    if not others:
        return {REPLACES: records[0]} if records else {}
    sequence = 1 + max((number_of(record.partition(" ")[0]) for record in records), default=0)
    return {REPLACES: " ".join([str(sequence), *sorted(found["metadata"]["uid"] for found in others)])}
