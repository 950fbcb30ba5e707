"""Convert custom resources between versions with a conversion webhook.

Rendering and storing are synchronous, so their callers await `prepare` first. It sends all objects to the webhook in
one call and caches the results, where `from_storage` and `to_storage` find them. Results are cached by content, so an
unchanged object is not converted again.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

import orjson

from windlass.apimachinery.meta import new_uid
from windlass.apimachinery.types import Obj
from windlass.caches import PARSED_JSON, ByteLimit
from windlass.errors import InternalServerError
from windlass.plugin.interfaces.authn import ObjectReader
from windlass_api.webhooks.caller import call_webhook
from windlass_api.webhooks.review import WebhookError

TIMEOUT_SECONDS = 30.0
CACHED_BYTES = 32 << 20
MUTABLE_METADATA = ("labels", "annotations")
"""The metadata that a webhook may change."""


class WebhookConversion:
    """Converts between one version and the stored one. Raises InternalServerError if the webhook fails."""

    def __init__(self, spec: Obj, served: str, stored: str, reader: ObjectReader) -> None:
        webhook = spec["conversion"]["webhook"]
        self._client = webhook["clientConfig"]
        self._review = next(
            (version for version in webhook["conversionReviewVersions"] if version in ("v1", "v1beta1")), "v1"
        )
        self._served = f"{spec['group']}/{served}"
        self._stored = f"{spec['group']}/{stored}"
        self._kind = spec["names"]["kind"]
        self._reader = reader
        self._cache: dict[bytes, Obj] = {}
        self._limit = ByteLimit(CACHED_BYTES)

    def from_storage(self, obj: Obj) -> Obj:
        """Return a stored object as this version shows it."""
        return self._converted(obj, self._served)

    def to_storage(self, obj: Obj) -> Obj:
        """Return an object of this version as it is stored."""
        return self._converted(obj, self._stored)

    async def prepare(self, objects: Iterable[Obj], *, for_storage: bool = False) -> None:
        """Convert objects and cache the results.

        They are guaranteed to stay cached only until the caller's next await.
        """
        wanted = self._stored if for_storage else self._served
        review_request = {_key(obj, wanted): obj for obj in objects if obj["apiVersion"] != wanted}
        missing = {key: obj for key, obj in review_request.items() if key not in self._cache}
        found = {key: self._cache[key] for key in review_request if key in self._cache}
        if missing:
            converted = await self._convert(list(missing.values()), wanted)
            found |= zip(missing, converted, strict=True)
            if self._limit.overflows_with(len(orjson.dumps(converted)) * PARSED_JSON):
                self._cache.clear()
        self._cache |= found

    def _converted(self, obj: Obj, wanted: str) -> Obj:
        if obj["apiVersion"] == wanted:
            return obj
        known = self._cache.get(_key(obj, wanted))
        if known is None:
            raise InternalServerError(f"{self._kind} was not converted to {wanted}")
        metadata = {key: value for key, value in obj["metadata"].items() if key not in MUTABLE_METADATA}
        changed = {key: known["metadata"][key] for key in MUTABLE_METADATA if known["metadata"].get(key)}
        return {**known, "metadata": {**metadata, **changed}}

    async def _convert(self, objects: Sequence[Obj], wanted: str) -> Sequence[Obj]:
        uid = new_uid()
        request = {"uid": uid, "desiredAPIVersion": wanted, "objects": objects}
        review = {"kind": "ConversionReview", "apiVersion": f"apiextensions.k8s.io/{self._review}", "request": request}
        try:
            return _parse_response(
                await call_webhook(self._client, orjson.dumps(review), TIMEOUT_SECONDS, self._reader),
                uid,
                len(objects),
                wanted,
            )
        except WebhookError as error:
            source = objects[0]["apiVersion"]
            raise InternalServerError(f"conversion webhook for {source}, Kind={self._kind} failed: {error}") from None


def _key(obj: Obj, wanted: str) -> bytes:
    """Return the cache key of a conversion: the object without the metadata that changes with every write."""
    metadata = obj["metadata"]
    content = {**obj, "metadata": [metadata.get(key) for key in ("name", "namespace", "uid", *MUTABLE_METADATA)]}
    return orjson.dumps([wanted, content], option=orjson.OPT_SORT_KEYS)


def _parse_response(body: bytes, uid: str, count: int, wanted: str) -> Sequence[Obj]:
    """Parse a webhook's response. Raises WebhookError."""
    try:
        response: Mapping[str, Any] = orjson.loads(body)["response"]
        if response["uid"] != uid:
            raise WebhookError(f"expected response.uid={uid!r}, got {response['uid']!r}")
        result = response.get("result") or {}
        if result.get("status") != "Success":
            raise WebhookError(str(result.get("message") or "the webhook gave no reason"))
        objects: Sequence[Obj] = response["convertedObjects"]
        if len(objects) != count:
            raise WebhookError(f"returned {len(objects)} objects, expected {count}")
        if any(obj["apiVersion"] != wanted or not isinstance(obj["metadata"], dict) for obj in objects):
            raise WebhookError(f"returned an object that is not of {wanted}")
    except (ValueError, KeyError, TypeError, AttributeError) as error:
        raise WebhookError(f"the response is not a ConversionReview: {type(error).__name__}: {error}") from None
    return objects
