"""The OCI distribution protocol. The repository `NAMESPACE/NAME` is authorized as `pushedimages` in that namespace."""

import base64
import errno
import re
from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import aclosing
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

import orjson

from windlass import (
    ApiError,
    Attributes,
    ForbiddenError,
    MethodNotAllowedError,
    NotFoundError,
    Obj,
    RequestTimeoutError,
    UnavailableError,
    UserInfo,
)
from windlass.errors import BadRequestError, TooManyRequestsError
from windlass.plugin.apiserver import ServerContext
from windlass.plugin.interfaces.authn import ADMIN_GROUP
from windlass_images.image import INDEX_TYPE, digest_of
from windlass_images.imported.names import is_imported
from windlass_images.references import CONTENT, DIGEST, PUSHED_IMAGES, PushedReference
from windlass_images.remote import DIGEST_HEADER, OWNER_HEADER, read_limited, repository_path, without_stalls
from windlass_images.server.access import node_needs
from windlass_images.server.activation import TOKEN_PATH
from windlass_images.server.blobs import Blobs, Upload, discard_usage, on_disk
from windlass_images.server.errors import (
    InvalidContentError,
    NoSpaceError,
    RangeError,
    UnknownContentError,
    body_of,
)
from windlass_images.server.manifests import MAX_MANIFEST_BYTES, contents_of
from windlass_images.server.nodes import is_node
from windlass_images.server.replicas import Replicas
from windlass_images.server.repositories import Repositories
from windlass_images.server.uploads import read_pieces, receive

ENDPOINT = re.compile(
    r"(?P<namespace>[^/]+)/(?P<name>[^:@]+)/(?:"
    r"manifests/(?P<manifest>[^/@]+)|blobs/(?P<blob>[^/:]+:[^/]+)|blobs/(?P<uploads>uploads)"
    r"|blobs/uploads/(?P<upload>[0-9a-f]{32})|tags/(?P<tags>list)|referrers/(?P<subject>[^/]+))"
)
REPLICA = re.compile(rf"_replicas/([0-9a-zA-Z-]{{1,64}})(?:/({DIGEST.pattern}))?")
RANGE = re.compile(r"bytes=(?:([0-9]{1,18})-([0-9]{0,18})|-([0-9]{1,18}))")
MAX_REQUESTS_PER_USER = 32
"""These requests hold no seat of flow control, and an upload buffers a megabyte, or a whole manifest."""


@dataclass(frozen=True, slots=True)
class Call:
    """An authorized request for a repository. `argument` is the last part of its path."""

    req: Any
    resp: Any
    repositories: Repositories
    reference: PushedReference
    argument: str

    @property
    def path(self) -> str:
        """The repository's path."""
        return repository_path(self.reference.namespace, self.reference.name)

    def respond_created(self, kind: str, digest: str) -> None:
        """Report that a blob or a manifest is stored."""
        self.resp.status = 201
        self.resp.set_headers({"Location": f"{self.path}/{kind}/{digest}", DIGEST_HEADER: digest})

    def link_next_page(self, last: str) -> None:
        """Report where a list continues."""
        query = urlencode({**self.req.params, "last": last}, doseq=True)
        self.resp.set_header("Link", f'<{self.req.path}?{query}>; rel="next"')

    def respond_progress(self, status: int, upload: Upload) -> None:
        """Report where an upload continues."""
        self.resp.status = status
        self.resp.set_header("Location", f"{self.path}/blobs/uploads/{upload.identifier}")
        self.resp.set_header("Range", f"0-{max(upload.size - 1, 0)}")


def _body(req: Any) -> AsyncIterator[bytes]:
    return without_stalls(req.body_chunks())


def _digest_parameter(req: Any, name: str, *, is_required: bool = False) -> str:
    digest: str = req.get_param(name) or ""
    if (digest or is_required) and not DIGEST.fullmatch(digest):
        raise InvalidContentError("DIGEST_INVALID", f"the parameter `{name}` must be a sha256 digest")
    return digest


async def _get_manifest(call: Call) -> None:
    manifest = await call.repositories.read_manifest(call.reference)
    call.resp.content_type = (await on_disk(contents_of, manifest)).media_type
    call.resp.set_headers({DIGEST_HEADER: digest_of(manifest), OWNER_HEADER: call.repositories.blobs.owner})
    call.resp.data = manifest
    call.resp.cache_control = ["no-transform"]  # clients need the uncompressed length


