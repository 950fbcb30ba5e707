"""Validation of Jobs and their updates. Pure."""

import re

from windlass.apimachinery import names
from windlass.apimachinery.field_errors import immutable, invalid, not_supported, required
from windlass.apimachinery.meta import find_condition, labels_of
from windlass.apimachinery.selectors import from_label_selector
from windlass.apimachinery.types import Obj, ObjView
from windlass.apis.meta.validation import validate_label_selector
from windlass.errors import FieldError
from windlass_kinds.batch.v1.policy_validation import validate_failure_policy, validate_success_policy
from windlass_kinds.core.v1.pods.validation import validate_pod_template

MAX_INT32 = (1 << 31) - 1
MAX_PARALLEL_INDEXES = 100_000
MAX_FAILED_INDEXES = 10_000
MAX_MANAGED_BY = 63
MANAGED_BY = re.compile(r"([^/]+)/[A-Za-z0-9/\-._~%!$&'()*+,;=:]+")
FROZEN = ("completionMode", "podFailurePolicy", "successPolicy", "backoffLimitPerIndex", "managedBy")
RESTART_POLICIES = ("OnFailure", "Never")
SCHEDULING = ("nodeSelector", "tolerations", "schedulingGates")


def is_indexed(spec: ObjView) -> bool:
    """Return whether completions have an index."""
    return bool(spec.get("completionMode") == "Indexed")


def default_job_spec(spec: Obj) -> None:
    """Set the defaults of a Job. A CronJob's template does not get them."""
    for name, value in (("completionMode", "NonIndexed"), ("manualSelector", False), ("suspend", False)):
        spec.setdefault(name, value)
    if spec.get("completions") is None and spec.get("parallelism") is None:
        spec["completions"] = 1
    if spec.get("parallelism") is None:
        spec["parallelism"] = 1
    if spec.get("backoffLimit") is None:
        spec["backoffLimit"] = 6 if spec.get("backoffLimitPerIndex") is None else MAX_INT32
    spec.setdefault("podReplacementPolicy", "Failed" if "podFailurePolicy" in spec else "TerminatingOrFailed")


def validate_job_spec(spec: ObjView, path: str) -> list[FieldError]:
    """Check the counts, the policies and the template. `validate_selector` checks the selector."""
    template = spec.get("template") or {}
    pod_spec = template.get("spec") or {}
    found = validate_pod_template(template, f"{path}.template")
    policy = pod_spec.get("restartPolicy")
    if policy not in RESTART_POLICIES:
        where = f"{path}.template.spec.restartPolicy"
        found.append(
            not_supported(where, policy, RESTART_POLICIES)
            if policy
            else required(where, 'valid values: "OnFailure", "Never"')
        )
    found += _validate_indexed(spec, path)
    if spec.get("podFailurePolicy") is not None:
        found += validate_failure_policy(spec, path)
    if spec.get("successPolicy") is not None and is_indexed(spec):
        found += validate_success_policy(spec, path)
    manager = spec.get("managedBy")
    if manager is not None and not _is_manager_name(manager):
        detail = f'must be a domain-prefixed path, such as "acme.io/foo", of at most {MAX_MANAGED_BY} characters'
        found.append(invalid(f"{path}.managedBy", manager, detail))
    return found + _validate_index_limits(spec, path)


def _is_manager_name(text: str) -> bool:
    match = MANAGED_BY.fullmatch(text)
    return match is not None and len(text) <= MAX_MANAGED_BY and not names.validate_dns1123_subdomain(match[1])


