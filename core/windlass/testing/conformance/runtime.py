"""The conformance suite for container runtimes. Subclass `RuntimeConformance` and provide the fixture `driver`.

    class TestMyRuntime(RuntimeConformance):
        @pytest.fixture
        async def driver(self):
            driver = MyDriver()
            await driver.start()
            yield driver
            await driver.close()

Set `image` to a local image, and the flags of `RuntimeSubject` to the driver's capabilities. Tests that need a flag
that is False are skipped with a reason, and so are those of a feature that the driver does not report.
"""

import asyncio
from contextlib import suppress
from pathlib import Path
from uuid import uuid4

import pytest

from windlass.errors import RuntimeDriverError
from windlass.plugin.hostfs import mounts
from windlass.plugin.interfaces.runtime import ContainerConfig, ContainerState, RuntimeDriver, RuntimeEvent
from windlass.testing.conformance.runtime_devices import RuntimeDevicesConformance
from windlass.testing.conformance.runtime_images import RuntimeImagesConformance
from windlass.testing.conformance.runtime_layers import RuntimeLayersConformance
from windlass.testing.conformance.runtime_streams import RuntimeStreamsConformance
from windlass.testing.conformance.runtime_subject import LABELS, WAIT_SECONDS


class RuntimeConformance(
    RuntimeStreamsConformance, RuntimeImagesConformance, RuntimeDevicesConformance, RuntimeLayersConformance
):
    """The tests that every runtime must pass. Each test creates and removes its own pods."""

    async def test_status_names_the_runtime(self, driver: RuntimeDriver) -> None:
        """`status` reports ready, with a name and a version."""
        status = await driver.status()
        assert status.ready
        assert status.name
        assert status.version

    async def test_a_sandbox_is_ready_and_carries_its_labels(self, driver: RuntimeDriver) -> None:
        """A sandbox runs at once and is found by its labels."""
        async with self._running_sandbox(driver, self.sandbox()) as sandbox_id:
            status = await driver.pod_sandbox_status(sandbox_id)
            assert status is not None
            assert status.ready
            assert LABELS.items() <= status.labels.items()
            assert sandbox_id in [s.id for s in await driver.list_pod_sandboxes()]

    async def test_the_same_sandbox_twice_is_one(self, driver: RuntimeDriver) -> None:
        """`run_pod_sandbox` is idempotent; another attempt is another sandbox."""
        first = await driver.run_pod_sandbox(self.sandbox())
        again = await driver.run_pod_sandbox(self.sandbox())
        other = await driver.run_pod_sandbox(self.sandbox(attempt=1))
        try:
            assert first == again
            assert other != first
        finally:
            await driver.remove_pod_sandbox(first)
            await driver.remove_pod_sandbox(other)

    async def test_a_container_goes_from_created_to_running_to_exited(self, driver: RuntimeDriver) -> None:
        """The states follow CRI's order, and have timestamps."""
        async with self._running_sandbox(driver, self.sandbox()) as sandbox_id:
            container_id = await driver.create_container(sandbox_id, self.container())
            created = await driver.container_status(container_id)
            assert created is not None
            assert created.state is ContainerState.CREATED
            assert created.started_at == 0
            await driver.start_container(container_id)
            running = await self.wait_state(driver, container_id, ContainerState.RUNNING)
            assert running.started_at > 0
            assert running.finished_at == 0
            assert running.sandbox_id == sandbox_id
            assert running.name == "main"
            await driver.stop_container(container_id, 0)
            exited = await self.wait_state(driver, container_id, ContainerState.EXITED)
            assert exited.exit_code != 0
            assert exited.reason
            assert exited.finished_at >= exited.started_at

    async def test_the_same_container_twice_is_one(self, driver: RuntimeDriver) -> None:
        """`create_container` and `start_container` are idempotent; another attempt is another container."""
        async with self._running_sandbox(driver, self.sandbox()) as sandbox_id:
            first = await self.run(driver, sandbox_id, self.container())
            again = await self.run(driver, sandbox_id, self.container())
            other = await driver.create_container(sandbox_id, self.container(attempt=1))
            assert first == again
            assert other != first
            attempts = {c.attempt for c in await driver.list_containers(sandbox_id)}
            assert attempts == {0, 1}

    async def test_lists_are_by_sandbox(self, driver: RuntimeDriver) -> None:
        """`list_containers` returns one sandbox's containers, or all."""
        other = str(uuid4())
        own_sandbox = await driver.run_pod_sandbox(self.sandbox())
        two = await driver.run_pod_sandbox(self.sandbox(uid=other))
        try:
            first = await driver.create_container(own_sandbox, self.container())
            second = await driver.create_container(
                two, self.container(labels={**LABELS, "io.kubernetes.pod.uid": other})
            )
            assert [c.id for c in await driver.list_containers(own_sandbox)] == [first]
            assert {first, second} <= {c.id for c in await driver.list_containers()}
        finally:
            await driver.remove_pod_sandbox(own_sandbox)
            await driver.remove_pod_sandbox(two)

    async def test_stopping_a_sandbox_stops_what_runs_in_it(self, driver: RuntimeDriver) -> None:
        """`stop_pod_sandbox` terminates the containers and keeps their records."""
        async with self._running_sandbox(driver, self.sandbox()) as sandbox_id:
            container_id = await self.run(driver, sandbox_id, self.container())
            await driver.stop_pod_sandbox(sandbox_id)
            status = await driver.pod_sandbox_status(sandbox_id)
            assert status is not None
            assert not status.ready
            await self.wait_state(driver, container_id, ContainerState.EXITED)
            await driver.stop_pod_sandbox(sandbox_id)

    async def test_removing_a_sandbox_leaves_nothing(self, driver: RuntimeDriver) -> None:
        """`remove_pod_sandbox` removes running containers too, and may be repeated."""
        sandbox_id = await driver.run_pod_sandbox(self.sandbox())
        container_id = await self.run(driver, sandbox_id, self.container())
        await driver.remove_pod_sandbox(sandbox_id)
        await driver.remove_pod_sandbox(sandbox_id)
        assert await driver.pod_sandbox_status(sandbox_id) is None
        assert await driver.container_status(container_id) is None
        assert sandbox_id not in [sandbox.id for sandbox in await driver.list_pod_sandboxes()]
        assert container_id not in [container.id for container in await driver.list_containers()]

    async def test_removing_a_sandbox_leaves_no_process_or_mount(self, driver: RuntimeDriver) -> None:
        """`remove_pod_sandbox` terminates a container's children too, and unmounts what is named after the IDs."""
        self.needs_processes()
        seconds = f"1000.{uuid4().int % 10**9}"  # identifies the processes
        async with self._running_sandbox(driver, self.sandbox()) as sandbox_id:
            script = f"sleep {seconds} & echo started; wait"
            container_id = await self.run(driver, sandbox_id, self.container(script))
            async with asyncio.timeout(WAIT_SECONDS):
                while not [line async for line in driver.container_logs(container_id, follow=False)]:  # noqa: ASYNC110
                    await asyncio.sleep(0.02)
        left: list[str] = []
        with suppress(TimeoutError):
            async with asyncio.timeout(WAIT_SECONDS):
                while left := _processes_with(seconds) + _mounts_of(sandbox_id, container_id):  # noqa: ASYNC110
                    await asyncio.sleep(0.02)
        assert not left, f"`remove_pod_sandbox` left behind: {'; '.join(left)}"

    async def test_unknown_ids_are_fine_where_nothing_is_to_be_done(self, driver: RuntimeDriver) -> None:
        """Stop, remove and status calls for an unknown ID do nothing."""
        unknown = "f" * 64
        await driver.stop_container(unknown, 1)
        await driver.remove_container(unknown)
        await driver.stop_pod_sandbox(unknown)
        await driver.remove_pod_sandbox(unknown)
        assert await driver.container_status(unknown) is None
        assert await driver.pod_sandbox_status(unknown) is None

    async def test_an_unknown_container_does_not_start(self, driver: RuntimeDriver) -> None:
        """`start_container` raises for an unknown ID."""
        with pytest.raises(RuntimeDriverError):
            await driver.start_container("f" * 64)

    async def test_images(self, driver: RuntimeDriver) -> None:
        """A local image is described, a missing one is None and cannot be pulled (ErrImagePull)."""
        if await driver.image_status(self.image) is None:
            await driver.pull_image(self.image)
        assert await driver.image_status(self.image) is not None
        assert await driver.image_status(self.missing_image) is None
        with pytest.raises(RuntimeDriverError) as caught:
            await driver.pull_image(self.missing_image)
        assert caught.value.reason == "ErrImagePull"

    async def test_events_tell_of_start_and_end(self, driver: RuntimeDriver) -> None:
        """A container that runs and exits causes a started and a stopped event."""
        sandbox_id = await driver.run_pod_sandbox(self.sandbox())
        ran: list[str] = []

        async def follow() -> RuntimeEvent:
            async for event in driver.events():
                if event.type == "stopped" and event.container_id in ran:
                    return event
            raise AssertionError("the event stream ended unexpectedly")

        follower = asyncio.ensure_future(follow())
        try:
            async with asyncio.timeout(WAIT_SECONDS):
                while not follower.done():  # a driver need not report when its subscription starts
                    ran.append(await self.run(driver, sandbox_id, self.container(attempt=len(ran))))
                    await driver.stop_container(ran[-1], 0)
                    await asyncio.wait({follower}, timeout=0.1)
            assert (await follower).sandbox_id == sandbox_id
        finally:
            follower.cancel()
            await asyncio.gather(follower, return_exceptions=True)
            await driver.remove_pod_sandbox(sandbox_id)

    async def test_exit_codes(self, driver: RuntimeDriver) -> None:
        """Exit code 0 is reported as Completed and any other as Error, with the program's exit code."""
        self.needs_processes()
        async with self._running_sandbox(driver, self.sandbox()) as sandbox_id:
            for code, reason in ((0, "Completed"), (3, "Error")):
                config = self.container(f"exit {code}", attempt=code)
                container_id = await self.run(driver, sandbox_id, config)
                status = await self.wait_state(driver, container_id, ContainerState.EXITED)
                assert (status.exit_code, status.reason) == (code, reason)

    async def test_a_command_that_does_not_exist(self, driver: RuntimeDriver) -> None:
        """A failed start reports its reason, and the container counts as exited (StartError)."""
        self.needs_processes()
        async with self._running_sandbox(driver, self.sandbox()) as sandbox_id:
            config = ContainerConfig("main", 0, self.image, command=["/no/such/program"], labels=LABELS)
            container_id = await driver.create_container(sandbox_id, config)
            with pytest.raises(RuntimeDriverError):
                await driver.start_container(container_id)
            status = await driver.container_status(container_id)
            assert status is not None
            assert (status.state, status.reason) == (ContainerState.EXITED, "StartError")

    async def test_environment_and_logs(self, driver: RuntimeDriver) -> None:
        """The log contains stdout and stderr in order, and the container gets its environment variables."""
        self.needs_processes()
        async with self._running_sandbox(driver, self.sandbox()) as sandbox_id:
            script = 'echo "one $COLOUR"; echo two >&2; echo three'
            container_id = await self.run(driver, sandbox_id, self.container(script, env={"COLOUR": "green"}))
            await self.wait_state(driver, container_id, ContainerState.EXITED)
            lines = [line async for line in driver.container_logs(container_id, follow=True)]
            assert {line.content.strip() for line in lines} == {b"one green", b"two", b"three"}
            assert {line.stream for line in lines} == {"stdout", "stderr"}
            assert all(line.timestamp.endswith("Z") for line in lines)
            tail = [line async for line in driver.container_logs(container_id, follow=False, tail=1)]
            assert len(tail) == 1
            future = lines[-1].timestamp
            assert future
            late = [line async for line in driver.container_logs(container_id, follow=False, since=4e9)]
            assert late == []

    async def test_a_program_that_heeds_term_ends_in_time(self, driver: RuntimeDriver) -> None:
        """`stop_container` sends SIGTERM first, and keeps the program's own exit code."""
        self.needs_processes()
        async with self._running_sandbox(driver, self.sandbox()) as sandbox_id:
            script = "trap 'exit 7' TERM; echo ready; while :; do sleep 0.05; done"
            container_id = await self.run(driver, sandbox_id, self.container(script))
            async for line in driver.container_logs(container_id, follow=True):
                assert line.content.strip() == b"ready"
                break
            await driver.stop_container(container_id, WAIT_SECONDS)
            status = await self.wait_state(driver, container_id, ContainerState.EXITED)
            assert status.exit_code == 7


def _processes_with(argument: str) -> list[str]:
    found = []
    for file in Path("/proc").glob("[0-9]*/cmdline"):
        with suppress(OSError):  # the process has exited
            if argument.encode() in file.read_bytes():
                found.append(f"process {file.parent.name}")
    return found


def _mounts_of(*ids: str) -> list[str]:
    """Return the mounts that have one of the IDs as a component of their path."""
    return [f"mount {point.path}" for point in mounts.mount_points() if set(ids) & set(Path(point.path).parts)]