async def _put_manifest(call: Call) -> None:
    manifest = await read_limited(_body(call.req), MAX_MANIFEST_BYTES, "the manifest")
    contents = await on_disk(contents_of, manifest)
    digest = await call.repositories.push(call.reference, manifest, contents)
    call.respond_created("manifests", digest)
    if contents.subject:
        call.resp.set_header("OCI-Subject", contents.subject.digest)


async def _delete_manifest(call: Call) -> None:
    await call.repositories.delete(call.reference, force=call.req.get_param("force") == "true")
    call.resp.status = 202


async def _list_tags(call: Call) -> None:
    limit = call.req.get_param("n") or ""
    after = call.req.get_param("last") or ""
    if not re.fullmatch(r"[0-9]{0,18}", limit):
        raise InvalidContentError("UNSUPPORTED", "the parameter `n` must be a number of tags")
    records = await call.repositories.records(call.reference.name)
    tags = sorted(record["spec"]["tag"] for record in records if record["spec"].get("tag", "") > after)
    page = tags[: int(limit)] if limit else tags
    if 0 < len(page) < len(tags):
        call.link_next_page(page[-1])
    call.resp.media = {"name": f"{call.reference.namespace}/{call.reference.name}", "tags": page}


async def _list_referrers(call: Call) -> None:
    page: list[Obj] = []
    free_bytes = MAX_MANIFEST_BYTES - 1024  # clients read no more than a manifest
    wanted = call.req.get_param("artifactType")
    if wanted:
        call.resp.set_header("OCI-Filters-Applied", "artifactType")
    async for entry in call.repositories.referrers(call.reference, call.req.get_param("last") or ""):
        if wanted and entry.get("artifactType") != wanted:
            continue
        free_bytes -= len(orjson.dumps(entry)) + 1
        if page and free_bytes < 0:
            call.link_next_page(page[-1]["digest"])
            break
        page.append(entry)
    call.resp.content_type = INDEX_TYPE
    call.resp.data = orjson.dumps({"schemaVersion": 2, "mediaType": INDEX_TYPE, "manifests": page})


async def _head_blob(call: Call) -> None:
    # No other server is queried: one that is down would delay every push.
    await _describe_blob(call.resp, call.repositories.blobs, call.reference.digest)


async def _describe_blob(resp: Any, blobs: Blobs, digest: str) -> int:
    sizes = await on_disk(blobs.renew, [digest])
    if not sizes:
        raise UnknownContentError("BLOB_UNKNOWN", f"blob {digest} not found")
    resp.content_type = "application/octet-stream"
    resp.content_length = sizes[digest]
    resp.set_headers({DIGEST_HEADER: digest, "Accept-Ranges": "bytes"})
    return sizes[digest]


async def _get_blob(call: Call) -> None:
    path = await call.repositories.blob_file(call.reference.digest)
    size = await _describe_blob(call.resp, call.repositories.blobs, call.reference.digest)
    start = 0
    end = size
    wanted = RANGE.fullmatch(call.req.get_header("Range") or "")
    if wanted:  # HTTP lets a server ignore other forms
        first, last, suffix = wanted.groups()
        start = max(size - int(suffix), 0) if suffix else int(first)
        end = min(int(last or size) + 1, size)
        if start >= end:
            call.resp.set_headers({"Content-Range": f"bytes */{size}", "Content-Type": "application/json"})
            raise RangeError("SIZE_INVALID", f"the range is empty, or outside the blob's {size} bytes")
        call.resp.status = 206
        call.resp.content_range = (start, end - 1, size)
        call.resp.content_length = end - start
    call.resp.stream = read_pieces(path, start, end)


async def _file_to_mount(call: Call, digest: str) -> Path | None:
    """Return a blob's file in the repository `from`, if it is there and the user may pull it."""
    namespace, _, name = (call.req.get_param("from") or "").partition("/")
    source = PushedReference(namespace, name, digest=digest)
    if PushedReference.parse(str(source)) != source:
        return None
    server = call.repositories.server
    try:
        server.authorize(_attributes(call.req.context.user, PULL, namespace))
        repositories = await Repositories.of(server, call.repositories.blobs.root, namespace)
        path = await repositories.blob_file(digest)
    except ForbiddenError, NotFoundError, UnknownContentError:  # the protocol then has the client upload it
        return None
    await on_disk(repositories.blobs.renew, [digest])
    return path


