"""The runtimes that are built on an executor, against the suite of all runtimes: the example and the template."""

import os
import runpy
import signal
import sys
from pathlib import Path

import pytest
from windlass_oci_runtime.executor import OciExecutor

from tests.meta.reference.usage import BLOCK
from tests.support.early_attach import AttachesBeforeStart
from tests.support.manual import text_of
from tests.support.registries import fake_registry
from tests.support.saved_images import Saved, entry, layer
from tests.support.suites import OF_CONFINEMENT, OF_KEPT_LAYERS, without
from windlass import NodeContext, RuntimeDriverError
from windlass.cli.scaffold import Scaffold
from windlass.plugin.interfaces.runtime import ContainerResources, ContainerState, Mount
from windlass.plugin.interfaces.runtime_features import Restriction
from windlass.testing.conformance.runtime import RuntimeConformance
from windlass.testing.dockerd import busybox_layer
from windlass_runtime.executor import Launch, build_runtime
from windlass_runtime.process.files import read_json

pytestmark = [pytest.mark.root, pytest.mark.busybox]
SUITE = {name for name in dir(RuntimeConformance) if name.startswith("test_")}
IN_CI = {"test_seccomp", "test_a_terminal_has_the_size_that_it_was_given", "test_a_command_that_does_not_exist"}
OF_OTHER_FEATURES = [name for name in OF_CONFINEMENT if "cdi" in name or "user_namespace" in name]


@without(*OF_OTHER_FEATURES, *OF_KEPT_LAYERS)
class ExecutorTests(RuntimeConformance):
    """What every executor gets from Windlass."""

    @pytest.fixture
    async def start(self, executor, tmp_path):
        drivers = []

        async def start(**context):
            drivers.append(build_runtime(executor, NodeContext(state_dir=tmp_path / "state", **context)))
            await drivers[-1].start()
            return drivers[-1]

        yield start
        for sandbox in await drivers[-1].list_pod_sandboxes():
            await drivers[-1].remove_pod_sandbox(sandbox.id)
        for driver in drivers:
            await driver.close()

    @pytest.fixture
    async def driver(self, start, tmp_path):
        driver = await start()
        await self.import_busybox(driver, tmp_path)
        return driver

    async def run_alone(self, driver, *script, **options):
        return await self.run(driver, await driver.run_pod_sandbox(self.sandbox()), self.container(*script, **options))

    async def test_executor_runs_a_pulled_image(self, start):
        async with fake_registry() as registry:
            registry.push(Saved([busybox_layer(), layer(entry("greeting", b"pulled\n"))]))
            driver = await start(image_registries={"plain_http": [registry.host], "proxy": ""})
            self.image = f"{registry.host}/app:1"
            await driver.pull_image(self.image)
        assert await self.output_of(driver, await self.run_alone(driver, "cat /greeting")) == "pulled\n"

    async def test_executor_has_a_memory_limit(self, driver):
        script = "busybox dd if=/dev/zero of=/dev/null bs=64M count=1"
        container_id = await self.run_alone(driver, script, resources=ContainerResources(memory_limit_bytes=24 << 20))
        assert (await self.wait_state(driver, container_id, ContainerState.EXITED)).reason == "OOMKilled"

    async def test_executor_has_the_user_and_the_volumes(self, driver, tmp_path):
        volume = tmp_path / "volume"
        volume.mkdir()
        volume.chmod(0o777)
        mounts = [Mount(str(volume), "/read", readonly=True), Mount(str(volume), "/dev/write")]
        container_id = await self.run_alone(driver, mounts=mounts, user="nobody", readonly_rootfs=True)
        script = "exec 2>&-; id -u; for d in /read /dev/write /tmp; do if (echo >$d/new); then echo $d; fi; done"
        assert await self.executed(driver, container_id, script) == ["65534", "/dev/write"]
        assert (volume / "new").exists()

    async def test_executor_is_adopted_by_the_next_agent(self, driver, start):
        container_id = await self.run_alone(driver, "trap 'echo bye; exit 7' TERM; echo >/ready; sleep 1000 & wait")
        before = await driver.container_status(container_id)
        await driver.close()
        successor = await start()
        assert await successor.container_status(container_id) == before
        await self.executed(successor, container_id, "until test -e /ready; do sleep 0.05; done")
        await successor.stop_container(container_id, 60)
        assert await self.output_of(successor, container_id) == "bye\n"
        assert (await successor.container_status(container_id)).exit_code == 7
        await successor.remove_container(container_id)
        assert not cgroups_of(container_id)

    async def test_executor_leaves_no_container_without_its_shim(self, driver, tmp_path):
        container_id = await self.run_alone(driver)
        run = read_json(tmp_path / "state/containers" / container_id / "run.json")
        os.kill(run["shim"], signal.SIGKILL)
        await self.wait_state(driver, container_id, ContainerState.EXITED)
        assert not any(processes_in(group) for group in cgroups_of(container_id))


