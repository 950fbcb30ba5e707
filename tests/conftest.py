"""What all tests share: the markers for what a machine must have, an isolated network, and the levels and order of the tests."""

import gc
import os
import subprocess
from collections import defaultdict
from collections.abc import Iterator
from contextlib import ExitStack, nullcontext
from pathlib import Path
from unittest.mock import patch

import pytest
from hypothesis import HealthCheck, settings
from hypothesis.internal.conjecture import providers

from windlass.gc_tuning import YOUNG, seldom_collecting
from windlass.testing.netns import private_network

pytest.register_assert_rewrite("tests.support")

from tests import levels  # noqa: E402 - after tests.support is registered
from tests.support.machine_state import neutral_settings  # noqa: E402
from tests.support.needs import KERNEL, NEEDS, lacks_for, lacks_private_network, unavailable  # noqa: E402
from tests.support.preloading import fork_server  # noqa: E402
from tests.support.sizes import examples  # noqa: E402

pytest_plugins = ["tests.support.stalls.plugin"] if os.environ.get("WINDLASS_STALLS") else []

# How long an example takes says how busy the machine is, not whether the code is right.
settings.register_profile(
    "windlass",
    max_examples=examples(40),
    deadline=None,
    suppress_health_check=[HealthCheck.too_slow],
    derandomize=examples(1) == 1,
)
settings.load_profile("windlass")
if settings.default.derandomize:
    # Hypothesis also draws the literals of all imported modules, which depend on what the worker has run before.
    providers._get_local_constants = lambda: providers._local_constants


UPLINK = (
    "link add uplink type veth peer name wire",
    "link set wire up",
    "link set uplink up",
    "address add 192.0.2.250/24 dev uplink",
)


DOWNLOADING_FOLDERS = frozenset({"apps", "reference", "vm"})
"""Their tests install programs, for which they need the user's proxy, mirrors and caches."""


