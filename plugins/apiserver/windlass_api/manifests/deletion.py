"""Delete the objects of one request, in the reverse of the order in which they are applied."""

from collections.abc import Mapping, Sequence
from contextlib import suppress

import orjson

from windlass.apimachinery.apply.batches import defined_types, deleted_uid, deletion_order, warnings_in
from windlass.apimachinery.parsing.manifests import Manifest
from windlass.apimachinery.types import Obj
from windlass.client.messages import HttpRequest
from windlass.errors import ForbiddenError, NotFoundError
from windlass_api.manifests.applyset import Identity, is_configured
from windlass_api.manifests.declared import is_fully_declared
from windlass_api.manifests.locating import Locator
from windlass_api.manifests.members import Member
from windlass_api.manifests.options import Options
from windlass_api.manifests.releasing import NOT_CREATED, release
from windlass_api.manifests.results import Result, UnknownKindError
from windlass_api.manifests.subrequests import Subrequests


class Deletion:
    """A failed object does not stop the others. `kept` has the reasons why some objects may stay."""

    def __init__(self, subrequests: Subrequests, options: Options, kept: Mapping[Identity, str]) -> None:
        self._subrequests = subrequests
        self._options = options
        self._kept = kept
        self._locator = Locator(subrequests, options)
        self._params = [("dryRun", "All")] if options.dry_run else []

    async def run(self, manifests: Sequence[Manifest]) -> list[Result]:
        """Return a result for each object."""
        defined = {defined for manifest in manifests for defined in defined_types(manifest.obj)}
        results = [Result(manifest, namespace=manifest.namespace) for manifest in deletion_order(manifests)]
        for result in results:
            with result.recording_errors():
                try:
                    await self._delete(result)
                except UnknownKindError:
                    if (result.manifest.api_version, result.manifest.kind) not in defined:
                        raise
                    result.action = "absent"
                except NotFoundError:
                    result.action = "absent"
        return results

    async def _delete(self, result: Result) -> None:
        path = await self._locator.locate(result)
        member = await self._member(result, path)
        reason = NOT_CREATED if is_configured(result.identity, member.obj) else self._kept.get(result.identity)
        if reason and not await self._may_delete_adopted(result, member):
            await self._keep(result, member, reason)
            return
        params = [*self._params, ("propagationPolicy", "Background")]
        response = await self._subrequests.send(HttpRequest("DELETE", path, params))
        result.uid = deleted_uid(orjson.loads(response.body))
        result.action = "deleted"
        result.warnings += warnings_in(response.headers)
        if reason:
            result.warnings.append(f"{reason}; --only-created keeps such an object")

    async def _member(self, result: Result, path: str) -> Member:
        """Return the object to delete. Its content is {} if that does not matter, or cannot be read."""
        assert result.resource is not None
        stored: Obj = {}
        if not self._options.take_over:
            with suppress(ForbiddenError):
                stored = await self._subrequests.get(path)
        return Member(result.identity, result.resource, stored)

    async def _may_delete_adopted(self, result: Result, member: Member) -> bool:
        """Return whether an object that the files did not create can be deleted without losing more than they have."""
        if self._options.only_created or not member.obj:
            return False
        return await is_fully_declared(self._subrequests, member, result.placed_object(is_new=True))

    async def _keep(self, result: Result, member: Member, reason: str) -> None:
        if is_configured(member.identity, member.obj):
            # It stays marked, so that repeating the command does not delete it.
            _, reason = await release(self._subrequests, member, self._params, stays_member=True)
        result.action = "kept"
        result.hint = reason
        if not self._options.only_created:
            result.hint += "; --take-over deletes it"
            result.warnings.append("not deleted, because it may hold more than the files declare; see --take-over")
