"""Write one object of the files with a server-side apply."""

from dataclasses import dataclass

import orjson

from windlass.apimachinery.types import Obj
from windlass.client.client import APPLY_PATCH
from windlass.client.messages import HttpRequest, HttpResponse
from windlass.errors import ConflictError
from windlass_api.manifests.conflicts import takeover_warnings
from windlass_api.manifests.subrequests import Subrequests
from windlass_api.manifests.surprises import leftover_key_warnings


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
    response, warnings = await _send(subrequests, path, body, options)
    return response, warnings + leftover_key_warnings(obj, before or {}, orjson.loads(response.body))


async def _send(
    subrequests: Subrequests, path: str, body: bytes, options: WriteOptions
) -> tuple[HttpResponse, list[str]]:
    try:
        return await subrequests.send(_apply_request(path, body, options, force=options.force)), []
    except ConflictError as error:
        warnings = takeover_warnings(error, overrides_edits=options.overrides_edits)
        if warnings is None:
            raise
    return await subrequests.send(_apply_request(path, body, options, force=True)), warnings


def _apply_request(path: str, body: bytes, options: WriteOptions, *, force: bool) -> HttpRequest:
    params = [("fieldManager", options.field_manager), ("fieldValidation", options.field_validation)]
    if options.dry_run:
        params.append(("dryRun", "All"))
    if force:
        params.append(("force", "true"))
    return HttpRequest("PATCH", path, params, {"Content-Type": APPLY_PATCH}, body)
