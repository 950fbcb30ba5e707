"""No missing field causes a server error, whatever validation, admission or defaulting reads before it is checked."""

import pytest

from tests.reference import servers
from tests.reference.cases import Case
from tests.reference.seeds import ABSENT, edited, kinds
from tests.reference.session import IN_NAMESPACE, MERGE, Session, resource_of

NAME = ("metadata", "name")
CLAIM = {"spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}


def paths_in(value, path=()):
    members = value.items() if isinstance(value, dict) else enumerate(value) if isinstance(value, list) else ()
    for key, member in members:
        yield (*path, key)
        yield from paths_in(member, (*path, key))


def is_own_variant(seed):
    """Leave out the sampled ones, which repeat the variants of a pod in each template."""
    return seed.role == "variants" and seed.sample == 1


def variants_of(kind):
    """Yield a kind's valid objects, each with the paths that it is the first to have."""
    seen = set()
    for edits in [(), *(seed.context + seed.edits for seed in kind.seeds if is_own_variant(seed))]:
        obj = edited(kind.base, edits)
        fresh = [path for path in paths_in(obj) if path not in seen]
        seen.update(fresh)
        yield obj, fresh


async def switch_on_admission(session):
    """Give work to the plugins that skip a namespace without their objects."""
    labels = {"pod-security.kubernetes.io/warn": "restricted"}
    assert (await session.call("PATCH", IN_NAMESPACE, {"metadata": {"labels": labels}}, content_type=MERGE))[0] == 200
    hard = dict.fromkeys(("pods", "requests.cpu", "requests.storage", "services.nodeports"), "1P")
    limits = [{"type": "Container", "defaultRequest": {"cpu": "1m"}}, {"type": "Pod", "min": {"cpu": "0"}}]
    limits.append({"type": "PersistentVolumeClaim", "max": {"storage": "1P"}})
    for plural, spec in (("limitranges", {"limits": limits}), ("resourcequotas", {"hard": hard})):
        code, obj = await session.call("POST", f"{IN_NAMESPACE}/{plural}", {"metadata": {"name": "all"}, "spec": spec})
        assert code == 201, obj
    obj["status"] = {"hard": hard, "used": dict.fromkeys(hard, "0")}
    assert (await session.call("PUT", f"{IN_NAMESPACE}/resourcequotas/all/status", obj))[0] == 200


async def server_errors(cases_of):
    async with servers.windlass() as transport:
        session, errors = await Session(transport).prepare(), []
        await switch_on_admission(session)
        for kind in kinds().values():
            resource, cases = resource_of(kind, await session.discover(kind)), list(cases_of(kind))
            answers = await session.answers(kind, resource, cases)
            errors += [(kind.name, case.method, case.edits) for case in cases if answers[case.id][0] >= 500]
    return errors


async def test_a_pod_with_an_ephemeral_volume_needs_a_name(api):
    volume = {"name": "a", "ephemeral": {"volumeClaimTemplate": CLAIM}}
    pod = {"metadata": {}, "spec": {"containers": [{"name": "c", "image": "i:1"}], "volumes": [volume]}}
    answer = await api.call("POST", "/api/v1/namespaces/default/pods", pod)
    assert answer.status == 422
    assert [cause["field"] for cause in answer.json["details"]["causes"]] == ["metadata.name"]


@pytest.mark.long
async def test_any_field_may_be_missing():
    def cases_of(kind):
        for obj, paths in variants_of(kind):
            for path in dict.fromkeys([NAME, *paths]):
                yield Case(kind.name, "missing", obj, edits=((path, ABSENT),))
            # The result is also an update of the base, which has to be stored only once.
            for path in paths if "name" in kind.base["metadata"] else ():
                edits = [((key,), value) for key, value in obj.items() if key != "metadata"]
                yield Case(kind.name, "missing", kind.base, "PUT", (*edits, (path, ABSENT)), stored=True)

    assert await server_errors(cases_of) == []
