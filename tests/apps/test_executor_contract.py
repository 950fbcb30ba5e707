"""CPython's own tests of `concurrent.futures`, which `.ci/setup apps` unpacks, with Windlass's Executor.

Every test of the classes in SUITES runs, unless NOT_APPLICABLE gives a reason. The suite's other classes do not use an
executor (FutureTests), or need threads that share the client's memory (ThreadPool*).
"""

import importlib
import multiprocessing
import os
import pkgutil
import shutil
import sys
import time
import unittest
import uuid
from concurrent.futures.process import BrokenProcessPool
from pathlib import Path
from types import SimpleNamespace

import pytest

from tests.support.cluster import Cluster
from tests.support.executor_cluster import worker_base
from tests.support.needs import not_applicable, not_applicable_if, unavailable
from tests.support.repository import ROOT
from windlass.testing.ports import free_port
from windlass_run.executor import Executor, WorkerLostError

pytestmark = [pytest.mark.root, pytest.mark.busybox]
sys.path.insert(0, str(ROOT / "build/apps/cpython"))
try:
    suite = importlib.import_module("test.test_concurrent_futures")
except ModuleNotFoundError:
    unavailable("CPython's tests are missing; run `.ci/setup apps`")
SUITES = (
    "ProcessPoolExecutorTest",  # includes ExecutorTest
    "ProcessPoolShutdownTest",  # includes ExecutorShutdownTest
    "InitializerMixin",
    "FailingInitializerMixin",
    "WaitTests",
    "AsCompletedTests",
    "ExecutorDeadlockTest",
)
NOT_APPLICABLE = {
    "reads the private processes, threads or queues of ProcessPoolExecutor": (
        "test_killed_child test_saturation test_idle_process_reuse_one test_idle_process_reuse_multiple "
        "test_processes_terminate test_context_manager_shutdown test_del_shutdown test_shutdown_no_wait "
        "test_shutdown_deadlock_pickle test_broken_process_pool_traceback test_python_finalization_error"
    ),
    "tests an option or a limit of ProcessPoolExecutor": (
        "test_max_tasks_per_child test_max_tasks_per_child_defaults_to_spawn_context test_max_tasks_early_shutdown "
        "test_max_workers_too_large test_max_tasks_per_child_pending_tasks_gh115634 "
        "test_failed_worker_replacement_breaks_pool test_force_shutdown_during_max_tasks_worker_exit "
        "test_gc_during_max_tasks_worker_exit_gh152967 test_shutdown_no_wait_max_tasks_gh119592 "
        "test_shutdown_gh_132969_case_1 test_shutdown_gh_132969_case_2"
    ),
    "tests a method that only ProcessPoolExecutor has": (
        "test_kill_workers test_terminate_workers test_force_shutdown_workers test_force_shutdown_workers_dead_workers "
        "test_force_shutdown_workers_invalid_op test_force_shutdown_workers_not_started_yet "
        "test_force_shutdown_workers_stops_pool"
    ),
    "needs a multiprocessing.Manager on the worker's machine": "test_ressources_gced_in_workers",
    "expects an unpickling error to break the pool; here it fails only its future": (
        "test_exit_at_task_unpickle test_error_at_task_unpickle test_error_during_result_unpickle_in_result_handler "
        "test_exit_during_result_unpickle_in_result_handler"
    ),
}
SITECUSTOMIZE = """
import concurrent.futures, functools, logging, windlass_run.executor
concurrent.futures.Contract = functools.partial(windlass_run.executor.Executor, image={image!r})
logging.getLogger("windlass_run").disabled = True
"""
"""Some tests start an interpreter that imports the class by its name from `concurrent.futures`, and expect no stderr."""

MODULES = [importlib.import_module(found.name) for found in pkgutil.iter_modules(suite.__path__, f"{suite.__name__}.")]


def find(name):
    return next(vars(module)[name] for module in MODULES if name in vars(module))


def cases():
    reasons = {name: reason for reason, names in NOT_APPLICABLE.items() for name in names.split()}
    for mixin in SUITES:
        for name in unittest.TestLoader().getTestCaseNames(find(mixin)):
            marks = not_applicable_if(name in reasons, reasons.get(name, ""))
            yield pytest.param(mixin, name, marks=marks, id=f"{mixin}.{name}")


class Contract(Executor):
    """Adds a private name that the tests read, and waits for a worker, since their timing assumes one."""

    image = ""
    events = Path()
    _broken = property(lambda self: self._pool._failure)

    def __init__(self, max_workers, mp_context=None, **settings):
        super().__init__(max_workers, image=self.image, retries=0, volumes=[f"{self.events}:/events:ro"], **settings)
        if "initializer" not in settings:
            self.submit(int).result()


def create_event(_test):
    """Return an event that the client sets and a worker waits for."""
    name = uuid.uuid4().hex

    def wait():
        while not Path("/events", name).exists():
            time.sleep(0.01)
        return True

    return SimpleNamespace(set=(Contract.events / name).touch, wait=wait)


@pytest.fixture(scope="module")
def contract(tmp_path_factory):
    """Start a cluster, and push an image with the standard library, since workers import the tests' functions."""
    root = tmp_path_factory.mktemp("contract")
    project = root / "project"
    tests = Path(importlib.import_module("test").__file__).parent
    for package in ("support", "test_concurrent_futures", "test_importlib/metadata"):
        shutil.copytree(tests / package, project / "test" / package)
    shutil.copy(tests / "__init__.py", project / "test")
    (project / "requirements.txt").touch()
    Contract.events = root / "events"
    Contract.events.mkdir()
    variables = {"KUBECONFIG": f"{root}/data/admin.kubeconfig", "XDG_CACHE_HOME": f"{root}/cache"}
    cluster = Cluster(root / "data", free_port(), os.environ | variables, runtime="process")
    try:
        cluster.up()
        cluster.wait_untainted()
        base = worker_base(root / "base.tar", is_complete=True)
        Contract.image = cluster.windlass("images", "build", str(project), f"--base={base}").stdout.strip()
        (root / "sitecustomize.py").write_text(SITECUSTOMIZE.format(image=Contract.image))
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("KUBECONFIG", variables["KUBECONFIG"])
            patch.chdir(root)
            yield root
        assert cluster.get("jobs", "-n", "default")["items"] == []
    finally:
        cluster.down("--purge")


@pytest.mark.parametrize(("mixin", "name"), list(cases()))
def test_cpython(contract, monkeypatch, mixin, name):
    for module in MODULES:
        if vars(module).get("BrokenProcessPool") is BrokenProcessPool:  # a crash fails only its task
            monkeypatch.setattr(module, "BrokenProcessPool", WorkerLostError)
        if run := vars(module).get("assert_python_ok"):
            path = os.pathsep.join([str(contract), *sys.path])
            monkeypatch.setattr(
                module, "assert_python_ok", lambda *words, run=run, path=path: run(*words, PYTHONPATH=path)
            )
    own = {"executor_type": Contract, "get_context": lambda self: multiprocessing.get_context()}
    own["create_event"] = create_event
    if name == "test_traceback":  # a worker can import CPython's class, but not the one below
        own["_test_traceback"] = find(mixin)._test_traceback
    bases = dict.fromkeys([find(mixin), find("ExecutorMixin"), find("BaseTestCase")])
    result = type(mixin, tuple(bases), own)(name).run()
    assert result.wasSuccessful(), "".join(text for _, text in result.errors + result.failures)
    if result.skipped:
        not_applicable(result.skipped[0][1])
