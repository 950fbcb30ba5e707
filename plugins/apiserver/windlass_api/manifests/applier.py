"""Apply one object as a member of its ApplySet, really or in a dry run."""

import asyncio
from contextlib import suppress

import orjson

from windlass.apimachinery.apply.batches import (
    BEING_DELETED,
    ESTABLISH_SECONDS,
    POLL_SECONDS,
    update_action,
    warnings_in,
)
from windlass.apimachinery.parsing.manifests import Manifest
from windlass.apimachinery.types import Obj
from windlass.client.messages import HttpResponse
from windlass.errors import ApiError, ForbiddenError
from windlass.objects import labels_of
from windlass_api.manifests import namespaces
from windlass_api.manifests.applyset import CREATED, RECORDS
from windlass_api.manifests.creation import applies_to, creation_record
from windlass_api.manifests.locating import Locator, bad_field
from windlass_api.manifests.options import Options
from windlass_api.manifests.ownership import OF_OTHER_FILES, Membership, Ownership, labels_to_keep
from windlass_api.manifests.releasing import set_labels
from windlass_api.manifests.results import Result, UnknownKindError
from windlass_api.manifests.subrequests import Subrequests
from windlass_api.manifests.writing import WriteOptions, write
from windlass_kinds.rules.firewalls import NodeFirewalls


class Applier:
    """`ownership` is None for files without a set."""

    def __init__(
        self,
        subrequests: Subrequests,
        options: Options,
        ownership: Ownership | None,
        firewalls: NodeFirewalls,
        *,
        dry_run: bool,
    ) -> None:
        self.locator = Locator(subrequests, options)
        self._subrequests = subrequests
        self._ownership = ownership
        self._firewalls = firewalls
        self._options = WriteOptions(
            field_manager=options.field_manager,
            field_validation=options.field_validation,
            force=options.force,
            overrides_edits=options.overrides_edits,
            dry_run=dry_run,
        )

    async def read(self, result: Result) -> None:
        """Set `result.before`. If the files define its kind, wait until that is served. Raises ApiError."""
        loop = asyncio.get_running_loop()
        give_up = loop.time() + ESTABLISH_SECONDS
        while True:
            try:
                result.before = await self.locator.read(await self.locator.locate(result))
            except UnknownKindError:
                if not result.is_deferred or loop.time() >= give_up:
                    raise
                await asyncio.sleep(POLL_SECONDS)
            else:
                return

    async def apply(self, result: Result) -> None:
        """Apply an object whose stored state is `result.before`, and fill in its result. Raises ApiError."""
        result.warnings = []
        self._check_duplicates(result)
        path = await self.locator.locate(result)
        before = result.before
        membership = self.membership(result)
        try:
            response = await self._write_member(path, result, membership)
        except ForbiddenError:
            if not (before and namespaces.is_optional(result.manifest.obj)):
                raise
            result.action = "unchanged"  # a namespace's own administrator may read it, but not write it
            result.warnings += namespaces.missing_label_warnings(result.manifest.obj, before)
            result.applied = before
            return
        applied = await self._record_creation(path, result, response, membership)
        result.applied = applied
        result.action = "created" if response.status == 201 else update_action(before, applied, RECORDS)
        result.has_outdated_records = _has_outdated_records(before or {}, applied, membership)
        if not self._options.dry_run or result.action == "unchanged":
            result.uid = applied["metadata"].get("uid", "")
        result.warnings += warnings_in(response.headers)
        result.warnings += [f"{one.cause}; to open it, {one.remedy}" for one in self._firewalls.closures(applied)]
        if membership.warning and self._is_worth_a_warning(result, membership):
            result.warnings.append(membership.warning)
        if applied["metadata"].get("deletionTimestamp"):
            result.warnings.append(BEING_DELETED)

    def membership(self, result: Result) -> Membership:
        """Return how the files relate to the stored object."""
        before = result.before
        if before is None:
            return Membership({})  # an object that cannot be read may have another owner
        if self._ownership is not None:
            return self._ownership.membership(result.identity, before, self._options.field_manager)
        return Membership(labels_to_keep(result.identity, before, self._options.field_manager) if before else {})

    def _is_worth_a_warning(self, result: Result, membership: Membership) -> bool:
        # A user who prunes expects to own the objects. Others need to know only when they change another owner's.
        assert self._ownership is not None
        is_overwriting = membership.warning == OF_OTHER_FILES or self._ownership.is_project
        matters = self._ownership.apply_set.prune or (is_overwriting and result.action == "configured")
        return matters and result.manifest.kind != "Namespace"

    async def _record_creation(self, path: str, result: Result, response: HttpResponse, membership: Membership) -> Obj:
        """Record that the files created an object, if they did. Return the object."""
        applied: Obj = orjson.loads(response.body)
        if self._options.dry_run or not membership.is_owned:
            return applied
        if not result.before and response.status != 201:  # another client created it between the read and the write
            assert self._ownership is not None
            result.membership = self._ownership.labels(result.identity, configured=True)
            response = await self._write(path, result, is_new=False)
            return dict(orjson.loads(response.body))
        if labels_of(applied).get(CREATED) != creation_record(applied):
            with suppress(ApiError):  # the next apply adds the record
                return await set_labels(self._subrequests, path, applied, {CREATED: creation_record(applied)})
        return applied

    async def _write_member(self, path: str, result: Result, membership: Membership) -> HttpResponse:
        """Write an object with the labels of its ApplySet."""
        before = result.before
        labels = membership.labels
        if labels and before == {} and _inherits_labels(result.manifest) and not self._options.dry_run:
            # Add the set's labels in a second write, or the object would not inherit those of its pod template.
            result.membership = {}
            created = await self._write(path, result, is_new=True)
            result.membership = labels
            await self._write(path, result, is_new=True)
            return created
        earlier = namespaces.earlier_labels(result.manifest.obj, before, self._options.field_manager) if before else {}
        result.membership = earlier | labels
        return await self._write(path, result, is_new=before == {})

    async def _write(self, path: str, result: Result, *, is_new: bool) -> HttpResponse:
        obj = result.placed_object(is_new=is_new)
        response, warnings = await write(self._subrequests, path, obj, result.before, self._options)
        result.warnings += warnings
        return response

    def _check_duplicates(self, result: Result) -> None:
        """Apply `fieldValidation` to repeated keys here: the JSON of the subrequest no longer has them."""
        paths = result.manifest.duplicates
        messages = [f'duplicate field "{path}"' for path in paths]
        if paths and self._options.field_validation == "Strict":
            raise bad_field(paths[0], f"strict decoding error: {', '.join(messages)}")
        if self._options.field_validation == "Warn":
            result.warnings += messages


def _has_outdated_records(before: Obj, applied: Obj, membership: Membership) -> bool:
    """Return whether a write changes who owns an object or its fields, even if it changes no field."""
    if membership.is_owned and labels_of(applied).get(CREATED) != creation_record(applied):
        return True
    return not before or labels_of(before) != labels_of(applied) or applies_to(before) != applies_to(applied)


def _inherits_labels(manifest: Manifest) -> bool:
    """Return whether an object gets the labels of its pod template, which it does only if it is created without any."""
    is_inheriting_kind = (manifest.api_version, manifest.kind) in (("batch/v1", "Job"), ("v1", "ReplicationController"))
    return is_inheriting_kind and not labels_of(manifest.obj)
