"""Windlass' pytest fixtures. This is a separate package, because every pytest run in the environment imports it.

It imports Windlass only when a test requests a cluster, so other tests are not slowed down. See docs/extend/testing.md.
"""

import gc
import logging
import sys
from collections.abc import Callable, Generator, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from importlib import metadata
from importlib.machinery import ModuleSpec, PathFinder
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest

if TYPE_CHECKING:
    from windlass.testing.cluster import InProcessCluster
    from windlass_pytest.client_defaults import ClientDefaults

MARKER = "windlass(**options): options of the fixture `windlass_cluster`, see windlass.testing.cluster.ClusterOptions"
CLUSTER_FIXTURES = frozenset({"windlass_cluster_factory", "windlass_module_cluster", "windlass_session_cluster"})
"""The other fixtures depend on one of these."""
_SHARED = pytest.StashKey[dict[str | None, Callable[[], None]]]()
"""For each running module or session fixture, a function that points the clients' defaults at its cluster."""
_STARTED = pytest.StashKey["list[InProcessCluster]"]()
"""The clusters that a test's factory has started."""


class _Unrewritten:
    """Imports Windlass' modules without assertion rewriting, except for the conformance suites and fakes.

    pytest rewrites every module of a distribution that has a pytest plugin. Recompiling all of Windlass would take
    longer than the rest of a short run.
    """

    def __init__(self) -> None:
        self._packages = {"windlass"}
        for distribution in metadata.distributions(name="windlass-orchestrator"):  # `import windlass` is slow
            self._packages.update((distribution.read_text("top_level.txt") or "").split())

    def find_spec(self, name: str, path: Sequence[str] | None = None, _target: object = None) -> ModuleSpec | None:
        """See `importlib.abc.MetaPathFinder`."""
        is_own = name.partition(".")[0] in self._packages
        has_assertions = name.startswith("windlass.testing") and not name.startswith("windlass.testing.cluster")
        return PathFinder.find_spec(name, path) if is_own and not has_assertions else None


class _Loggers(dict[str, Any]):
    """pytest iterates over all loggers before each step of a test, while a cluster's thread may be creating one."""

    def values(self) -> Any:
        """Return a copy."""
        return list(super().values())


@pytest.hookimpl(tryfirst=True)
def pytest_load_initial_conftests(early_config: pytest.Config) -> None:
    """Have Windlass imported as it was compiled when it was installed."""
    finder = _Unrewritten()
    sys.meta_path.insert(0, finder)
    early_config.add_cleanup(lambda: sys.meta_path.remove(finder))


def pytest_configure(config: pytest.Config) -> None:
    """Register the marker."""
    config.addinivalue_line("markers", MARKER)


def pytest_collection_finish(session: pytest.Session) -> None:
    """Import the cluster's parts if a test that is to run has a cluster: else the first one's time would be theirs."""
    wanted = any(CLUSTER_FIXTURES.intersection(getattr(item, "fixturenames", ())) for item in session.items)
    if wanted and not session.config.getoption("collectonly"):
        from windlass.gc_tuning import seldom_collecting  # noqa: PLC0415 - see the module's docstring

        with suppress(Exception), seldom_collecting():  # the fixtures meet the same error, and fail only their tests
            from windlass.testing.cluster.parts import import_parts  # noqa: PLC0415

            import_parts()
            _freeze_imports()


def _freeze_imports() -> None:
    """Exempt the imported modules from garbage collection, which would traverse them five times in a short run."""
    from windlass_pytest.client_libraries import ADAPTERS  # noqa: PLC0415 - see the module's docstring

    gc.freeze()
    if ADAPTERS.keys() & sys.modules.keys():
        # The adapters would not find a frozen client, and it would keep its server. This leaves every object in the
        # oldest generation, which only full collections traverse.
        gc.unfreeze()


def _marked_options(request: pytest.FixtureRequest) -> dict[str, Any]:
    """Return the options of the nearest markers; a test's own win over its class' and module's."""
    options: dict[str, Any] = {}
    for marker in request.node.iter_markers("windlass"):
        if marker.args:
            raise pytest.UsageError("windlass: give options by name, as in @pytest.mark.windlass(nodes=3)")
        options = {**marker.kwargs, **options}
    return options


