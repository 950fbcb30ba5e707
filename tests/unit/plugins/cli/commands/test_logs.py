"""Following and merging logs, against a scripted server."""

import asyncio
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import pytest

from tests.support.pods import pod_manifest
from windlass import ForbiddenError, NotFoundError, UnavailableError
from windlass.client import HttpStream
from windlass.errors import BadRequestError
from windlass_cli.logs import following, merging
from windlass_cli.logs.ending import has_finished
from windlass_cli.logs.merging import print_merged
from windlass_cli.logs.printer import Printer
from windlass_cli.logs.sources import Query, Source

QUERY = Query("default", "app=web", "", "", all_containers=False, params={"tailLines": "1"})


def line(second, text):
    return f"2026-01-01T00:00:{second:012.9f}Z {text}\n".encode()


def pod(state, restarts=0, **fields):
    status = {"containerStatuses": [{"name": "main", "restartCount": restarts, "state": {state: {"exitCode": 1}}}]}
    return pod_manifest("web", uid="1", status=status, **fields)


DELETED = pod("running")
"""In a response, this deletes the pod."""


class Server:
    """Responds to each log request with the next list of chunks. An exception cuts the stream; a pod replaces the pod."""

    user_agent = "test"

    def __init__(self, current, *responses, recorded=None, previous=None):
        self.recorded = recorded
        self.previous = previous
        self.pod, self.responses, self.requests, self.transport = current, list(responses), [], self
        self.events, self.exhausted = asyncio.Queue(), asyncio.Event()

    async def list(self, *_, **__):
        return {"metadata": {"resourceVersion": "1"}, "items": [] if self.pod is DELETED else [self.pod]}

    async def watch(self, *_, **__):
        while True:
            changed = await self.events.get()
            yield SimpleNamespace(type="DELETED" if changed is DELETED else "MODIFIED", object=changed)
            self.events.task_done()

    @asynccontextmanager
    async def stream(self, request):
        if "history" in request.path or "previous" in dict(request.params):
            lines = self.recorded if "history" in request.path else self.previous
            if lines is None:
                raise BadRequestError("not found")
            yield HttpStream(200, {}, self._chunks(lines))
            return
        self.requests.append({name: value for name, value in request.params if name not in ("container", "timestamps")})
        yield HttpStream(200, {}, self._chunks(self.responses.pop(0)))

    async def _chunks(self, response):
        for item in response:
            if isinstance(item, Exception):
                raise item
            if isinstance(item, dict):
                self.pod = item
                self.events.put_nowait(item)
                await self.events.join()
            elif callable(item):
                await item()
            else:
                yield item
        if not self.responses:
            self.exhausted.set()


@pytest.fixture
def follow(monkeypatch, capsysbinary):
    async def run(server, known):
        follower = following.Follower(server, QUERY, Printer(prefixes=False, timestamps=False))
        await follower.run([server.pod] if known else [], server.exhausted.wait)
        server.is_complete = follower.is_complete
        return capsysbinary.readouterr()

    monkeypatch.setattr(following, "RETRY_SECONDS", 0)
    return run


async def test_cut_stream_resumes_without_repeating_a_line(follow):
    lost = UnavailableError("lost")
    server = Server(
        pod("running"),
        [line(1.5, "a"), line(1.7, "b")[:-3], lost],
        [lost],
        [line(1.2, "older than --tail"), line(1.5, "a"), line(1.7, "b"), pod("terminated")],
        [line(1.7, "b"), line(2, "c")],
    )
    assert await follow(server, known=True) == (b"a\nb\nc\n", b"warning: pod/web/main: lost; retrying\n")
    assert server.requests[0] == {"follow": "true", "tailLines": "1"}
    assert server.requests[1] == {"follow": "true", "sinceTime": "2026-01-01T00:00:01Z"}


async def test_new_pod_is_read_whole_including_a_run_that_was_not_seen(follow):
    server = Server(pod("terminated", restarts=1), [line(2, "second run")], previous=[line(1, "first run")])
    assert (await follow(server, known=False)).out == b"first run\nsecond run\n"
    assert server.is_complete


A, B, C = line(1, "a"), line(2, "b"), line(3, "c")
RESTARTED = pod("terminated", restarts=1)


