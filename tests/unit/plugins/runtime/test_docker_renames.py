"""Docker keeps listing a container that was renamed during its removal."""

import asyncio
from types import SimpleNamespace

from windlass.clock import SystemClock
from windlass_runtime.docker.driver import DockerDriver
from windlass_runtime.docker.presence import names
from windlass_runtime.docker.translate import Place


async def test_a_rename_waits_for_the_removal(monkeypatch):
    calls = []
    is_listed = asyncio.Event()

    async def request(method, _path, **_options):
        if method == "GET":
            is_listed.set()
            return []
        await is_listed.wait()
        calls.append(method)
        return None

    monkeypatch.setattr(names, "plan_renames", lambda *_: ([({"Id": "1"}, "name")], []))
    engine = SimpleNamespace(request=request, remove_container=lambda name: request("DELETE", name))
    driver = DockerDriver(engine, None, place=Place(node_name="n"), clock=SystemClock(), state_dir=None)
    await asyncio.gather(driver.remove_container("1"), driver.sync_presence([]))
    assert calls == ["DELETE", "POST"]