async def _start_upload(call: Call) -> None:
    """Start an upload, or mount a blob. That of another namespace is copied, so that it counts towards the limits."""
    blobs = call.repositories.blobs
    mounted = _digest_parameter(call.req, "mount")
    digest = _digest_parameter(call.req, "digest")
    if call.req.get_param("digest-algorithm") not in (None, "sha256"):
        raise InvalidContentError("DIGEST_INVALID", "the parameter `digest-algorithm` must be sha256")
    found = await on_disk(blobs.renew, [mounted]) if mounted else {}
    if mounted in found:
        call.respond_created("blobs", mounted)
        return
    source = await _file_to_mount(call, mounted) if mounted else None
    if source is None:
        await _receive(call, await call.repositories.with_space(blobs.start_upload), digest)
        return
    size = (await on_disk(source.stat)).st_size
    upload = await call.repositories.with_space(blobs.start_upload)
    async with aclosing(read_pieces(source, 0, size)) as pieces:
        await receive(upload, pieces, mounted, call.repositories.with_space)
    call.respond_created("blobs", mounted)


async def _continue_upload(call: Call) -> None:
    digest = _digest_parameter(call.req, "digest", is_required=True) if call.req.method == "PUT" else ""
    start = (call.req.get_header("Content-Range") or "").partition("-")[0]
    upload = await on_disk(call.repositories.blobs.resume_upload, call.argument)
    if start not in ("", str(upload.size)):
        upload.close()
        call.respond_progress(416, upload)
        raise RangeError(
            "BLOB_UPLOAD_INVALID", f"the upload has {upload.size} bytes, so the next chunk must start there"
        )
    await _receive(call, upload, digest)


async def _receive(call: Call, upload: Upload, digest: str) -> None:
    await receive(upload, _body(call.req), digest, call.repositories.with_space)
    if digest:
        call.respond_created("blobs", digest)
    else:
        call.respond_progress(202, upload)


async def _inspect_or_cancel_upload(call: Call) -> None:
    upload = await on_disk(call.repositories.blobs.resume_upload, call.argument)
    await on_disk(lambda: upload.close(discard=call.req.method == "DELETE"))
    call.respond_progress(204, upload)


PULL = ("get", CONTENT)
PUSH = ("create", CONTENT)
OPERATIONS: dict[tuple[str, str | None], tuple[tuple[str, str], Callable[[Call], Awaitable[None]]]] = {
    ("HEAD", "manifest"): (PULL, _get_manifest),
    ("GET", "manifest"): (PULL, _get_manifest),
    ("PUT", "manifest"): (PUSH, _put_manifest),
    ("DELETE", "manifest"): (("delete", ""), _delete_manifest),
    ("GET", "tags"): (("list", ""), _list_tags),
    ("GET", "subject"): (PULL, _list_referrers),
    ("HEAD", "blob"): (PULL, _head_blob),
    ("GET", "blob"): (PULL, _get_blob),
    ("POST", "uploads"): (PUSH, _start_upload),
    ("PATCH", "upload"): (PUSH, _continue_upload),
    ("PUT", "upload"): (PUSH, _continue_upload),
    ("GET", "upload"): (PUSH, _inspect_or_cancel_upload),
    ("DELETE", "upload"): (PUSH, _inspect_or_cancel_upload),
}
"""By method and endpoint: the verb and the subresource that are authorized, and the handler."""


def _attributes(user: UserInfo, permission: tuple[str, str], namespace: str) -> Attributes:
    verb, subresource = permission
    group, version, plural, _ = PUSHED_IMAGES
    return Attributes(user, verb, group, version, plural, subresource, namespace)


def _reference_in(endpoint: re.Match[str], *, is_push: bool) -> PushedReference:
    version = endpoint["manifest"] or endpoint["blob"] or endpoint["subject"] or "latest"
    is_digest = ":" in version or endpoint["subject"]
    tag = "" if is_digest else version
    digest = version if is_digest else ""
    if digest and not DIGEST.fullmatch(digest):
        raise InvalidContentError("DIGEST_INVALID", "the digest in the path must be a sha256 digest")
    reference = PushedReference(endpoint["namespace"], endpoint["name"], tag, digest)
    if PushedReference.parse(str(reference), is_literal=True) != reference:
        error = InvalidContentError if is_push else UnknownContentError
        raise error("NAME_INVALID", "the namespace, the name or the tag is invalid")
    return reference


def _return_token(req: Any, resp: Any) -> None:
    """Return the password, which is an API token already. The client then sends it as a bearer token."""
    try:
        encoded = (req.auth or "").partition(" ")[2]
        _user, token = base64.b64decode(encoded).decode(errors="replace").split(":", 1)
    except ValueError:
        raise InvalidContentError("UNSUPPORTED", "send any user name, and an API token as the password") from None
    resp.media = {"token": token.strip()}
    resp.cache_control = ["no-store"]