def cgroups_of(container_id):
    root = Path("/sys/fs/cgroup")
    return [*root.glob(f"windlass/{container_id}"), *root.glob(f"*/windlass/{container_id}")]


def processes_in(group):
    return (group / "cgroup.procs").read_text().split()


@pytest.mark.crun
@without(*(SUITE - IN_CI))
class TestCrun(AttachesBeforeStart, ExecutorTests):
    @pytest.fixture
    def executor(self):
        return OciExecutor("crun")


class TestWholeSuite(ExecutorTests):
    follows_runc = True

    @pytest.fixture(
        params=[pytest.param("crun", marks=pytest.mark.crun), pytest.param("runc", marks=pytest.mark.containerd)]
    )
    def executor(self, request):
        return OciExecutor(request.param)

    async def test_the_default_profile_denies_new_namespaces(self, driver):
        script = "busybox unshare -U true 2>&- || echo denied"
        assert await self.printed(driver, script) == "denied\n"
        assert await self.printed(driver, script, seccomp_profile="unconfined") == ""

    async def test_a_privileged_container_in_the_nodes_namespaces(self, driver):
        script = "busybox mount -t tmpfs none /tmp && busybox hostname"
        sandbox = {"host_network": True, "host_ipc": True}
        assert await self.printed(driver, script, privileged=True, sandbox=sandbox) == f"{os.uname().nodename}\n"


@without(*SUITE)  # test_new.py runs those
class TestTemplate(ExecutorTests):
    @pytest.fixture
    def executor(self, tmp_path, monkeypatch):
        Scaffold("runtime", "my-runtime").write(tmp_path)
        monkeypatch.syspath_prepend(tmp_path / "my-runtime")
        example = tmp_path / "example.py"
        example.write_text(BLOCK.findall(text_of("extend/runtimes.md#write-the-executor"))[0])
        yield runpy.run_path(str(example))["StrictExecutor"]()
        del sys.modules["windlass_my_runtime"], sys.modules["windlass_my_runtime.executor"]

    async def test_no_other_user_becomes_root(self, driver, executor):
        executor.enforces = ()
        with pytest.raises(RuntimeDriverError, match="as root instead of user 1000"):
            await self.run_alone(driver, user="1000")
        assert await self.output_of(driver, await self.run_alone(driver, "id -u")) == "0\n"

    async def test_a_container_with_a_stopped_shim_can_be_stopped(self, driver, tmp_path):
        container_id = await self.run_alone(driver)
        run = read_json(tmp_path / "state/containers" / container_id / "run.json")
        os.kill(run["shim"], signal.SIGSTOP)
        await driver.stop_container(container_id, 0)
        assert (await driver.container_status(container_id)).exit_code == 137

    async def test_the_suite_finds_a_false_declaration(self, driver, executor):
        self.isolates = False
        executor.enforces = (Restriction.CAPABILITIES,)
        with pytest.raises((AssertionError, pytest.skip.Exception)) as outcome:
            await RuntimeConformance.test_capabilities(self, driver)
        assert outcome.type is AssertionError

    async def test_the_manuals_extension(self, driver):
        assert (await self.status_of(driver, no_new_privileges=True))["NoNewPrivs"] == "1"

    @pytest.mark.parametrize(
        ("launch", "error"),
        [
            (None, "the runtime strict raised AttributeError"),
            (Launch("true"), "needs a command, as a list"),
            (Launch(["no-such-runtime"]), "cannot run no-such-runtime on this node"),
            (Launch(["sh", "-c", "echo broken >&2; exit 1"], pid_file="pid"), "^broken$"),
            (Launch(["true"], pid_file="pid"), "true left no process"),
            (
                Launch(["sh", "-c", "sleep 100 & echo $! >pid"], pid_file="pid"),
                "did not start its process in the cgroup",
            ),
        ],
    )
    async def test_a_faulty_executor_is_reported(self, driver, executor, launch, error):
        executor.start = lambda *_: launch
        with pytest.raises(RuntimeDriverError, match=error):
            await self.run_alone(driver)


async def test_a_runtime_is_not_ready_without_its_program(tmp_path):
    program = tmp_path / "crun"
    driver = build_runtime(OciExecutor(str(program)), NodeContext(state_dir=tmp_path))
    status = await driver.status()
    assert not status.ready
    assert f"{program} is not installed" in status.message
    program.touch(0o700)
    assert (await driver.status()).ready
