"""The Executor with local processes for its pods."""

import asyncio
import concurrent.futures
import gc
import os
import pickle
import signal
import subprocess
import sys
import threading
import time
from functools import partial
from pathlib import Path

import pytest

from tests.support.executor_cluster import LocalCluster, pod_status
from tests.support.repository import ROOT
from tests.support.waiting import wait_until
from windlass import ConfigError, ForbiddenError, NotFoundError, UnavailableError
from windlass_run.executor import BrokenExecutorError, Executor, WorkerLostError, link, pool

PRELUDE = """
import pathlib, sys
from tests.support.executor_cluster import LocalCluster
from windlass_run.executor import Executor
import atexit
atexit.register((cluster := LocalCluster(pathlib.Path.cwd(), setattr)).stop)
"""


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    cluster = LocalCluster(tmp_path, monkeypatch.setattr)
    yield cluster
    cluster.stop()


@pytest.fixture
def start(cluster):
    executors = []

    def start(*arguments, **settings):
        executors.append(Executor(*arguments, image="python", **settings))
        return executors[-1]

    yield start
    for executor in executors:
        executor.__exit__(KeyboardInterrupt, None, None)


@pytest.fixture
def gate(tmp_path):
    """A task that records its process and runs until `gate.open()`."""
    started, opened = tmp_path / "started", tmp_path / "opened"
    started.touch()

    def gate():
        with started.open("a") as file:
            print(os.getpid(), file=file)
        while not opened.exists():
            time.sleep(0.01)
        return "passed"

    def wait_started(count=1):
        return int(wait_until(lambda: started.read_text().split()[count - 1 :], interval=0.01)[0])

    return type(
        "Gate", (), {"task": staticmethod(gate), "open": opened.touch, "wait_started": staticmethod(wait_started)}
    )


def run_script(directory, text):
    (directory / "script.py").write_text(PRELUDE + text)
    environment = os.environ | {"PYTHONPATH": os.pathsep.join([str(ROOT), *sys.path])}
    command = [sys.executable, "script.py"]
    return subprocess.run(command, cwd=directory, env=environment, capture_output=True, text=True, check=False)


def has_ended(pid):
    if sys.platform == "linux":  # small images have no ps
        try:
            return "State:\tZ" in Path(f"/proc/{pid}/status").read_text()
        except FileNotFoundError, ProcessLookupError:
            return True
    state = subprocess.run(["ps", "-o", "stat=", "-p", str(pid)], capture_output=True, text=True, check=False).stdout
    return state.strip()[:1] in ("", "Z")


def test_a_forked_process_exits_and_leaves_the_executor_to_its_parent(tmp_path):
    script = """
import multiprocessing
with Executor(image="python") as executor:
    child = multiprocessing.get_context("fork").Process(target=executor.submit, args=(abs, 0), daemon=True)
    child.start()
    child.join(30)
    print(child.exitcode, executor.submit(abs, -7).result())
"""
    done = run_script(tmp_path, script)
    assert (done.stdout, "cannot use an Executor in a forked process" in done.stderr) == ("1 7\n", True)


def test_closures_run_in_a_reused_worker_whose_job_is_deleted_afterwards(cluster, start):
    factor = 3
    with start(memory="1G") as executor:
        assert executor.submit(lambda x, *, fn: x * factor + fn, 2, fn=1).result() == 7
        (pid,) = {executor.submit(os.getpid).result() for _ in range(3)}
        (job,) = cluster.jobs.values()
        assert job["spec"]["template"]["spec"]["containers"][0]["resources"]["limits"] == {"memory": "1Gi"}
    assert pid != os.getpid()
    assert not cluster.jobs
    with pytest.raises(RuntimeError, match="after shutdown"):
        executor.submit(int)