@pytest.fixture(scope="session", autouse=True)
def user_settings(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    """Hide the user's home, variables, time zone and umask. A test of one of them sets it itself."""
    downloads = _folder(request.session.items[0]) in DOWNLOADING_FOLDERS
    with nullcontext() if downloads else neutral_settings(tmp_path_factory.mktemp("home")):
        yield


@pytest.fixture(scope="module", autouse=True)
def plugin_variables() -> Iterator[None]:
    """Undo what a command in this process sets for its children. The tests of later files would load those plugins."""
    before = {name: os.environ.get(name) for name in ("WINDLASS_PLUGINS_DIR", "WINDLASS_INHERITED_CONFIG")}
    yield
    for name, value in before.items():
        os.environ.pop(name, None)
        if value is not None:
            os.environ[name] = value


FORK_SERVER = pytest.StashKey[dict[str, str]]()


@pytest.fixture(scope="session", autouse=True)
def forked_commands(request: pytest.FixtureRequest, user_settings: None) -> Iterator[None]:
    """Send `windlass` commands to this worker's fork server, which outlasts the groups of tests."""
    if _folder(request.session.items[0]) in DOWNLOADING_FOLDERS:
        yield
        return
    config = request.config
    if FORK_SERVER not in config.stash:
        stack = ExitStack()
        config.add_cleanup(stack.close)
        config.stash[FORK_SERVER] = stack.enter_context(fork_server(os.environ))
    with pytest.MonkeyPatch.context() as patch:
        for name, value in config.stash[FORK_SERVER].items():
            patch.setenv(name, value)
        yield


@pytest.fixture(scope="session", autouse=True)
def isolated_network(forked_commands: None) -> Iterator[None]:
    """If permitted, run the tests in a network namespace of their own, with a link that leads nowhere.

    Ports, links and firewall rules then belong to one group of tests, and the machine's own stay untouched.
    """
    if lacks_private_network():
        yield
        return
    with private_network():
        # Links get no link-local address: whenever one comes or goes, Chromium aborts requests with ERR_NETWORK_CHANGED.
        if (mode := Path("/proc/sys/net/ipv6/conf/default/addr_gen_mode")).exists():
            mode.write_text("1")
        for command in UPLINK:
            subprocess.run(["ip", *command.split()], check=True)
        yield


@pytest.fixture(scope="session", autouse=True)
def switched_on_features(isolated_network: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[bool]:
    """With WINDLASS_ALL_FEATURES=1, every API server has full auditing, OIDC and a plugin's middleware."""
    if os.environ.get("WINDLASS_ALL_FEATURES") != "1":
        yield False
        return
    from tests.support.features import all_features

    with all_features(tmp_path_factory.mktemp("features")) as features, patch.dict(os.environ, features.environment):
        yield True


@pytest.fixture(scope="session")
def outside() -> tuple[str, ...]:
    """What a command that needs the machine's own network starts with: the parent process has stayed there."""
    return () if lacks_private_network() else ("nsenter", f"--net=/proc/{os.getppid()}/ns/net")


SLOW_FOLDERS = ("e2e", "integration", "conformance")
"""In the order in which they run: the longest groups start first, so that all workers finish together."""
LONGEST_GROUPS = (
    "fleet",
    "process",
    "docker",
    "test_shop-process",
    "test_hosts-docker",
    "test_hosts-process",
    "hollow",
)


def _folder(item: pytest.Item) -> str:
    return item.path.relative_to(Path(__file__).parent).parts[0]


def _rank(item: pytest.Item) -> int:
    folder = _folder(item)
    return SLOW_FOLDERS.index(folder) if folder in SLOW_FOLDERS else len(SLOW_FOLDERS)


def _group(item: pytest.Item) -> str:
    """Return the name of the item's group: tests that run one after another in one worker. By default, its file."""
    marker = item.get_closest_marker("xdist_group")
    return marker.args[0] if marker else str(item.path)


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Spare `make test` the import of files that have no quick test."""
    if config.option.markexpr != "quick" or not collection_path.match("test_*.py"):
        return None
    return None if levels.can_have_quick_tests(str(collection_path.relative_to(config.rootpath))) else True


def _mark_level(item: pytest.Item) -> None:
    markers = {marker.name for marker in item.iter_markers()}
    level = levels.level_of(item.nodeid, markers, markers & NEEDS.keys())
    item.add_marker(getattr(pytest.mark, level)(derived=True))


@pytest.hookimpl(wrapper=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> Iterator[None]:
    """Keep each group together. Sorts last, after pytest has ordered the tests by their fixtures' parameters."""
    for item in items:
        item.add_marker(pytest.mark.xdist_group(_group(item)))
        _mark_level(item)
    config.stash[levels.COLLECTED] = [item.nodeid for item in items]
    result = yield
    order = {name: place for place, name in enumerate(LONGEST_GROUPS)}
    items.sort(key=lambda item: (_rank(item), order.get(_group(item), len(order)), _group(item)))
    return result


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Iterator[None]:
    """Keep the garbage collector from traversing the modules and test items again and again."""
    with seldom_collecting():
        result = yield
        gc.freeze()
    gc.set_threshold(YOUNG, 10, 1000)  # short pauses, and hardly ever a full collection
    return result


@pytest.hookimpl(wrapper=True, trylast=True)  # innermost, so that the output is captured
def pytest_runtest_teardown(item: pytest.Item, nextitem: pytest.Item | None) -> Iterator[None]:
    """Tear session fixtures down after each group of slow tests: the next group gets a new network and no daemon."""
    try:
        return (yield)
    finally:
        if nextitem is not None and _rank(item) < len(SLOW_FOLDERS) and _group(item) != _group(nextitem):
            item.session._setupstate.teardown_exact(None)  # pytest has no public way to end a scope early


def pytest_runtest_setup(item: pytest.Item) -> None:
    """Skip a test that needs what the machine lacks. With CI=true, that is a failure."""
    markers = {marker.name for marker in item.iter_markers()}
    for marker in sorted(markers & KERNEL.keys()):
        reason = KERNEL[marker]()
        if reason:
            unavailable(f"{marker}: {reason}")
    for marker in sorted(markers & NEEDS.keys()):
        reason = lacks_for(marker)
        if reason:
            unavailable(f"{marker}: {reason}")
    for mark in item.iter_markers("unavailable"):
        is_missing, reason = mark.args
        if is_missing:
            unavailable(reason)


@pytest.fixture(scope="session", autouse=True)
def log_root(user_settings, tmp_path_factory):
    """Keep the pods of test clusters out of the machine's /var/log."""
    root = tmp_path_factory.mktemp("var-log")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("WINDLASS_LOG_ROOT", str(root))
        yield root


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """List why tests were skipped: one line for each reason, with the first of its files."""
    files_by_reason = defaultdict(list)
    for report in terminalreporter.stats.get("skipped", ()):
        files_by_reason[report.longrepr[2].removeprefix("Skipped: ")].append(report.nodeid.partition("::")[0])
    for reason, files in sorted(files_by_reason.items(), key=lambda item: -len(item[1])):
        first, *others = sorted(set(files))
        more = f" and {len(others)} more" if others else ""
        terminalreporter.write_line(f"{len(files)} skipped: {reason} ({first}{more})")