def _validate_indexed(spec: ObjView, path: str) -> list[FieldError]:
    found: list[FieldError] = []
    if not is_indexed(spec):
        found += [
            invalid(f"{path}.{name}", spec[name], "requires indexed completion mode")
            for name in ("backoffLimitPerIndex", "successPolicy")
            if spec.get(name) is not None
        ]
    elif spec.get("completions") is None:
        found.append(required(f"{path}.completions", "when completion mode is Indexed"))
    elif (spec.get("parallelism") or 0) > MAX_PARALLEL_INDEXES:
        detail = f"must be less than or equal to {MAX_PARALLEL_INDEXES} when completion mode is Indexed"
        found.append(invalid(f"{path}.parallelism", spec["parallelism"], detail))
    most = spec.get("maxFailedIndexes")
    if most is not None and spec.get("backoffLimitPerIndex") is None:
        found.append(required(f"{path}.backoffLimitPerIndex", "when maxFailedIndexes is specified"))
    elif most is not None and spec.get("completions") is not None and most > spec["completions"]:
        found.append(invalid(f"{path}.maxFailedIndexes", most, "must be less than or equal to completions"))
    return found


def _validate_index_limits(spec: ObjView, path: str) -> list[FieldError]:
    """Keep `status.failedIndexes` small."""
    is_large = (spec.get("completions") or 0) > MAX_PARALLEL_INDEXES and spec.get("backoffLimitPerIndex") is not None
    if is_large and spec.get("maxFailedIndexes") is None:
        return [required(f"{path}.maxFailedIndexes", f"when completions is above {MAX_PARALLEL_INDEXES}")]
    limits = dict.fromkeys(("maxFailedIndexes", "parallelism"), MAX_FAILED_INDEXES) if is_large else {}
    return [
        invalid(f"{path}.{name}", spec[name], f"must be less than or equal to {limit}")
        for name, limit in limits.items()
        if spec.get(name, 0) > limit
    ]


def validate_selector(spec: ObjView, path: str) -> list[FieldError]:
    """Check that the selector matches the template's labels."""
    selector = spec.get("selector")
    if selector is None:
        return [required(f"{path}.selector")]
    found = validate_label_selector(selector, f"{path}.selector")
    labels = labels_of(spec.get("template") or {})
    if not found and not from_label_selector(selector).matches(labels):
        where = f"{path}.template.metadata.labels"
        found.append(invalid(where, labels, "`selector` does not match template `labels`"))
    return found


def validate_job_update(new: ObjView, old: ObjView) -> list[FieldError]:
    """Reject changes to the selector, the template, the policies and the completions.

    An elastic indexed Job may change its completions.
    """
    after = new.get("spec") or {}
    before = old.get("spec") or {}
    found: list[FieldError] = []
    if after.get("completions") != before.get("completions"):
        if not is_indexed(before):
            found += immutable("spec.completions", after.get("completions"), before.get("completions"))
        elif after.get("completions") != after.get("parallelism"):
            detail = "can only be modified in tandem with parallelism"
            found.append(invalid("spec.completions", after.get("completions"), detail))
    for name in ("selector", *FROZEN):
        found += immutable(f"spec.{name}", after.get(name), before.get(name))
    is_idle = _is_idle(old)
    if _template(after, loose=is_idle) != _template(before, loose=is_idle):
        found += immutable("spec.template", after.get("template"), before.get("template"))
    return found


def _is_idle(job: ObjView) -> bool:
    """Return whether a Job is suspended, and has either never started or stopped all of its pods."""
    if not (job.get("spec") or {}).get("suspend"):
        return False
    status = job.get("status") or {}
    suspended = find_condition(status.get("conditions"), "Suspended") or {}
    return not status.get("active") and (not status.get("startTime") or suspended.get("status") == "True")


def _template(spec: ObjView, *, loose: bool) -> Obj:
    """Return the template. For an idle Job, omit what may change: scheduling directives and resources."""
    template = dict(spec.get("template") or {})
    if loose:
        pod_spec = template.get("spec") or {}
        template["spec"] = {key: value for key, value in pod_spec.items() if key not in SCHEDULING}
        affinity = pod_spec.get("affinity") or {}
        template["spec"]["affinity"] = {key: value for key, value in affinity.items() if key != "nodeAffinity"}
        for group in ("containers", "initContainers"):
            template["spec"][group] = [{**container, "resources": {}} for container in pod_spec.get(group) or ()]
        template.pop("metadata", None)
    return template
