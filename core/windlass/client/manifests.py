"""Apply and delete manifest files through `/apis/windlass.dev/v1/manifests`.

    results = await apply_manifests(client, text)
    raise_for_failures(results)
    await wait_until_ready(client, results)  # from windlass.client.rollout

The server parses the files, so that curl and this client accept the same input and report the same errors.
"""

import math
import os
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from urllib.parse import quote

import orjson

from windlass.apimachinery.resource import Resource
from windlass.apimachinery.status import from_status
from windlass.apimachinery.types import Obj
from windlass.apis.resources import RELEASES
from windlass.client.client import JSON, Client
from windlass.client.messages import HttpRequest, HttpResponse, error_of, path_of
from windlass.errors import ApiError, NotFoundError, UnavailableError, WindlassError

PATH = "/apis/windlass.dev/v1/manifests"
WRITING_SECONDS = 1200.0
"""What a request may take besides its waits."""
Files = str | bytes | Mapping[str, bytes]
"""The content of one file, or the contents of several by the names that errors should show."""
CONTINUES = "if the release has begun, the cluster continues it, and `windlass releases` shows the result"


class ManifestError(WindlassError):
    """Some objects were not applied or deleted. The message has one line for each, followed by its hints."""


@dataclass(frozen=True, slots=True)
class ApplySet:
    """Identifies files from one apply to the next, by a name in the request's namespace."""

    name: str
    prune: bool = False
    """Delete the objects that the files created earlier and no longer contain."""
    delete_data: bool = False
    """Also prune claims, volumes, snapshots, namespaces, CRDs and their owners."""
    selector: str = ""
    """Prune only the objects that match this label selector."""
    take_over: bool = False
    """Confirm that the files replace the others that have this name, or that created one of their objects."""
    origin: Mapping[str, str] = field(default_factory=dict, hash=False)
    """The `origin` of a `Conversion`."""
    is_named: bool | None = None
    """Whether the user chose `name`, so that all members are these files'. None leaves that to the server."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ReleaseOptions:
    """How the server carries out an apply. It always waits for hooks, and goes on if the client disconnects."""

    rolls_back_on_failure: bool = False
    """Wait until the workloads are ready, and undo the release if they are not."""
    records_readiness: bool = False
    """Let the history show whether the workloads become ready. The call does not wait for that."""
    timeout_seconds: float = 600.0
    """The limit of all waits together."""
    commit: str = ""
    skips_history: bool = False
    """For an apply that only prepares or repeats a release, and so is nothing to roll back to."""
    report: Callable[[str], None] | None = None
    """Receives a line whenever what the release waits for changes."""


@dataclass(frozen=True, slots=True)
class ObjectResult:
    """The outcome for one object.

    `action` is created, configured, replaced, unchanged, ran, skipped, undone, deleted, absent, pruned, kept or failed.
    """

    resource: Resource
    kind: str
    namespace: str
    name: str
    uid: str
    action: str
    location: str
    warnings: Sequence[str]
    error: ApiError | None
    hint: str = ""
    """Advice on how to correct the manifest, the reason for the action, or ''."""
    object: Obj | None = None
    """The object as it was or would be stored, if `include_object` was set."""

    @property
    def label(self) -> str:
        """The object as kubectl names it: `deployment.apps/web`."""
        return f"{self.kind.lower()}.{self.resource.group}".removesuffix(".") + f"/{self.name}"


async def apply_manifests(  # noqa: PLR0913 - the endpoint's parameters, each by keyword
    client: Client,
    files: Files,
    *,
    namespace: str = "",
    default_namespace: str = "",
    dry_run: bool = False,
    force: bool = False,
    field_manager: str = "",
    include_object: bool = False,
    apply_set: ApplySet | None = None,
    release: ReleaseOptions | None = None,
) -> list[ObjectResult]:
    """Apply all objects or none, and return a result for each. A failed hook or rollout adds one for the Release.

    Objects without a namespace go to `namespace` or `default_namespace`; `namespace` also rejects objects in another.
    Raises ApiError if the request as a whole is rejected, for example for a syntax error.
    """
    params = _params(namespace, default_namespace, apply_set, dry_run=dry_run)
    params |= {"fieldManager": field_manager, "force": "true" if force else ""}
    params["includeObject"] = "true" if include_object else ""
    return await _send(client, HttpRequest("POST", PATH), files, params, release)


async def roll_back(  # noqa: PLR0913 - as above
    client: Client,
    name: str,
    namespace: str,
    *,
    dry_run: bool = False,
    force: bool = False,
    restores_secrets: bool = False,
    release: ReleaseOptions | None = None,
) -> list[ObjectResult]:
    """Return to the Release with a name such as `shop.3`. The results and errors are those of `apply_manifests`."""
    params = {"dryRun": "All" if dry_run else "", "force": "true" if force else ""}
    params["secrets"] = "true" if restores_secrets else ""
    target = HttpRequest("POST", path_of(RELEASES, namespace, name, "rollback"))
    return [replace(result, location=name) for result in await _send(client, target, b"", params, release)]


async def delete_manifests(  # noqa: PLR0913 - as above
    client: Client,
    files: Files,
    *,
    namespace: str = "",
    default_namespace: str = "",
    dry_run: bool = False,
    apply_set: ApplySet | None = None,
    only_created: bool = False,
) -> list[ObjectResult]:
    """Delete every object and return a result for each. The options and errors are those of `apply_manifests`.

    To delete all members of an ApplySet, pass no files and set its `prune`. `only_created` keeps the listed objects
    that the files did not create, even those that they declare in full.
    """
    params = _params(namespace, default_namespace, apply_set, dry_run=dry_run)
    params["onlyCreated"] = "true" if only_created else ""
    return await _send(client, HttpRequest("DELETE", PATH), files, params, None)


def raise_for_failures(results: Sequence[ObjectResult]) -> None:
    """Raise ManifestError if any object failed."""
    failed = [result for result in results if result.error is not None]
    if failed and failed[-1].resource == RELEASES:
        raise ManifestError(str(failed[-1].error))
    is_untouched = all(result.action in ("failed", "skipped", "unchanged", "undone") for result in results)
    is_withheld = is_untouched and any(result.action in ("skipped", "undone") for result in results)
    lines = [f"{len(failed)} of {len(results)} objects failed{', so nothing was changed' if is_withheld else ''}:"]
    for result in failed:
        lines.append("  " + ": ".join(filter(None, (result.location, result.label, str(result.error)))))
        lines += [f"    hint: {hint}" for hint in result.hint.splitlines()]
    if failed:
        raise ManifestError("\n".join(lines))


def _params(namespace: str, default_namespace: str, apply_set: ApplySet | None, *, dry_run: bool) -> dict[str, str]:
    params = {"namespace": namespace, "defaultNamespace": default_namespace, "dryRun": "All" if dry_run else ""}
    if apply_set is not None:
        params |= {"applySet": apply_set.name, "pruneSelector": apply_set.selector}
        params["prune"] = "true" if apply_set.prune else ""
        params["deleteData"] = "true" if apply_set.delete_data else ""
        params["takeOver"] = "true" if apply_set.take_over else ""
        if apply_set.is_named is not None:
            params["named"] = "true" if apply_set.is_named else "false"
        params["origin"] = orjson.dumps(dict(apply_set.origin)).decode() if apply_set.origin else ""
    return params


def _release_params(release: ReleaseOptions) -> dict[str, str]:
    return {
        "rollbackOnFailure": "true" if release.rolls_back_on_failure else "",
        "wait": "background" if release.records_readiness and not release.rolls_back_on_failure else "",
        "timeoutSeconds": str(math.ceil(release.timeout_seconds)),
        "commit": release.commit,
        "skipHistory": "true" if release.skips_history else "",
        "progress": "true" if release.report else "",
    }


async def _send(
    client: Client, target: HttpRequest, files: Files, params: Mapping[str, str], release: ReleaseOptions | None
) -> list[ObjectResult]:
    release = release or ReleaseOptions()
    content_type, body = _encode(files)
    headers = {"Accept": JSON, "Content-Type": content_type, "User-Agent": client.user_agent}
    query = [(name, value) for name, value in {**params, **_release_params(release)}.items() if value]
    seconds = release.timeout_seconds + WRITING_SECONDS
    request = replace(target, params=query, headers=headers, body=body, timeout_seconds=seconds)
    response = await (_follow(client, request, release.report) if release.report else client.transport.request(request))
    try:
        summary = orjson.loads(response.body)
        entries = summary["results"]
    except orjson.JSONDecodeError, KeyError, TypeError:
        if response.status == 404 and target.path == PATH:
            raise NotFoundError(
                f"the server does not serve {PATH}: its plugin windlass-api-manifests is not loaded, or it is not "
                "Windlass; check [plugins] in its configuration, or the kubeconfig and its current context"
            ) from None
        raise error_of(response) from None
    return [_result(entry) for entry in entries]


async def _follow(client: Client, request: HttpRequest, report: Callable[[str], None]) -> HttpResponse:
    """Report the lines of progress, and return the rest of the response."""
    body = bytearray()
    async with client.transport.stream(request) as stream:
        try:
            async for chunk in stream.chunks:
                body += chunk
                while body.startswith(b'{"progress":') and (end := body.find(b"\n")) > 0:
                    report(orjson.loads(body[:end])["progress"])
                    del body[: end + 1]
        except UnavailableError as error:
            raise UnavailableError(f"{error}; {CONTINUES}") from None
    if not body:
        raise UnavailableError(f"the server has closed the connection; {CONTINUES}")
    return HttpResponse(stream.status, stream.headers, bytes(body))


def _encode(files: Files) -> tuple[str, bytes]:
    if not files:
        return "application/yaml", b""
    if isinstance(files, str | bytes):
        return "application/yaml", files.encode() if isinstance(files, str) else files
    boundary = os.urandom(16).hex()
    parts = [
        f'--{boundary}\r\nContent-Disposition: form-data; name="file"; '
        f"filename*=UTF-8''{quote(name, safe='', errors='replace')}\r\n\r\n".encode()
        + content
        + b"\r\n"
        for name, content in files.items()
    ]
    return f"multipart/form-data; boundary={boundary}", b"".join(parts) + f"--{boundary}--\r\n".encode()


def _result(entry: Obj) -> ObjectResult:
    group, _, version = entry["apiVersion"].rpartition("/")
    place = f"document {entry['document']}" if "document" in entry else "ApplySet"
    if "line" in entry:
        place += f", line {entry['line']}"
    return ObjectResult(
        resource=Resource(group, version, entry.get("resource", ""), namespaced="namespace" in entry),
        kind=entry["kind"],
        namespace=entry.get("namespace", ""),
        name=entry["name"],
        uid=entry.get("uid", ""),
        action=entry["action"],
        location=f"{entry['file']}: {place}" if "file" in entry else place,
        warnings=entry.get("warnings", ()),
        error=from_status(entry["error"], 500) if "error" in entry else None,
        hint=entry.get("hint", ""),
        object=entry.get("object"),
    )
