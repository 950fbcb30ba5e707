"""Release an object that files have only configured: remove their fields from it, and leave the object."""

from collections.abc import Mapping, Sequence

import orjson

from windlass.api.http.context import BEFORE_MERGE
from windlass.apimachinery.types import Obj
from windlass.client.client import APPLY_PATCH, MERGE_PATCH
from windlass.client.messages import HttpRequest, path_of
from windlass.errors import InvalidError
from windlass.objects import labels_of
from windlass_api.manifests.applyset import RECORD_MANAGER, RECORDS
from windlass_api.manifests.creation import applier_of, is_recreated
from windlass_api.manifests.members import Member
from windlass_api.manifests.merging.rules import Rules
from windlass_api.manifests.subrequests import Subrequests

RELEASED = "released, because these files did not create it"
NOT_CREATED = "these files did not create it"

Params = Sequence[tuple[str, str]]


async def release(subrequests: Subrequests, member: Member, params: Params, *, stays_member: bool) -> tuple[Obj, str]:
    """Return the released object, and the hint for the user. Raises ApiError.

    With `stays_member`, the object keeps the labels that show that it was only configured.
    """
    identity = member.identity
    obj = member.obj
    path = path_of(member.resource, identity.namespace, identity.name)
    records = {label: value for label, value in labels_of(obj).items() if label in RECORDS}
    entry = applier_of(obj)
    outcome = NOT_CREATED
    if entry is not None and not is_recreated(obj):
        # An apply without fields removes those that only this field manager has set.
        metadata = {"name": identity.name, "uid": obj["metadata"]["uid"], "labels": records if stays_member else {}}
        body = orjson.dumps({"apiVersion": member.resource.api_version, "kind": identity.kind, "metadata": metadata})
        query = [*params, ("fieldManager", entry["manager"])]
        try:
            request = HttpRequest("PATCH", path, query, {"Content-Type": APPLY_PATCH}, body)
            rules = Rules(entry["manager"], force=False, succeeds_kubectl=False)
            response = await subrequests.send(request, {BEFORE_MERGE: rules})
        except InvalidError:
            outcome = f"{NOT_CREATED}; their fields stay, because it would be invalid without them"
        else:
            return orjson.loads(response.body), RELEASED
    if not stays_member:
        obj = await set_labels(subrequests, path, obj, dict.fromkeys(records), params)
    return obj, outcome


async def set_labels(
    subrequests: Subrequests, path: str, obj: Obj, labels: Mapping[str, str | None], params: Params = ()
) -> Obj:
    """Set or remove labels of an object, unless it has been replaced since. Return the result. Raises ApiError."""
    body = orjson.dumps({"metadata": {"uid": obj["metadata"].get("uid"), "labels": labels}})
    query = [*params, ("fieldManager", RECORD_MANAGER)]
    response = await subrequests.send(HttpRequest("PATCH", path, query, {"Content-Type": MERGE_PATCH}, body))
    return dict(orjson.loads(response.body))
