"""Call a webhook over HTTPS, with a timeout."""

import base64
import ssl

from windlass.admission.webhook_redirects import REDIRECTS
from windlass.aio.fairness import preload
from windlass.apimachinery.types import ObjView
from windlass.caches import bounded_cache
from windlass.plugin.interfaces.authn import ObjectReader
from windlass.tls import client_context
from windlass_api.service_address import ServiceError, address_of, certified_name
from windlass_api.webhooks.review import WebhookError

MAX_RESPONSE_BYTES = 3 << 20


@bounded_cache(256, max_bytes=16 << 20, expansion=8)
def _tls_context(bundle: str) -> ssl.SSLContext:
    """Return a TLS context that trusts a CA bundle (PEM in base64), or the system's CAs without one.

    Raises WebhookError.
    """
    try:
        return client_context(base64.b64decode(bundle))
    except (ssl.SSLError, ValueError) as error:
        raise WebhookError(f"unable to load root certificates from caBundle: {error}") from None


async def call_webhook(client: ObjView, body: bytes, seconds: float, reader: ObjectReader) -> bytes:
    """Post a review and return the response body.

    Raises WebhookError on a timeout, an error status or an oversized body.
    """
    with REDIRECTS.during_call(client) as target:
        return await _post(target, body, seconds, reader)


async def _post(client: ObjView, body: bytes, seconds: float, reader: ObjectReader) -> bytes:
    await preload("aiohttp")
    import aiohttp  # noqa: PLC0415 - a server without webhooks never needs it

    url, hostname = webhook_url(client, reader)
    tls = _tls_context(client.get("caBundle") or "")
    headers = {
        "Content-Type": "application/json",
        "Accept": "application/json",  # given the choice, some webhooks respond with YAML
        "Accept-Encoding": "identity",
        **({"Host": hostname} if hostname else {}),
    }
    timeout = aiohttp.ClientTimeout(total=seconds)
    received = bytearray()
    try:
        async with (
            aiohttp.ClientSession(timeout=timeout, auto_decompress=False) as session,
            session.post(
                url, data=body, ssl=tls, headers=headers, server_hostname=hostname, allow_redirects=False
            ) as response,
        ):
            async for chunk in response.content.iter_any():
                received += chunk
                if len(received) > MAX_RESPONSE_BYTES:
                    raise WebhookError(f'Post "{url}": the response is longer than {MAX_RESPONSE_BYTES} bytes')
    except TimeoutError:
        raise WebhookError(f'Post "{url}?timeout={seconds:g}s": context deadline exceeded') from None
    except (aiohttp.ClientError, OSError) as error:
        raise WebhookError(f'Post "{url}?timeout={seconds:g}s": {error}') from None
    if response.status != 200:
        raise WebhookError(f'Post "{url}": the webhook responded with status {response.status}')
    return bytes(received)


def webhook_url(client: ObjView, reader: ObjectReader) -> tuple[str, str | None]:
    """Return the URL to post to, and the name that the server's certificate must have if it is not the URL's."""
    service = client.get("service")
    if service is None:
        return str(client["url"]), None
    try:
        return f"https://{address_of(service, reader)}{service.get('path') or '/'}", certified_name(service)
    except ServiceError as error:
        raise WebhookError(str(error)) from None
