"""The spec of a Job."""

from windlass.apimachinery.schema import Bool, Int, ListOf, Nested, ObjectSchema, Str
from windlass.apis.meta.v1 import LabelSelector, ObjectMeta
from windlass_kinds.core.v1.pods.template import PodTemplateSpec

ACTIONS = ("FailJob", "FailIndex", "Ignore", "Count")


class PodFailurePolicyOnExitCodesRequirement(ObjectSchema):
    """Matches a failed pod by its containers' exit codes."""

    container_name = Str("Container whose exit code is checked. If unset, all containers are checked.")
    operator = Str("In matches the listed exit codes. NotIn matches all others.", required=True, enum=("In", "NotIn"))
    values = ListOf("Exit codes to compare with.", Int("One entry."), required=True, list_type="set")


class PodFailurePolicyOnPodConditionsPattern(ObjectSchema):
    """Matches a failed pod by one of its conditions."""

    status = Str("Status that the condition must have.", default="True")
    type = Str("Condition type, such as DisruptionTarget.", required=True)


class PodFailurePolicyRule(ObjectSchema):
    """The action to take when a failed pod matches. Set either `onExitCodes` or `onPodConditions`."""

    action = Str(
        "Action for a matching failure: FailJob, FailIndex, Ignore, or Count toward the backoff limit.",
        required=True,
        enum=ACTIONS,
    )
    on_exit_codes = Nested("Exit codes that the rule matches.", PodFailurePolicyOnExitCodesRequirement)
    on_pod_conditions = ListOf(
        "Pod conditions that the rule matches. One is enough.",
        PodFailurePolicyOnPodConditionsPattern,
        list_type="atomic",
    )


class PodFailurePolicy(ObjectSchema):
    """Rules for handling failed pods."""

    rules = ListOf(
        "Rules in order of evaluation. The first match applies.",
        PodFailurePolicyRule,
        required=True,
        allow_empty=True,
        list_type="atomic",
    )


class SuccessPolicyRule(ObjectSchema):
    """A criterion for the success of an Indexed Job."""

    succeeded_count = Int("Number of indexes that must succeed.")
    succeeded_indexes = Str("Indexes that must succeed, such as `1,3-5`.")


class SuccessPolicy(ObjectSchema):
    """Criteria by which an Indexed Job succeeds before all of its indexes have."""

    rules = ListOf(
        "Success criteria. The Job succeeds when any one is met.", SuccessPolicyRule, required=True, list_type="atomic"
    )


class JobSpec(ObjectSchema):
    """Desired state of a Job."""

    active_deadline_seconds = Int(
        "Maximum run time of the Job in seconds. After that, its pods are terminated and the Job fails.",
        bits=64,
        minimum=0,
    )
    backoff_limit = Int("Number of retries after pod failures before the Job fails.", minimum=0)
    backoff_limit_per_index = Int("Number of retries for each index of an Indexed Job.", minimum=0)
    completion_mode = Str(
        "NonIndexed counts any successful pods. Indexed gives each pod an index and needs one success for each index.",
        enum=("NonIndexed", "Indexed"),
    )
    completions = Int(
        "Number of pods that must succeed. "
        "If unset, the Job completes once one pod has succeeded and the rest have exited.",
        minimum=0,
    )
    managed_by = Str("Name of an external controller that manages the Job instead of the built-in one.")
    manual_selector = Bool("Whether you set `selector` yourself instead of letting the server generate it.")
    max_failed_indexes = Int("Maximum number of failed indexes. If more fail, the Job fails.", minimum=0)
    parallelism = Int("Maximum number of pods that run at the same time.", minimum=0)
    pod_failure_policy = Nested("Rules that handle pod failures by exit code or pod condition.", PodFailurePolicy)
    pod_replacement_policy = Str(
        "When to create a replacement: as soon as a pod is terminating (TerminatingOrFailed), "
        "or only once it has Failed.",
        enum=("TerminatingOrFailed", "Failed"),
    )
    selector = Nested("Selects the Job's pods. The server generates it unless `manualSelector` is true.", LabelSelector)
    success_policy = Nested("Criteria by which an Indexed Job succeeds early.", SuccessPolicy)
    suspend = Bool("Whether the Job is suspended. Suspending it deletes its active pods.")
    template = Nested(
        "Template for the pods. Its `restartPolicy` must be Never or OnFailure.", PodTemplateSpec, required=True
    )
    ttl_seconds_after_finished = Int("Seconds after which a finished Job is deleted. If unset, it is kept.", minimum=0)


class JobTemplateSpec(ObjectSchema):
    """Template from which a CronJob creates Jobs."""

    metadata = Nested("Labels and annotations for the created Jobs.", ObjectMeta, default={})
    spec = Nested("Spec for the created Jobs.", JobSpec)
