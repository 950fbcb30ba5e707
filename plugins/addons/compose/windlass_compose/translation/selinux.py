"""`security_opt: label`, and the mount options `z` and `Z`."""

from windlass import Obj
from windlass_compose.markers import SELINUX_RELABEL
from windlass_compose.translation.drafts import Draft
from windlass_compose.translation.inputs import Edition

MODES = {"z": "shared", "Z": "private"}
NOT_YET = "has no effect yet, so that the upgrade replaces no container; apply with the option `retranslate=SERVICE`"
UNCONFINED_TYPE = "spc_t"
"""The type of a container without a label. Kubernetes has no other way to disable labelling."""


def add_label_option(draft: Draft, context: Obj, option: str) -> None:
    """Translate what follows `label=`."""
    key, _, value = option.partition(":")
    if draft.edition < Edition.V0_5:
        draft.warn("security_opt", f"label={option} {NOT_YET}")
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
