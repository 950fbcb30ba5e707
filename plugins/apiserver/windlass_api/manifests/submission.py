"""Carry out one request: apply or delete its objects, then prune its ApplySet."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress

import orjson

from windlass.api.http.request import ApiRequest
from windlass.api.resources.handler import context_of
from windlass.apimachinery.apply.batches import FIELD_MANAGER
from windlass.apimachinery.parsing.manifests import Manifest
from windlass.apimachinery.types import Obj
from windlass.errors import BadRequestError, ForbiddenError, RequestTimeoutError
from windlass.plugin.formats import Conversion
from windlass.registry.kind_sources import KindSources
from windlass_api.manifests.applyset import ApplySet
from windlass_api.manifests.batch import Batch, Options
from windlass_api.manifests.helm_hooks import without_other_hooks
from windlass_api.manifests.origin import Origin
from windlass_api.manifests.ownership import Ownership
from windlass_api.manifests.pruning import Pruner
from windlass_api.manifests.results import Result, summarize
from windlass_api.manifests.subrequests import Subrequests
from windlass_kinds.rules.firewalls import NodeFirewalls


class Submission:
    """The objects of a request, and the conversion that produced them, if any. Raises 400 for invalid parameters."""

    def __init__(self, request: ApiRequest, manifests: Sequence[Manifest], conversion: Conversion | None) -> None:
        self._manifests = manifests
        self._conversion = conversion or Conversion(())
        self._is_deletion = request.method == "DELETE"
        self._warnings = list(self._conversion.warnings)
        if not self._is_deletion:
            self._manifests, skipped = without_other_hooks(manifests)
            self._warnings += skipped
        self._subrequests = Subrequests(request)
        namespace = (
            request.value("namespace") or self._conversion.namespace or request.value("defaultNamespace") or "default"
        )
        context = context_of(request)
        self._options = Options(
            namespace=namespace,
            enforce_namespace=bool(request.value("namespace")),
            field_manager=request.value("fieldManager") or FIELD_MANAGER,
            field_validation=context.field_validation,
            force=bool(request.flag("force")),
            dry_run=context.dry_run,
            include_object=bool(request.flag("includeObject")),
            overrides_edits=request.value("fieldManager") in ("", FIELD_MANAGER),
            take_over=bool(request.flag("takeOver")),
            only_created=bool(request.flag("onlyCreated")),
        )
        self._apply_set = self._requested_set(request, namespace)
        origin = request.value("origin") or orjson.dumps(dict(self._conversion.origin)).decode()
        self._origin = Origin.parse(origin, deletes_data=bool(self._apply_set and self._apply_set.delete_data))

    def _requested_set(self, request: ApiRequest, namespace: str) -> ApplySet | None:
        name = request.value("applySet") or self._conversion.apply_set
        prune = bool(request.flag("prune")) or not self._manifests
        delete_data = bool(request.flag("deleteData"))
        if prune and not name:
            raise BadRequestError("prune needs applySet=NAME, which identifies the files from one request to the next")
        if prune and self._is_deletion and self._manifests:
            raise BadRequestError("DELETE with prune deletes the whole ApplySet, and takes no manifests")
        if delete_data and not prune:
            raise BadRequestError("deleteData has no effect without prune")
        selector = request.value("pruneSelector") or self._conversion.prune_selector
        if not name:
            return None
        return ApplySet(name, namespace, prune, delete_data, selector, self._options.take_over, self._is_named(request))

    def _is_named(self, request: ApiRequest) -> bool:
        """Return whether the user chose the set's name."""
        if request.value("named"):
            return bool(request.flag("named"))
        return bool(request.value("applySet")) and not request.value("origin")

    async def run(self, sources: KindSources, firewalls: NodeFirewalls, deadline: float) -> tuple[int, Obj]:
        """Return the HTTP status and the body of the response."""
        apply_set = self._apply_set
        batch = Batch(self._subrequests, self._options, deadline, sources, firewalls)
        results = await self._process(batch, deadline)
        failed = [result for result in results if result.error and result.manifest.document]
        if failed:
            from windlass_api.manifests.hints.advisor import Advisor  # noqa: PLC0415 - only a failure needs it

            await Advisor(self._subrequests).advise(results, deadline)
            if apply_set and apply_set.prune:
                failed[0].warnings.append("nothing was pruned, because this object failed")
        if results:
            results[0].warnings += self._warnings
        status, summary = summarize(results, dry_run=self._options.dry_run)
        return status, summary | ({"applySet": apply_set.id} if apply_set else {})

    async def _process(self, batch: Batch, deadline: float) -> list[Result]:
        apply_set = self._apply_set
        ownership = None
        pruner = None
        kept = {}
        if apply_set is not None:
            try:
                async with asyncio.timeout_at(deadline):
                    ownership, pruner = await self._check(batch, apply_set)
                    if self._is_deletion and not apply_set.take_over:
                        kept = ownership.foreign_objects(self._options.field_manager) | await pruner.shared_namespaces()
            except TimeoutError:
                raise RequestTimeoutError("nothing was changed, because the request ran out of time") from None
        if self._is_deletion:
            results = await batch.delete(self._manifests, kept)
        else:
            results = await batch.apply(self._manifests, ownership)
        if apply_set and pruner and apply_set.prune and _succeeded(results):
            results += await pruner.prune(results, deadline)
        if pruner and self._is_deletion and _succeeded(results):
            await pruner.remove_parent()
        return results

    def _pruner(self, ownership: Ownership) -> Pruner:
        options = self._options
        return Pruner(self._subrequests, ownership, dry_run=options.dry_run, include_object=options.include_object)

    async def _check(self, batch: Batch, apply_set: ApplySet) -> tuple[Ownership, Pruner]:
        """Raise ApiError, before anything is written, if the request would harm another application."""
        stored = await batch.read(self._manifests, is_strict=bool(self._origin.record))
        ownership = Ownership(apply_set, self._origin, stored)
        if ownership.needs_remaining:
            with suppress(ForbiddenError):  # the files then count as a new application, which prunes nothing
                remaining = await self._pruner(ownership).remaining_members()
                ownership = Ownership(apply_set, self._origin, stored, remaining)
        ownership.check()
        pruner = self._pruner(ownership)
        if apply_set.prune:
            await pruner.check()
        return ownership, pruner


def _succeeded(results: Sequence[Result]) -> bool:
    return all(result.error is None for result in results)
