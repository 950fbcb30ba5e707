"""Every kind accepts the field selectors that kube-apiserver accepts, and selects the same objects with them."""

from urllib.parse import urlencode

import pytest

from tests.reference.cases import Case
from tests.reference.reads.samples import compared, states
from tests.reference.seeds import NAMESPACE, kinds

pytestmark = pytest.mark.asyncio(loop_scope="package")
OTHER_FIELDS = (
    "name", "source", "type", "reason", "reportingComponent", "reportingController", "metadata.namespace", "spec.host",
    "spec.nodeName", "spec.hostNetwork", "spec.schedulerName", "spec.serviceAccountName", "spec.unschedulable",
    "spec.clusterIP", "spec.type", "status.phase", "status.podIP", "status.podIPs", "status.nominatedNodeName",
    "status.replicas", "status.successful", "involvedObject.uid", "regarding.uid",
)  # fmt: skip
"""Fields that some kind offers although an object lacks them, or that have another name in the object."""
SOURCES = {"spec.host": "spec.nodeName", "source": "source.component", "status.successful": "status.succeeded"}
METADATA = {"metadata.name", "metadata.namespace"}


def leaves(value, path=""):
    """Yield the dotted path and the text of each value that is not in a list."""
    if isinstance(value, dict):
        for name, member in value.items():
            yield from leaves(member, f"{path}.{name}" if path else name)
    elif not isinstance(value, list):
        yield path, str(value).lower() if isinstance(value, bool) else str(value)


def likely_values(obj, field):
    """Return the field's value in an object, and the values that an absent field can have."""
    values = dict(leaves(obj), **{"metadata.namespace": NAMESPACE})
    own = values.get(SOURCES.get(field, field))
    return ["", "0", "false"] if own is None else ["", own]


def case(kind, obj, field, value):
    escaped = value.replace("\\", "\\\\").replace(",", "\\,").replace("=", "\\=")
    query = urlencode({"fieldSelector": f"{field}={escaped}"})
    return Case(kind.name, "list", obj, "LIST", stored=True, query=query, label=f"{field}={value}")


def selected(obj, answer):
    code, body = answer
    return obj["metadata"]["name"] in [one["metadata"]["name"] for one in body["items"] or ()] if code == 200 else code


@pytest.mark.parametrize("name", kinds())
async def test_field_selectors(sessions, name):
    """Try every field of the sample objects, and then each accepted field with the values that it may have."""
    kind = kinds()[name]
    fields = {*OTHER_FIELDS, *(path for obj in states(kind) for path, _ in leaves(obj))}
    results = await compared(sessions, name, [case(kind, kind.base, field, "other") for field in sorted(fields)])
    accepted = [one.label.partition("=")[0] for one, (code, _), _ in results if code == 200]
    cases = [
        case(kind, obj, field, value)
        for obj in (states(kind) if set(accepted) - METADATA else [kind.base])
        for field in accepted
        for value in likely_values(obj, field)
    ]
    differences = {
        f"{one.label}: {selected(one.seed, actual)}, not {selected(one.seed, expected)}"
        for one, expected, actual in (*results, *await compared(sessions, name, cases))
        if selected(one.seed, actual) != selected(one.seed, expected)
    }
    assert not differences, "\n".join(sorted(differences))
