"""Write one object of the files with a server-side apply."""

from dataclasses import dataclass, replace

import orjson

from windlass.api.http.context import BEFORE_MERGE, LABELS_IF_NEW
from windlass.apimachinery.types import Obj
from windlass.client.client import APPLY_PATCH
from windlass.client.messages import HttpRequest, HttpResponse
from windlass.errors import ConflictError
from windlass_api.manifests import surprises
from windlass_api.manifests.conflicts import takeover_warnings
from windlass_api.manifests.creation import creation_labels
from windlass_api.manifests.merging.rules import Rules
from windlass_api.manifests.subrequests import Subrequests


@dataclass(frozen=True, slots=True, kw_only=True)
class WriteOptions:
    """How an object is written."""

    field_manager: str
    field_validation: str
    force: bool
    overrides_edits: bool
    """Whether conflicts with manual changes are resolved in favour of the file."""
    dry_run: bool


async def write(
    subrequests: Subrequests, path: str, obj: Obj, before: Obj | None, options: WriteOptions
) -> tuple[HttpResponse, list[str]]:
    """Apply an object, and return the response and warnings besides those in its headers. Raises ApiError.

    `before` is the stored object: {} if there is none, or None if the caller may not read it.
    """
    body = orjson.dumps(obj)
    try:
        response, warnings = await _send(subrequests, path, body, options)
    except ConflictError as error:
        takeovers = takeover_warnings(error, overrides_edits=options.overrides_edits)
        if takeovers is None:
            raise
        response, warnings = await _send(subrequests, path, body, replace(options, force=True))
        warnings += takeovers
    if before:
        warnings += surprises.leftover_warnings(obj, before, response.body)
    return response, warnings


async def _send(
    subrequests: Subrequests, path: str, body: bytes, options: WriteOptions
) -> tuple[HttpResponse, list[str]]:
    params = [("fieldManager", options.field_manager), ("fieldValidation", options.field_validation)]
    if options.dry_run:
        params.append(("dryRun", "All"))
    if options.force:
        params.append(("force", "true"))
    rules = Rules(options.field_manager, force=options.force, succeeds_kubectl=options.overrides_edits)
    request = HttpRequest("PATCH", path, params, {"Content-Type": APPLY_PATCH}, body)
    response = await subrequests.send(
        request, {BEFORE_MERGE: rules, LABELS_IF_NEW: None if options.dry_run else creation_labels}
    )
    return response, rules.warnings
