"""The logs of Windlass's processes, as the agent serves them and `windlass logs node/NAME` reads them."""

from contextlib import asynccontextmanager
from types import SimpleNamespace

import falcon.asgi
import falcon.testing
import pytest

from windlass import UnavailableError
from windlass.plugin.hostfs.log_rotation import rotate
from windlass_cli.logs import daemons
from windlass_hostagent.server import daemon_logs


async def get(directory, query, *while_waiting):
    steps = iter(while_waiting)

    async def sleep(_seconds):
        next(steps)()

    app = falcon.asgi.App()
    app.add_route("/logs/", daemon_logs.DaemonLogs(directory, SimpleNamespace(sleep=sleep)))
    async with falcon.testing.ASGIConductor(app) as conductor:
        return await conductor.simulate_get("/logs/", query_string=query)


@pytest.mark.parametrize("content", ["", "\n", "a", "one\n\nthree\nthe fourth\n", "one\ntwo\nunfinished"])
async def test_tail_returns_the_last_lines(tmp_path, monkeypatch, content):
    monkeypatch.setattr(daemon_logs, "CHUNK_BYTES", 4)
    (tmp_path / "manager.log").write_text(content)
    lines = content.splitlines(keepends=True)
    for count in range(6):
        response = await get(tmp_path, f"query=manager&tailLines={count}")
        assert response.text == "".join(lines[max(0, len(lines) - count) :])
        assert content[int(response.headers[daemon_logs.OFFSET_HEADER]) :] == response.text


@pytest.mark.parametrize("name", ["audit", "../manager", "manager.log", "apiserver", "zookeeper", ""])
async def test_only_the_logs_of_daemons_are_served(tmp_path, name):
    logs = tmp_path / "logs"
    logs.mkdir()
    for path in (logs / "manager.log", logs / "audit.log", tmp_path / "manager.log"):
        path.write_text("text\n")
    (logs / "apiserver.log").symlink_to(logs / "audit.log")
    assert (await get(logs, f"query={name}")).status_code == 404
    assert (await get(logs, "")).text == "manager\n"


async def test_following_loses_no_line_in_a_rotation(tmp_path):
    log = tmp_path / "rollout.log"
    log.write_text("one\n")

    def write_and_rotate():
        log.write_text("one\ntwo\n")
        rotate(log, max_bytes=1)
        log.write_text("3\n")

    assert (await get(tmp_path, "query=rollout&follow=true", write_and_rotate)).text == "one\ntwo\n"
    assert (await get(tmp_path, "query=rollout&offset=8")).text == "3\n"


async def test_the_command_continues_after_the_last_whole_line(monkeypatch):
    monkeypatch.setattr(daemons, "RETRY_SECONDS", 0)
    queries, printed = [], []

    async def chunks():
        yield b"one\ntw"
        raise UnavailableError("the agent has stopped")

    @asynccontextmanager
    async def stream(request):
        queries.append(dict(request.params))
        if len(queries) == 2:
            raise EOFError
        yield SimpleNamespace(status=200, headers={"Windlass-Log-Offset": "100"}, chunks=chunks())

    client = SimpleNamespace(user_agent="test", transport=SimpleNamespace(stream=stream))
    printer = SimpleNamespace(print=lambda _source, line: printed.append(line), flush=lambda: None)
    with pytest.raises(EOFError):
        await daemons.DaemonLog(daemons.Daemon("n1", "manager"), printer, tail=1, follow=True).print(client)
    assert printed == [b"one\n"]
    assert queries[1] == {"query": "manager", "follow": "true", "offset": "104"}
