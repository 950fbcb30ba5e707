"""Parses the editor's text with the API server's parser, so that every value means what it would in a manifest."""

import asyncio

from aiohttp import web

from windlass.documents import parse_yaml
from windlass.errors import BadRequestError


async def yaml_to_json(request: web.Request) -> web.Response:
    """Respond with the one object in the body. Raises BadRequestError, which names the line, and TooLargeError."""
    parsed = await asyncio.to_thread(parse_yaml, await request.read())
    if not isinstance(parsed.value, dict):
        raise BadRequestError("the text must be one object, not a list")
    if parsed.duplicates:  # the last value would win, and the other one would be lost unnoticed
        raise BadRequestError(f"the field {parsed.duplicates[0]} appears twice; remove one")
    return web.json_response(parsed.value)
