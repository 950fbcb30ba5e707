"""What the application adds around Falcon: routing by the authorized path, errors as Status, and cleanup."""

import asyncio

import pytest


@pytest.mark.parametrize(
    ("method", "path", "status", "allow"),
    [
        ("GET", "/%76ersion/", 200, ""),
        ("POST", "/version", 405, "GET, HEAD"),
        ("GET", "/apis/windlass.dev/v1/podbindings", 405, "POST"),
        ("OPTIONS", "/version", 405, ""),
        ("POST", "/nope", 405, ""),
        ("GET", "/version/more", 404, ""),
        ("GET", "/apis/windlass.dev/v1", 200, ""),
    ],
)
async def test_routes(api, method, path, status, allow):
    response = await api.call(method, path)
    assert (response.status, response.header("allow")) == (status, allow)
    assert status == 200 or response.json["code"] == status


@pytest.mark.parametrize(("method", "target"), [("OPTIONS", "/apis"), ("GET", "/api/v1/pods?watch=maybe")])
async def test_401_precedes_errors_in_the_method_or_query(api, method, target):
    assert (await api.call(method, target, user="")).status == 401


async def test_query_that_is_not_utf8_gets_400(api):
    events, sent = asyncio.Queue(), asyncio.Queue()
    await api.app(api.scope("GET", "/api/v1/pods") | {"query_string": b"a=\xff"}, events.get, sent.put)
    assert sent.get_nowait()["status"] == 400
