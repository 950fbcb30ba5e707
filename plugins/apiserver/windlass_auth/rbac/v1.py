"""rbac.authorization.k8s.io/v1: roles and role bindings."""

from datetime import datetime
from typing import Any

from windlass.apimachinery import names
from windlass.apimachinery.field_errors import invalid, invalid_each, not_supported, required
from windlass.apimachinery.schema import ListOf, Nested, ObjectSchema, Str
from windlass.apimachinery.scheme import Column, Strategy
from windlass.apimachinery.table import AGE, CREATED_AT
from windlass.apimachinery.types import Obj, ObjView
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject, LabelSelector
from windlass.apis.resources import CLUSTERROLEBINDINGS, CLUSTERROLES, ROLEBINDINGS, ROLES
from windlass.errors import FieldError

OPENAPI_PREFIX = "io.k8s.api.rbac.v1"
GROUP = "rbac.authorization.k8s.io"
ACCOUNT = "ServiceAccount"
SUBJECT_GROUPS = {ACCOUNT: "", "Group": GROUP, "User": GROUP}
"""The kinds of subjects, and the API group of each."""


class RbacSchema(ObjectSchema):
    """A part of an rbac.authorization.k8s.io/v1 object."""


def _names(description: str, **options: Any) -> ListOf:
    return ListOf(description, Str("A name, or `*` where a wildcard is allowed."), **options)


class PolicyRule(RbacSchema):
    """Grants verbs on resources or on non-resource URLs."""

    api_groups = _names("API groups of the resources. An empty string is the core group, and `*` matches all.")
    non_resource_urls = _names(
        "URL paths such as `/healthz`. A trailing `*` matches any suffix. Only allowed in ClusterRoles.",
        data_key="nonResourceURLs",
    )
    resource_names = _names("Restricts the rule to objects with these names. If empty, it applies to all objects.")
    resources = _names("Resources, such as `pods`, `pods/log` or `*/scale`. `*` matches all.")
    verbs = _names("Allowed verbs, such as `get`, `list` or `create`. `*` matches all.", required=True, default=[])


class AggregationRule(RbacSchema):
    """Selects the ClusterRoles whose rules are combined into this one."""

    cluster_role_selectors = ListOf(
        "Label selectors. A ClusterRole is included if it matches any of them.", LabelSelector
    )


class RoleRef(RbacSchema):
    """A reference to the role that a binding grants."""

    openapi_map_type = "atomic"

    api_group = Str("API group of the role: `rbac.authorization.k8s.io`.", default=GROUP)
    kind = Str("Kind of the role: Role or ClusterRole.", required=True, default="")
    name = Str("Name of the role.", required=True, default="")


class Subject(RbacSchema):
    """A user, group or service account that a binding applies to."""

    openapi_map_type = "atomic"

    api_group = Str("API group of the subject. Empty for a ServiceAccount.")
    kind = Str("Kind of the subject: User, Group or ServiceAccount.", required=True, default="")
    name = Str("Name of the user, group or service account.", required=True, default="")
    namespace = Str("Namespace of a ServiceAccount. In a RoleBinding it defaults to the binding's namespace.")


class Role(ApiObject):
    """A set of permissions within one namespace. A RoleBinding grants it."""

    rules = ListOf("Permissions of the role.", PolicyRule)


class ClusterRole(ApiObject):
    """A set of permissions that a ClusterRoleBinding grants cluster-wide, or a RoleBinding grants in one namespace."""

    aggregation_rule = Nested(
        "Selects other ClusterRoles to aggregate. If set, a controller overwrites `rules`.", AggregationRule
    )
    rules = ListOf("Permissions of the role.", PolicyRule)


class RoleBinding(ApiObject):
    """Grants a Role or ClusterRole to subjects within one namespace."""

    role_ref = Nested("Role or ClusterRole to grant. Immutable.", RoleRef, required=True)
    subjects = ListOf("Users, groups and service accounts that receive the permissions.", Subject)


class ClusterRoleBinding(ApiObject):
    """Grants a ClusterRole to subjects in the whole cluster."""

    role_ref = Nested("ClusterRole to grant. Immutable.", RoleRef, required=True)
    subjects = ListOf("Users, groups and service accounts that receive the permissions.", Subject)


class RbacStrategy(Strategy):
    """The behaviour that roles and bindings share: names such as `system:discovery`, and creation by PUT."""

    allow_create_on_update = True

    def __init__(self, *, namespaced: bool) -> None:
        self._namespaced = namespaced

    def check_name(self, name: str) -> list[str]:
        """Allow any name that fits into a URL path."""
        return names.validate_path_segment(name) or (
            [] if name.isprintable() else ["may not contain unprintable characters"]
        )