@pytest.mark.parametrize("kept", [{"recorded": [A, B, C]}, {"previous": [A, B]}])
@pytest.mark.parametrize("first_stream", [C, A], ids=["status is out of date", "stream ends early"])
async def test_restart_loses_no_line(follow, kept, first_stream):
    server = Server(pod("running"), [first_stream, RESTARTED], [C], **kept)
    assert await follow(server, known=False) == (b"a\nb\nc\n", b"")
    assert server.is_complete


@pytest.mark.parametrize("stream", [[C], [], [NotFoundError("removed")]])
async def test_removed_runs_are_read_from_the_history(follow, stream):
    server = Server(pod("terminated", restarts=2), stream, recorded=[A, B, C])
    assert await follow(server, known=False) == (b"a\nb\nc\n", b"")


async def test_silent_run_does_not_hold_back_earlier_lines(follow, monkeypatch):
    monkeypatch.setattr(following, "SILENCE_SECONDS", 0)
    copied = asyncio.Event()

    async def note_copy():
        copied.set()

    server = Server(pod("running", restarts=1), [copied.wait, B, RESTARTED], [B], recorded=[A, B[:-2], note_copy])
    assert await follow(server, known=False) == (b"a\nb\n", b"")


async def test_history_does_not_add_what_tail_left_out(follow):
    server = Server(pod("running"), [RESTARTED], [C], recorded=[A, B, C], previous=[A, B])
    assert await follow(server, known=True) == (b"c\n", b"")


@pytest.mark.parametrize(
    ("restarts", "streams", "previous"),
    [(1, [[C]], None), (1, [[C]], [C]), (2, [[C]], [B]), (0, [[C, RESTARTED], [C]], None)],
)
async def test_run_that_cannot_be_read_is_reported(follow, restarts, streams, previous):
    server = Server(pod("terminated", restarts), *streams, previous=previous)
    assert b"end of run 1 may be missing" in (await follow(server, known=False)).err
    assert not server.is_complete


FAILED = b"failed to read the log: Docker has died\n"
LOST = UnavailableError("lost")
EXITED = pod("terminated", restartPolicy="Never")


def ending(server):
    """Let the command finish when the pod is deleted or has exited, although the last stream fails."""

    async def finish():
        server.exhausted.set()

    server.responses[-1].insert(-1, finish)
    return server


@pytest.mark.parametrize("end", [[LOST], []], ids=["aborted", "ended"])
async def test_the_nodes_error_line_is_a_warning_and_the_log_is_resumed(follow, end):
    server = Server(pod("running"), [A + FAILED, *end], [A, B, EXITED], [B])
    warning = b"warning: pod/web/main: failed to read the log: Docker has died; retrying\n"
    assert await follow(server, known=False) == (b"a\nb\n", warning)
    assert server.is_complete


@pytest.mark.parametrize(
    "responses",
    [[[A, DELETED, LOST]], [[A, EXITED, LOST], [NotFoundError("removed")]]],
    ids=["pod deleted", "container removed"],
)
async def test_a_cut_log_that_cannot_be_resumed_is_reported(follow, responses):
    server = ending(Server(pod("running", restartPolicy="Never"), *map(list, responses)))
    assert b"the last lines may be missing" in (await follow(server, known=False)).err
    assert not server.is_complete


@pytest.mark.parametrize("responses", [[[DELETED, A]], [[A], [DELETED, LOST]]], ids=["at once", "during a second read"])
async def test_a_pod_that_is_deleted_after_its_log_has_ended_is_complete(follow, responses):
    server = ending(Server(pod("running"), *map(list, responses)))
    assert (await follow(server, known=False)).out == b"a\n"
    assert server.is_complete


async def test_a_damaged_log_is_not_retried_for_ever(follow):
    server = ending(Server(EXITED, *([A, FAILED] for _ in range(following.MAX_BREAKS))))
    assert (await follow(server, known=False)).out == b"a\n"
    assert not server.is_complete


def test_the_nodes_error_line_is_not_merged(capsys):
    assert not merged(Paths({"pods/x": [A + FAILED]}), x=True)
    assert capsys.readouterr() == ("a\n", "windlass: pod/x/main: failed to read the log: Docker has died\n")


async def test_denial_is_not_retried(follow):
    with pytest.RaisesGroup(ForbiddenError):
        await follow(Server(pod("running"), [ForbiddenError("no")]), known=True)


