"""A RuntimeClass selects an extra runtime, and a pod shows what its runtime does not enforce."""

from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from tests.support.agent import make_pod
from tests.support.command_line import run_windlass
from windlass.apis.resources import PODS
from windlass.config import PluginsConfig
from windlass.plugin.interfaces.runtime import ContainerConfig, Image, RegistryAuth
from windlass.plugin.interfaces.runtime_features import Restriction, RuntimeFeatures
from windlass.plugin.introspection import methods_of
from windlass.plugin.isolation.contracts import KINDS
from windlass.plugin.loading.in_use import write_in_use
from windlass_hostagent import main
from windlass_hostagent.last_start import LastStart
from windlass_hostagent.pods.pull_records import PullRecords
from windlass_hostagent.pods.runtime_router import RuntimeRouter
from windlass_hostagent.pods.steps.enforcement import restrictions_of
from windlass_hostagent.pods.steps.images import ImagePuller
from windlass_hostlib.presence import PresenceProviding
from windlass_kinds.objects.pods import TOKEN_MOUNT_PATH
from windlass_runtime.hollow.driver import build

RESTRICTED = {
    "name": "main",
    "image": "app:1",
    "resources": {"limits": {"memory": "64Mi"}},
    "securityContext": {"runAsUser": 0, "capabilities": {"drop": ["ALL"]}},
}
UNKNOWN = "EnforcementUnknown: The runtime toy does not declare whether it enforces"


def returning(value):
    async def call(*_):
        return value

    return call


async def run(node, *pods):
    for pod in pods:
        node.api.put(PODS, pod)
    await node.start()
    await node.advance(2)


@pytest.mark.parametrize(
    ("enforces", "container", "warnings"),
    [
        (frozenset(Restriction), RESTRICTED, []),
        (
            frozenset({Restriction.CAPABILITIES}),
            RESTRICTED,
            ["NotEnforced: The runtime toy does not enforce: limits.memory"],
        ),
        (None, {"name": "main", "image": "app:1", "securityContext": {"runAsUser": 0}}, []),
        (
            None,
            RESTRICTED,
            [f"{UNKNOWN}: limits.memory, capabilities.drop"],
        ),
    ],
)
async def test_a_pod_runs_and_shows_what_is_not_enforced(boxes, tmp_path, enforces, container, warnings):
    node = boxes()
    node.context.runtime_name = "toy"
    node.context.data_dir = tmp_path
    node.runtime.runtime_features = returning({"": RuntimeFeatures(enforces=enforces)})
    await run(node, make_pod(containers=[container]))
    assert node.api.stored("pods", "web")["status"]["phase"] == "Running"
    assert [f"{reason}: {text}" for _, reason, text in node.recorder.events if "Enforce" in reason] == warnings


async def test_a_pod_and_its_image_are_in_the_runtime_of_its_class(boxes, tmp_path):
    node = boxes()
    extra = build({"clock": node.clock, "node_name": "n1"})
    node.context.runtime = RuntimeRouter(node.runtime, {"toy": extra})
    node.context.data_dir = tmp_path
    node.context.fetch = returning({"handler": "toy"})
    other = make_pod("other", uid="uid-2", runtimeClassName="toy", containers=[{"name": "own", "image": "own:1"}])
    await run(node, make_pod(), other)
    assert [container.name for container in await node.runtime.list_containers()] == ["main"]
    assert await node.runtime.image_status("own:1") is None
    assert await extra.image_status("own:1") is not None

    node.context.fetch = returning(None)  # the class is deleted
    [container] = await extra.list_containers()
    await extra.stop_container(container.id, 0)
    await node.advance(15)
    [status] = node.api.stored("pods", "other")["status"]["containerStatuses"]
    assert (status["restartCount"], list(status["state"])) == (1, ["running"])


@pytest.mark.parametrize(
    ("handler", "phase", "warning"),
    [("oci", "Pending", "does not serve the handler oci, only process;"), ("process", "Running", "")],
)
async def test_a_handler_that_the_runtime_ignores(boxes, tmp_path, handler, phase, warning):
    node = boxes()
    node.context.runtime_name = "process"
    node.context.data_dir = tmp_path
    node.context.fetch = returning({"handler": handler})
    enforced = frozenset(Restriction) - {Restriction.RUNTIME_HANDLER}
    node.runtime.runtime_features = returning({"": RuntimeFeatures(enforces=enforced)})
    await run(node, make_pod(runtimeClassName="mine"))
    assert node.api.stored("pods", "web")["status"]["phase"] == phase
    texts = [text for _, reason, text in node.recorder.events if reason in ("NotEnforced", "FailedCreatePodSandBox")]
    assert bool(texts) == bool(warning)
    assert all(warning in text for text in texts)


async def test_a_running_pod_with_an_ignored_handler_restarts_its_container(boxes):
    node = boxes()
    node.context.fetch = returning({"handler": "oci"})
    await run(node, make_pod(runtimeClassName="mine"))
    node.runtime.runtime_features = returning({"": RuntimeFeatures(enforces=frozenset())})
    await node.context.features.refresh(node.runtime)
    assert node.context.features.ignores("oci")
    [container] = await node.runtime.list_containers({})
    await node.runtime.stop_container(container.id, 0)
    await node.advance(15)
    [status] = node.api.stored("pods", "web")["status"]["containerStatuses"]
    assert (status["restartCount"], list(status["state"])) == (1, ["running"])