@pytest.fixture(scope="session")
def _windlass_client_defaults() -> ClientDefaults:
    from windlass_pytest.client_defaults import ClientDefaults  # noqa: PLC0415 - see the module's docstring

    logging.root.manager.loggerDict = _Loggers(logging.root.manager.loggerDict)
    return ClientDefaults()


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    """If both shared clusters are running, point the clients at the one that the test uses, before its fixtures run."""
    shared = item.config.stash.get(_SHARED, {})
    for name in ("windlass_session_cluster", "windlass_module_cluster"):
        if name in shared and name in getattr(item, "fixturenames", ()):
            shared[name]()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Name `complete_jobs` if a test fails while a Job runs. Another client, such as Helm, may have waited for it."""
    report = yield
    if report.when != "call" or not report.failed or "complete_jobs" in report.longreprtext:
        return report
    fixtures = getattr(item, "funcargs", {})
    shared = [fixtures[name] for name in ("windlass_module_cluster", "windlass_session_cluster") if name in fixtures]
    for cluster in (*item.stash.get(_STARTED, ()), *shared):
        from windlass.testing.cluster.timeouts import hint_after_failure  # noqa: PLC0415 - see the module's docstring

        with suppress(Exception):  # the test may have stopped or broken its cluster, and its own failure comes first
            if not cluster.options.complete_jobs:
                hint = hint_after_failure(cluster.client)
                if hint:
                    report.sections.append(("Windlass", hint))
    return report


@contextmanager
def _shared_cluster(request: pytest.FixtureRequest, options: dict[str, Any]) -> Iterator[InProcessCluster]:
    from windlass.testing.cluster import ClusterOptions, InProcessCluster  # noqa: PLC0415 - see the module's docstring

    defaults = request.getfixturevalue("_windlass_client_defaults")
    directory = request.getfixturevalue("tmp_path_factory").mktemp("windlass")
    with InProcessCluster(directory, ClusterOptions(**options)) as cluster, defaults.leading_to(cluster):
        shared = request.config.stash.setdefault(_SHARED, {})
        shared[request.fixturename] = partial(defaults.prefer, cluster)
        yield cluster
        del shared[request.fixturename]


@pytest.fixture
def windlass_cluster_factory(
    request: pytest.FixtureRequest,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    _windlass_client_defaults: ClientDefaults,
) -> Iterator[Callable[..., InProcessCluster]]:
    """Start clusters with `factory(nodes=3, ...)`.

    Clients' defaults lead to the first. They are stopped after the test.
    """
    from windlass.testing.cluster import ClusterOptions, InProcessCluster  # noqa: PLC0415 - see the module's docstring

    with ExitStack() as stack:
        count = 0
        started = request.node.stash.setdefault(_STARTED, [])
        stack.callback(started.clear)

        def start(**options: Any) -> InProcessCluster:
            nonlocal count
            count += 1
            cluster = InProcessCluster(tmp_path / f"windlass-{count}", ClusterOptions(**options))
            stack.enter_context(cluster)
            started.append(cluster)
            if count == 1:
                # The test may set the variable too, and `monkeypatch` must then restore the value from before the
                # cluster.
                monkeypatch.setenv("KUBECONFIG", str(cluster.kubeconfig))
                stack.enter_context(_windlass_client_defaults.leading_to(cluster))
            return cluster

        yield start


@pytest.fixture
def windlass_cluster(
    request: pytest.FixtureRequest,
    windlass_cluster_factory: Callable[..., InProcessCluster],
    _windlass_client_defaults: ClientDefaults,
) -> Iterator[InProcessCluster]:
    """Run a cluster for one test, with the options of `@pytest.mark.windlass(...)`."""
    cluster = windlass_cluster_factory(**_marked_options(request))
    with _windlass_client_defaults.leading_to(cluster):  # another fixture may have started the factory's first
        yield cluster


@pytest.fixture(scope="module")
def windlass_module_cluster(request: pytest.FixtureRequest) -> Iterator[InProcessCluster]:
    """Run one cluster for a module's tests, with the options of `pytestmark = pytest.mark.windlass(...)`."""
    with _shared_cluster(request, _marked_options(request)) as cluster:
        yield cluster


@pytest.fixture(scope="session")
def windlass_session_options() -> dict[str, Any]:
    """Return the options of `windlass_session_cluster`. Override this fixture in conftest.py to set them."""
    return {}


@pytest.fixture(scope="session")
def windlass_session_cluster(
    request: pytest.FixtureRequest, windlass_session_options: dict[str, Any]
) -> Iterator[InProcessCluster]:
    """Run one cluster for all tests."""
    with _shared_cluster(request, windlass_session_options) as cluster:
        yield cluster


@pytest.fixture
def windlass_kubeconfig(windlass_cluster: InProcessCluster) -> str:
    """Return the path of the kubeconfig of the test's cluster, to which the defaults of all clients lead."""
    return str(windlass_cluster.kubeconfig)
