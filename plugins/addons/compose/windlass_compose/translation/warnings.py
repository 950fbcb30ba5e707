"""Records the warnings of an apply on the workloads that they concern, where `windlass why` finds them."""

import re
from collections.abc import Collection, Mapping, Sequence

from windlass import Obj
from windlass_compose.markers import WARNINGS, services_of
from windlass_compose.names import object_name

MAX_WARNINGS = 5
MAX_LENGTH = 400
_USUAL_NAME = re.compile(r"[A-Z]+(?:_[A-Z0-9]+)+|[A-Z]{3,12}")
UNSET = "the variable {} is not set, and is replaced with an empty string; set it in the environment or in .env"
UNNAMED = (
    "a `$` in a value names a variable that is not set, and is replaced with nothing; write `$$` for a dollar sign"
)


def record_warnings(manifests: Sequence[Obj], unset: Mapping[str, Collection[str]], warnings: Sequence[str]) -> None:
    """Annotate each workload with the unset variables of its services, and with the warnings about their keys."""
    # More users can read a workload than a Secret, and an unusual name may be the end of a password with a `$` in it.
    by_service = {
        object_name(service): [UNSET.format(name) if _USUAL_NAME.fullmatch(name) else UNNAMED for name in sorted(names)]
        for service, names in unset.items()
    }
    for warning in warnings:
        key = re.match(r"services\.([^.:]+)\.", warning)
        if key:
            by_service.setdefault(object_name(key[1]), []).append(warning)
    workloads = (manifest for manifest in manifests if "template" in manifest.get("spec", ()))
    for workload in workloads:
        own = [warning for service in services_of(workload) for warning in by_service.get(service, ())]
        lines = [line[:MAX_LENGTH] for line in dict.fromkeys(own)][:MAX_WARNINGS]
        if lines:
            workload["metadata"].setdefault("annotations", {})[WARNINGS] = "\n".join(lines)