@pytest.mark.parametrize(("request_seconds", "expected"), [(0, "one one one"), (0.2, "one one rest"), (5, "one rest")])
def test_logs_are_merged_by_time_and_a_failed_one_is_reported(capsysbinary, monkeypatch, request_seconds, expected):
    """Once reading them one by one has taken too long, the rest are read at once."""
    server = Server(None, [line(1, "a"), line(3, "c")[:-1]], [UnavailableError("down")], [line(2, "\x1b\rb")])
    runs = []

    def run(how, work):
        runs.append(how)
        return asyncio.run(work(server))

    monkeypatch.setattr(merging, "time", SimpleNamespace(monotonic=lambda: len(runs) * request_seconds))
    connection = SimpleNamespace(run_without_loop=partial(run, "one"))
    scope = SimpleNamespace(run_light=partial(run, "rest"), connection=connection)
    sources = [Source("default", name, name, "main") for name in "xyz"]
    assert not print_merged(scope, sources, {}, Printer(prefixes=True, timestamps=False))
    assert capsysbinary.readouterr() == (
        b"[pod/x/main] a\n[pod/z/main] \x1b\rb\n[pod/x/main] c\n",
        b"windlass: pod/y/main: down\n",
    )
    assert runs == expected.split()


class Paths:
    """Responds to each path with lines, with lines and headers, or with an error."""

    user_agent = "test"

    def __init__(self, responses):
        self.responses, self.transport, self.open_files = responses, self, []
        self.connection = self

    def run(self, work):
        return asyncio.run(work(self))

    run_light = run_without_loop = run

    @asynccontextmanager
    async def stream(self, request):
        self.open_files.append(len(list(Path("/dev/fd").iterdir())))
        response = self.responses["/".join(request.path.split("/")[-3:-1]) if "history" in request.path else "live"]
        if isinstance(response, Exception):
            raise response
        lines, headers = response if isinstance(response, tuple) else (response, {})

        async def chunks():
            for one in lines:
                yield one
                await asyncio.sleep(0)

        yield HttpStream(200, headers, chunks())


def merged(scope, **deleted):
    sources = [Source("default", name, name, "main", record={"deleted": value}) for name, value in deleted.items()]
    return print_merged(scope, sources, {}, Printer(prefixes=False, timestamps=False))


LIVE, OFF, EXPIRED = [line(2, "live")], UnavailableError("1 to 2 is off"), NotFoundError("expired")


@pytest.mark.parametrize(
    ("is_deleted", "recorded", "live", "expected"),
    [
        (True, ([line(2, "b")], {"windlass-missing": '["cut"]'}), LIVE, (True, "a b c", "warning: pod/y/main: cut")),
        (True, OFF, LIVE, (False, "a c", "windlass: pod/y/main: 1 to 2 is off")),
        (True, EXPIRED, LIVE, (True, "a c", "warning: pod/y/main: expired")),
        (False, EXPIRED, LIVE, (True, "a live c", "")),
        (False, OFF, LIVE, (True, "a live c", "warning: pod/y/main: only the live log is shown: 1 to 2 is off")),
        (False, OFF, UnavailableError("down"), (False, "a c", "windlass: pod/y/main: 1 to 2 is off")),
    ],
)
def test_what_the_history_lacks_is_reported_or_read_live(capsys, is_deleted, recorded, live, expected):
    scope = Paths({"pods/x": [line(1, "a"), line(3, "c")], "pods/y": recorded, "live": live})
    is_complete = merged(scope, x=True, y=is_deleted)
    out, err = capsys.readouterr()
    assert (is_complete, " ".join(out.split()), err.strip()) == expected


def test_only_expired_logs_are_a_failure():
    assert not merged(Paths({"pods/x": EXPIRED}), x=True)


def test_hundreds_of_long_logs_share_one_file(capsys, monkeypatch):
    monkeypatch.setattr(merging, "MEMORY_BYTES", 1)
    monkeypatch.setattr(merging, "SEQUENTIAL_SECONDS", 0)
    scope = Paths({f"pods/p{n}": [line(k / 100, k) for k in range(n, 900, 300)] for n in range(300)})
    assert merged(scope, **{f"p{n}": True for n in range(300)})
    assert capsys.readouterr().out.split() == [str(number) for number in range(900)]
    assert max(scope.open_files) - min(scope.open_files) < 10


@pytest.mark.parametrize(
    ("state", "policy", "expected"),
    [
        ("running", "Never", False),
        ("terminated", "Never", True),
        ("terminated", "OnFailure", False),
        ("terminated", "Always", False),
    ],
)
def test_following_a_pod_ends_only_if_its_container_is_not_restarted(state, policy, expected):
    assert has_finished(pod(state, restartPolicy=policy), QUERY) is expected