class RoleStrategy(RbacStrategy):
    """Behaviour of roles."""

    columns = (CREATED_AT,)

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check each rule, and that an aggregation rule has selectors."""
        found = []
        for index, rule in enumerate(obj.get("rules") or ()):
            found += _validate_rule(rule, f"rules[{index}]", namespaced=self._namespaced)
        aggregation = obj.get("aggregationRule")
        if aggregation is not None and not aggregation.get("clusterRoleSelectors"):
            message = "at least one clusterRoleSelector required if aggregationRule is non-nil"
            found.append(required("aggregationRule.clusterRoleSelectors", message))
        return found


def _validate_rule(rule: ObjView, path: str, *, namespaced: bool) -> list[FieldError]:
    found = [] if rule.get("verbs") else [required(f"{path}.verbs", "verbs must contain at least one value")]
    urls = rule.get("nonResourceURLs")
    if urls:
        where = f"{path}.nonResourceURLs"
        if namespaced:
            found.append(invalid(where, urls, "namespaced rules cannot apply to non-resource URLs"))
        if rule.get("apiGroups") or rule.get("resources") or rule.get("resourceNames"):
            found.append(invalid(where, urls, "rules cannot apply to both regular resources and non-resource URLs"))
        return found
    if not rule.get("apiGroups"):
        found.append(required(f"{path}.apiGroups", "resource rules must supply at least one api group"))
    if not rule.get("resources"):
        found.append(required(f"{path}.resources", "resource rules must supply at least one resource"))
    return found


def _subjects(*kinds: str, qualified: bool = False) -> Any:
    """Return the cell with the subjects of some kinds."""

    def cell(obj: Obj, _now: datetime) -> str:
        chosen = [subject for subject in obj.get("subjects") or () if subject["kind"] in kinds]
        return ", ".join(
            f"{entry.get('namespace', '')}/{entry['name']}" if qualified else entry["name"] for entry in chosen
        )

    return cell


class BindingStrategy(RbacStrategy):
    """Behaviour of bindings."""

    columns = (
        Column(
            "Role",
            lambda obj, _now: f"{obj['roleRef']['kind']}/{obj['roleRef']['name']}",
            description="Role that is granted.",
        ),
        AGE,
        Column("Users", _subjects("User"), priority=1, description="Users in the binding."),
        Column("Groups", _subjects("Group"), priority=1, description="Groups in the binding."),
        Column(
            "ServiceAccounts",
            _subjects(ACCOUNT, qualified=True),
            priority=1,
            description="Service accounts in the binding.",
        ),
    )

    def default(self, obj: Obj) -> None:
        """Default the API groups."""
        reference = obj["roleRef"]
        reference["apiGroup"] = reference.get("apiGroup") or GROUP
        for subject in obj.get("subjects") or ():
            group = SUBJECT_GROUPS.get(subject["kind"])
            if group and not subject.get("apiGroup"):
                subject["apiGroup"] = group

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check the role reference and the subjects."""
        reference = obj["roleRef"]
        kinds = ("ClusterRole", "Role") if self._namespaced else ("ClusterRole",)
        found = []
        if reference["apiGroup"] != GROUP:
            found.append(not_supported("roleRef.apiGroup", reference["apiGroup"], (GROUP,)))
        if reference["kind"] not in kinds:
            found.append(not_supported("roleRef.kind", reference["kind"], kinds))
        if reference["name"]:
            found += invalid_each("roleRef.name", reference["name"], names.validate_path_segment(reference["name"]))
        else:
            found.append(required("roleRef.name"))
        for index, subject in enumerate(obj.get("subjects") or ()):
            found += _validate_subject(subject, f"subjects[{index}]", namespaced=self._namespaced)
        return found

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject a change of the role, so that a user who may edit the subjects cannot grant them more."""
        if new["roleRef"] == old["roleRef"]:
            return []
        return [invalid("roleRef", new["roleRef"], "cannot change roleRef")]


def _validate_subject(subject: ObjView, path: str, *, namespaced: bool) -> list[FieldError]:
    kind = subject["kind"]
    name = subject["name"]
    group = subject.get("apiGroup", "")
    found = [] if name else [required(f"{path}.name")]
    if kind not in SUBJECT_GROUPS:
        return [*found, not_supported(f"{path}.kind", kind, SUBJECT_GROUPS)]
    if group != SUBJECT_GROUPS[kind]:
        found.append(not_supported(f"{path}.apiGroup", group, (SUBJECT_GROUPS[kind],)))
    if kind == ACCOUNT and name:
        found += invalid_each(f"{path}.name", name, names.validate_dns1123_subdomain(name))
    if kind == ACCOUNT and not namespaced and not subject.get("namespace"):
        found.append(required(f"{path}.namespace"))
    return found


KINDS = (
    builtin_kind(CLUSTERROLES, ClusterRole, RoleStrategy(namespaced=False)),
    builtin_kind(CLUSTERROLEBINDINGS, ClusterRoleBinding, BindingStrategy(namespaced=False)),
    builtin_kind(ROLES, Role, RoleStrategy(namespaced=True)),
    builtin_kind(ROLEBINDINGS, RoleBinding, BindingStrategy(namespaced=True)),
)
