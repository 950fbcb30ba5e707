"""Send a submission to the manifests endpoint or, if the server lacks that, object by object."""

from typing import TYPE_CHECKING

from windlass.cli.manifest_files import parse_files
from windlass.cli.toolkit.scope import Scope
from windlass.cli.toolkit.targets import Target
from windlass.client.client import Client
from windlass.client.manifests import ManifestError, ObjectResult, ReleaseOptions, apply_manifests, delete_manifests
from windlass.errors import ApiError, BadRequestError, ForbiddenError, NotFoundError

if TYPE_CHECKING:
    from windlass.apimachinery.parsing.manifests import Manifest
    from windlass.cli.submission import Submission
    from windlass.cli.toolkit.each_object import EachObject


class Sender:
    """Applies or deletes a submission. The arguments, results and errors are those of `apply_manifests`."""

    def __init__(self, submission: Submission, namespace: str, default_namespace: str, *, dry_run: bool) -> None:
        self._submission = submission
        self._namespace = namespace
        self._default_namespace = submission.namespace or default_namespace
        self._dry_run = dry_run

    async def apply(
        self,
        client: Client,
        *,
        force: bool,
        field_manager: str,
        include_object: bool,
        release: ReleaseOptions | None = None,
    ) -> list[ObjectResult]:
        """Apply the objects."""
        try:
            return await apply_manifests(
                client,
                self._submission.files,
                namespace=self._namespace,
                default_namespace=self._default_namespace,
                dry_run=self._dry_run,
                force=force,
                field_manager=field_manager,
                include_object=include_object,
                apply_set=self._submission.apply_set,
                release=release,
            )
        except (NotFoundError, ForbiddenError) as error:
            needs = "--rollback-on-failure" if release and release.rolls_back_on_failure else ""
            manifests = await self._without_endpoint(client, error, needs)
        return await self._each(client).apply(
            manifests, dry_run=self._dry_run, force=force, field_manager=field_manager
        )

    async def delete(self, client: Client, *, only_created: bool = False) -> list[ObjectResult]:
        """Delete the objects."""
        try:
            return await delete_manifests(
                client,
                self._submission.files,
                namespace=self._namespace,
                default_namespace=self._default_namespace,
                dry_run=self._dry_run,
                apply_set=self._submission.apply_set,
                only_created=only_created,
            )
        except (NotFoundError, ForbiddenError) as error:
            manifests = await self._without_endpoint(client, error)
        return await self._each(client).delete(manifests, dry_run=self._dry_run)

    async def preview(self, client: Client) -> list[ObjectResult]:
        """Return the results of `--dry-run=client`."""
        return await self._each(client).preview(parse_files(self._submission.files))

    def _each(self, client: Client) -> EachObject:
        from windlass.cli.toolkit.each_object import EachObject  # noqa: PLC0415 - imports the YAML parser

        return EachObject(client, self._namespace, self._default_namespace)

    async def _without_endpoint(self, client: Client, error: ApiError, needs: str = "") -> list[Manifest]:
        """Return the objects. Raises the error if the server does have the endpoint, or is not Windlass."""
        served = await self._each(client).served("windlass.dev/v1")
        if not served or "Manifests" in served:
            raise error
        if feature := needs or self._submission.needs_apply_set:
            raise ManifestError(
                f"nothing was changed: {feature} needs the plugin windlass-api-manifests, which the server has not "
                "loaded; it comes with the full Windlass, and [plugins] in the server's configuration must allow it"
            )
        manifests = parse_files(self._submission.files)
        if not manifests:
            raise BadRequestError("the manifests contain no objects")
        return manifests


def result_of(scope: Scope, target: Target, uid: str, action: str) -> ObjectResult:
    """Describe an object as if a manifest had listed it, so that a command can wait for it."""
    resource = target.kind.resource
    return ObjectResult(
        resource=resource,
        kind=target.kind.kind,
        namespace=scope.of(target).namespace if resource.namespaced else "",
        name=target.name,
        uid=uid,
        action=action,
        location="",
        warnings=(),
        error=None,
    )