async def test_a_missing_feature_is_reported_for_the_extra_runtime(boxes):
    node = boxes()
    extra = build({"clock": node.clock, "node_name": "n1"})
    extra.runtime_features = returning({"": RuntimeFeatures()})
    node.context.runtime = RuntimeRouter(node.runtime, {"toy": extra})
    node.context.fetch = returning({"handler": "toy"})
    await run(node, make_pod(runtimeClassName="toy", hostUsers=False))
    assert "the runtime toy does not support user namespaces" in str(node.recorder.events)


async def test_an_extra_runtime_keeps_a_private_image_from_other_pods(boxes, tmp_path):
    node = boxes()
    puller = ImagePuller(node.runtime, node.clock, PullRecords(node.runtime, tmp_path))
    images = puller.for_runtime("toy", build({"clock": node.clock}))
    await images.records.pull("private:1", RegistryAuth("user", "secret"))
    assert not await images.records.allows("private:1", await images.status("private:1"), "another-pod")


def test_the_router_hides_no_optional_method():
    protocols = [*KINDS["register_runtimes"].protocols, PresenceProviding]
    names = {name for protocol in protocols for name in methods_of(protocol)}
    router = RuntimeRouter(SimpleNamespace(**dict.fromkeys(names, print)), {})
    assert [name for name in names if not hasattr(router, name)] == ["simulate_connection"]  # only on hollow nodes
    assert not isinstance(RuntimeRouter(SimpleNamespace(), {}), PresenceProviding)


async def test_a_pinned_copy_of_an_image_is_kept():
    removed = []

    def runtime_with(image):
        async def remove_image(_name):
            removed.append(image)

        return SimpleNamespace(list_images=returning([image]), remove_image=remove_image)

    image = Image("sha256:1", ["app:1"], 1)
    await RuntimeRouter(runtime_with(replace(image, pinned=True)), {"toy": runtime_with(image)}).remove_image("app:1")
    assert removed == [image]


async def test_another_pinned_image_does_not_keep_an_image():
    images = [Image("sha256:1", ["app:1"], 1), Image("sha256:2", ["mine:1"], 1, pinned=True)]
    runtime = SimpleNamespace(list_images=returning(images), remove_image=AsyncMock())
    await RuntimeRouter(runtime, {}).remove_image("app:1")
    runtime.remove_image.assert_awaited_once_with("app:1")


async def test_the_events_end_with_those_of_any_runtime(boxes):
    async def one_event():
        yield "exited"

    events = RuntimeRouter(boxes().runtime, {"toy": SimpleNamespace(events=one_event)}).events()
    assert await anext(events) == "exited"
    assert await anext(events, "ended") == "ended"


@pytest.mark.parametrize(("path", "is_restricted"), [("/data", True), (TOKEN_MOUNT_PATH, False)])
def test_the_mount_of_the_token_is_no_restriction(path, is_restricted):
    container = {"volumeMounts": [{"mountPath": path, "readOnly": True}]}
    config = ContainerConfig(name="main", attempt=0, image="app:1")
    restrictions = restrictions_of(make_pod(), container, config, max_pids=0)
    assert (Restriction.READONLY_MOUNTS in restrictions) is is_restricted


@pytest.mark.long
async def test_an_extra_runtime_stays_until_the_cleanup(tmp_path):
    file = tmp_path / "windlass.toml"
    file.write_text('[plugins.config.windlass-hostagent]\nextra_runtimes = ["hollow"]\n')
    config = main.AgentConfig(None, tmp_path, runtime="process", config_file=file)
    plugins = main.load_plugins(config)
    main.build_runtime(config, "n1", plugins)
    write_in_use(tmp_path, plugins.built, plugins.config)
    file.write_text("")
    router = main.build_runtime(config, "n1", main.load_plugins(config))
    assert list(router.extras) == ["hollow"]
    assert "The runtime hollow is no longer in extra_runtimes" in (await router.degradations())[-1].message
    assert LastStart(config).config.runtime == "process"


@pytest.mark.long
def test_an_uninstalled_extra_runtime_is_named(tmp_path):
    write_in_use(tmp_path, {"runtimes/toy": "toys", "runtimes/process": "windlass-runtime-process"}, PluginsConfig())
    last = LastStart(main.AgentConfig(None, tmp_path))
    assert last.build("runtimes", lambda: main.build_runtime(last.config, "n1", last.plugins)) is None
    [problem] = last.problems
    assert problem.startswith("containers were not removed because the extra runtime toy cannot be loaded")
    assert problem.endswith("Reinstall or repair the plugin toys")


@pytest.mark.long
def test_plugins_check_finds_a_misspelled_runtime(tmp_path):
    file = tmp_path / "windlass.toml"
    file.write_text('[plugins.config.windlass-hostagent]\nextra_runtimes = ["process", "bwarp"]\n')
    errors = run_windlass(["plugins", "check", "--config", file]).stderr
    assert "extra_runtimes: no runtime named 'bwarp'" in errors
    assert "found 1 error " in errors
