"""`security_opt: label`, and the mount options `z` and `Z`."""

from windlass import Obj
from windlass_compose.markers import SELINUX_RELABEL
from windlass_compose.translation.drafts import Draft
from windlass_compose.translation.inputs import Edition

MODES = {"z": "shared", "Z": "private"}
NOT_YET = "has no effect yet, so that the upgrade replaces no container; apply with the option `retranslate=SERVICE`"
UNCONFINED_TYPE = "spc_t"
"""The type of a container without a label. Kubernetes has no other way to disable labelling."""
BASELINE_TYPES = ("container_t", "container_init_t", "container_kvm_t", "container_engine_t")


def has_label_options(model: Obj) -> bool:
    """Return whether any service of a project has `security_opt: label`."""
    services = model["services"].values()
    return any(option.startswith("label") for service in services for option in service.get("security_opt") or ())


def _exceeds_baseline(key: str, value: str) -> bool:
    return key in ("disable", "user", "role") or (key == "type" and value not in BASELINE_TYPES)


def add_label_option(draft: Draft, context: Obj, option: str) -> None:
    """Translate what follows `label=`."""
    key, _, value = option.partition(":")
    if draft.edition < Edition.V0_5:
        draft.warn("security_opt", f"label={option} {NOT_YET}")
    elif draft.project.facts.limits_labels and _exceeds_baseline(key, value):
        # With the option, the service's pods would be rejected.
        draft.warn("security_opt", f"label={option} has no effect, because the namespace's Pod Security forbids it")
    elif option == "disable":
        context.setdefault("seLinuxOptions", {})["type"] = UNCONFINED_TYPE
    elif key in ("user", "role", "type", "level") and value:
        context.setdefault("seLinuxOptions", {})[key] = value
    else:
        draft.warn("security_opt", f"label={option} has no effect; use disable, or set user, role, type or level")


def request_label(draft: Draft, use: Obj, mount: Obj) -> None:
    """Have the node relabel a mount's volume, if its entry in `volumes` requests that."""
    option = (use.get("bind") or {}).get("selinux")
    if option and draft.edition < Edition.V0_5:
        draft.warn("volumes", f"`{option}` {NOT_YET}")
    elif option:
        entries = {*draft.annotations.get(SELINUX_RELABEL, "").split(), f"{mount['name']}={MODES[option]}"}
        draft.annotations[SELINUX_RELABEL] = " ".join(sorted(entries))