def test_map_keeps_the_order_and_sends_chunks(start):
    executor = start(2)
    assert list(executor.map(pow, range(9), range(20), chunksize=4)) == [n**n for n in range(9)]
    results = executor.map(lambda n: 1 // n, [1, 1, 1, 0], chunksize=2)
    assert (next(results), next(results)) == (1, 1)
    with pytest.raises(ZeroDivisionError):
        next(results)
    with pytest.raises(ValueError, match="chunksize"):
        executor.map(abs, [1], chunksize=0)


def test_bad_settings_are_rejected_before_a_job_exists(cluster):
    with pytest.raises(ValueError, match="max_workers must be greater than 0"):
        Executor(0)
    with pytest.raises(ConfigError, match="gpu is not a setting"):
        Executor(gpu=1)
    assert not cluster.keepers


def test_an_exception_keeps_its_type_and_has_the_remote_traceback(start):
    class OwnError(Exception):
        pass

    def fail():
        raise OwnError(7)

    executor = start()
    error = executor.submit(fail).exception()
    assert (type(error), error.args) == (OwnError, (7,))
    assert f'File "{__file__}", line {fail.__code__.co_firstlineno + 1}, in fail\n    raise OwnError(7)\n' in str(
        error.__cause__
    )
    assert executor.submit(sys.exit, 4).exception().code == 4


def test_what_cannot_be_pickled_fails_only_its_future(cluster, start):
    class TwoArgumentsError(Exception):
        def __init__(self, first, second):
            super().__init__(first)

    class Unloadable:
        def __reduce__(self):
            return int, ("unloadable",)

    def fail(make):
        raise make()

    executor = start()
    assert "cannot pickle" in str(executor.submit(id, threading.Lock()).exception())
    assert "cannot pickle" in str(executor.submit(lambda: threading.Lock()).exception())  # noqa: PLW0108
    assert "unloadable" in str(executor.submit(id, Unloadable()).exception())
    assert "unloadable" in str(executor.submit(Unloadable).exception())
    error = executor.submit(fail, lambda: KeyError(threading.Lock())).exception()
    assert (type(error), "KeyError" in str(error.__cause__)) == (pickle.PicklingError, True)
    error = executor.submit(fail, lambda: TwoArgumentsError("one", "two")).exception()
    assert (type(error), "TwoArgumentsError: one" in str(error.__cause__)) == (TypeError, True)
    assert (executor.submit(abs, -1).result(), len(cluster.streams)) == (1, 1)


def test_output_of_any_origin_is_shown_before_the_result(start, capsys):
    def talk():
        print("é" * 200_000)
        os.write(1, b"\x00\xff raw\n")
        subprocess.run(["sh", "-c", "cat; echo child >&2"], check=True)
        print("no newline", end="")
        return sys.stdin.read()

    assert start().submit(talk).result() == ""
    out, err = capsys.readouterr()
    assert (out.count("é"), out.lstrip("é"), err) == (200_000, "\n\x00\ufffd raw\nno newline", "child\n")


def test_a_payload_of_many_frames_arrives_whole(start):
    data = os.urandom(5_000_001)
    assert start().submit(lambda data: data[::-1], data).result() == data[::-1]


async def test_an_event_loop_can_use_it(start):
    assert await asyncio.get_running_loop().run_in_executor(start(), pow, 2, 5) == 32


def test_only_waiting_tasks_can_be_cancelled(start, gate, tmp_path):
    executor = start()
    running, waiting = executor.submit(gate.task), executor.submit((tmp_path / "ran").touch)
    gate.wait_started()
    assert (running.cancel(), waiting.cancel()) == (False, True)
    gate.open()
    assert executor.submit(int).result() == 0
    assert not (tmp_path / "ran").exists()


def test_shutdown_without_waiting_finishes_the_running_task_and_cancels_the_others(cluster, start, gate):
    executor = start()
    running, waiting = executor.submit(gate.task), executor.submit(int)
    gate.wait_started()
    executor.shutdown(wait=False, cancel_futures=True)
    assert (waiting.cancelled(), len(cluster.jobs)) == (True, 1)
    gate.open()
    assert running.result() == "passed"
    wait_until(lambda: not cluster.jobs)


def test_shutdown_does_not_cancel_the_task_for_an_idle_worker(start, gate):
    executor = start()
    executor.submit(int).result()
    wait_until(lambda: not executor._pool._unfinished)
    futures = [executor.submit(gate.task) for _ in range(2)]
    executor.shutdown(wait=False, cancel_futures=True)
    assert [future.cancelled() for future in futures] == [False, True]


def test_a_callback_may_shut_down(cluster, start, gate):
    executor, returned = start(), threading.Event()
    executor.submit(gate.task).add_done_callback(lambda _: (executor.shutdown(), returned.set()))
    gate.open()
    wait_until(lambda: returned.is_set() and not cluster.jobs)


def test_a_collected_executor_finishes_its_tasks_and_deletes_its_jobs(cluster):
    executor = Executor(image="python")
    future, ended = executor.submit(abs, -2), executor._pool.ended
    del executor
    gc.collect()
    ended.result()
    assert (future.result(), cluster.jobs) == (2, {})


def test_ctrl_c_ends_the_running_task(cluster, start, gate):
    executor = start()
    future, pid = executor.submit(gate.task), gate.wait_started()
    with pytest.raises(KeyboardInterrupt), executor:
        raise KeyboardInterrupt
    assert (str(future.exception()), cluster.jobs) == ("the executor was interrupted", {})
    wait_until(partial(has_ended, pid))


def test_a_script_shares_its_initialized_globals_and_finishes_its_tasks_at_exit(tmp_path):
    script = """
model, cache, scale = None, {}, 2
def load(name):
    global model
    model, cache["size"] = name, 5
    return sys.stdin  # cannot be pickled
def predict():
    print(model, cache["size"] * scale)
executor = Executor(image="python", initializer=load, initargs=("bert",))
executor.submit(predict)
scale = 3
executor.submit(predict)
atexit.register(lambda: print(cluster.jobs))
"""
    result = run_script(tmp_path, script)
    assert (result.stdout, result.stderr, result.returncode) == ("bert 10\nbert 15\n{}\n", "", 0)


def test_a_failing_initializer_breaks_the_executor(cluster, start, gate):
    executor = start(2, initializer=lambda wait: wait() and 1 / 0, initargs=(gate.task,))
    future = executor.submit(int)
    gate.open()
    with pytest.raises(concurrent.futures.BrokenExecutor, match="the initializer failed: ZeroDivisionError"):
        future.result()
    with pytest.raises(BrokenExecutorError):
        executor.submit(int)
    wait_until(lambda: not cluster.jobs)


@pytest.mark.parametrize("retries", [0, 4])
def test_a_task_that_ends_its_worker_is_retried_and_then_fails_alone(cluster, start, tmp_path, retries):
    def crash():
        with (tmp_path / "attempts").open("a") as file:
            file.write("x")
        os._exit(3)

    executor = start(retries=retries)
    crashing, other = executor.submit(crash), executor.submit(abs, -1)
    with pytest.raises(WorkerLostError, match=rf"was lost: its process exited with 3 \(attempt {retries + 1}\)"):
        crashing.result()
    assert (other.result(), len((tmp_path / "attempts").read_text()), len(cluster.keepers)) == (1, retries + 1, 1)


def test_a_killed_pod_gives_the_reason_and_is_replaced_when_there_is_a_task(cluster, start, gate):
    executor = start(retries=0, memory="64M")
    future, pid = executor.submit(gate.task), gate.wait_started()
    killed = pod_status("Failed", terminated={"exitCode": 137, "reason": "OOMKilled"})
    cluster.status = lambda number: killed if number == 0 else None
    os.kill(pid, signal.SIGKILL)
    assert "its pod was killed for lack of memory: it needed more than 64Mi" in str(future.exception())
    assert not cluster.jobs
    assert (executor.submit(abs, -1).result(), len(cluster.keepers)) == (1, 2)


def test_after_a_lost_connection_the_old_worker_is_killed_and_its_task_runs_again(cluster, start, gate, caplog):
    future, pid = start().submit(gate.task), gate.wait_started()
    cluster.errors = [("list", UnavailableError("restarting"))] * 2 + [("exec", NotFoundError("no container"))]
    cluster.streams[0].cut()
    gate.wait_started(2)
    wait_until(partial(has_ended, pid))
    gate.open()
    assert (future.result(), len(cluster.keepers)) == ("passed", 1)
    assert "its connection was closed; its task will run again" in caplog.text


def test_on_a_half_open_connection_the_pod_exits_with_0_and_the_client_notices(cluster, start, gate):
    future = start(grace_period=2, retries=0).submit(gate.task)
    gate.wait_started()
    cluster.streams[-1].is_half_open = True
    assert isinstance(future.exception(), WorkerLostError)
    assert [*cluster.keepers.values()][-1].wait() == 0


def test_a_pod_whose_client_never_connects_exits_with_0(tmp_path):
    assert subprocess.run([sys.executable, "-c", link.KEEPER, tmp_path / "none", "0.1"], check=False).returncode == 0


def test_heartbeats_continue_while_a_task_and_a_callback_block(cluster, start, gate, monkeypatch):
    executor, release = start(grace_period=4), threading.Event()
    executor.submit(gate.task).add_done_callback(lambda _: release.wait())
    pid = gate.wait_started()
    gate.open()
    frozen = executor.submit(lambda: os.kill(os.getpid(), signal.SIGSTOP))  # no thread of it runs, as under a held GIL
    heartbeat, seen = Path(cluster.root, *cluster.jobs, "heartbeat"), set()
    try:
        wait_until(lambda: seen.add(heartbeat.stat().st_mtime) or len(seen) > link.HEARTBEATS_PER_GRACE + 5)
        os.kill(pid, signal.SIGCONT)
    finally:
        release.set()
    assert (frozen.result(), len(cluster.streams)) == (None, 1)
    assert [keeper.poll() for keeper in cluster.keepers.values()] == [None]


def admission(reason, message):
    return {"conditions": [{"type": "Admitted", "status": "False", "reason": reason, "message": message}]}


def waiting(reason):
    return lambda number: pod_status("Pending", waiting={"reason": reason, "message": "details"})


@pytest.mark.parametrize(
    ("state", "settings", "message"),
    [
        ({"status": waiting("ImagePullBackOff")}, {}, "ImagePullBackOff: details"),
        ({"status": waiting("ErrImagePull")}, {"start_timeout": 0}, "ErrImagePull: details"),
        ({"has_pods": False, "events": [{"message": "exceeded quota"}]}, {"start_timeout": 0}, "exceeded quota"),
        ({"has_pods": False}, {"start_timeout": 0}, "did not start within `start_timeout`"),
        ({"has_pods": False, "job_status": {"conditions": [{"type": "Complete", "status": "True"}]}}, {}, "cancelled"),
        (
            {"has_pods": False, "job_status": admission("NoQueue", "no such Queue")},
            {"start_timeout": 0},
            "no such Queue",
        ),
        ({"errors": [("submit", ConfigError("no Secret"))] * 2}, {}, "no Secret"),
        ({"errors": [("submit", NotFoundError("no namespace"))] * 2}, {}, "no namespace"),
        ({"errors": [("exec", ForbiddenError("cannot exec"))] * 2}, {}, "cannot exec"),
        ({"rewrite": lambda word: word.replace("!=", "==")}, {}, f"but needs the client's {link.PYTHON}"),
    ],
)
def test_workers_that_cannot_start_break_the_executor(cluster, start, monkeypatch, state, settings, message):
    monkeypatch.setattr("windlass_run.executor.hosts.EXPLANATION_SECONDS", 0)
    vars(cluster).update(state)
    executor = start(2, **settings)
    with pytest.raises(BrokenExecutorError, match=f"no worker can start: .*{message}"):
        executor.submit(int).result()
    executor.shutdown()
    assert not cluster.jobs


def test_a_worker_that_cannot_start_is_reported_and_tried_again_while_another_works(
    cluster, start, gate, monkeypatch, caplog
):
    monkeypatch.setattr(pool, "PAUSE_SECONDS", 0.01)
    cluster.status = lambda number: waiting("ImagePullBackOff")(number) if number else None
    executor = start(2)
    futures = [executor.submit(gate.task) for _ in range(2)]
    gate.wait_started()
    wait_until(lambda: cluster.polls > 5)
    cluster.status = lambda number: None
    gate.wait_started(2)
    gate.open()
    assert [future.result() for future in futures] == ["passed"] * 2
    assert caplog.messages == ["a worker cannot start: ImagePullBackOff: details"]


def test_waiting_in_a_queue_is_reported_once_and_has_no_timeout(cluster, start, caplog):
    cluster.has_pods, cluster.job_status = False, admission("WaitingForTurn", "3rd in the Queue vision")
    executor = start(2, start_timeout=0.5)
    future = executor.submit(int)
    polls = wait_until(lambda: caplog.messages and cluster.polls)
    wait_until(lambda: cluster.polls > polls + 4)
    executor.shutdown(cancel_futures=True)
    assert concurrent.futures.wait([future], timeout=0).done == {future}
    assert (future.cancelled(), cluster.jobs) == (True, {})
    assert caplog.messages == ["a worker is waiting: 3rd in the Queue vision"]


def test_shutdown_returns_if_the_cluster_is_unreachable(cluster, start, caplog):
    with start() as executor:
        executor.submit(int).result()
        cluster.errors = [("delete", UnavailableError("no route"))]
    assert (len(cluster.jobs), cluster.errors) == (1, [])
    assert "which ends after `grace_period`: no route" in caplog.text


@pytest.mark.long
def test_the_cached_functions_of_a_script_keep_their_caches_in_a_worker(tmp_path):
    script = """
import functools, urllib.parse
@functools.lru_cache(maxsize=50)
def fib(n):
    return n if n < 2 else fib(n - 1) + fib(n - 2)
class Model:
    @functools.cache
    def size(self):
        return fib(10)
with Executor(image="python") as executor:
    call = lambda *words: executor.submit(*words).result(60)
    print(call(fib, 30), call(lambda: fib.cache_info()[1:]), call(lambda: fib) is fib, call(Model).size())
    print(call(lambda split: split is urllib.parse.urlsplit, urllib.parse.urlsplit))
    @functools.cache
    def fib(n):
        return -n
    print(call(fib, 30))
"""
    done = run_script(tmp_path, script)
    assert done.stdout == "832040 (31, 50, 31) True 55\nTrue\n-30\n", done.stderr


def test_dask_finds_the_number_of_workers_where_the_standard_executors_have_it(start):
    assert start(2)._max_workers == concurrent.futures.ThreadPoolExecutor(2)._max_workers


def test_annotations_may_name_types_that_only_type_checkers_import(tmp_path):
    script = """
import dataclasses, functools, threading, typing
if typing.TYPE_CHECKING:
    from decimal import Decimal

unpicklable = threading.Lock()

@dataclasses.dataclass
class Order:
    price: Decimal
    extras: list[Decimal]

def total(order: Order, count: Decimal = 3, *, fee: Decimal | None = 1) -> Decimal:
    return order.price + total(order, count - 1) if count else fee

@functools.cache
def double(price: Decimal) -> Order:
    return Order(price * 2, [])

with Executor(image="python") as executor:
    print(executor.submit(total, Order(2, [])).result(), executor.submit(double, 2).result())
"""
    done = run_script(tmp_path, script)
    assert (done.stdout, done.stderr) == ("7 Order(price=4, extras=[])\n", "")
