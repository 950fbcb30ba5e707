"""Parse the body of a manifests request: one file, or several as `multipart/form-data`."""

import asyncio
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from io import BytesIO

import falcon
import falcon.media

from windlass.apimachinery.parsing.manifests import Manifest, parse_manifests
from windlass.apimachinery.parsing.yamlparse import Budget, Position
from windlass.errors import ApiError, BadRequestError, InternalServerError, PluginError, TooLargeError, WindlassError
from windlass.logs import get_logger
from windlass.plugin.converting import Formats, is_manifest
from windlass.plugin.formats import Conversion, FormatRequest, ManifestFormat
from windlass_api.manifests.encrypted import reject_encrypted

MAX_OBJECTS = 10_000
MAX_NODES = 600_000
CURL_HINT = "; with curl, use --data-binary @FILE, because -d removes line breaks"
log = get_logger(__name__)


@dataclass(frozen=True, slots=True)
class Converter:
    """The server's manifest formats, and what a request tells them besides its files."""

    formats: Mapping[str, ManifestFormat]
    request: FormatRequest
    authorize: Callable[[], None]
    """Raises ApiError if the user could change no object. It is called before any format sees the files."""

    def convert(self, files: Mapping[str, bytes]) -> tuple[Mapping[str, bytes], Conversion] | None:
        """Return the converted files and the conversion, or None if they are manifests. Blocks. Raises ApiError."""
        if not all(map(is_manifest, files.values())):
            self.authorize()
        warnings: list[str] = []
        formats = Formats(self.formats, warnings.append)
        try:
            name = formats.choose(files, self.request.options)
            if name is None:
                return None
            converted, conversion = asyncio.run(formats.convert(name, replace(self.request, files=files)))
        except ApiError:
            raise
        except PluginError as error:
            log.warning("manifest_format_failed", exc_info=error)
            raise InternalServerError(str(error)) from None
        except WindlassError as error:
            raise BadRequestError(str(error)) from None
        return converted, replace(conversion, warnings=[*warnings, *conversion.warnings])


def read_body(
    body: bytes, content_type: str, max_bytes: int, converter: Converter
) -> tuple[list[Manifest], Conversion | None]:
    """Return the objects of all files, in order. CPU-bound: call it in a thread. Raises 400 and 413.

    The format is detected from the content, because curl labels any file as a URL-encoded form.
    """
    hint = CURL_HINT if b"\n" not in body and content_type.startswith(falcon.MEDIA_URLENCODED) else ""
    files = list(_files(body, content_type))
    reject_encrypted(files, Budget(MAX_NODES, max_bytes), is_deletion=converter.request.is_deletion)
    result = converter.convert(dict(files))
    if result is None:
        return _parse(files, max_bytes, hint), None
    converted, conversion = result
    if len(dict(files)) < len(files):
        raise BadRequestError("two files have the same name; give each part its own `filename`")
    if converter.request.is_deletion and conversion.apply_set:
        return [], conversion  # a deletion without objects prunes the entire set
    manifests = _parse(list(converted.items()), max_bytes, "")
    # The caller never sees the converted text, so its lines would be taken for those of the files.
    return [replace(manifest, position=Position(0)) for manifest in manifests], conversion


def _parse(files: Sequence[tuple[str, bytes]], max_bytes: int, hint: str) -> list[Manifest]:
    budget = Budget(MAX_NODES, max_bytes)
    manifests: list[Manifest] = []
    for name, data in files:
        try:
            manifests += map(_not_for_kustomize, parse_manifests(data, budget, name))
        except BadRequestError as error:
            from windlass_api.manifests.hints.files import file_hint  # noqa: PLC0415 - only a failure needs it

            rejection = BadRequestError(f"{error}{hint}")
            rejection.hint = "" if hint else file_hint(name, data, error.message, dict(files))
            raise rejection from None
    if not manifests:
        raise BadRequestError(f"the manifests contain no objects{hint}")
    if len(manifests) > MAX_OBJECTS:
        raise TooLargeError(f"found {len(manifests)} objects; send at most {MAX_OBJECTS} in one request")
    return manifests


def _not_for_kustomize(manifest: Manifest) -> Manifest:
    """Reject the whole request: the other files would be applied without the Kustomization's changes."""
    if manifest.api_version.startswith("kustomize.config.k8s.io/"):
        raise BadRequestError(f"{manifest.locate()}: a {manifest.kind} is not an API object")
    return manifest


def _files(body: bytes, content_type: str) -> Iterator[tuple[str, bytes]]:
    if not content_type.lower().startswith(falcon.MEDIA_MULTIPART):
        yield "", body
        return
    handler = falcon.media.MultipartFormHandler()
    handler.parse_options.max_body_part_count = MAX_OBJECTS
    try:
        for part in handler.deserialize(BytesIO(body), content_type, len(body)):
            yield (part.filename or part.name or "")[:1024], part.stream.read()
    except falcon.HTTPError as error:
        raise BadRequestError(f"invalid multipart body: {error.description}") from None
    except UnicodeError:
        raise BadRequestError("invalid multipart body: a file name is not UTF-8") from None
