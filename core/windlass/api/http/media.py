"""Makes Falcon's body accessors work for plugins' middleware, which sees every client's requests in every format."""

from typing import Any

import falcon
import falcon.asgi

from windlass.api.http.body import parse, read_bytes
from windlass.api.http.negotiation import YAML_TYPES, media_type_of
from windlass.api.http.request import ApiRequest
from windlass.apimachinery.patches.patch import APPLY_PATCH
from windlass.errors import BadRequestError

REQUIRED: Any = object()


class MediaRequest(ApiRequest):
    """A request whose `stream` and `get_media` work for every client of the Kubernetes API."""

    @property
    def stream(self) -> falcon.asgi.BoundedStream:  # type: ignore[override]  # as in Falcon's ASGI request
        """The body. A handshake has an empty one, where Falcon would raise."""
        return falcon.asgi.BoundedStream(self.connection, content_length=0) if self.is_websocket else super().stream

    async def get_media(self, default_when_empty: Any = REQUIRED) -> Any:
        """Return the parsed body.

        On a resource path it is a new copy, from JSON, YAML, protobuf or a patch, gzipped or not.
        """
        if not self.parsed_path.plural or self.parsed_path.subresource == "proxy":
            return await super().get_media(*(() if default_when_empty is REQUIRED else (default_when_empty,)))
        media_type = media_type_of(self.header(b"content-type"))
        raw = await read_bytes(self)
        if raw.strip() in (b"", b"null"):
            if default_when_empty is REQUIRED:
                raise falcon.MediaNotFoundError("JSON")
            return default_when_empty
        if media_type == APPLY_PATCH and not raw.lstrip().startswith(b"{"):
            media_type = YAML_TYPES[0]
        try:
            return (await parse(self, raw, media_type)).value
        except BadRequestError as error:
            raise falcon.MediaMalformedError(media_type or "JSON") from error

    media: Any = property(get_media)
