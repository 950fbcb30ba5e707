"""Kind sources and asynchronous admission, as a third party writes them."""

import re

import pytest

from tests.support.manual import text_of

PAGE = text_of("reference/api_server_plugins.md")
CONFIG_MAPS = "/api/v1/namespaces/default/configmaps"
NOTES = "/apis/example.org/v1/namespaces/default/notes"
NOTE = {"apiVersion": "example.org/v1", "kind": "Note", "metadata": {"name": "first"}, "text": "hello"}


def example(heading):
    return re.search(rf"## {heading}\n.*?```python\n(.*?)```", PAGE, re.DOTALL)[1]


async def groups_of(server):
    return [group["name"] for group in (await server.ok("GET", "/apis"))["groups"]]


async def test_the_documented_kind_comes_and_goes_and_keeps_its_objects(start):
    switch = {"metadata": {"name": "enable-notes"}}
    async with start(plugin=example("Kinds that come and go")) as server:
        assert (await server.call("GET", NOTES)).status == 404
        await server.ok("POST", CONFIG_MAPS, switch)
        note = await server.ok("POST", NOTES, NOTE)
        assert note["text"] == "hello"
        assert "apis/example.org/v1" in (await server.ok("GET", "/openapi/v3"))["paths"]
        await server.ok("DELETE", f"{CONFIG_MAPS}/enable-notes")
        assert "example.org" not in await groups_of(server)
        assert (await server.call("GET", NOTES)).status == 404
        await server.ok("POST", CONFIG_MAPS, switch)
        assert await server.ok("GET", f"{NOTES}/first") == note


SOURCES = """
from windlass import hookimpl
from windlass.plugin.apiserver import RemoteVersion, ServerRegistration

class Remote:
    def remote_versions(self):
        return [RemoteVersion("remote.example.org", "v1", [])]

class Broken:
    async def sync(self, table):
        raise KeyError("broken")

    def remote_versions(self):
        return ["v1"]

@hookimpl
def register_kind_sources():
    return [ServerRegistration("broken", lambda _: Broken()), ServerRegistration("remote", lambda _: Remote())]
"""


async def test_a_failing_source_does_not_stop_discovery(start):
    async with start(plugin=SOURCES) as server:
        assert {"apps", "remote.example.org"} <= set(await groups_of(server))
        assert (await server.call("GET", NOTES)).status == 404
        assert 'hook="sync"' in await server.text("/metrics")


ADMISSION = """
import asyncio
from windlass import DriverRegistration, ForbiddenError, hookimpl

class Waiting:
    async def admit(self, request):
        await asyncio.sleep(0)
        if request.name == "labelled":
            request.obj["metadata"]["labels"] = {"seen": "yes"}
        if request.name == "mistyped":
            request.obj["data"] = 7

    async def validate(self, request):
        if request.name == "denied":
            raise ForbiddenError("not this one")
        if request.name == "exits":
            raise SystemExit(1)
        if request.name == "hangs":
            await asyncio.Event().wait()
        if request.name == "ignores-cancellation":
            try:
                await asyncio.Event().wait()
            except asyncio.CancelledError:
                return

@hookimpl
def register_admission_plugins():
    return [DriverRegistration("Waiting", lambda _: Waiting())]
"""


async def test_asynchronous_admission_mutates_denies_and_is_contained(start):
    async with start(plugin=ADMISSION) as server:
        labelled = await server.ok("POST", CONFIG_MAPS, {"metadata": {"name": "labelled"}})
        assert labelled["metadata"]["labels"] == {"seen": "yes"}
        for name, text in (
            ("denied", b"not this one"),
            ("exits", b"validate raised SystemExit"),
            ("mistyped", b"data"),
        ):
            response = await server.call("POST", CONFIG_MAPS, {"metadata": {"name": name}})
            assert response.status >= 400
            assert text in response.body


@pytest.mark.long
@pytest.mark.parametrize("name", ["hangs", "ignores-cancellation"])
async def test_asynchronous_admission_fails_closed_at_the_deadline(start, name):
    async with start("deadline_seconds = 2", ADMISSION) as server:
        response = await server.call("POST", CONFIG_MAPS, {"metadata": {"name": name}})
        assert response.status == 500
        assert b"validate did not return within 2 s" in response.body
        await server.ok("POST", CONFIG_MAPS, {"metadata": {"name": "next"}})
