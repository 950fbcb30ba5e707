"""Run a Job again. Its template is immutable, so it is deleted and created. The same goes for a Pod that is a hook."""

import asyncio
from contextlib import suppress

import orjson

from windlass.apimachinery.apply.batches import POLL_SECONDS, warnings_in
from windlass.apimachinery.meta import is_condition_true
from windlass.apimachinery.types import Obj
from windlass.client.client import JSON
from windlass.client.messages import HttpRequest, path_of
from windlass.errors import ApiError, ConflictError, InvalidError, NotFoundError, RequestTimeoutError
from windlass_api.manifests.results import Result
from windlass_api.manifests.subrequests import Subrequests

DELETION_SECONDS = 120.0


def is_replaceable(result: Result, error: ApiError) -> bool:
    """Return whether the error is about a change to a Job that has ended, which only a new Job can have."""
    before = result.before
    is_job = result.identity.group_kind == "Job.batch" or result.runs_as_hook
    if not (is_job and before and isinstance(error, InvalidError | ConflictError)):
        return False
    fields = [cause.field.removeprefix(".") for cause in error.details.causes]
    is_about_spec = bool(fields) and all(field.startswith("spec") for field in fields)
    return is_about_spec and not before["metadata"].get("ownerReferences") and not is_running(result)


def is_running(result: Result) -> bool:
    """Return whether deleting the stored Job or Pod could interrupt its work.

    A hook whose pods cannot start, for example because of a wrong image, must give way to the corrected one.
    """
    status = (result.before or {}).get("status") or {}
    conditions = status.get("conditions")
    if result.manifest.kind == "Pod":
        return status.get("phase") == "Running"
    if is_condition_true(conditions, "Complete") or is_condition_true(conditions, "Failed"):
        return False
    return bool(status.get("ready")) or not result.runs_as_hook


async def check_replacement(subrequests: Subrequests, result: Result) -> None:
    """Check by dry runs that the stored object can be deleted, and the new one created. Raises ApiError."""
    assert result.resource is not None
    assert result.before
    uid = result.before["metadata"]["uid"]
    await _delete(subrequests, result, uid, dry_run=True)
    obj = result.placed_object(is_new=True)
    name = obj["metadata"].pop("name")
    obj["metadata"]["generateName"] = f"{name}-"  # the name itself is still taken
    params = [("dryRun", "All"), ("fieldValidation", "Strict")]
    path = path_of(result.resource, result.namespace)
    response = await subrequests.send(HttpRequest("POST", path, params, {"Content-Type": JSON}, orjson.dumps(obj)))
    created = _as_if_named(response.body, name, uid)
    result.applied = created
    result.action = "replaced"
    result.replaces = uid
    result.warnings += warnings_in(response.headers)


def _as_if_named(body: bytes, name: str, uid: str) -> Obj:
    """Return a dry run's object with the stored name and UID, also in its labels, so that `diff` shows real changes."""
    metadata = orjson.loads(body)["metadata"]
    for generated, stored in ((metadata["name"], name), (metadata["uid"], uid)):
        body = body.replace(orjson.dumps(generated), orjson.dumps(stored))
    created: Obj = orjson.loads(body)
    del created["metadata"]["generateName"]
    return created


async def delete_replaced(subrequests: Subrequests, result: Result) -> None:
    """Delete the object that is replaced, if it still exists, and wait until its pods are deleted. Raises ApiError."""
    assert result.resource is not None
    path = path_of(result.resource, result.namespace, result.manifest.name)
    try:
        async with asyncio.timeout(DELETION_SECONDS):
            with suppress(NotFoundError, ConflictError):  # the conflict: the new one exists already
                await _delete(subrequests, result, result.replaces, dry_run=False)
                while (await subrequests.get(path))["metadata"]["uid"] == result.replaces:  # noqa: ASYNC110
                    await asyncio.sleep(POLL_SECONDS)
    except TimeoutError:
        raise RequestTimeoutError("the earlier one is still being deleted; see its finalizers and its pods") from None


async def _delete(subrequests: Subrequests, result: Result, uid: str, *, dry_run: bool) -> None:
    assert result.resource is not None
    # Pods that are still starting must not run beside the new ones.
    has_pods = bool(((result.before or {}).get("status") or {}).get("active"))
    path = path_of(result.resource, result.namespace, result.manifest.name)
    await subrequests.delete(path, uid, dry_run=dry_run, propagation="Foreground" if has_pods else "Background")
