"""The differences that Windlass keeps. docs/reference/limits.md gives the reason for each, under the same name.

Two more differences are outside the comparison. A Node that is created with the condition Ready gets no `not-ready`
taint, so that a cluster without the node lifecycle controller can schedule pods. A pod that a controller owns may keep
`clusterTrustBundle` projections and a `preemptionPolicy` other than its class's, so that stored
workloads keep running.
"""

import json
import re
from typing import NamedTuple

from tests.reference import verdicts


class Known(NamedTuple):
    """Regular expressions for the whole kind, and for a part of `CATEGORY PATH=JSON` of the request.

    With `field`, only stored values with such a path may differ. Otherwise the verdict differs by `cause`.
    """

    name: str
    kind: str
    request: str = ""
    cause: str = verdicts.WRONGLY_ACCEPTED
    field: str = ""


CUSTOM = "Widget|Gadget"
KNOWN = (
    Known("Required lists", "EndpointSlice|CSINode", field=r"^endpoints$|^spec(\.drivers)?$"),
    Known("Empty values", "CustomResourceDefinition", r"^status-empty", field=r"^status\.conditions$"),
    Known("Empty values", "Pod", r"^update-(empty|absent) spec\.ephemeralContainers\.0\.(ports|resources|resizePolicy)"),
    Known("Empty values", ".*", r"empty (.*\.)?spec\.resources\.claims="),
    Known("Empty values", "Widget", r"null.* metadata\.ownerReferences"),
    Known("Empty values", ".*", r"null .*\.(extra|disruptedPods)\.a=", field=r"\.(extra|disruptedPods)(\.a)?$"),
    Known("Feature gates", "StatefulSet", r"maxUnavailable=", field=r"(maxUnavailable|\.generation)$"),
    Known("Feature gates", "PersistentVolumeClaim", r"^update-changed spec\.dataSourceRef\.namespace="),
    Known("Ignored fields", ".*", r"metadata\.selfLink=", field=r"^metadata\.selfLink$"),
    Known("Ignored fields", "EndpointSlice", r"deprecatedTopology", field=r"^metadata\.generation$"),
    Known("Ignored fields", "ValidatingAdmissionPolicy", r"^status-format .*\.fieldRef="),
    Known("Microseconds", ".*", r'^format .*Time="[-0-9]+T[:0-9]+Z"'),
    Known("Event notes", "Event.events.k8s.io/v1", r"^update-.* note="),
    Known("Custom resource values", CUSTOM, r'spec\.ratio=3$|spec\.replicas=2\.0$|spec\.since="[-0-9]+t'),
    Known("Custom resource values", "Gadget", r"spec\.(open|mixed)=", field=r"^spec\.(open|mixed)\."),
    Known("Status codes", CUSTOM, r"^create kind=|spec\.embedded", verdicts.OTHER_STATUS),
    Known("Status codes", "Pod", r"^(empty|enum) spec\.preemptionPolicy=", verdicts.OTHER_STATUS),
    Known("Namespace deletion", "Namespace", r'"orphanDependents": false', field=r"^metadata\.finalizers"),
    Known("Field ownership", "CertificateSigningRequest", r"^apply", field=r"^metadata\.managedFields"),
)  # fmt: skip


def explanations(result):
    """Return the names of the known differences that explain all of a result; empty if they do not."""
    case = result.case
    request = f"{case.category} {case.path}={json.dumps(case.edits[-1][1] if case.edits else case.body)}"
    fitting = [one for one in KNOWN if re.fullmatch(one.kind, case.kind) and re.search(one.request, request)]
    if not result.values:
        return {one.name for one in fitting if not one.field and one.cause == result.cause}
    names = {
        next((one.name for one in fitting if one.field and re.search(one.field, path)), None) for path in result.values
    }
    return set() if None in names else names
