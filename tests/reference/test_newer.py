"""`python -m tests.reference.newer` finds what Windlass lacks, and nothing in the release that Windlass serves."""

from tests.reference import newer, servers
from tests.reference.session import Session


def document(**fields):
    spec = {"$ref": "#/definitions/io.k8s.api.core.v1.PodSpec"}
    pod = {
        "properties": {"spec": spec},
        "x-kubernetes-group-version-kind": [{"group": "", "version": "v1", "kind": "Pod"}],
    }
    return {"definitions": {"io.k8s.api.core.v1.Pod": pod, "io.k8s.api.core.v1.PodSpec": {"properties": fields}}}


def test_new_fields_and_values_are_listed():
    ours = document(policy={"enum": ["Old"]}, free={})
    theirs = document(policy={"enum": ["Old", "New"]}, free={"enum": ["Any"]}, added={})
    assert newer.missing_fields(theirs, ours) == {"core.v1.PodSpec.added", "core.v1.PodSpec.policy: New"}


async def test_windlass_lacks_nothing_of_its_reference():
    async with servers.reference() as theirs, servers.windlass() as ours:
        found = await newer.lacking(await Session(theirs, is_reference=True).prepare(), await Session(ours).prepare())
    assert {heading: entries for heading, entries in found.items() if entries} == {}