class Routes:
    """Serves `/v2` to authenticated users."""

    def __init__(self, server: ServerContext, root: Path) -> None:
        self._server = server
        self._root = root
        self._open_requests = Counter[str]()
        discard_usage(root)

    async def serve(self, req: Any, resp: Any, path: str) -> None:
        """Respond to a request for `/v2/PATH`."""
        resp.set_header("Docker-Distribution-API-Version", "registry/2.0")
        try:
            await self._serve_within_limits(req, resp, path)
        except ApiError as error:
            resp.status = error.code
            resp.media = body_of(error)

    async def _serve_within_limits(self, req: Any, resp: Any, path: str) -> None:
        user = req.context.user.name
        # API servers are administrators, and each waits for requests that the other sends back.
        if self._open_requests[user] >= MAX_REQUESTS_PER_USER and ADMIN_GROUP not in req.context.user.groups:
            resp.retry_after = 1
            raise TooManyRequestsError(f"a user may have {MAX_REQUESTS_PER_USER} registry requests in flight")
        self._open_requests[user] += 1
        try:
            await self._dispatch(req, resp, path)
        except TimeoutError:
            raise RequestTimeoutError("the request's body has stopped arriving") from None
        except OSError as error:
            if error.errno in (errno.ENOSPC, errno.EDQUOT):
                raise NoSpaceError("a control plane's disk is full; free some space") from error
            raise
        finally:
            self._open_requests -= Counter([user])  # this drops a count of zero

    async def _dispatch(self, req: Any, resp: Any, path: str) -> None:
        if not path:
            resp.media = {}
            return
        if req.path == TOKEN_PATH:
            _return_token(req, resp)
            return
        replica = REPLICA.fullmatch(path)
        if replica:
            await self._serve_peer(req, resp, *replica.groups(""))
            return
        endpoint = ENDPOINT.fullmatch(path)
        if not endpoint:
            raise NotFoundError("the registry has no such path; a repository's name must be NAMESPACE/NAME")
        await self._serve_repository(req, resp, endpoint)

    async def _serve_repository(self, req: Any, resp: Any, endpoint: re.Match[str]) -> None:
        if (req.method, endpoint.lastgroup) not in OPERATIONS:
            raise MethodNotAllowedError(f"the registry does not allow the method {req.method} on this path")
        permission, handle = OPERATIONS[req.method, endpoint.lastgroup]
        reference = _reference_in(endpoint, is_push=permission == PUSH)
        await self._authorize(req.context.user, permission, reference)
        if is_imported(reference) and endpoint["manifest"] and permission != PULL:
            # It changes what a name means in every namespace, just like an archive that is sent to the nodes.
            self._server.authorize(Attributes(req.context.user, "create", "", "v1", "nodes", "proxy"))
        repositories = await Repositories.of(self._server, self._root, reference.namespace)
        await handle(Call(req, resp, repositories, reference, endpoint["upload"]))

    async def _authorize(self, user: UserInfo, permission: tuple[str, str], reference: PushedReference) -> None:
        try:
            self._server.authorize(_attributes(user, permission, reference.namespace))
        except ForbiddenError:
            if permission != PULL or not is_node(user):
                raise
            repositories = await Repositories.of(self._server, self._root, reference.namespace)
            if not await node_needs(repositories, user, reference):
                raise ForbiddenError(f"access denied: no pod on this node needs {reference}") from None

    async def _serve_peer(self, req: Any, resp: Any, owner: str, digest: str) -> None:
        """Send another API server a blob that is here, or fetch the blobs that it lists."""
        if ADMIN_GROUP not in req.context.user.groups:
            raise ForbiddenError("only API servers may replicate images")
        blobs = Blobs(self._root, owner, self._server.config)
        if digest:
            size = await _describe_blob(resp, blobs, digest)
            resp.stream = read_pieces(blobs.path(digest), 0, size) if req.method == "GET" else None
            return
        digests = _parse_digests(await read_limited(_body(req), MAX_MANIFEST_BYTES, "the list of blobs"))
        await on_disk(blobs.renew, digests)
        lost = await self._server.shared(Replicas).fetch(blobs, digests)
        if lost:
            raise UnavailableError(f"it cannot fetch blob {lost[0]} from another API server")
        resp.status = 204


def _parse_digests(body: bytes) -> list[str]:
    try:
        digests = list(orjson.loads(body))
        if all(map(DIGEST.fullmatch, digests)):
            return digests
    except (ValueError, TypeError) as error:
        raise BadRequestError(f"the body must be a list of digests: {error}") from error
    raise BadRequestError("the body must be a list of sha256 digests")
