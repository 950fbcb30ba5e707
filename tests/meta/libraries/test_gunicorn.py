"""The API server replaces the workers' heartbeat file, and recognizes the arbiter's messages by their wording."""

import inspect
import os
import socket
import time
from unittest.mock import Mock

import pytest
from gunicorn import sock
from gunicorn.arbiter import Arbiter
from gunicorn.config import Config
from gunicorn.workers.base import Worker
from gunicorn.workers.workertmp import WorkerTmp

from windlass.apiserver.arbiter_log import WORKER_EXITED, ArbiterLogger
from windlass.apiserver.options import START_FAILED
from windlass.apiserver.server import DeferredWorker


def test_a_worker_can_be_built_from_the_attributes_of_another():
    arguments = {"age": 1, "ppid": 2, "sockets": [], "app": Mock(), "timeout": 3, "cfg": Config(), "log": Mock()}
    assert list(inspect.signature(Worker).parameters) == list(arguments)
    worker = DeferredWorker(*arguments.values())
    worker.tmp.close()
    assert {name: getattr(worker, name) for name in arguments} == arguments
    assert worker.booted is False


def test_a_heartbeat_stores_the_monotonic_time(monkeypatch):
    worker = DeferredWorker(1, os.getpid(), [], None, 3, Config(), Mock())
    with monkeypatch.context() as patch:
        patch.setattr(time, "monotonic", lambda: 1234.0)
        worker.notify()
    assert WorkerTmp.last_update(worker.tmp) == 1234
    worker.tmp.close()


@pytest.mark.parametrize(("last_update", "kills"), [(float("inf"), 0), (float("-inf"), 1)])
def test_the_heartbeat_file_decides_whether_a_worker_is_killed(last_update, kills):
    worker = Mock(aborted=False)
    worker.tmp.last_update.return_value = last_update
    arbiter = Mock(WORKERS={1: worker}, timeout=30)
    Arbiter.murder_workers(arbiter)
    assert arbiter.kill_worker.call_count == kills


def test_a_failed_start_has_the_known_code_and_message():
    assert Arbiter.APP_LOAD_ERROR == START_FAILED
    assert f'error("{WORKER_EXITED}"' in inspect.getsource(Arbiter.reap_workers)


@pytest.mark.filterwarnings("ignore::ResourceWarning")  # gunicorn does not close a socket that it cannot bind
def test_a_port_in_use_is_reported_in_one_line(monkeypatch, capsys):
    monkeypatch.setattr(sock, "time", Mock())  # it sleeps between the attempts
    log = ArbiterLogger.__new__(ArbiterLogger)  # the constructor would configure this process's logging
    log.error_log = Mock()
    config = Config()
    with socket.create_server(("127.0.0.1", 0)) as taken:
        address = f"127.0.0.1:{taken.getsockname()[1]}"
        config.set("bind", [address])
        with pytest.raises(SystemExit):
            sock.create_sockets(config, log)
    log.error_log.error.assert_not_called()
    assert capsys.readouterr().err == f"windlass: cannot listen on {address}: the address is in use or is not local\n"
